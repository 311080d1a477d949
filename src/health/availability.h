// Which nodes count in a quorum, and what follows for each partition. Status and can-stop both use
// count_quorums(), so status tolerates a failure only if can-stop allows each node to stop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "health/health_facts.h"

namespace kvorum::status {

enum class Contact : std::uint8_t {
  kUp,
  kUnreachable,   // only other nodes reach it
  kUnresponsive,  // connected, but it answers nobody
  kDown,
};

// Without "disk-full" if the disk has stalled, because such a disk also reports that it has no
// room.
Alarms alarms_of(const NodeFacts& node);
bool has_alarm(const NodeFacts& node, Condition alarm);
bool is_removed(const NodeFacts& node);
bool lacks_vote(const NodeFacts& node);
bool is_in_doubt(const NodeFacts& node);
bool is_catching_up(const NodeFacts& node);

// The members of one quorum that are known to be able to stand in for another one.
struct QuorumCount {
  QuorumRule rule;
  bool is_future = false;  // the group may pass through it while its voters change
  NodeIds able = {};
  std::size_t usable = 0;  // the most of those that one of them is linked with
  std::map<NodeId, Obstacle> unusable = {};

  bool is_met() const { return usable >= rule.needed; }
};

struct PartitionState {
  const KeyspaceFacts* keyspace = nullptr;  // null: the metadata
  const QuorumRule* lost_quorum = nullptr;
  bool lacks_leader = false;  // although it has its quorum
  bool is_under_replicated = false;
  bool tolerates_zone_loss = true;
  std::size_t failures_tolerated = 0;
  std::set<NodeId> missing;  // the nodes that it should be able to rely on, and cannot
  NodeId leader;
  NodeIds unreached;  // of those, the running ones that have no link to the leader

  bool is_available() const { return lost_quorum == nullptr && !lacks_leader; }
};

class Availability {
 public:
  // The facts must outlive it.
  explicit Availability(const HealthFacts& facts);

  Contact contact(NodeId node) const;
  bool is_running(NodeId node) const { return contact(node) <= Contact::kUnreachable; }
  // True unless one of the two reports otherwise.
  bool are_linked(NodeId a, NodeId b) const;
  // Whether the node may be acknowledging requests, although it may not be able to stand in.
  bool serves(NodeId node, bool is_leaderless) const;
  // Like serves() for an ordered partition, but a connected node may only be slow to answer.
  bool may_vote(NodeId node) const;
  // All quorums of the partition, after these nodes have stopped.
  std::vector<QuorumCount> count_quorums(const PartitionFacts& partition, bool is_leaderless,
                                         const NodeIds& stopping) const;
  // The metadata comes first.
  const std::vector<PartitionState>& partitions() const { return partitions_; }

 private:
  struct Member {
    const NodeFacts* facts = nullptr;
    Contact contact = Contact::kDown;
    bool serves_ordered = false;
    bool serves_leaderless = false;
    bool has_sound_replicas = false;                 // that are current, undamaged and can grow
    Obstacle obstacle = {Obstacle::Kind::kRemoved};  // in every quorum
  };

  const Member& member(NodeId node) const;
  bool is_unreached(NodeId node, const PartitionFacts& partition) const;
  Obstacle voter_obstacle(NodeId node, const PartitionFacts& partition,
                          const NodeIds& stopping) const;
  std::set<NodeIds> voter_sets(const PartitionFacts& partition, const NodeIds& stopping) const;
  PartitionState assess(const KeyspaceFacts* keyspace, const PartitionFacts& partition) const;
  void limit_tolerance(const QuorumCount& count, PartitionState& state) const;
  std::size_t most_in_one_zone(const NodeIds& nodes) const;

  std::map<NodeId, Member> members_;
  Member unknown_;
  std::vector<PartitionState> partitions_;
};

}  // namespace kvorum::status
