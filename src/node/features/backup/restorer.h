// Writes a backup into the empty stores of nodes of a new cluster.
//
// The result depends only on the backup, the plan and the node list, so each host can restore its
// own node. Group 0 gets no members: the nodes bootstrap like empty ones, and only with others that
// were restored from the same backup with the same plan (node/base/cluster/bootstrap.h).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/base/version.h"
#include "node/features/backup/checker.h"
#include "node/features/backup/format.h"
#include "node/features/backup/partition_plan.h"
#include "node/replication/leaderless/stored_records.h"
#include "raft/message.h"
#include "store/store.h"

namespace kvorum::node {

class Restorer {
 public:
  // `members` is the new cluster, in ascending order. `stores` may have only some of its nodes.
  // `plan` must be made from the backup's keyspace table.
  Restorer(std::vector<NodeId> members, std::map<NodeId, store::Store*> stores,
           PartitionPlan plan = {}, kv::Divider::OnProgress on_progress = {});
  Restorer(const Restorer&) = delete;  // the checker refers to it
  Restorer& operator=(const Restorer&) = delete;

  // Frames come in the order of the file.
  Result<void> add(const BackupFrame& frame);
  // After the whole file has been read. No node starts from the stores before this.
  Result<void> finish();
  // What differs from the original because of the cluster's size.
  const std::vector<std::string>& changes() const { return changes_; }

 private:
  Result<void> begin(const BackupHeader& header);
  void fit_replicas(Keyspace& keyspace);
  void fit_placement(Keyspace& keyspace);
  // Of an ordered partition in the new cluster.
  raft::Config configuration_of(PartitionId id) const;
  std::vector<NodeId> holders_of(PartitionId id) const;
  void fit_levels(Keyspace& keyspace);
  void begin_partition(const BackupPartition& partition);
  Result<void> write_records(const BackupRecords& records);
  Result<void> write_leaderless(const Keyspace& keyspace, const BackupRecords& records);
  Result<void> write_partition(const BackupPartition& partition, kv::Machine& machine);
  Result<void> write_children(kv::Divider& divider, kv::Machine::Record record);
  void rewrite_metadata(kv::Machine& group0) const;
  Result<void> write(const store::Batch& batch, const std::vector<NodeId>& nodes);

  std::vector<NodeId> members_;
  std::map<NodeId, store::Store*> stores_;
  PartitionPlan plan_;
  kv::Divider::OnProgress on_progress_;
  BackupChecker checker_;
  BackupHeader header_;                 // with the keyspaces of the new cluster
  Generation generation_;               // of the current ordered partition
  std::optional<kv::Divider> divider_;  // if the plan divides that partition
  std::size_t placed_replicas_ = 0;
  std::uint64_t last_dot_ = 0;
  std::map<PartitionId, TableDigest> leaderless_digests_;  // of the records so far
  std::vector<std::string> changes_;
};

}  // namespace kvorum::node
