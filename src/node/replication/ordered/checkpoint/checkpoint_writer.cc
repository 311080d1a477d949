#include "node/replication/ordered/checkpoint/checkpoint_writer.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>
#include <variant>

#include "base/mutant.h"
#include "base/work_containers.h"
#include "model/cluster/meta.h"
#include "node/base/options.h"

namespace kvorum::node {
namespace {

// In each period, encoding gets this part of a work slice: by default, about 250 short records.
constexpr Duration kEncodingPeriod = std::chrono::microseconds(600);
constexpr std::int64_t kEncodingSlicePart = 32;
// The first slice, so that a small checkpoint needs no other, and those of an urgent one.
constexpr std::int64_t kLongSliceFactor = 4;
// An urgent one also encodes about twice as much as was changed since its last slice.
constexpr std::int64_t kNsPerChangedByte = 4;
// A retry may copy the whole checkpoint, so it waits that long for each of these parts.
constexpr Duration kCheckpointRetry = 500ms;
constexpr std::size_t kRetriedBytes = std::size_t{64} << 20;

// Puts the changes of the earlier checkpoint that `later` does not replace in front of it.
void include_earlier(store::Batch earlier, store::Batch& later) {
  if (earlier.empty()) {
    return;
  }
  const auto drops = [](const store::Batch& batch) {
    return std::holds_alternative<store::DropGeneration>(batch.operations.front());
  };
  auto& operations = later.operations;
  if (drops(later)) {      // the generation of all earlier changes
    if (drops(earlier)) {  // so the disk never had it
      auto drop = std::get<store::DropGeneration>(earlier.operations.front());
      // But it has the copy of a rewrite.
      if (drop.replaced_by && !KVORUM_MUTANT(kRefusedCopyStays)) {
        drop.replaced_by = std::get<store::DropGeneration>(operations.front()).last().next();
      }
      operations.front() = drop;
    }
    return;
  }
  std::set<ByteView> replaced;
  const auto note = [&replaced](ByteView key, ByteView /*value*/ = {}) {
    work::charge(work::kLookupNs);
    replaced.insert(key);
  };
  for (const auto& operation : operations) {
    if (const auto* const rows = std::get_if<store::ChangeRows>(&operation)) {
      rows->changes.each(note, note);
    }
  }
  earlier.operations.pop_back();  // its partition record
  for (auto& operation : earlier.operations) {
    if (auto* const rows = std::get_if<store::ChangeRows>(&operation)) {
      store::RowChanges kept;
      const auto keeps = [&replaced](ByteView key) {
        work::charge(work::kLookupNs);
        return !replaced.contains(key);
      };
      rows->changes.each(
          [&](ByteView key, ByteView value) {
            if (keeps(key)) {
              kept.put(key, value);
            }
          },
          [&](ByteView key) {
            if (keeps(key)) {
              kept.erase(key);
            }
          });
      rows->changes = std::move(kept);
    }
  }
  operations.insert(operations.begin(), std::make_move_iterator(earlier.operations.begin()),
                    std::make_move_iterator(earlier.operations.end()));
}

}  // namespace

CheckpointWriter::CheckpointWriter(Runtime& runtime, DiskBudget& disk, AppliedState& state,
                                   Timer::Callback on_timer, store::Batch unwritten)
    : runtime_(runtime),
      state_(state),
      disk_(disk),
      index_(state.machine->applied()),
      unwritten_(std::move(unwritten)),
      timer_(runtime.timers(), std::move(on_timer)) {
  checkpoint_->urgent = disk.urgent_checkpoints();
  timer_.set(runtime.now().mono);
}

CheckpointWriter::~CheckpointWriter() {
  checkpoint_->withdrawn = true;
  *disk_.urgent_checkpoints() -= urgent_ ? 1 : 0;
}

void CheckpointWriter::hurry() {
  if (!std::exchange(urgent_, true)) {
    ++*disk_.urgent_checkpoints();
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
  encode(state_.id == kMetaPartition ? INT64_MAX : budget_ns);
  const auto period = kEncodingPeriod * (urgent_ ? 1 : runtime_.pacer().own_slowdown(now));
  timer_.set(step_ == Step::kEncoding ? now + period : Instant::max());
}

void CheckpointWriter::encode(std::int64_t budget_ns) {
  if (state_.machine->continue_checkpoint(budget_ns, checkpoint_->batch)) {
    include_earlier(std::exchange(unwritten_, {}), checkpoint_->batch);
    step_ = Step::kEncoded;
  }
}

std::size_t CheckpointWriter::bytes() const {
  std::size_t bytes = 0;
  for (const auto& operation : checkpoint_->batch.operations) {
    const auto* const rows = std::get_if<store::ChangeRows>(&operation);
    bytes += rows != nullptr ? rows->changes.bytes() : 0;
  }
  return bytes;
}

CheckpointWriter::Added CheckpointWriter::drain(store::Batch& batch, Output& out) {
  if (step_ == Step::kSynced) {
    auto& jobs = through_log_ ? out.disk : out.checkpoints;
    jobs.emplace_back(IngestJob{state_.id, checkpoint_, through_log_});
    step_ = Step::kIngesting;
  }
  return step_ == Step::kEncoded || is_stuck(runtime_.now().mono) ? write(batch) : Added::kNothing;
}

// A batch that finds no space holds up all later ones, and the budget may be out of date. So a
// large checkpoint stays out of the batch. It waits for it, because it must not precede its
// entries.
CheckpointWriter::Added CheckpointWriter::write(store::Batch& batch) {
  const auto size = bytes();
  if (!disk_.reserve(size)) {
    retry_later();
    return Added::kNothing;
  }
  if (state_.id == kMetaPartition || size < runtime_.options().ingest_bytes) {
    return complete(batch, true);
  }
  through_log_ = disk_.is_low();
  if (!through_log_) {
    batch.operations.emplace_back(store::PrepareIngest{state_.id});
    batch.sync = true;
  }
  timer_.cancel();
  step_ = Step::kSyncing;
  return Added::kSync;
}

void CheckpointWriter::retry_later() {
  step_ = Step::kRefused;
  const auto parts = static_cast<std::int64_t>(1 + bytes() / kRetriedBytes);
  timer_.set(runtime_.now().mono + kCheckpointRetry * parts);
}

CheckpointWriter::Added CheckpointWriter::abandon(store::Batch& batch) {
  if (step_ == Step::kWriting) {
    return Added::kNothing;
  }
  if (step_ == Step::kEncoding) {
    state_.machine->abandon_checkpoint(checkpoint_->batch);
    include_earlier(std::exchange(unwritten_, {}), checkpoint_->batch);
  }
  return complete(batch, false);
}

CheckpointWriter::Added CheckpointWriter::complete(store::Batch& batch, bool with_records) {
  timer_.cancel();
  checkpoint_->withdrawn = true;
  for (auto& operation : checkpoint_->batch.operations) {
    if (!with_records && std::holds_alternative<store::ChangeRows>(operation)) {
      continue;
    }
    // The other thread may be reading it, or have ingested it. Writing it twice is harmless.
    if (step_ == Step::kIngesting || is_shared_) {
      batch.operations.push_back(operation);
    } else {
      batch.operations.push_back(std::move(operation));
    }
  }
  // User changes are confirmed once group 0's checkpoint is written.
  batch.sync = batch.sync || state_.id == kMetaPartition;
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
  if (!done.ingested) {
    retry_later();
  }
  return done.ingested;
}

}  // namespace kvorum::node
