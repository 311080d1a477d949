#include "lab/comparison/comparison.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lab/runner/client_sessions.h"
#include "lab/runner/sim_play.h"
#include "lab/scenario/form.h"
#include "lab/scenario/variant.h"

namespace kvorum::lab::comparison_test {
namespace {

using testing::ContainsRegex;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

constexpr std::chrono::seconds kBudget(10);

HistoryRecord read_by(std::uint32_t client, std::int64_t from_ms, std::int64_t to_ms,
                      const char* error = "") {
  HistoryRecord read;
  read.client = client;
  read.start_ns = from_ms * 1'000'000;
  read.end_ns = to_ms * 1'000'000;
  read.err = error;
  read.ended = read.err.empty() ? Ended::kOk : Ended::kFailed;
  return read;
}

TEST(Availability, AClientWaitsFromItsFirstFailureUntilItsNextAnswer) {
  RunRecord record;
  record.took_ns = 4'000'000'000;
  record.history = {read_by(0, 0, 1),
                    read_by(1, 0, 1000),
                    read_by(0, 1000, 1001, "NOQUORUM"),
                    read_by(0, 2000, 2001, "NOQUORUM"),
                    read_by(0, 2999, 3000),
                    read_by(0, 3999, 4000)};
  std::vector<std::string> waits;
  for (const auto& wait : client_waits(record)) {
    waits.push_back(fmt::format("{}: {} ms", wait.client, (wait.to_ns - wait.from_ns) / 1'000'000));
  }
  EXPECT_THAT(waits, ElementsAre("0: 1 ms", "1: 1000 ms", "0: 2000 ms", "0: 1 ms"));
  std::vector<std::string> shares;
  for (const auto& slice : availability(record, 4)) {
    shares.push_back(fmt::format("{} {} {}", slice.served, slice.stalled, slice.failing));
  }
  EXPECT_THAT(shares, ElementsAre("0.5 0.5 0", "0 0 0.5", "0 0 0.5", "0.5 0 0"));
}

Comparison compare_simulated(const std::string& text, const char* list) {
  Comparison comparison;
  const auto parsed = parse_scenario(text, "</script>").value();
  const auto variants = parse_variants(list).value();
  for (const auto& variant : variants) {
    auto scenario = apply_variant(parsed, variant).value();
    comparison.scenario = scenario;
    scenario.session_tokens = variant.tokens;
    auto& result = comparison.results.emplace_back();
    result.side.system = variant.name + (variant.tokens ? kTokensSuffix : "");
    result.level = variant.level;
    result.keyspace = form(scenario)->main;
    PlayOptions options;
    options.count_conflicts = result.keyspace.leaderless();
    auto record = play_simulated(scenario, options).value();
    judge(history_of(record), kBudget, record);
    add_run(record, kBudget, result);
  }
  return comparison;
}

TEST(Comparison, AWriteThatLosesAConflictCountsOnceEvenIfTheWinnerIsOverwritten) {
  const auto comparison = compare_simulated(R"({"delays": [{"ms": 20}], "clients": [
      {"requests": [{"type": "put", "key": "x", "value": "a"}]},
      {"requests": [{"type": "put", "key": "x", "value": "b"}, {"type": "sleep", "ms": 500},
                    {"type": "put", "key": "x", "value": "c"}]}]})",
                                            "eventual,eventual+conflict=siblings,linearizable");
  EXPECT_THAT(comparison_text(comparison, ""),
              ContainsRegex("writes lost to conflicts +1 +0 +0\n"));
  EXPECT_THAT(comparison_text(comparison, ""),
              ContainsRegex("\n  eventual +lww .*\n  eventual.conflict=siblings +siblings .*\n"
                            "  linearizable +- "));
}

