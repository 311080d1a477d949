// Which node owns each partition of `main` on the Cluster port (docs/internals/cluster-port.md).
// Every replica can serve its partition, so a stale owner costs time, but never correctness.
#pragma once

#include <boost/container/flat_set.hpp>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/features/cluster_port/slot_history.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

// A master with its slots, and the nodes without slots that are listed as its replicas.
struct Shard {
  struct Range {
    std::uint32_t first = 0;
    std::uint32_t last = 0;
  };

  NodeId master;
  std::vector<Range> ranges = {};
  std::vector<PartitionId> partitions = {};
  std::vector<NodeId> replicas = {};
  std::vector<NodeId> failed_replicas = {};
  bool has_failed = false;  // the master is unreachable, and none of its partitions has a leader
  std::uint64_t epoch = 0;
};

class SlotMap {
 public:
  struct Endpoint {
    std::string host;
    std::uint16_t port = 0;
  };

  SlotMap(const Runtime& runtime, const Membership& membership, const Metadata& metadata,
          const Partitions& partitions, const GroupDirectory& groups)
      : runtime_(runtime),
        membership_(membership),
        metadata_(metadata),
        partitions_(partitions),
        groups_(groups) {}

  // Null before the cluster is bootstrapped.
  const Keyspace* keyspace() const { return metadata_.keyspaces().find(KeyspaceId()); }
  // Whether `main` is placed, or has several ordered partitions. If not, every node covers all of
  // its keys.
  bool is_sharded() const;
  bool is_placed() const { return keyspace() != nullptr && keyspace()->is_placed(); }
  // Whether this node has a whole replica, and keeps it.
  bool has_replica(PartitionId id) const {
    return groups_.residence(id, runtime_.self()) == Residence::kResident;
  }
  // 0 if no leader has been known since this node started.
  NodeId owner(PartitionId id) const;
  bool owns(PartitionId id) const { return owner(id) == runtime_.self(); }
  // Ascending. Fails while a partition has no owner.
  Result<std::vector<PartitionId>> owned() const;
  // Whether this node was the owner in the term of the entry that it is applying.
  bool owns_applied_entry(PartitionId id) const;
  // Whether no partition of an ordered `main` has a leader, as far as this node knows.
  bool lacks_leaders() const;
  // Of the partitions that have no owner, or no leader and either a placement or a dead owner.
  std::uint32_t failed_slots() const;

  // Ordered by their first slots, and without the partitions that have no owner.
  std::vector<Shard> shards() const;
  // The node whose replica this one is; 0 if it is a master itself.
  NodeId master() const;
  std::vector<NodeId> replicas() const;
  // `local_address` is this node's end of the client's connection.
  Endpoint endpoint(NodeId node, ByteView local_address) const;

  // Call it before the partition applies entries, and whenever its leader may have changed.
  void observe(const Partition& partition);
  // As of the last update_history(). It is empty unless `main` is sharded.
  const SlotHistory& history() const { return history_; }
  void update_history();

 private:
  struct History {
    NodeId leader;                           // the last known one
    Term term;                               // in which it led
    boost::container::flat_set<Term> owned;  // terms that may have unapplied entries
  };

  GroupDirectory::Leadership last_leadership(PartitionId id) const;
  std::uint64_t first_epoch(const std::vector<Shard>& shards, std::uint64_t terms) const;
  void add_replicas(std::vector<Shard>& shards) const;
  std::uint16_t port_of(NodeId node) const;
  bool is_active(NodeId node) const;
  bool is_listed(NodeId node) const;

  const Runtime& runtime_;
  const Membership& membership_;
  const Metadata& metadata_;
  const Partitions& partitions_;
  const GroupDirectory& groups_;
  std::map<PartitionId, History> histories_;
  SlotHistory history_;
  std::vector<Shard> last_shards_;  // at the last update_history()
};

Error no_owner();

}  // namespace kvorum::node
