#include "node/ordered/checkpoint_writer.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

#include "model/meta.h"
#include "node/options.h"
#include "raft/message.h"

namespace kvorum::node {
namespace {

// In each period, encoding gets this part of a work slice: by default, about 250 short records.
constexpr Duration kEncodingPeriod = std::chrono::microseconds(600);
constexpr std::int64_t kEncodingSlicePart = 32;
// The first slice, so that a small checkpoint needs no other, and those of an urgent one.
constexpr std::int64_t kLongSliceFactor = 4;
// An urgent one also encodes about twice as much as was changed since its last slice.
constexpr std::int64_t kNsPerChangedByte = 4;

}  // namespace

CheckpointWriter::CheckpointWriter(Runtime& runtime, const DiskBudget& disk, AppliedState& state,
                                   Timer::Callback on_timer)
    : runtime_(runtime),
      state_(state),
      urgent_count_(*disk.urgent_checkpoints()),
      index_(state.machine->applied()),
      slice_(runtime.timers(), std::move(on_timer)) {
  state.machine->begin_checkpoint(raft::encode(state.config));
  checkpoint_->urgent = disk.urgent_checkpoints();
  slice_.set(runtime.now().mono);
}

CheckpointWriter::~CheckpointWriter() {
  checkpoint_->withdrawn = true;
  urgent_count_ -= urgent_ ? 1 : 0;
}

void CheckpointWriter::hurry() {
  if (!std::exchange(urgent_, true)) {
    ++urgent_count_;
  }
}

void CheckpointWriter::encode_slice(Instant now) {
  const auto dirty = state_.machine->dirty_bytes();
  const auto before = std::exchange(dirty_at_slice_, dirty);
  auto budget_ns = runtime_.options().work_slice.count() / kEncodingSlicePart;
  if (urgent_ || !before) {
    const auto changed = dirty - std::min(dirty, before.value_or(dirty));
    budget_ns =
        kLongSliceFactor * budget_ns + kNsPerChangedByte * static_cast<std::int64_t>(changed);
  }
  budget_ns = state_.id == kMetaPartition ? INT64_MAX : budget_ns;
  if (state_.machine->continue_checkpoint(budget_ns, checkpoint_->batch)) {
    step_ = Step::kEncoded;
  }
  slice_.set(step_ == Step::kEncoding ? now + kEncodingPeriod : Instant::max());
}

bool CheckpointWriter::is_large() const {
  std::size_t bytes = 0;
  for (const auto& operation : checkpoint_->batch.operations) {
    const auto* const rows = std::get_if<store::ChangeRows>(&operation);
    bytes += rows != nullptr ? rows->changes.bytes() : 0;
  }
  return bytes >= runtime_.options().ingest_bytes;
}

CheckpointWriter::Added CheckpointWriter::drain(store::Batch& batch, Output& out, bool may_ingest) {
  if (step_ == Step::kEncoded && may_ingest && state_.id != kMetaPartition && is_large()) {
    batch.operations.emplace_back(store::PrepareIngest{state_.id});
    batch.sync = true;
    step_ = Step::kSyncing;
    return Added::kSync;
  }
  if (step_ == Step::kSynced) {
    out.checkpoints.emplace_back(IngestJob{state_.id, checkpoint_});
    step_ = Step::kIngesting;
  }
  return step_ == Step::kEncoded || step_ == Step::kRefused ? flush(batch) : Added::kNothing;
}

CheckpointWriter::Added CheckpointWriter::flush(store::Batch& batch) {
  if (step_ == Step::kWriting) {
    return Added::kNothing;
  }
  if (step_ == Step::kEncoding) {
    state_.machine->continue_checkpoint(INT64_MAX, checkpoint_->batch);
    slice_.cancel();
  }
  checkpoint_->withdrawn = true;
  auto& operations = checkpoint_->batch.operations;
  if (step_ ==
      Step::kIngesting) {  // the other thread may be reading it; writing it twice is harmless
    std::ranges::copy(operations, std::back_inserter(batch.operations));
  } else {
    std::ranges::move(operations, std::back_inserter(batch.operations));
  }
  batch.sync =
      batch.sync || state_.id == kMetaPartition;  // user changes are confirmed on this basis
  step_ = Step::kWriting;
  return Added::kCheckpoint;
}

void CheckpointWriter::on_synced() {
  if (step_ == Step::kSyncing) {
    step_ = Step::kSynced;
  }
}

bool CheckpointWriter::on_ingested(const IngestDone& done) {
  if (done.checkpoint != checkpoint_ || step_ != Step::kIngesting) {
    return false;
  }
  step_ = Step::kRefused;
  return done.ingested;
}

}  // namespace kvorum::node
