// Lets each partition find the script catalog and the scripts of the other partitions.
#pragma once

#include <vector>

#include "kv/commands/scripts.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class ScriptDirectory final : public kv::ScriptDirectory {
 public:
  ScriptDirectory(const Partitions& partitions, const Metadata& metadata)
      : partitions_(partitions), metadata_(metadata) {}

  const kv::Scripts& catalog() const override { return partitions_.machine().scripts(); }
  bool covers(PartitionId partition) const override;
  bool shares_cache(PartitionId owner, PartitionId user) const override;
  void each_partition(const std::function<bool(const kv::Scripts&)>& visit) const override;

  // Whether each node finds the text of an EVAL in its replicas before the connection's next
  // command for another partition runs.
  static bool has_all_texts(const Keyspace& keyspace);
  // On the leader of group 0: raises the catalog's revision to the highest fence. A recovery can
  // keep a fence and lose the change that it names, for which the partition would wait forever.
  void advance_catalog(const GroupDirectory& groups) const;
  // A recovery can also lose a fence and keep its change. So nothing is looked up until this node
  // has applied group 0's record of the recovery.
  void await_recovery(Formation id) {
    awaited_recovery_ = id;
    next_partition_ = PartitionId();
  }
  // Logs the current revision in a data partition, and drops its retired libraries.
  void propose_fence(Partition& target, std::int64_t flushed_at) const;

 private:
  // A child is created at the switch of its split, long after it got its id.
  bool is_created(PartitionId partition) const;

  const Partitions& partitions_;
  const Metadata& metadata_;
  // From group 0's applied state. After a restart, Metadata can be ahead of that.
  mutable PartitionId next_partition_;
  mutable std::vector<Split> splits_;
  mutable Formation awaited_recovery_;
};

}  // namespace kvorum::node
