#include "lab/comparison/comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <iterator>

#include "check/report/page.h"
#include "lab/analysis/latency.h"
#include "lab/comparison_html.h"
#include "lab/runner/client_sessions.h"
#include "lab/scenario/json_reader.h"
#include "text/table.h"

namespace kvorum::lab {
namespace {

std::string or_dash(double per_operation) {
  return per_operation < 0 ? "-" : fmt::format("{:.2f}", per_operation);
}

double ns_to_ms(std::int64_t ns) { return static_cast<double>(ns) / 1e6; }

// Null without samples.
Json summary_json(const std::vector<double>& ms) {
  const auto times = summarize(ms);
  return ms.empty() ? Json()
                    : Json{{"p50", times.p50_ms}, {"p99", times.p99_ms}, {"max", times.max_ms}};
}

Json timeline_json(const RunTimeline& timeline) {
  const auto percent = [](double share) { return std::lround(share * 100); };
  auto slices = Json::array();
  for (const auto& slice : timeline.slices) {
    slices.push_back({percent(slice.served), percent(slice.stalled), percent(slice.failing)});
  }
  auto faults = Json::array();
  for (const auto& fault : timeline.faults) {
    faults.push_back(
        {{"from", ns_to_ms(fault.from_ns)}, {"to", ns_to_ms(fault.to_ns)}, {"text", fault.text}});
  }
  return {{"took", ns_to_ms(timeline.took_ns)}, {"slices", slices}, {"faults", faults}};
}

// Null unless the level is written as counts of replicas.
Json quorum_json(const LevelResult& result) {
  const auto& level = result.level;
  if (level.kind != LevelKind::kQuorum || (level.w == 0 && level.r == 0)) {
    return {};
  }
  const auto settings = result.name().substr(to_string(level).size());
  return {{"n", result.keyspace.n},
          {"w", result.keyspace.w},
          {"r", result.keyspace.r},
          {"variant", (level.sloppy ? "sloppy" : "") + settings}};
}

// comparison.js describes the fields.
Json result_json(const LevelResult& result) {
  const auto& tally = result.side.tally;
  const auto cost = cost_of(result);
  Json json = {
      {"name", result.name()},
      {"leaderless", result.keyspace.leaderless()},
      {"conflict", result.keyspace.leaderless() ? to_string(result.keyspace.conflict) : ""},
      {"session_tokens", result.session_tokens},
      {"quorum", quorum_json(result)},
      {"runs", tally.plays},
      {"mean", cost.mean_ms},
      {"read", summary_json(result.read_ms)},
      {"write", summary_json(result.write_ms)},
      {"worst_wait", result.worst_wait_of_all_ms()},
      {"has_unanswered_wait", result.has_unanswered_wait},
      {"refused", tally.refused},
      {"unknown", tally.unknown},
      {"reads", tally.reads},
      {"writes", tally.writes},
      {"stale", tally.stale},
      {"stale_age", summary_json(tally.stale_ms)},
      {"conflict_losses", result.conflict_losses ? Json(*result.conflict_losses) : Json()},
      {"messages", cost.messages},
      {"verdict", result.verdict()},
      {"model", result.model},
      {"why", result.why},
      {"refused_command", result.refused_command},
      {"timeline", timeline_json(result.timeline)},
  };
  if (result.invariant) {
    json["invariant"] = {{"state", to_string(result.invariant->state())},
                         {"text", result.invariant->describe()}};
  }
  return json;
}

}  // namespace

LevelRow cost_of(const LevelResult& result) {
  auto ms = result.read_ms;
  ms.insert(ms.end(), result.write_ms.begin(), result.write_ms.end());
  const auto times = summarize(std::move(ms));
  const auto per_operation = [&times](std::int64_t total) {
    return times.count == 0 ? -1 : static_cast<double>(total) / static_cast<double>(times.count);
  };
  return {result.name(),
          times.count,
          times.mean_ms,
          times.p50_ms,
          times.p99_ms,
          per_operation(result.cost.messages),
          per_operation(result.cost.syncs)};
}

std::string comparison_table(const std::vector<LevelRow>& rows, const std::string& conditions) {
  const auto ms = [](double value) { return fmt::format("{:.3f}", value); };
  TextRows lines = {
      {"level", "operations", "mean ms", "p50 ms", "p99 ms", "messages/op", "fsyncs/op"}};
  for (const auto& row : rows) {
    lines.push_back({row.level, fmt::to_string(row.operations), ms(row.mean_ms), ms(row.p50_ms),
                     ms(row.p99_ms), or_dash(row.messages), or_dash(row.fsyncs)});
  }
  const auto number = number_column(9);
  return (conditions.empty() ? "" : conditions + "\n") +
         text_table(lines,
                    {{}, number_column(10), number, number, number, number_column(11), number});
}

std::string comparison_page(const Comparison& comparison) {
  auto levels = Json::array();
  auto kept = Json::array();
  auto results = Json::array();
  for (const auto& result : comparison.results) {
    const auto row = cost_of(result);
    levels.push_back({row.level, row.operations, row.mean_ms, row.p50_ms, row.p99_ms,
                      or_dash(row.messages), or_dash(row.fsyncs)});
    for (const auto& run : result.violations) {
      kept.push_back({{"level", row.level},
                      {"model", run.model},
                      {"folder", run.folder},
                      {"seed", fmt::to_string(run.seed)}});
    }
    results.push_back(result_json(result));
  }
  auto details = detail_rows(comparison.results);
  details.erase(details.begin());  // the names of the levels
  const auto& scenario = comparison.scenario;
  Json json = {
      {"conditions", comparison.conditions},
      {"levels", levels},
      {"allowed", details},
      {"kept", kept},
      {"name", scenario.name},
      {"clients", describe_clients(comparison)},
      {"notes", comparison_notes(comparison)},
      {"stall", ns_to_ms(stall_threshold(scenario).count())},
      {"results", results},
  };
  json["faults_tried"] = describe_faults(comparison.results);
  json["clients_move"] = reconnects_of(scenario) >= Reconnects::kEachRound;
  if (comparison.results.front().invariant) {
    json["invariant"] = describe_invariant(scenario);
    json["untested"] = untested_conditions(comparison);
    json["weakest"] = weakest_that_kept_invariant(comparison.results);
  }
  return check::filled(kComparisonPage, json.dump(-1, ' ', false, Json::error_handler_t::replace));
}

}  // namespace kvorum::lab
