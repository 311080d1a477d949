// Writes a backup into the empty stores of nodes of a new cluster.
//
// The result depends only on the backup and the node list, so each host can restore its own node.
// Group 0 gets no members: the nodes bootstrap like empty ones, and only with others that were
// restored from the same backup (node/cluster/bootstrap.h).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "node/backup/checker.h"
#include "node/backup/format.h"
#include "raft/message.h"
#include "store/store.h"

namespace kvorum::node {

class Restorer {
 public:
  // `members` is the new cluster, in ascending order. `stores` may have only some of its nodes.
  Restorer(std::vector<NodeId> members, std::map<NodeId, store::Store*> stores);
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
  void fit_levels(Keyspace& keyspace);
  Result<void> write_records(const BackupRecords& records);
  Result<void> write_leaderless(const Keyspace& keyspace, const BackupRecords& records);
  Result<void> write_partition(const BackupPartition& partition, kv::Machine& machine);
  void rewrite_metadata(kv::Machine& group0) const;
  Result<void> write(const store::Batch& batch, const std::vector<NodeId>& nodes);

  std::vector<NodeId> members_;
  std::map<NodeId, store::Store*> stores_;
  BackupChecker checker_;
  BackupHeader header_;    // with the keyspaces of the new cluster
  Generation generation_;  // of the current ordered partition
  std::uint64_t last_dot_ = 0;
  std::vector<std::string> changes_;
};

}  // namespace kvorum::node
