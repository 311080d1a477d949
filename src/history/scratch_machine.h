// The state machine of a partition that is being replayed. As on a node, its keys are in memory,
// and the values that exceed a budget are only in a store.
#pragma once

#include <cstddef>

#include "history/segment.h"
#include "kv/machine/machine.h"
#include "node/features/backup/format.h"
#include "store/store.h"

namespace kvorum::history {

class ScratchMachine {
 public:
  // The store must have nothing of this partition.
  ScratchMachine(const node::BackupPartition& base, const kv::Options& options, store::Store& store,
                 std::size_t budget_bytes);

  Result<void> load(ByteView records);
  Result<void> finish_loading();
  // Takes the entry after the applied one. A series must be joined.
  Result<void> apply(const Entry& entry);
  // Passes on the current state as the frames of a backup.
  Result<void> write_backup(const OnBackupFrame& on_frame);
  // Frees its space in the store. Nothing may be called afterwards.
  Result<void> drop();

  PartitionId id() const { return base_.id; }
  kv::Machine& machine() { return machine_; }

 private:
  Result<void> fetch_cold_values(const Entry& entry);
  Result<void> keep_within_budget();
  Result<kv::Machine::Record> checkpoint();
  Result<void> write(store::Operation operation, bool sync = false);

  node::BackupPartition base_;
  store::Store& store_;
  std::size_t budget_bytes_;
  std::size_t evict_at_bytes_;  // above the budget if the keys alone come close to it
  kv::Machine machine_;
};

}  // namespace kvorum::history
