// Opens and drops ordered partitions as the keyspace catalog changes.
#pragma once

#include <set>
#include <vector>

#include "node/base/cluster/bootstrap.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/replication/ordered/checkpoint/tombstones.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/partitions.h"
#include "raft/message.h"
#include "store/store.h"

namespace kvorum::node {

class PartitionLifecycle {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    Membership& membership;
    const Metadata& metadata;
    Bootstrap& bootstrap;
    Partitions& partitions;
    const GroupDirectory& groups;
    const Partition::Deps& partition_deps;
  };

  explicit PartitionLifecycle(const Deps& deps) : deps_(deps) {}

  Result<void> open(PartitionId id, const store::Store& store);
  // Opens all that the disk holds, since the stored catalog may be older than they are.
  Result<void> open_stored(const store::Store& store);
  // Opens those that the catalog places on this node.
  Result<void> open_cataloged(const store::Store& store);
  // Closes the partitions of dropped keyspaces and ends their requests. Must not be called from
  // inside a partition.
  void close_dropped();
  // Deletes the closed partitions from the disk.
  void persist(store::Batch& batch);
  // Deletes a replica that has moved away. No request or disk read may refer to it, and no
  // partition may add to the batch afterwards.
  void delete_replica(Partition& partition, store::Batch& batch);

  Term highest_deleted_term() const { return tombstones_.highest_term(); }

 private:
  Deps deps_;
  std::vector<PartitionId> dropped_;  // still on disk
  Tombstones tombstones_;
  std::set<PartitionId> deleted_;  // by this process
};

}  // namespace kvorum::node
