// Whose data a recovery keeps, where not all surviving replicas are sound and complete.
//
// The log of a damaged replica is sound. So the best log still takes over its group (RecoveryPlan),
// the healthiest replica applies that log, and the damaged ones are repaired from it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "node/control/members/recovery_plan.h"

namespace kvorum::node {

struct ReplicaChoice {
  enum class Defect : std::uint8_t {
    kNone,
    kIncomplete,  // it was still being copied
    kOutdated,    // the partition has moved to other nodes
    kDisputed,
    kDamaged,
    kQuarantined,
  };

  struct Decision {
    NodeId source;                  // the others are repaired from it; 0: none is kept
    std::vector<NodeId> replicas;   // that are not discarded
    std::vector<NodeId> discarded;  // only of a placed partition
    Index log_end;                  // of the best log that is not discarded
    // These are not sent to the nodes.
    NodeId best = {};               // the source, or the one that salvaging would use
    Defect defect = Defect::kNone;  // of that replica

    bool is_emptied() const { return replicas.empty(); }
    bool is_blocked() const { return !source && !is_emptied(); }
  };

  std::vector<NodeId> survivors;
  std::map<PartitionId, Decision> partitions;

  // `salvage`: a replica with a defect is kept if there is no better one. Otherwise a placed
  // partition is emptied if that replica is incomplete, outdated or quarantined, and any other
  // partition is blocked.
  static ReplicaChoice of(const std::vector<Survey>& surveys, bool salvage);

  bool is_blocked() const;
  // The surveys as they will be once the discarded replicas are deleted.
  std::vector<Survey> without_discarded(std::vector<Survey> surveys) const;
  // Whether the discarded replicas are deleted.
  bool is_prepared(const std::vector<Survey>& surveys) const;
  // Whether each replica that a sound source is to repair has stopped serving its own data.
  bool is_enforced(const std::vector<Survey>& surveys) const;
  // Whether it discards no other replica, and accepts no other defect, than `shown`.
  bool is_within(const ReplicaChoice& shown) const;

  Bytes encode() const;
  static std::optional<ReplicaChoice> decode(ByteView bytes);
};

}  // namespace kvorum::node
