// Commands on their way from the node that accepted them to the partition's leader.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/cluster/members.h"

namespace kvorum {

struct Forward {
  PartitionId partition;
  NodeId from;
  NodeId to;
  SharedBytes runs =
      share({});  // encoded runs (model/command.h), all of node `from`; go unchanged into the log
};

// What two nodes tell each other when a peer link opens. Another cluster, an unknown node or
// another bound on values: the link is refused.
struct PeerHello {
  ClusterId cluster;
  NodeId node;
  Incarnation incarnation;
  std::int64_t wall_ms = 0;           // the sender's clock
  std::uint64_t max_value_bytes = 0;  // decides what is applied: alike on all nodes
  Incarnation replica;                // as which its leaderless half makes dots (model/dot.h)
  std::uint32_t program = 1;          // newest version of a cluster that the sender can read
  std::uint32_t version = 1;          // its cluster's, as far as it knows
  // For forming a cluster, and telling it from others (node/base/cluster/forming.cc).
  Formation formation;          // 0: not formed, or by a program that tells none
  bool blank = false;           // the sender holds no entry of group 0,
  Term term;                    // of which it knows this term
  bool votes = true;            // false: its disk was empty, and it has no vote yet
  std::vector<NodeId> members;  // ascending; empty: of a program that tells none
  std::uint64_t backup = 0;     // that its data was restored from; 0: none
  Incarnation namesake;         // that is up as the receiver's node id, as the sender sees it
  MemberList list;              // the newest one that the sender knows
  NodeAddress address;          // the sender's; empty: of a program that tells none
  Bytes disk_marks;             // of the other nodes (node/control/members/rollback_guard.h)
  AnnouncedAddress announced;   // the sender's, for clients
  std::uint64_t key_memory_limit = 0;    // 0: none
  std::uint16_t redis_cluster_port = 0;  // as clients reach it; 0: none
};

}  // namespace kvorum
