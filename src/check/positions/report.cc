#include "check/positions/report.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <set>

#include "base/shown_text.h"
#include "check/positions/explain.h"
#include "check/positions/json.h"
#include "text/counts.h"
#include "text/table.h"

namespace kvorum::check::positions {
namespace {

constexpr std::size_t kMaxRows = 40;
constexpr std::size_t kMaxGaps = 20;
constexpr std::size_t kMaxExamples = 5;

struct RuleText {
  std::string_view name;
  std::string_view earlier;  // describes the earlier request
};

RuleText rule_text(Rule rule) {
  constexpr std::array<RuleText, 5> kTexts{{
      {"real_time", "that ended before it began"},
      {"bounded", "that ended longer ago than the bound"},
      {"session", "that came earlier in its session"},
      {"quorum", "that an overlapping quorum had acknowledged"},
      {"durability", "that was synced before a restart"},
  }};
  return kTexts[static_cast<std::size_t>(rule)];
}

double in_seconds(Duration time) { return std::chrono::duration<double>(time).count(); }
double in_ms(Duration time) { return std::chrono::duration<double, std::milli>(time).count(); }
const char* op_name(const Group& group) { return group.is_write ? "write" : "read"; }

std::string prefix_text(const Group& group) {
  return group.prefix.empty() ? "(other keys)" : kvorum::shown(group.prefix);
}

std::string level_text(const Group& group) {
  const auto name = to_string(group.level);
  return group.quorum == 0 ? name
                           : fmt::format("{} ({} of {})", name, group.quorum, group.replicas);
}

Coverage coverage_of(const History& history, const Findings& findings) {
  auto coverage = history.coverage;
  if (findings.unwitnessed > 0) {
    coverage.unchecked["no_witness"] += findings.unwitnessed;
  }
  if (findings.with_context > 0) {
    coverage.unchecked["context"] += findings.with_context;
  }
  return coverage;
}

// In alphabetical order. Beyond the limit, those with violations, stale reads or many requests.
std::vector<std::uint32_t> listed_groups(const History& history, const Findings& findings,
                                         std::size_t limit) {
  std::vector<std::uint32_t> groups(history.groups.size());
  std::iota(groups.begin(), groups.end(), 0U);
  std::ranges::stable_sort(groups, std::greater(), [&](std::uint32_t group) {
    const auto& tally = findings.groups[group];
    return std::tuple(tally.violations, tally.stale, tally.requests());
  });
  groups.resize(std::min(groups.size(), limit));
  std::sort(groups.begin(), groups.end(),
            [&](auto a, auto b) { return history.groups[a] < history.groups[b]; });
  return groups;
}

// The first violation of each group and rule.
std::vector<Violation> examples_of(const History& history, const Findings& findings) {
  std::vector<Violation> examples;
  std::set<std::pair<std::uint32_t, Rule>> kinds;
  for (const auto& violation : findings.violations) {
    if (examples.size() < kMaxExamples &&
        kinds.emplace(history.requests[violation.later].group, violation.rule).second) {
      examples.push_back(violation);
    }
  }
  return examples;
}

std::vector<std::string> table_row(const Group& group, const Tally& tally) {
  std::string stale = group.is_write || tally.stale_unchecked == tally.requests() ? "-" : "0";
  std::string age = "-";
  if (tally.stale > 0) {
    const auto share = static_cast<double>(tally.stale) / static_cast<double>(tally.requests());
    stale = fmt::format("{} ({:.1f}%)", tally.stale, 100 * share);
    age = fmt::format("{:.1f} ms", in_ms(tally.max_age));
  }
  return {kvorum::shown(group.keyspace),
          prefix_text(group),
          op_name(group),
          level_text(group),
          fmt::to_string(tally.checked),
          fmt::to_string(tally.compared),
          tally.compared == 0 ? "-" : fmt::to_string(tally.violations),
          stale,
          age};
}

std::string table_text(const History& history, const Findings& findings) {
  constexpr std::size_t kLeftAligned = 4;
  TextRows rows{{"keyspace", "prefix", "op", "level", "checked", "compared", "violations", "stale",
                 "max age"}};
  for (const auto group : listed_groups(history, findings, kMaxRows)) {
    rows.push_back(table_row(history.groups[group], findings.groups[group]));
  }
  std::vector<TableColumn> layout(kLeftAligned);
  layout.resize(rows.front().size(), {.right_aligned = true});
  auto out = text_table(rows, layout);
  if (history.groups.size() > kMaxRows) {
    out += fmt::format("and {}; --json has all\n",
                       counted(history.groups.size() - kMaxRows, "more row"));
  }
  return out + "Stale reads and their ages are estimates.\n";
}

std::string_view client_of(const History& history, const Request& request) {
  return history.names.client({request.recording, request.session});
}

std::string request_text(const History& history, std::string_view label, std::uint32_t id) {
  const auto& request = history.requests[id];
  const auto& group = history.group_of(id);
  const auto key = history.names.key(request.key);
  const auto client = client_of(history, request);
  const auto time = time_of_day(history.coverage, request);
  return fmt::format(
      "  {:<9}{} at {}, keyspace {}, {}\n"
      "           {}node {}, {}\n"
      "           position {} of partition {}, within {:.3f}..{:.3f} s, events {}..{}\n",
      label, op_name(group), level_text(group), kvorum::shown(group.keyspace),
      key.empty() ? fmt::format("prefix {}, key hash {:x}", prefix_text(group), request.key)
                  : "key " + printable(key),
      time.empty() ? "" : time + ", ", history.recordings[request.recording].node.value(),
      client.empty() ? fmt::format("session {}", request.session) : "client " + printable(client),
      position_text(request), history.partitions[request.partition].id.value(),
      in_seconds(request.start), in_seconds(request.end), request.start_event, request.end_event);
}

std::string coverage_text(const Coverage& coverage, const Findings& findings) {
  auto out = fmt::format("recorded: {}{} for {:.1f} s, out of {}\n", describe_sample(coverage),
                         coverage.prefix.empty()
                             ? ""
                             : fmt::format(" with the prefix {}", kvorum::shown(coverage.prefix)),
                         in_seconds(coverage.duration), counted(coverage.seen, "request"));
  for (const auto& line : describe_losses(findings.losses)) {
    out += line + '\n';
  }
  for (const auto& [reason, count] : coverage.unchecked) {
    const auto text = explain_unchecked(reason);
    out += fmt::format("unchecked: {} {}{}({})\n", counted(count, "request"), text,
                       text.empty() ? "" : " ", printable(reason));
  }
  if (findings.total.stale_unchecked > 0) {
    out += fmt::format("unchecked: the staleness of {} without a declared key\n",
                       counted(findings.total.stale_unchecked, "weak read"));
  }
  if (coverage.dropped > 0 || coverage.dropped_changes > 0) {
    out += fmt::format(
        "dropped: {} and {}, because the sample was too large or a node was low on client memory\n",
        counted(coverage.dropped, "request"), counted(coverage.dropped_changes, "key change"));
  }
  for (std::size_t i = 0; i < std::min(coverage.gaps.size(), kMaxGaps); ++i) {
    const auto& gap = coverage.gaps[i];
    out += fmt::format("not recorded: node {} from {:.1f} s to {:.1f} s: {}\n", gap.node.value(),
                       in_seconds(gap.start), in_seconds(gap.end), printable(gap.reason));
  }
  if (coverage.gaps.size() > kMaxGaps) {
    out += fmt::format("not recorded: {}; --json has all\n",
                       counted(coverage.gaps.size() - kMaxGaps, "more gap"));
  }
  for (const auto& note : coverage.notes) {
    out += fmt::format("note: {}\n", printable(note));
  }
  return out;
}

void write_tally(const Tally& tally, JsonWriter& json) {
  json.member("checked", tally.checked).member("compared", tally.compared);
  json.member("violations", tally.violations).member("stale", tally.stale);
  json.key("max_age_ms").value(in_ms(tally.max_age), 3);
  json.member("stale_unchecked", tally.stale_unchecked).member("merged", tally.merged);
}

void write_example_request(const History& history, const Request& request, JsonWriter& json) {
  write_members(history, request, json.begin_object());
  const auto time = time_of_day(history.coverage, request);
  for (const auto& [name, text] : {std::pair("key_name", history.names.key(request.key)),
                                   std::pair("client", client_of(history, request)),
                                   std::pair("time", std::string_view(time))}) {
    if (!text.empty()) {
      json.member(name, text);
    }
  }
  json.end_object();
}

void write_example(const History& history, const Violation& example, JsonWriter& json) {
  json.begin_object().member("rule", rule_text(example.rule).name);
  json.member("sentence", describe(history, example));
  write_example_request(history, history.requests[example.earlier], json.key("earlier"));
  write_example_request(history, history.requests[example.later], json.key("later"));
  json.member("cause", likely_cause(history, example)).end_object();
}

}  // namespace

std::string describe(const History& history, const Violation& violation) {
  const auto& earlier = history.requests[violation.earlier];
  const auto& later = history.requests[violation.later];
  const auto& group = history.groups[later.group];
  return fmt::format(
      "A {} {} on node {} was at position {}, behind a {} at {} on node {} {}.",
      to_string(group.level), op_name(group), history.recordings[later.recording].node.value(),
      position_text(later), op_name(history.groups[earlier.group]), position_text(earlier),
      history.recordings[earlier.recording].node.value(), rule_text(violation.rule).earlier);
}

std::string report_text(const History& history, const Findings& findings) {
  auto out = fmt::format("{}{}\n\n", findings.answer == Answer::kUnknown ? "unknown: " : "",
                         summary(history, findings));
  if (!history.requests.empty()) {
    out += table_text(history, findings) + '\n';
  }
  for (const auto& example : examples_of(history, findings)) {
    out +=
        fmt::format("{}\n{}{}  likely cause: {}\n\n", describe(history, example),
                    request_text(history, "earlier", example.earlier),
                    request_text(history, "later", example.later), likely_cause(history, example));
  }
  return out + coverage_text(coverage_of(history, findings), findings);
}

std::string report_json(const History& history, const Findings& findings, std::string_view file) {
  std::string out;
  JsonWriter json(out);
  json.begin_object();
  if (!file.empty()) {
    json.member("file", file);
  }
  json.member("model", "positions").member("answer", to_string(findings.answer));
  if (findings.answer == Answer::kUnknown) {
    json.member("reason", "unsupported");
  }
  json.member("detail", summary(history, findings)).member("ops", findings.recorded);
  write_tally(findings.total, json);
  write_members(coverage_of(history, findings), json);
  if (const auto& losses = findings.losses; losses.is_checked) {
    json.key("lost_writes").begin_object().member("permitted", losses.permitted);
    json.member("forbidden", losses.forbidden).member("suspected", losses.suspected);
    json.member("unverified", losses.unverified).end_object();
  }
  json.key("rows").begin_array();
  for (const auto number : listed_groups(history, findings, history.groups.size())) {
    const auto& group = history.groups[number];
    write_members(group, json.begin_object());
    json.member("leaderless", group.is_leaderless());
    write_tally(findings.groups[number], json);
    json.end_object();
  }
  json.end_array().key("examples").begin_array();
  for (const auto& example : examples_of(history, findings)) {
    write_example(history, example, json);
  }
  json.end_array().end_object();
  return out;
}

}  // namespace kvorum::check::positions
