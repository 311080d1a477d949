#include "lab/comparison/level_result.h"

#include <fmt/format.h>

#include <algorithm>
#include <variant>

#include "lab/analysis/latency.h"
#include "lab/applications/application.h"
#include "lab/runner/requests.h"
#include "lab/scenario/scenario_words.h"
#include "lab/scenario/variant.h"
#include "model/levels/level_table.h"

namespace kvorum::lab {
namespace {

constexpr std::size_t kTimelineSlices = 200;

void add_latencies(const RunRecord& record, LevelResult& result) {
  for (const auto& request : record.history) {
    if (!request.final && request.ended == Ended::kOk) {
      (request.op == HistoryOp::kGet ? result.read_ms : result.write_ms)
          .push_back(static_cast<double>(request.end_ns - request.start_ns) / 1e6);
    }
  }
  for (const auto& client : client_times(record)) {
    result.client_ms.push_back(client.ms);
  }
  for (const auto& wait : client_waits(record)) {
    auto& worst = result.worst_wait_ms[wait.client];
    worst = std::max(worst, static_cast<double>(wait.to_ns - wait.from_ns) / 1e6);
    result.has_unanswered_wait |= !wait.is_answered;
  }
}

std::optional<InvariantResult> check_compared_invariant(const RunRecord& record) {
  auto result = check_invariant(record);
  const auto& forbidden = record.scenario.forbidden;
  if (forbidden.empty()) {
    return result;
  }
  if (!result) {
    result.emplace();
  }
  if (result->refused_command.empty()) {
    result->refused_command = refused_command(record, keys_of(record.scenario));
  }
  const bool is_seen = std::ranges::any_of(
      forbidden, [&record](const auto& sightings) { return was_seen(record, sightings); });
  const bool is_tested = std::ranges::any_of(record.history, [](const HistoryRecord& request) {
    return !request.final && request.ended == Ended::kOk;
  });
  result->findings.push_back(
      {"runs had an outcome that `never` forbids", is_seen ? 1U : 0U, is_tested ? 1U : 0U});
  return result;
}

// A span is named by its KV.FAULT arguments, or as in "node 2 killed".
void add_fault_kinds(const RunRecord& record, LevelResult& result) {
  constexpr std::pair<std::string_view, const char*> kKinds[] = {
      {"cut", kPartitionFaults},  {"hold", "held messages"},         {"delay", "delayed messages"},
      {"drop", "lost messages"},  {"bandwidth", "bandwidth limits"}, {"disk", "slow disks"},
      {"clock", "clock offsets"}, {"rate", "slow clocks"},           {"killed", "crashes"},
      {"stopped", "shutdowns"},   {"frozen", "paused nodes"}};
  for (const auto& fault : record.faults) {
    const auto words = split_words(fault.text);
    for (const auto& [word, kind] : kKinds) {
      if (fault.from_ns < record.took_ns && !words.empty() &&
          word == (words.front() == "node" ? words.back() : words.front())) {
        result.faults.insert(kind);
      }
    }
  }
}

void add_verdict(const RunRecord& record, LevelResult& result) {
  result.model = check::to_string(record.verdict.model);
  const auto outcome = result_of(record);
  if (result.result != PlayResult::kNotMet && outcome != PlayResult::kMet) {
    result.result = outcome;
    for (const auto& expected : record.expected) {
      result.why = expected.met ? result.why : expected.text + ": " + expected.why;
    }
  }
  if (result.refused_command.empty()) {
    result.refused_command = refused_command(record, keys_of(record.scenario));
  }
  if (const auto invariant = check_compared_invariant(record)) {
    if (!result.invariant) {
      result.invariant.emplace();
    }
    result.invariant->add(*invariant);
  }
}

std::size_t count_missed_faults(const RunRecord& record) {
  std::ptrdiff_t planned = 0;
  for (const auto& fault : record.scenario.faults) {
    planned += 1 + std::ssize(fault.action.rest_of_zone);
  }
  for (const auto& client : record.scenario.clients) {
    for (const auto& step : client.steps) {
      const auto* action = std::get_if<FaultAction>(&step);
      planned += action == nullptr ? 0 : 1 + std::ssize(action->rest_of_zone);
    }
  }
  return static_cast<std::size_t>(
      planned - std::ranges::count(record.events, EventKind::kFault, &Event::kind));
}

bool kept_without_tokens(const LevelResult& result) {
  return !result.session_tokens && result.invariant &&
         result.invariant->state() == InvariantState::kKept;
}

// The `w` and `r` settings of a variant replace the counts of its level.
Level effective_level(const LevelResult& result) {
  auto level = result.level;
  if (result.keyspace.leaderless() && counts_replicas(level) && !level.sloppy) {
    level.kind = LevelKind::kQuorum;
    level.w = result.keyspace.w;
    level.r = result.keyspace.r;
  }
  return level;
}

}  // namespace

double LevelResult::worst_wait_of_all_ms() const {
  double worst = 0;
  for (const auto& [client, ms] : worst_wait_ms) {
    worst = std::max(worst, ms);
  }
  return worst;
}

const char* LevelResult::verdict() const {
  if (result == PlayResult::kNotMet) {
    return "violated";
  }
  if (!refused_command.empty()) {
    return "refused";
  }
  return result == PlayResult::kMet ? "ok" : "undecided";
}

std::string describe_invariant(const Scenario& scenario) {
  std::vector<std::string> parts;
  if (const auto* application = application_of(scenario)) {
    parts.emplace_back(application->invariant);
  }
  for (const auto& sightings : scenario.forbidden) {
    parts.push_back("never " + describe(sightings));
  }
  return fmt::format("{}", fmt::join(parts, "; "));
}

void expect_compared_invariant(RunRecord& record) {
  if (application_of(record.scenario) != nullptr) {
    record.scenario.expect.invariant = true;
    record.expected.push_back(expect_invariant(record, true));
  }
  record.scenario.expect.never = record.scenario.forbidden;
  for (const auto& sightings : record.scenario.forbidden) {
    record.expected.push_back(expect_never(record, sightings));
  }
}

std::vector<check::Verdict> add_run(const RunRecord& record, std::chrono::nanoseconds budget,
                                    LevelResult& result) {
  if (result.side.tally.plays == 0) {
    result.timeline = {record.took_ns, availability(record, kTimelineSlices), record.faults};
  }
  result.session_tokens = record.scenario.session_tokens;
  add_latencies(record, result);
  add_zone_latencies(record, result.zones);
  add_verdict(record, result);
  add_fault_kinds(record, result);
  result.cost.messages += record.cost.messages;
  result.cost.syncs += record.cost.syncs;
  result.missed_faults += count_missed_faults(record);
  if (result.keyspace.leaderless()) {
    result.conflict_losses = result.conflict_losses && record.conflict_losses
                                 ? std::optional(*result.conflict_losses + *record.conflict_losses)
                                 : std::nullopt;
  }
  // A run that breaks the invariant is not as expected, as its own report says.
  auto with_invariant = record;
  expect_compared_invariant(with_invariant);
  return add_play(with_invariant, budget, result.side);
}

std::vector<std::string> weakest_that_kept_invariant(const std::vector<LevelResult>& results) {
  std::vector<std::string> names;
  for (const auto& result : results) {
    const auto is_weaker = [&result](const LevelResult& other) {
      const auto replicas = result.keyspace.n;
      const auto level = effective_level(result);
      const auto other_level = effective_level(other);
      return kept_without_tokens(other) && implies(level, other_level, replicas) &&
             !implies(other_level, level, replicas);
    };
    if (kept_without_tokens(result) && std::ranges::none_of(results, is_weaker)) {
      names.push_back(result.name());
    }
  }
  return names;
}

}  // namespace kvorum::lab
