// Whether every group keeps its quorum if some nodes stop (docs/operating/membership.md, Stopping
// nodes safely). A node counts only if it has just reported that it is able to.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/keyspace.h"
#include "node/planning/cluster_view.h"

namespace kvorum::node {

// What a node reports about itself when it is asked. A defect is a word such as "catching-up", or
// empty.
struct NodeCondition {
  struct Replica {
    NodeId leader;
    Term term;
    std::string defect = {};
    // Only at the leader: the voters of each configuration that may be in effect.
    std::vector<std::vector<NodeId>> voter_sets = {};

    friend bool operator==(const Replica&, const Replica&) = default;
  };

  std::uint64_t table_version = 0;
  std::string defect;
  bool has_full_disk = false;
  std::vector<NodeId> links;                // to the peers that answer
  std::map<PartitionId, Replica> replicas;  // of ordered partitions and group 0

  friend bool operator==(const NodeCondition&, const NodeCondition&) = default;
};

struct QuorumFacts {
  const KeyspaceTable& table;
  const ClusterView& view;
  std::map<NodeId, NodeCondition> conditions = {};
  std::vector<NodeId> stalled = {};  // their disks
  std::vector<Level> user_levels = {};
};

struct StopQuestion {
  std::vector<NodeId> nodes;
  bool ignores_full_disks = false;
  // A quorum that needs all of its members even in a healthy cluster may lack one.
  bool ignores_unavoidable = false;
};

// A set of nodes of which a partition needs some. A partition can have several.
struct Quorum {
  const Keyspace* keyspace = nullptr;  // null: group 0
  PartitionId partition;
  std::vector<NodeId> members;
  std::size_t needed = 0;
  std::string purpose;                          // such as "for a majority"
  std::size_t usable = 0;                       // the most that one of them is linked with
  std::map<NodeId, std::string> unusable = {};  // with a predicate, such as "is down"
  bool lacks_leader = false;                    // so `members` may be outdated

  // How many more members may fail. Negative if the quorum is lost.
  int margin() const { return static_cast<int>(usable) - static_cast<int>(needed); }
};

// All quorums of the cluster, after the question's nodes have stopped.
std::vector<Quorum> list_quorums(const QuorumFacts& facts, const StopQuestion& question = {});

struct StopVerdict {
  enum class Kind : std::uint8_t { kYes, kNo, kUnknown };
  static constexpr std::size_t kMaxReasons = 16;  // one more line counts the rest

  Kind kind = Kind::kYes;
  std::vector<std::string> reasons = {};
};

// A partition that has none of the nodes does not matter, even if it is down. Group 0 always does.
StopVerdict check_stop(const QuorumFacts& facts, const StopQuestion& question);

}  // namespace kvorum::node
