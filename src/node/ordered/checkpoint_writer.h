// Takes one checkpoint from the state machine to the disk. It is encoded in slices while entries
// are applied. A small one then goes into the log's next write. A large one is ingested on the
// checkpoint thread, once the log is synced.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "node/disk.h"
#include "node/ordered/applied_state.h"
#include "node/output.h"
#include "node/resources/disk_budget.h"
#include "node/runtime.h"
#include "store/store.h"

namespace kvorum::node {

// The cluster version from which checkpoints may be ingested, which raises the disk format.
inline constexpr std::uint32_t kIngestSince = 7;

class CheckpointWriter {
 public:
  // What the iteration's batch has received, and must be reported back once it is written.
  enum class Added : std::uint8_t { kNothing, kSync, kCheckpoint };

  CheckpointWriter(Runtime& runtime, const DiskBudget& disk, AppliedState& state,
                   Timer::Callback on_timer);
  ~CheckpointWriter();
  CheckpointWriter(const CheckpointWriter&) = delete;
  CheckpointWriter& operator=(const CheckpointWriter&) = delete;

  Index index() const { return index_; }
  // Lifts the limits on its share of time.
  void hurry();

  bool is_slice_due(Instant now) const { return step_ == Step::kEncoding && slice_.is_due(now); }
  // On a fiber it may be suspended; the state must not change meanwhile.
  void encode_slice(Instant now);
  Added drain(store::Batch& batch, Output& out, bool may_ingest);
  // Completes it in this batch, so that it cannot overwrite what follows there. No slice may be
  // suspended.
  Added flush(store::Batch& batch);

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

  bool is_large() const;

  Runtime& runtime_;
  AppliedState& state_;
  std::atomic<int>& urgent_count_;
  bool urgent_ = false;
  Index index_;
  Step step_ = Step::kEncoding;
  std::shared_ptr<store::Checkpoint> checkpoint_ = std::make_shared<store::Checkpoint>();
  Timer slice_;
  std::optional<std::size_t> dirty_at_slice_;  // empty before the first
};

}  // namespace kvorum::node
