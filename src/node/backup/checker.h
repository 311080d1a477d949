// Checks the contents of a backup, beyond the checksums of its frames: it loads each ordered
// partition as a node would, and compares the digest with that of the replica that was copied.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "node/backup/format.h"

namespace kvorum::node {

class BackupChecker {
 public:
  // Receives each ordered partition that has passed. Only group 0 has its values in memory.
  using OnPartition = std::function<Result<void>(const BackupPartition&, kv::Machine&)>;

  explicit BackupChecker(OnPartition on_partition = {}) : on_partition_(std::move(on_partition)) {}

  // Frames come in the order of the file.
  Result<void> add(const BackupFrame& frame);

 private:
  void begin(const BackupHeader& header);
  Result<void> add_records(const BackupRecords& records);
  Result<void> end_partition();

  OnPartition on_partition_;
  kv::Options options_;
  std::set<PartitionId> awaited_;  // ordered partitions
  std::map<PartitionId, Conflict> leaderless_;
  BackupPartition partition_;
  std::unique_ptr<kv::Machine> machine_;  // of that partition, while it is being loaded
};

}  // namespace kvorum::node
