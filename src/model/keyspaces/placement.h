// Which nodes hold the partitions of a leaderless keyspace, and how that changes
// (docs/internals/leaderless.md, Rebalancing).
//
// A placed ordered keyspace uses the same record, with only the phases kStable and kCopy
// (docs/internals/placement.md). `replicas` are the wanted nodes. `others` are the earlier holders
// of each partition that is moving, and are empty for the rest.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace kvorum {

// A move goes through these in order. Each ends when all nodes know it, and each holder has since
// completed an anti-entropy round with the others. So two nodes are never more than a phase apart.
enum class MovePhase : std::uint8_t {
  kStable,
  kCopy,    // the new replicas receive the data; quorums are of the old ones
  kJoint,   // quorums are of both sets
  kSync,    // the same; its rounds find every write that was acknowledged by the old set alone
  kSwitch,  // quorums are of the new set, whose members begin to coordinate writes
  kDrain,   // the same; its rounds find every write that an old replica has coordinated
};
const char* to_string(MovePhase phase);

// How a consistency level depends on the number of replicas, which a move may change.
enum class Share : std::uint8_t { kCount, kMajority, kAll };

inline std::size_t quorum_of(std::size_t count, Share share, std::size_t replicas) {
  return share == Share::kCount      ? std::min(count, replicas)
         : share == Share::kMajority ? replicas / 2 + 1
                                     : replicas;
}

// What the placement of an ordered keyspace says about one node's replica of a partition.
enum class Residence : std::uint8_t { kResident, kArriving, kLeaving, kNone };

inline constexpr std::size_t kMinPlacedReplicas = 3;

struct Placement {
  using Sets = std::vector<std::vector<NodeId>>;  // one for each partition

  std::uint64_t number = 0;  // rises with each phase
  MovePhase phase = MovePhase::kStable;
  std::uint64_t complete = 0;   // the last number whose rounds all holders have completed
  std::uint8_t wanted_n = 0;    // replicas, once the cluster has that many nodes
  std::vector<NodeId> nodes;    // the active members that it was planned for
  std::vector<NodeId> skipped;  // lost or fenced, and not waited for by this move
  Sets replicas;                // the old ones until kSwitch, then the new ones; empty: not stored
  Sets others;                  // during a move: the other set
  // The nodes that could coordinate the partition's writes, and have left it or were removed while
  // they were down. Empty until there is one, and in ordered keyspaces.
  Sets former;

  bool is_moving() const { return phase != MovePhase::kStable; }
  bool names(NodeId node) const;
  std::vector<NodeId> former_in(std::size_t i) const {
    return former.empty() ? std::vector<NodeId>() : former[i];
  }

  // For the i-th partition of an ordered keyspace.
  bool is_moving(std::size_t i) const { return is_moving() && !others[i].empty(); }
  Residence residence(std::size_t i, NodeId node) const;
  // Wanted and leaving nodes, ascending.
  std::vector<NodeId> holders(std::size_t i) const;
  std::vector<NodeId> holders(std::size_t i, Residence only) const;
  // The fewest voters that any partition has now or will have.
  std::size_t min_voters() const;
  friend bool operator==(const Placement&, const Placement&) = default;
};

// One line, which begins with "placement".
Bytes encode(const Placement& placement);
std::optional<Placement> decode_placement(ByteView line, std::size_t partitions);

}  // namespace kvorum
