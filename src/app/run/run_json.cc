#include "app/run/run_json.h"

#include "lab/analysis/latency.h"
#include "lab/runner/client_sessions.h"
#include "text/json_writer.h"

namespace kvorum::app {
namespace {

const char* result_name(lab::PlayResult result) {
  return result == lab::PlayResult::kMet      ? "ok"
         : result == lab::PlayResult::kNotMet ? "violated"
                                              : "undecided";
}

void write_scenario_members(const lab::Scenario& scenario, std::uint64_t seed, bool simulated,
                            const std::filesystem::path& folder, JsonWriter& json) {
  json.member("scenario", scenario.name).member("nodes", scenario.nodes);
  json.member("simulated", simulated).member("seed", seed).member("directory", folder.string());
}

void write_side_members(const lab::Side& side, JsonWriter& json) {
  const auto& tally = side.tally;
  json.member("runs", tally.plays).member("runs_as_expected", side.as_expected);
  json.member("writes", tally.writes).member("lost_writes", tally.lost);
  json.member("reads", tally.reads).member("stale_reads", tally.stale);
  json.member("refused", tally.refused).member("unknown", tally.unknown);
  json.member("longest_gap_ms", static_cast<double>(tally.gap_ns) / 1e6);
  json.key("models").begin_object();
  for (const auto& model : side.models) {
    json.key(check::to_string(model.model)).begin_object();
    json.member("ok", model.ok).member("violation", model.violated);
    json.member("unknown", model.unknown + model.unsupported).end_object();
  }
  json.end_object().key("latency").begin_object();
  for (const auto& row : lab::latencies(side.together)) {
    json.key(to_string(row.op)).begin_object().member("count", row.count);
    json.member("mean_ms", row.mean_ms).member("p50_ms", row.p50_ms);
    json.member("p99_ms", row.p99_ms).member("max_ms", row.max_ms).end_object();
  }
  json.end_object();
}

void write_invariant_member(const lab::InvariantResult& invariant, JsonWriter& json) {
  json.key("invariant").begin_object().member("state", to_string(invariant.state()));
  json.member("detail", invariant.describe()).end_object();
}

void write_compared_level(const lab::LevelResult& result, JsonWriter& json) {
  const auto cost = lab::cost_of(result);
  const auto known = [](double value) { return value < 0 ? std::nullopt : std::optional(value); };
  json.begin_object().member("level", result.name()).member("result", result.verdict());
  json.member("why", result.why).member("session_tokens", result.session_tokens);
  write_side_members(result.side, json);
  json.member("lost_to_conflicts", result.conflict_losses);
  json.member("messages_per_op", known(cost.messages)).member("fsyncs_per_op", known(cost.fsyncs));
  if (result.invariant) {
    write_invariant_member(*result.invariant, json);
  }
  json.end_object();
}

void write_strings_member(const char* name, const std::vector<std::string>& strings,
                          JsonWriter& json) {
  json.key(name).begin_array();
  for (const auto& one : strings) {
    json.value(one);
  }
  json.end_array();
}

}  // namespace

std::string run_json(const RunReport& report, const std::filesystem::path& folder) {
  const auto& kept = report.kept;
  std::string out;
  JsonWriter json(out);
  write_scenario_members(kept.scenario, kept.seed, kept.simulated, folder, json.begin_object());
  if (kept.system.empty()) {
    json.member("level", to_string(kept.scenario.level));
    json.member("session_tokens", lab::relies_on_tokens(kept.scenario));
  } else {
    json.member("target", report.side.system);
  }
  json.member("result", result_name(report.result)).key("expected").begin_array();
  for (const auto& one : report.expected) {
    json.begin_object().member("text", one.text);
    json.member("met", one.undecided ? std::nullopt : std::optional(one.met));
    json.member("why", one.why).end_object();
  }
  write_side_members(report.side, json.end_array());
  if (!report.invariant.findings.empty()) {
    write_invariant_member(report.invariant, json);
  }
  json.end_object();
  return out + '\n';
}

std::string comparison_json(const lab::Comparison& comparison, std::uint64_t seed, bool simulated,
                            const std::filesystem::path& folder) {
  std::string out;
  JsonWriter json(out);
  write_scenario_members(comparison.scenario, seed, simulated, folder, json.begin_object());
  json.key("levels").begin_array();
  for (const auto& result : comparison.results) {
    write_compared_level(result, json);
  }
  json.end_array();
  if (comparison.results.front().invariant) {
    write_strings_member("weakest", lab::weakest_that_kept_invariant(comparison.results), json);
    json.member("untested", lab::untested_conditions(comparison));
  }
  write_strings_member("faults_tried", lab::faults_tried(comparison.results), json);
  write_strings_member("clients", lab::describe_clients(comparison), json);
  write_strings_member("notes", lab::comparison_notes(comparison), json);
  json.end_object();
  return out + '\n';
}

}  // namespace kvorum::app
