// What one node knows of the others when it decides on a change.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/time.h"
#include "model/cluster/members.h"
#include "node/replication/ordered/placement_report.h"

namespace kvorum::node {

// Each node sends one to all others every 100 ms while a change is in progress.
struct MemberReport {
  struct Move {
    std::uint64_t placement = 0;  // its number, as the node has it on disk
    std::uint64_t copied = 0;     // partitions whose rounds for that number are complete

    static void each_field(auto& self, auto& field) { field(self.placement, self.copied); }
    friend bool operator==(const Move&, const Move&) = default;
  };

  bool caught_up = false;             // with the logs of all groups
  std::vector<NodeId> links;          // that are up
  std::map<PartitionId, Move> moves;  // by a keyspace's first partition, which is never reused

  static void each_field(auto& self, auto& field) {
    field(self.caught_up);
    field.converted(self.links, join_nodes, split_nodes);
    field.rest(self.moves);
  }
  friend bool operator==(const MemberReport&, const MemberReport&) = default;
};

using NodeLinks = std::set<std::pair<NodeId, NodeId>>;  // the lower id comes first

// From this node's silence clocks.
struct MemberHealth {
  Duration replace_after{};      // zero: healing is off
  bool too_many_silent = false;  // over a third, so nobody is marked as away
  std::vector<NodeId> silent;
  std::vector<NodeId> just_returned;  // well, but not for long enough to restart their clocks
  // Between members that are well. Known only while a member is away.
  NodeLinks broken_links;
  NodeLinks long_broken_links;
};

struct ClusterView {
  NodeId self;
  std::vector<NodeId> up;        // this node, and those whose link is up
  std::vector<NodeId> voteless;  // up with another disk than the one that votes for them
  std::vector<NodeId> replicas;  // have registered a leaderless replica
  std::vector<NodeId> fenced;    // ... which is fenced
  // The different sets of voters that the groups on all nodes have now.
  std::vector<std::vector<NodeId>> configurations;
  bool groups_settled = false;         // all are open here, and their configurations committed
  std::vector<NodeId> common_leaders;  // of those groups
  MemberHealth health;
  std::map<NodeId, MemberReport> reports;
  // Of placed keyspaces.
  std::map<PartitionId, GroupReport> groups;
  std::map<NodeId, PlacementReport> placement_reports;  // recent ones
  std::map<PartitionId, std::uint64_t> sizes;           // in bytes, from reports and local replicas
};

}  // namespace kvorum::node
