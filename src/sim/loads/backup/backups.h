// Takes backups through random nodes while the faults run, as `kvorum backup` does. Each that
// completes must pass verification, match the state that the replicas had at its cut, and be a
// consistent cut of the ledger.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "node/features/backup/format.h"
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
  bool has_notes = false;
  Instant end = {};

  HistoryRecord as_read() const;  // with its node and times
  Result<void> each_frame(const std::function<Result<void>(const node::BackupFrame&)>& visit) const;
};

class Backups final : public Load {
 public:
  explicit Backups(World& world) : Load(world, "backups") {}

  void start() override;
  void on_faults_end() override;
  // Checks the ledger, takes a last backup, and restores a random one of those that completed.
  void check_last() override;

 private:
  void take_last();  // without faults, a backup must succeed
  void check_ledger(const Ledger::Contents& contents);
  void check_restore(const BackupFile& file, const Ledger::Contents& surviving);
  void begin();
  void on_piece(const wire::Reply& reply);
  Result<void> verify(BackupFile& file) const;

  Ledger ledger_{world_};
  const Loss& loss_ = world_.loss();
  std::optional<BackupFile> current_;
  std::optional<BackupFile> kept_;
  std::uint64_t conn_ = 0;
  std::uint64_t taken_ = 0;
  std::string last_error_;
};

}  // namespace kvorum::sim
