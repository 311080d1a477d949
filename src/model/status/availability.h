// Which nodes count in a quorum, and what follows for each partition.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/status/health_facts.h"

namespace kvorum::status {

enum class Contact : std::uint8_t {
  kUp,
  kUnreachable,   // only other nodes reach it
  kUnresponsive,  // connected, but it answers nobody
  kDown,
};

std::vector<std::string> alarms_of(const NodeFacts& node);
bool has_alarm(const NodeFacts& node, ByteView alarm);
bool is_removed(const NodeFacts& node);
bool lacks_vote(const NodeFacts& node);
bool is_in_doubt(const NodeFacts& node);
bool is_catching_up(const NodeFacts& node);

// A leader or a coordinator needs a link to each other node of its quorum. Returns the node that is
// linked with most of the others, followed by those.
NodeIds best_linked(const NodeIds& nodes, const std::function<bool(NodeId, NodeId)>& are_linked);

struct PartitionState {
  const KeyspaceFacts* keyspace = nullptr;  // null: the metadata
  const QuorumRule* lost_quorum = nullptr;
  bool lacks_leader = false;  // although it has its quorum
  bool is_under_replicated = false;
  bool tolerates_zone_loss = true;
  std::size_t failures_tolerated = 0;
  std::set<NodeId> missing;  // the nodes that it should be able to rely on, and cannot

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
  // The metadata comes first.
  const std::vector<PartitionState>& partitions() const { return partitions_; }

 private:
  struct Member {
    const NodeFacts* facts = nullptr;
    Contact contact = Contact::kDown;
    bool serves_ordered = false;
    bool serves_leaderless = false;
    bool can_stand_in = false;  // for a node that fails
  };

  const Member& member(NodeId node) const;
  PartitionState assess(const KeyspaceFacts* keyspace, const PartitionFacts& partition) const;
  std::size_t most_in_one_zone(const NodeIds& nodes) const;

  std::map<NodeId, Member> members_;
  Member unknown_;
  std::vector<PartitionState> partitions_;
};

}  // namespace kvorum::status
