// Lets each partition find the script catalog and the scripts of the other partitions.
#pragma once

#include "kv/scripts.h"
#include "node/ordered/group_directory.h"
#include "node/ordered/partitions.h"
#include "node/session/session.h"

namespace kvorum::node {

class ScriptDirectory final : public kv::ScriptDirectory {
 public:
  ScriptDirectory(const Partitions& partitions, const Metadata& metadata)
      : partitions_(partitions), metadata_(metadata) {}

  const kv::Scripts& catalog() const override { return partitions_.machine().scripts(); }
  bool covers(PartitionId partition) const override;
  bool shares_cache(PartitionId owner, PartitionId user) const override;
  void each_partition(const std::function<bool(const kv::Scripts&)>& visit) const override;

  // Turns EVALSHA into EVAL if only another partition has cached the script: the leader of `target`
  // may not have applied that yet. The command borrows the text until the next entry is applied.
  void attach_text(const Session& session, Command& command, PartitionId target) const;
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
  const Partitions& partitions_;
  const Metadata& metadata_;
  // From group 0's applied state. After a restart, Metadata can be ahead of that.
  mutable PartitionId next_partition_;
  mutable Formation awaited_recovery_;
};

// Whether one of the queued requests may be SCRIPT FLUSH.
bool may_flush_scripts(const Session& session);

}  // namespace kvorum::node
