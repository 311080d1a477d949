// Checks the contents of a backup, beyond the checksums of its frames: it computes the digest of
// each ordered partition, and compares it with that of the replica that was copied.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "kv/machine/stored_digest.h"
#include "node/features/backup/format.h"

namespace kvorum::node {

class BackupChecker {
 public:
  // Receives each ordered partition that has passed. Only group 0 has its values in memory.
  using OnPartition = std::function<Result<void>(const BackupPartition&, kv::Machine&)>;

  struct Streaming {};

  // Loads each partition as a node would, which needs memory for its keys.
  explicit BackupChecker(OnPartition on_partition = {}) : on_partition_(std::move(on_partition)) {}
  // Loads only group 0. Of the partition that is arriving, it keeps about 250 bytes for each stream
  // or large value (see kv::StoredDigest), and nothing for other keys.
  explicit BackupChecker(Streaming) : is_streaming_(true) {}

  // Frames come in the order of the file.
  Result<void> add(const BackupFrame& frame);

 private:
  void begin(const BackupHeader& header);
  Result<void> add_records(const BackupRecords& records);
  Result<void> end_partition();

  OnPartition on_partition_;
  bool is_streaming_ = false;
  kv::Options options_;
  std::set<PartitionId> awaited_;  // ordered partitions
  std::map<PartitionId, Conflict> leaderless_;
  BackupPartition partition_;
  std::unique_ptr<kv::Machine> machine_;    // of that partition, while it is being loaded
  std::optional<kv::StoredDigest> digest_;  // instead of the machine, when streaming
};

}  // namespace kvorum::node
