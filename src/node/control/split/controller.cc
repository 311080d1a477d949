#include "node/control/split/controller.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "node/base/cluster/metadata_group.h"

namespace kvorum::node {

void SplitController::advance() {
  const auto earlier = std::exchange(began_, {});
  if (meta_.raft().role() != raft::Role::kLeader) {
    return;
  }
  const auto now = runtime_.now().mono;
  const auto& known = cluster_.metadata.keyspaces();
  for (const auto& keyspace : known.keyspaces) {
    if (!keyspace.split || !keyspace.split->is_running()) {
      continue;
    }
    const PhaseId phase{keyspace.split->first_child, keyspace.split->holds, keyspace.split->phase};
    const auto began = began_[phase] = earlier.contains(phase) ? earlier.at(phase) : now;
    if (auto changed = meta_.has_proposals() ? std::nullopt : next(keyspace, now - began)) {
      auto table = known;
      *std::ranges::find(table.keyspaces, keyspace.id, &Keyspace::id) = std::move(*changed);
      const TableUpdate update(known, table);
      meta_.propose(KVORUM_MUTANT(kSplitBlindUpdate)
                        ? Command{.op = Op::kSet, .args = {kKeyspacesRowKey, update.value}}
                        : update.command(),
                    ConnId());
    }
  }
}

std::optional<Keyspace> SplitController::next(const Keyspace& keyspace, Duration in_phase) const {
  const auto& split = *keyspace.split;
  const auto in = [&keyspace](SplitPhase phase) {
    auto changed = keyspace;
    changed.split->phase = phase;
    changed.split->holds += phase == SplitPhase::kHold ? 1U : 0U;
    return changed;
  };
  const auto log = [&](LogLevel level, ByteView text) {
    runtime_.log(level, fmt::format("keyspace '{}': {}", keyspace.name, text));
  };
  if (const auto reason = reason_to_cancel(keyspace, in_phase)) {
    auto changed = keyspace;
    changed.split->cancel(*reason);
    log(LogLevel::kWarn, "cancelling the split: " + changed.split->reason);
    return changed;
  }
  const auto copies = reports_.progress(keyspace);
  if (split.phase == SplitPhase::kSeal) {
    const bool switches = copies.stored == copies.replicas ||
                          (KVORUM_MUTANT(kSplitMajority) && 2 * copies.stored > copies.replicas);
    if (switches) {
      log(LogLevel::kInfo, fmt::format("switching to {} partitions", split.partitions));
    }
    return switches ? std::optional(after_split(keyspace)) : std::nullopt;
  }
  const bool is_ready = copies.ready == copies.replicas && !awaited_member(keyspace);
  if (split.phase == SplitPhase::kCopy) {
    const bool holds = is_ready && (split.holds == 0 || in_phase >= kHoldPause);
    return holds ? std::optional(in(SplitPhase::kHold)) : std::nullopt;
  }
  if (is_ready) {
    return in(SplitPhase::kSeal);
  }
  if (in_phase < kMaxHold + round_trips()) {
    return std::nullopt;
  }
  log(LogLevel::kWarn,
      fmt::format("not all nodes were ready to switch; the split tries again in {} seconds",
                  kHoldPause / 1s));
  return in(SplitPhase::kCopy);
}

std::optional<std::string> SplitController::reason_to_cancel(const Keyspace& keyspace,
                                                             Duration in_phase) const {
  const auto& split = *keyspace.split;
  if (cluster_.metadata.keyspaces().members.version != split.members) {
    return "the cluster's members changed";
  }
  if (keyspace.placement.number != split.placement) {
    return "the placement of its replicas changed";
  }
  for (const auto& [node, report] : reports_.of(keyspace)) {
    if (report.has_feed) {
      return "the keyspace has a change feed";
    }
    for (const auto& copy : report.copies) {
      if (copy.state == CopyState::kFailed) {
        return fmt::format("node {}, partition {}: {}", node.value(), copy.parent.value(),
                           copy.failure);
      }
    }
  }
  if (split.phase == SplitPhase::kHold && split.holds >= kMaxHolds &&
      in_phase >= kMaxHold + round_trips()) {
    const auto node = awaited_member(keyspace);
    return fmt::format("{} attempts to pause the keyspace took too long; {}", split.holds,
                       node ? fmt::format("node {} had not finished its writes", node.value())
                            : "a replica had to start its copy again");
  }
  if (split.phase == SplitPhase::kSeal && in_phase >= kMaxSeal + round_trips()) {
    const auto copies = reports_.progress(keyspace);
    if (copies.stored != copies.replicas) {
      return fmt::format("only {} of {} replicas stored the new partitions within {} seconds",
                         copies.stored, copies.replicas, kMaxSeal / 1s);
    }
  }
  return std::nullopt;
}

NodeId SplitController::awaited_member(const Keyspace& keyspace) const {
  const auto& split = *keyspace.split;
  const auto reports = reports_.of(keyspace);
  for (const auto node : cluster_.membership.nodes()) {
    const auto report = reports.find(node);
    if (report == reports.end() || !cluster_.peer_health.is_reachable(node) ||
        (split.holds_commands() && report->second.finished_writes != HoldId::of(split))) {
      return node;
    }
  }
  return {};
}

// A phase begins with a commit, and ends with a report. Between them lie a forwarded write or a
// seal, and the news of its commit.
Duration SplitController::round_trips() const {
  constexpr int kPerPhase = 5;
  Duration longest{};
  for (const auto node : cluster_.membership.nodes()) {
    longest = std::max(longest, runtime_.windows().round_trip(node));
  }
  return kPerPhase * longest;
}

}  // namespace kvorum::node
