// Takes backups through random nodes while the faults run, as `kvorum backup` does. Each that
// completes must pass verification, match the state that the replicas had at its cut, and be a
// consistent cut of the ledger.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "node/backup/format.h"
#include "sim/engine/caller.h"
#include "sim/engine/load.h"
#include "sim/loads/backup/ledger.h"

namespace kvorum::sim {

struct BackupFile {
  NodeId node;
  Instant start;
  Instant cut = {};  // when the first piece arrived
  Bytes bytes = {};
  std::set<std::string> entries = {};  // of the ledger
  std::map<PartitionId, std::uint64_t> digests = {};
  KeyspaceTable table = {};
  bool has_warning = false;
  Instant end = {};

  Result<void> each_frame(const std::function<Result<void>(const node::BackupFrame&)>& visit) const;
};

class Backups final : public Load {
 public:
  Backups(Caller& caller, Ledger& ledger, const Loss& loss);

  void start() override { wait(); }
  // Without faults a backup must succeed.
  void take_last();

  std::uint64_t taken() const { return taken_; }
  std::uint64_t failed() const { return failed_; }
  // A random one of those that completed.
  const std::optional<BackupFile>& kept() const { return kept_; }

 private:
  void wait();
  void begin();
  void on_piece(const wire::Reply& reply);
  Result<void> verify(BackupFile& file) const;

  Caller& caller_;
  Ledger& ledger_;
  const Loss& loss_;
  Prng random_;
  std::optional<BackupFile> current_;
  std::optional<BackupFile> kept_;
  std::uint64_t conn_ = 0;
  std::uint64_t taken_ = 0;
  std::uint64_t failed_ = 0;
  std::string last_error_;
};

}  // namespace kvorum::sim
