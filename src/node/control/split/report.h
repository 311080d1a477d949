// What each node sends to all others while a keyspace has a plan (docs/internals/splits.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "model/cluster/peer_command.h"
#include "model/keyspaces/split.h"
#include "node/control/split/copy_report.h"

namespace kvorum::node {

// The commands of one kind that a split would have affected.
struct CommandTally {
  static constexpr std::size_t kMaxNameBytes = 64;

  std::map<NodeId, std::uint64_t> by_node;
  Bytes last;  // its name

  std::uint64_t total() const;
  // Keeps the higher count of each node, so a node that has restarted learns its own again.
  void merge(const CommandTally& other);

  static void each_field(auto& self, auto& field) {
    field(self.by_node, self.last);
    field.require(self.last.size() <= kMaxNameBytes);
  }
  friend bool operator==(const CommandTally&, const CommandTally&) = default;
};

struct PlanCounts {
  static constexpr std::chrono::seconds kMinAge = 60s;  // for START

  Duration age{};  // in whole seconds, up to kMinAge
  CommandTally refused;
  CommandTally divided;

  static void each_field(auto& self, auto& field) { field(self.age, self.refused, self.divided); }
  friend bool operator==(const PlanCounts&, const PlanCounts&) = default;
};

// Identifies one hold of a split.
struct HoldId {
  PartitionId first_child;
  std::uint32_t number = 0;

  static HoldId of(const Split& split) { return {split.first_child, split.holds}; }
  static void each_field(auto& self, auto& field) { field(self.first_child, self.number); }
  friend bool operator==(const HoldId&, const HoldId&) = default;
};

struct PlanReport {
  PlanCounts counts;  // of all nodes, as far as the sender knows them
  // Of the sender's replicas.
  std::uint64_t keys = 0;  // only until the split starts
  bool has_feed = false;
  std::vector<CopyReport> copies;
  HoldId finished_writes;  // the hold for which the sender has finished its writes

  static void each_field(auto& self, auto& field) {
    field(self.counts, self.keys, self.has_feed, self.copies, self.finished_writes);
  }
  friend bool operator==(const PlanReport&, const PlanReport&) = default;
};

struct SplitReport {
  static constexpr PeerOp kOp = PeerOp::kSplit;
  std::map<std::uint64_t, PlanReport> plans;  // by Split::plan

  static void each_field(auto& self, auto& field) { field(self.plans); }
  friend bool operator==(const SplitReport&, const SplitReport&) = default;
};

}  // namespace kvorum::node
