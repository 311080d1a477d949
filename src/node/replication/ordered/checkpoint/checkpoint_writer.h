// Takes one checkpoint from the state machine to the disk. It is encoded in slices while entries
// are applied. A small one then goes into the log's next write. A large one is ingested on the
// checkpoint thread, once the log is synced, or else gets a write of its own that may be refused.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "node/base/disk.h"
#include "node/base/output.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "store/store.h"

namespace kvorum::node {

class CheckpointWriter {
 public:
  // What the iteration's batch has received, and must be reported back once it is written.
  enum class Added : std::uint8_t { kNothing, kSync, kCheckpoint, kRewritten };

  // The machine has just begun the checkpoint.
  // `unwritten` is the previous checkpoint if that was never written. This one then includes it.
  CheckpointWriter(Runtime& runtime, DiskBudget& disk, AppliedState& state,
                   Timer::Callback on_timer, store::Batch unwritten = {});
  ~CheckpointWriter();
  CheckpointWriter(const CheckpointWriter&) = delete;
  CheckpointWriter& operator=(const CheckpointWriter&) = delete;

  Index index() const { return index_; }
  // Lengthens its slices, and lifts the rate limit on tables.
  void hurry();
  // Its batch then keeps the records after it is written.
  std::shared_ptr<const store::Checkpoint> share() {
    is_shared_ = true;
    return checkpoint_;
  }

  bool is_slice_due(Instant now) const { return step_ == Step::kEncoding && timer_.is_due(now); }
  // On a fiber it may be suspended; the state must not change meanwhile.
  void encode_slice(Instant now);
  Added drain(store::Batch& batch, Output& out);
  // Ends it in this batch, without its records, so that it cannot overwrite what follows there. The
  // batch must go on to replace the partition's whole state. No slice may be suspended.
  Added abandon(store::Batch& batch);

  // It found no disk space, and is about to try again. A newer one may be smaller.
  bool is_stuck(Instant now) const { return step_ == Step::kRefused && timer_.is_due(now); }
  store::Batch take_unwritten() { return std::move(checkpoint_->batch); }

  void on_synced();
  // Returns whether this checkpoint is now durable.
  bool on_ingested(const IngestDone& done);

 private:
  enum class Step : std::uint8_t {
    kEncoding,
    kEncoded,
    kSyncing,
    kSynced,
    kIngesting,
    kRefused,
    kWriting
  };

  void encode(std::int64_t budget_ns);
  std::size_t bytes() const;
  Added write(store::Batch& batch);
  Added complete(store::Batch& batch, bool with_records);
  void retry_later();

  Runtime& runtime_;
  AppliedState& state_;
  DiskBudget& disk_;
  bool urgent_ = false;
  bool is_shared_ = false;
  bool through_log_ = false;  // in the current attempt; see IngestJob
  Index index_;
  Step step_ = Step::kEncoding;
  std::shared_ptr<store::Checkpoint> checkpoint_ = std::make_shared<store::Checkpoint>();
  store::Batch unwritten_;
  Timer timer_;                                // of the next slice, or the next attempt
  std::optional<std::size_t> dirty_at_slice_;  // empty before the first
};

}  // namespace kvorum::node
