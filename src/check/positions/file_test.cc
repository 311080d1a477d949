#include "check/positions/file.h"

#include <gtest/gtest.h>

#include "check/input/parts.h"
#include "check/positions/report.h"

namespace kvorum::check::positions {
namespace {

std::string sample_audit(const std::string& name) {
  return std::string(read_file("tests/corpus/positions_fuzz/" + name).value().view());
}

Result<History> parse_edited(const std::string& name, std::string_view from, std::string_view to) {
  auto text = sample_audit(name);
  return parse_history(text.replace(text.find(from), from.size(), to), "f");
}

TEST(PositionsFile, WritesWhatItRead) {
  for (const auto* name : {"ordered", "leaderless"}) {
    const auto text = sample_audit(name);
    std::string written;
    write_history(parse_history(text, name).value(), [&](auto piece) { written += piece; });
    EXPECT_EQ(written, text);
  }
}

TEST(PositionsFile, KeepsBinaryPrefixesAcrossManyPieces) {
  History history;
  history.partitions.add({});
  history.recordings.add({});
  for (int byte = 0; byte < 1024; ++byte) {
    const std::string prefix(1, static_cast<char>(byte));
    history.requests.push_back({.group = history.groups.add({.prefix = prefix})});
  }
  std::string text;
  write_history(history, [&](auto piece) { text += piece; });
  const auto again = parse_history(text, "f").value();
  ASSERT_EQ(again.requests.size(), 1024U);
  EXPECT_EQ(again.group_of(255).prefix, "\xff");
  const auto report = report_text(again, check(again));
  EXPECT_EQ(report.find('\x1b'), std::string::npos);
  EXPECT_NE(report.find("and 216 more rows"), std::string::npos);
}

TEST(PositionsFile, NamesTheLineAndTheField) {
  const std::vector<std::array<std::string, 4>> cases = {
      {"ordered", "kvorum-audit", "other", "f:1: not a file of"},
      {"ordered", R"("version":1)", R"("version":3)", "f:1: the field 'version'"},
      {"ordered", R"("op":"write")", R"("op":"put")", "f:2: the field 'op'"},
      {"ordered", R"("op":"write")", R"("op":1,"op":2)", "f:2: the field 'op' is repeated"},
      {"ordered", R"("op":"write")", R"("format":"kvorum-audit")", "f:2: another audit"},
      {"ordered", R"("op":"write")", R"("op")", "f:2: not JSON"},
      {"ordered", "lease", "leash", "f:3: the field 'level'"},
      {"ordered", "12:3", "12.3", "f:2: the field 'position'"},
      {"ordered", R"("events")", R"("x")", "f:2: the field 'events' is missing"},
      {"ordered", "[1,2]", "[2,1]", "f:2: the field 'events'"},
      {"ordered", "[1,2]", "[-1,2]", "f:2: the field 'events'"},
      {"ordered", "[1,2]", "[1.5,2]", "f:2: the field 'events'"},
      {"ordered", "[1,2]", "[1]", "f:2: the field 'events'"},
      {"ordered", "[2000,", "[20000,", "f:2: the field 'slack_us'"},
      {"leaderless", R"("quorum":2)", R"("quorum":4)", "f:2: the field 'quorum'"},
      {"leaderless", R"("key")", R"("x")", "f:2: the field 'key'"},
  };
  for (const auto& [name, from, to, error] : cases) {
    const auto history = parse_edited(name, from, to);
    ASSERT_FALSE(history) << to;
    EXPECT_EQ(history.error().detail.substr(0, error.size()), error);
  }
}

TEST(PositionsFile, HasVersion2IfARequestHasNoPosition) {
  for (const auto flag : {&Request::is_miss, &Request::is_merged}) {
    auto history = parse_history(sample_audit("leaderless"), "f").value();
    history.requests.back().*flag = true;
    std::string text;
    write_history(history, [&](auto piece) { text += piece; });
    EXPECT_NE(text.find(R"("version":2,)"), std::string::npos);
    EXPECT_TRUE(parse_history(text, "f"));
  }
}

TEST(PositionsFile, AcceptsOtherSpellingsOfNumbers) {
  const auto history = parse_edited("ordered", "[1,2]", R"(["1", 2.0], "extra": null)").value();
  EXPECT_EQ(history.requests[0].start_event, 1U);
  EXPECT_EQ(history.requests[0].end_event, 2U);
}

}  // namespace
}  // namespace kvorum::check::positions
