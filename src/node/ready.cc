// Whether the node can serve what clients ask of `main` at its default level, as far as it knows.
#include <algorithm>

#include "node/replica.h"

namespace kvorum::node {

bool Replica::may_vote() const {
  return metadata_.registered().contains(options_.self) && !is_voteless() &&
         metadata_.votes(options_.self);
}

Result<void> Replica::check_quarantine(PartitionId id, bool whole_keyspace) const {
  if (whole_keyspace) {
    for (const auto each : partitions_of(*metadata_.keyspace_of(id))) {
      if (auto serves = check_quarantine(each); !serves) {
        return serves;
      }
    }
  } else if (find(id)->integrity().quarantined()) {
    return fail(ErrorCode::kLoading,
                "partition {} is quarantined on this node until it is repaired; use another node",
                id.value());
  }
  return {};
}

const char* Replica::readiness(bool write) const {
  for (const auto& [id, partition] : partitions_) {
    if (partition->integrity().has_alarm()) {
      return partition->integrity().quarantined() ? "quarantined" : "diverged";
    }
  }
  const auto* keyspace = metadata_.keyspaces().find(KeyspaceId());
  if (keyspace == nullptr || !directory_.is_known()) {
    return "not-formed";
  }
  if (write && space_.low) {
    return "disk-full";
  }
  if (keyspace->leaderless()) {
    return leaderless_readiness(*keyspace, write);
  }
  const auto met = met_by(*keyspace, std::nullopt, write);
  const bool needs_leader =
      write || !met || (met->kind != LevelKind::kSequential && met->kind != LevelKind::kPrefix);
  const auto partitions = partitions_of(*keyspace);
  const bool led = std::all_of(partitions.begin(), partitions.end(), [this](PartitionId id) {
    return find(id)->raft().leader() != NodeId();
  });
  return needs_leader && !led ? "no-leader" : "ready";
}

const char* Replica::leaderless_readiness(const Keyspace& keyspace, bool write) const {
  if (!check_doubt()) {
    return "in-doubt";
  }
  for (const auto id : partitions_of(keyspace)) {
    const auto replicas = keyspace.replicas(id, options_.members);
    const auto up = std::count_if(replicas.begin(), replicas.end(), [this](NodeId node) {
      return node == options_.self || is_up(node);
    });
    if (up < (write ? keyspace.w : keyspace.r)) {
      return "no-quorum";
    }
  }
  return "ready";
}

}  // namespace kvorum::node
