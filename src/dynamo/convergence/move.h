// How far one replica has come in copying a partition that moves. move.cc explains the rules.
#pragma once

#include <cstdint>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;

struct Pair;

// Invariants:
//  - copied() never decreases while this node is a replica.
//  - Writes of nodes that are no owners count as known only once the replica has copied
//    PartitionConfig::complete.
class MoveProgress {
 public:
  explicit MoveProgress(Partition& partition) : partition_(&partition) {}

  std::uint64_t copied() const { return copied_; }  // the newest placement that it has copied
  std::uint64_t copied_on_disk() const { return copied_on_disk_; }
  // Whether the replica has all writes that it ever coordinated in this partition.
  bool claims_own() const;
  bool follows_chains() const;
  // Whether replicas that have copied that placement may still receive writes of `maker`.
  bool expects_writes(NodeId maker, std::uint64_t copied) const;
  // Whether a session that has seen writes of `maker` needs a cover of them from such replicas.
  bool needs_cover(ReplicaId maker, std::uint64_t copied) const;
  // Whether `maker` cannot have lost a write before a move had copied it.
  bool is_intact(ReplicaId maker) const;
  bool owes_round(NodeId node, const Pair& pair) const;

  void load(std::uint64_t copied);
  // `shown` is what the other side of a finished round has copied, or 0.
  void update(std::uint64_t shown);
  void on_stored(std::uint64_t copied) { copied_on_disk_ = copied; }
  // A write of a node that is no owner: of another partition (causal.cc), or from before a move.
  void add_foreign(const Dot& dot);

 private:
  bool is_source(NodeId node) const;

  Partition* partition_;
  std::uint64_t copied_ = 0;
  std::uint64_t copied_on_disk_ = 0;
  Context foreign_;  // not yet known
};

}  // namespace kvorum::dynamo