TEST(Comparison, ShowsTheWaitOfAPartitionedClientAndTheAgeOfItsStaleRead) {
  const auto comparison = compare_simulated(R"({"initial": {"x": 0}, "clients": [
      {"node": 1, "requests": [{"type": "fault", "do": "cut 3 *"},
                               {"type": "put", "key": "x", "value": 1}]},
      {"node": 3, "requests": [{"type": "await", "client": 0, "requests": 1},
                               {"type": "sleep", "ms": 300}, {"type": "get", "key": "x"}]}],
      "faults": [{"at_ms": 60000, "do": "heal"}]})",
                                            "prefix,linearizable");
  const auto text = comparison_text(comparison, "");
  EXPECT_THAT(text, ContainsRegex("client 1: worst wait, ms +0\\.[0-9] +20[0-9][0-9]\\.[0-9]\n"));
  EXPECT_THAT(text, ContainsRegex("\n  prefix .* 0 +0 +100.0% +300 ms +0 +ok\n"));
  EXPECT_THAT(text, ContainsRegex("\n  linearizable .* >=2\\.[01] s +1 +0 +- +- +0 +ok\n"));
  EXPECT_THAT(text, HasSubstr("At prefix, linearizable, the clients finished before a fault"));
}

TEST(Comparison, NamesEachWeakestLevelThatKeptTheInvariant) {
  const auto comparison = compare_simulated(
      R"({"workload": {"application": "post", "clients": 1, "operations": 3},
          "delays": [{"ms": 20}]})",
      "linearizable,all,quorum,w=3,r=1,eventual");
  const auto text = comparison_text(comparison, "");
  EXPECT_THAT(text, ContainsRegex("eventual +broken +3 of 3 posts were missing"));
  EXPECT_THAT(
      text,
      HasSubstr(
          "kept the invariant in this run: quorum, w=3,r=1 (no network partition was tried)\n"));
  const auto page = comparison_page(comparison);
  EXPECT_THAT(page, HasSubstr(R"("weakest":["quorum","w=3,r=1"])"));
  EXPECT_THAT(page, HasSubstr(R"("name":"\u003c/script>")"));
  EXPECT_THAT(page, HasSubstr(R"(["stale reads","0 of 3","0 of 3","0 of 3","0 of 3","3 of 3"])"));
  EXPECT_THAT(page, Not(HasSubstr("http://")));
  EXPECT_THAT(page, Not(HasSubstr("@include")));
}

TEST(Comparison, DoesNotRecommendALevelThatNeedsSessionTokens) {
  for (const auto* level : {"session", "causal", "sequential"}) {
    const auto comparison = compare_simulated(
        R"({"workload": {"application": "cart", "clients": 1, "operations": 6},
            "delays": [{"ms": 20}]})",
        fmt::format("{0},{0}+tokens,linearizable", level).c_str());
    const auto text = comparison_text(comparison, "");
    EXPECT_THAT(text, ContainsRegex(fmt::format("  {0} +broken .*\n  {0}.tokens +kept ", level)));
    EXPECT_THAT(text, HasSubstr("in this run without session tokens: linearizable ("));
    EXPECT_STREQ(comparison.results[0].verdict(), "ok") << comparison.results[0].why;
    EXPECT_THAT(comparison_page(comparison), HasSubstr(R"("weakest":["linearizable"])"));
    EXPECT_THAT(comparison_page(comparison), HasSubstr("pass a KV.SESSION token"));
  }
}

TEST(Comparison, ChecksTheScenariosOwnNeverAndNamesItsFaults) {
  const auto comparison = compare_simulated(R"({"initial": {"x": 0}, "clients": [
      {"node": 1, "requests": [{"type": "fault", "do": "cut 3 * for 500ms"},
                               {"type": "put", "key": "x", "value": 1}]},
      {"node": 3, "requests": [{"type": "await", "client": 0, "requests": 1},
                               {"type": "get", "key": "x"}]}],
      "expect": {"never": [{"client1": "x=0"}]}})",
                                            "eventual,linearizable");
  const auto text = comparison_text(comparison, "");
  EXPECT_THAT(text, HasSubstr("invariant: never client 1 read x = 0\n"));
  EXPECT_THAT(text, ContainsRegex("eventual +broken +1 of 1 runs"));
  EXPECT_THAT(text, HasSubstr("in this run: linearizable\n"));
  EXPECT_THAT(text, HasSubstr("faults tried: network partitions\n"));
  EXPECT_STREQ(comparison.results[0].verdict(), "ok");
}

