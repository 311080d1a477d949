// Chooses where a data command of an ordered keyspace runs (docs/internals/architecture.md,
// Routing).
#pragma once

#include <cstdint>

#include "base/mutant.h"

namespace kvorum::node {

// The partitions that a command concerns.
enum class Extent : std::uint8_t {
  kOnePartition,
  kBlocking,  // one, in which it may wait
  kAllPartitions,
  kThisNode,  // it needs no replica
  // Keys in several partitions.
  kDivisible,
  kIndivisible,
  kWatched,
};

struct RouteFacts {
  Extent extent = Extent::kOnePartition;
  bool is_placed = false;
  bool has_partition_scope = false;
  bool has_replica = false;   // this node can serve all of the extent
  bool is_pipelined = false;  // with requests that may be for other partitions
  bool on_cluster_port = false;
  // The rest matters only there.
  bool has_keys = false;
  bool is_sent_to_every_master = false;  // by clients, which combine the replies
  bool has_other_owner = false;
  bool reads_replica = false;  // a read after READONLY
  bool may_forward = false;    // it answers for partitions that it lacks
};

enum class Destination : std::uint8_t {
  kLocal,      // this node's replicas
  kLane,       // the partition's lane, whose host may be any replica
  kDivided,    // a lane for each partition
  kRedirect,   // -MOVED
  kCrossSlot,  // -CROSSSLOT
  kNowhere,    // an empty result, because this node covers no (further) partition
};

inline Destination choose_destination(const RouteFacts& facts) {
  using To = Destination;
  if (facts.on_cluster_port) {
    if (facts.extent >= Extent::kDivisible) {
      return To::kCrossSlot;
    }
    if (facts.is_sent_to_every_master) {
      if (facts.may_forward) {
        return facts.extent == Extent::kAllPartitions ? To::kDivided : To::kLane;
      }
      return facts.has_replica ? To::kLocal : To::kNowhere;
    }
    const bool needs_owner = facts.has_keys ? !(facts.reads_replica && facts.has_replica)
                                            : facts.is_placed && !facts.has_replica;
    if (!needs_owner || !facts.has_other_owner) {
      return To::kLocal;
    }
    return facts.may_forward && facts.extent == Extent::kOnePartition ? To::kLane : To::kRedirect;
  }
  switch (facts.extent) {
    case Extent::kOnePartition:  // in a lane, it does not wait for other partitions
      return facts.has_replica && !(facts.has_partition_scope && facts.is_pipelined) ? To::kLocal
                                                                                     : To::kLane;
    case Extent::kBlocking:
      return facts.has_replica ? To::kLocal : To::kLane;
    case Extent::kAllPartitions:
      return facts.has_replica ? To::kLocal : To::kDivided;
    case Extent::kThisNode:
      return To::kLocal;
    case Extent::kDivisible:
      return facts.has_partition_scope || KVORUM_MUTANT(kDividedWithoutScope) ? To::kDivided
                                                                              : To::kCrossSlot;
    case Extent::kWatched:
      return facts.is_placed ? To::kDivided : To::kLocal;
    case Extent::kIndivisible:
      break;
  }
  return To::kCrossSlot;
}

}  // namespace kvorum::node
