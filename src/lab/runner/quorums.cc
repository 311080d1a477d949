#include "lab/runner/quorums.h"

#include <algorithm>
#include <set>
#include <variant>

#include "check/quorum/quorum.h"
#include "lab/scenario/form.h"
#include "model/levels/level_table.h"

namespace kvorum::lab {
namespace {

// When `count` different nodes had been killed since `since_ns`.
std::int64_t time_of_kills(const RunRecord& record, std::size_t count, std::int64_t since_ns) {
  std::set<NodeId> killed;
  for (const auto& fault : record.faults) {
    if (fault.kill && fault.from_ns >= since_ns) {
      killed.insert(fault.nodes.front());
      if (killed.size() >= count) {
        return fault.from_ns;
      }
    }
  }
  return check::kNever;
}

bool any_request_names(const Scenario& scenario, const Level& level) {
  const auto step_names = [&level](const Step& step) {
    const auto* operation = std::get_if<Operation>(&step);
    return operation != nullptr && operation->level == level;
  };
  return (scenario.load && scenario.load->level == level) ||
         std::ranges::any_of(scenario.clients, [&](const ScenarioClient& client) {
           return client.level == level || std::ranges::any_of(client.steps, step_names);
         });
}

// A request without a level is recorded with the scenario's level, but uses the keyspace's counts.
std::uint8_t least_requested(const Scenario& scenario, const Keyspace& keyspace, const Level& level,
                             bool write, std::uint8_t n) {
  const auto by_default = write ? keyspace.w : keyspace.r;
  const auto named = check::requested_replicas(level, write, n).value_or(by_default);
  if (level != scenario.level || default_level_for(level) != level) {
    return named;
  }
  return any_request_names(scenario, level) ? std::min(named, by_default) : by_default;
}

QuorumRecord leaderless_quorum(const RunRecord& record, const Keyspace& keyspace,
                               const HistoryRecord& operation, const Level& level) {
  const auto n =
      static_cast<std::uint8_t>(std::min<std::uint32_t>(keyspace.n, record.scenario.nodes));
  const bool write = operation.op != HistoryOp::kGet;
  QuorumRecord quorum{.n = n, .conflict = keyspace.conflict};
  quorum.replicas = least_requested(record.scenario, keyspace, level, write, n);
  if (write && !level.sloppy) {
    quorum.replicas = std::max(quorum.replicas, keyspace.w);
  }
  quorum.replicas = std::min(quorum.replicas, n);
  // A read of a majority can make a write count before any log has it. A kill loses no
  // acknowledged one.
  if (write && keyspace.flush_ms != 0 && operation.ended != Ended::kOk) {
    quorum.lost_ns = time_of_kills(record, n / 2U + 1, operation.start_ns);
  }
  // A replica that is still refilling may answer such a read.
  if (!write && quorum.replicas == 1 && keyspace.w < n &&
      time_of_kills(record, 1, 0) <= operation.end_ns) {
    quorum.replicas = 0;
  }
  return quorum;
}

QuorumRecord ordered_quorum(const RunRecord& record, const HistoryRecord& operation,
                            const Level& level) {
  const auto n = static_cast<std::uint8_t>(record.scenario.nodes);
  const bool write = operation.op != HistoryOp::kGet;
  const auto served = write ? Level() : check::served_when_ordered(level);
  return {.n = n, .replicas = check::requested_replicas(served, write, n).value_or(0)};
}

}  // namespace

void record_quorums(RunRecord& record) {
  const auto formation = form(record.scenario);
  for (auto& operation : record.history) {
    const auto level = parse_level(operation.level);
    if (!formation || !level) {
      continue;
    }
    if (formation->main.leaderless()) {
      operation.quorum = leaderless_quorum(record, formation->main, operation, *level);
    } else if (counts_replicas(*level)) {
      operation.quorum = ordered_quorum(record, operation, *level);
    }
  }
}

}  // namespace kvorum::lab
