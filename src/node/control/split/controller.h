// Advances the running splits from phase to phase, and cancels those that cannot finish. It acts
// only on the leader of group 0, and stores nothing: a new leader has the same table and the same
// reports, and only starts the time limits again.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "node/base/cluster/metadata_group.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/control/split/reports.h"

namespace kvorum::node {

class SplitController {
 public:
  // The two limits do not include round trips.
  static constexpr Duration kMaxHold = 1s;
  static constexpr Duration kMaxSeal = 2s;
  static constexpr Duration kHoldPause = 30s;  // after a hold that has lasted too long
  static constexpr std::uint32_t kMaxHolds = 3;

  SplitController(Runtime& runtime, const ClusterModule& cluster, MetadataGroup& meta,
                  const SplitReports& reports)
      : runtime_(runtime), cluster_(cluster), meta_(meta), reports_(reports) {}

  void advance();

 private:
  // The keyspace after the next change of its split, if that is due.
  std::optional<Keyspace> next(const Keyspace& keyspace, Duration in_phase) const;
  std::optional<std::string> reason_to_cancel(const Keyspace& keyspace, Duration in_phase) const;
  // A member that is unreachable, or has not finished its writes for the current hold.
  NodeId awaited_member(const Keyspace& keyspace) const;
  Duration round_trips() const;

  using PhaseId = std::tuple<PartitionId, std::uint32_t, SplitPhase>;  // attempt, hold and phase

  Runtime& runtime_;
  const ClusterModule& cluster_;
  MetadataGroup& meta_;
  const SplitReports& reports_;
  std::map<PhaseId, Instant> began_;  // of the current phases
};

}  // namespace kvorum::node
