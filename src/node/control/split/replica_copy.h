// One attempt to copy a replica's records to its children, to verify them, to keep them up to date,
// and to complete them at the seal (docs/internals/splits.md). It has at most one job at the disk,
// so its steps, checkpoints and scans take turns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "kv/machine/divide.h"
#include "node/base/disk.h"
#include "node/base/output.h"
#include "node/base/runtime.h"
#include "node/control/split/child_copier.h"
#include "node/control/split/child_scan.h"
#include "node/control/split/copy_report.h"
#include "node/replication/ordered/checkpoint/checkpoint_mirror.h"

namespace kvorum::node {

class Partition;

class ReplicaCopy final : public CheckpointMirror {
 public:
  static constexpr Duration kCheckpointInterval = 200ms;  // once it is ready

  // Not while a snapshot or a repair is about to replace its records, or it has a change feed.
  static bool can_copy(const Partition& parent);

  // The children must have no records when the parent's next checkpoint is written.
  ReplicaCopy(Runtime& runtime, const kv::Division& division, Partition& parent);
  // Must precede its destruction while the node runs. `parent` is null if it has been closed.
  // Returns the readers, whose cursors and checkpoints should not be freed on the logic thread.
  std::vector<std::shared_ptr<StoreReader>> stop(Partition* parent);

  // Whether the children can no longer follow the parent, so that another attempt is needed.
  bool is_outdated(const Partition& parent) const;
  // Only if it is not outdated. An error cancels the split.
  Result<void> drain(Partition& parent, Output& out);
  // Returns false if the job was not its own.
  bool on_read(const ReaderDone& done);
  void on_written(const IngestDone& done);

  CopyState state() const { return state_; }
  // Once it is stored: the children's state records.
  const std::vector<kv::Machine::Record>& records() const { return records_; }
  // Once it is ready: each child's kv::Machine::digest(), as of the last mirrored checkpoint.
  std::vector<std::uint64_t> key_digests() const;

  void on_checkpoint_begun(kv::Machine& machine, const CheckpointDigests& digests,
                           std::shared_ptr<const store::Checkpoint> records) override;
  void on_checkpoint_written() override;
  bool is_behind() const override;

 private:
  struct ParentCheckpoint {
    CheckpointDigests digests;
    std::vector<std::uint64_t> digest_changes;         // kv::ChildDigests::changes()
    std::shared_ptr<const store::Checkpoint> records;  // until the copier has them
    bool is_written = false;
  };

  bool has_job() const { return reading_ != nullptr || writing_ != nullptr; }
  void request_checkpoint(Partition& parent);
  // Returns whether the children have just caught up with a checkpoint.
  bool advance_checkpoint(Partition& parent);
  // For a parent that has stopped before this split's seal.
  void store_children(Partition& parent, Output& out);
  void begin_scan();
  void finish_scan();
  void read(std::shared_ptr<StoreReader> reader, std::size_t max_bytes, Output& out);
  void read_paced(std::shared_ptr<StoreReader> reader, Output& out);
  void write(store::Batch batch, Output& out);

  Runtime& runtime_;
  kv::Division division_;
  CopyState state_ = CopyState::kCopying;
  Result<void> status_;
  bool has_moved_collection_ = false;
  // The first step after a checkpoint delays the next one, or these could overtake every step.
  bool has_turn_ = false;
  bool has_forced_last_ = false;
  std::optional<ParentCheckpoint> next_;
  std::optional<ParentCheckpoint> mirrored_;  // the children have it, as far as they are copied
  std::shared_ptr<ChildCopier> copier_;       // from the first checkpoint on
  std::shared_ptr<ChildScan> scan_;
  std::vector<std::uint64_t> first_digests_;  // the children's, before any `digest_changes`
  std::vector<kv::Machine::Record> records_;  // from when their write begins
  const StoreReader* reading_ = nullptr;
  std::shared_ptr<const store::Checkpoint> writing_;
  std::pair<Index, Index> hurried_;  // the applied index and the newest checkpoint's
  Timer checkpoint_timer_{runtime_.timers()};
  Timer step_timer_{runtime_.timers()};
};

}  // namespace kvorum::node