TEST(Comparison, APoolBreaksWhatHoldsOnlyWithinAConnection) {
  const auto text_with = [](bool pool) {
    const auto scenario = fmt::format(R"({{"pool": {}, "initial": {{"x": 0}},
        "delays": [{{"ms": 20}}], "expect": {{"never": [{{"client0": "x=0"}}]}},
        "clients": [{{"requests": [{{"type": "put", "key": "x", "value": 1}},
                                   {{"type": "get", "key": "x"}}]}}]}})",
                                      pool);
    return comparison_text(compare_simulated(scenario, "session,linearizable"), "");
  };
  EXPECT_THAT(text_with(false),
              HasSubstr(": session (no network partition or connection pool was tried)\n"));
  EXPECT_THAT(text_with(true), HasSubstr(": linearizable (no network partition was tried)\n"));
}

TEST(Comparison, AReadThatIsRetriedAtAnotherNodeBelongsToTheNewSession) {
  const auto comparison = compare_simulated(R"({"clients": [{"node": 1, "requests": [
      {"type": "fault", "do": "cut 1 2"}, {"type": "fault", "do": "cut 2 3"},
      {"type": "put", "key": "x", "value": 1}, {"type": "fault", "do": "pause", "node": 1},
      {"type": "get", "key": "x"}]}]})",
                                            "session");
  const auto& result = comparison.results.front();
  EXPECT_EQ(result.side.tally.stale, 1u);
  EXPECT_STREQ(result.verdict(), "ok") << result.why;
}

TEST(ClientSessions, WithoutTokensALevelStillHoldsWithinEachConnection) {
  const auto result_with = [](EventKind between, bool tokens) {
    RunRecord record;
    record.scenario = apply_variant({}, *parse_variant("sequential")).value();
    record.scenario.session_tokens = tokens;
    record.history = {read_by(0, 0, 1), read_by(0, 2, 3)};
    record.history[0].op = HistoryOp::kPut;
    record.history[0].value = "missed";
    std::int32_t replies = 0;
    for (const auto kind : {EventKind::kConnected, EventKind::kConnected, EventKind::kReply,
                            between, EventKind::kReply}) {
      record.events.push_back(
          {kind, 0, 0, NodeId(1), kind == EventKind::kReply ? replies++ : -1, ""});
    }
    judge(history_of(record), kBudget, record);
    return result_of(record);
  };
  EXPECT_EQ(result_with(EventKind::kConnected, false), PlayResult::kMet);
  EXPECT_EQ(result_with(EventKind::kSlept, false), PlayResult::kNotMet);
  EXPECT_EQ(result_with(EventKind::kConnected, true), PlayResult::kNotMet);
}

TEST(ClientSessions, TokensMatterIfAClientMovesOrANodeFails) {
  const auto described = [](const char* level, const char* step) {
    const auto text = fmt::format(
        R"({{"level": "{}", "clients": [{{"requests": [{}, {{"type": "get", "key": "x"}}]}}]}})",
        level, step);
    return describe_level(parse_scenario(text, "s").value());
  };
  for (const auto* step :
       {R"({"type": "move", "node": 2})", R"({"type": "fault", "do": "kill", "node": 1})"}) {
    EXPECT_EQ(described("causal", step), "causal with session tokens");
    EXPECT_EQ(described("quorum", step), "quorum");
  }
  EXPECT_EQ(described("causal", R"({"type": "fault", "do": "cut 1 2"})"), "causal");
}

}  // namespace
}  // namespace kvorum::lab::comparison_test
