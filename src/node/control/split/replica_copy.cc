#include "node/control/split/replica_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "kv/machine/child_digests.h"
#include "kv/machine/hand_over.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// These steps are not paced, because the parent's next checkpoint waits for them.
constexpr std::size_t kMirrorStepBytes = std::size_t{1} << 20;
constexpr Duration kOvertakenStepPause = 5ms;

}  // namespace

ReplicaCopy::ReplicaCopy(Runtime& runtime, const kv::Division& division, Partition& parent)
    : runtime_(runtime), division_(division) {
  parent.mutable_checkpointer().set_mirror(this);
  checkpoint_timer_.set(runtime.now().mono);
  step_timer_.set(runtime.now().mono);
}

std::vector<std::shared_ptr<StoreReader>> ReplicaCopy::stop(Partition* parent) {
  if (parent != nullptr) {
    parent->mutable_checkpointer().set_mirror(nullptr);
  }
  return {std::move(copier_), std::move(scan_)};
}

bool ReplicaCopy::can_copy(const Partition& parent) {
  return !parent.integrity().quarantined() && !parent.is_replacing_state() &&
         parent.machine().feed() == nullptr;
}

// A flush, a snapshot and a repair all end the child digests.
bool ReplicaCopy::is_outdated(const Partition& parent) const {
  if (KVORUM_MUTANT(kSplitIgnoresSnapshot) && !has_moved_collection_) {
    return parent.checkpointer().mirror() != this;
  }
  return has_moved_collection_ || parent.checkpointer().mirror() != this || !can_copy(parent) ||
         ((next_ || mirrored_) && parent.machine().child_digests() == nullptr);
}

void ReplicaCopy::on_checkpoint_begun(kv::Machine& machine, const CheckpointDigests& digests,
                                      std::shared_ptr<const store::Checkpoint> records) {
  if (!mirrored_ || (KVORUM_MUTANT(kSplitIgnoresSnapshot) && machine.child_digests() == nullptr)) {
    machine.begin_child_digests(division_);
    records.reset();  // the steps will find them on the disk
  }
  if (const auto* const children = machine.child_digests()) {
    next_ = ParentCheckpoint{digests, children->changes(), std::move(records)};
  }
}

bool ReplicaCopy::is_behind() const {
  return (has_turn_ || (next_ && next_->is_written)) && !KVORUM_MUTANT(kSplitStepBesideCheckpoint);
}

void ReplicaCopy::on_checkpoint_written() {
  if (next_) {
    next_->is_written = true;
  }
}

Result<void> ReplicaCopy::drain(Partition& parent, Output& out) {
  request_checkpoint(parent);
  if (has_job() || !status_) {
    return status_;
  }
  if (std::exchange(has_turn_, false)) {
    parent.wake();
  }
  if (auto batch = copier_ ? copier_->take_batch() : store::Batch(); !batch.empty()) {
    write(std::move(batch), out);
    return {};
  }
  const bool has_caught_up = advance_checkpoint(parent);
  if (!copier_) {
    return {};
  }
  if (copier_->is_mirroring()) {
    read(copier_, kMirrorStepBytes, out);
  } else if (!copier_->has_copied_all()) {
    read_paced(copier_, out);
    has_turn_ = has_caught_up && has_job();
  } else if (state_ == CopyState::kCopying) {
    begin_scan();
    read(scan_, Pacer::kSmallChunkBytes, out);  // at once, before the children change
  } else if (state_ == CopyState::kVerifying) {
    read_paced(scan_, out);
  } else if (parent.applier().next_seal() == Seal{division_.keyspace[0]} && !parent.is_locked()) {
    store_children(parent, out);
  }
  return status_;
}

void ReplicaCopy::store_children(Partition& parent, Output& out) {
  const auto& machine = parent.machine();
  if (next_ || !mirrored_ || mirrored_->digests.applied != machine.applied()) {
    return;
  }
  // An undone evaluation leaves changed keys, which only a checkpoint clears.
  if (!kv::can_hand_over(machine) && !std::exchange(has_forced_last_, true)) {
    return parent.mutable_checkpointer().force(runtime_.now().mono);
  }
  auto parts = machine.digest_parts();
  const auto config = raft::encode(parent.applied_config());
  store::Batch batch;
  batch.sync = !KVORUM_MUTANT(kSplitUnsynced);
  const auto keys = key_digests();
  for (const auto child : division_.children) {
    parts.keys = keys[records_.size()];
    auto& record = records_.emplace_back(machine.record(config, false));
    record.digest = parts.combined();
    begin_partition_at(child, record, batch);
  }
  write(std::move(batch), out);
}

void ReplicaCopy::request_checkpoint(Partition& parent) {
  const auto now = runtime_.now().mono;
  // Clients wait for the last checkpoint. This wakes the partition only once for each of its steps.
  if (const auto& checkpoints = parent.checkpointer(); parent.applier().next_seal()) {
    const auto step = std::pair(parent.machine().applied(), checkpoints.newest());
    if (std::exchange(hurried_, step) != step) {
      parent.request_checkpoint();
      if (auto* const writer = parent.mutable_checkpointer().writer()) {
        writer->hurry();
      }
    }
  }
  if (!checkpoint_timer_.is_due(now)) {
    return;
  }
  checkpoint_timer_.set(now + kCheckpointInterval);
  if (state_ == CopyState::kReady) {
    parent.request_checkpoint();
  } else if (!next_ && !mirrored_ && parent.machine().applied()) {
    parent.mutable_checkpointer().force(now);
  }
}

bool ReplicaCopy::advance_checkpoint(Partition& parent) {
  if (!next_ || !next_->is_written) {
    return false;
  }
  const auto& digests = next_->digests;
  if (!copier_) {
    copier_ = std::make_shared<ChildCopier>(division_, digests.generation, digests.applied);
  } else if (next_->records != nullptr) {
    copier_->mirror(std::exchange(next_->records, nullptr), digests.applied);
  }
  if (copier_->is_mirroring()) {
    return false;
  }
  mirrored_ = std::exchange(next_, std::nullopt);
  step_timer_.set(runtime_.now().mono);
  parent.wake();
  return true;
}

void ReplicaCopy::begin_scan() {
  CHECK(mirrored_.has_value());
  state_ = CopyState::kVerifying;
  scan_ = std::make_shared<ChildScan>(division_.children, mirrored_->digests);
  first_digests_ = mirrored_->digest_changes;
}

void ReplicaCopy::finish_scan() {
  if (!scan_->matches_parent()) {
    status_ = fail(ErrorCode::kCorrupt, "the copied records do not match the partition's digest");
    return;
  }
  std::ranges::transform(scan_->key_digests(), first_digests_, first_digests_.begin(),
                         std::minus());
  scan_.reset();
  state_ = CopyState::kReady;
  runtime_.log(LogLevel::kInfo, fmt::format("partition {}: the copy for the split is verified",
                                            division_.parent.value()));
}

std::vector<std::uint64_t> ReplicaCopy::key_digests() const {
  CHECK(state_ >= CopyState::kReady && mirrored_.has_value());
  auto digests = first_digests_;
  std::ranges::transform(digests, mirrored_->digest_changes, digests.begin(), std::plus());
  return digests;
}

void ReplicaCopy::read(std::shared_ptr<StoreReader> reader, std::size_t max_bytes, Output& out) {
  reading_ = reader.get();
  out.fetches.emplace_back(ReaderJob{std::move(reader), max_bytes});
}

void ReplicaCopy::read_paced(std::shared_ptr<StoreReader> reader, Output& out) {
  auto& pacer = runtime_.pacer();
  const auto now = runtime_.now().mono;
  if (const auto due_at = std::max(step_timer_.at(), pacer.ready_at(Pacer::kRewrite));
      now < due_at) {
    return step_timer_.set(due_at);
  }
  const auto bytes = pacer.chunk_bytes(Pacer::kRewrite, kTransferChunkBytes);
  pacer.on_chunk(Pacer::kRewrite, bytes, now);
  read(std::move(reader), bytes, out);
}

// A write of the log's batch that finds no space would hold up all later ones.
void ReplicaCopy::write(store::Batch batch, Output& out) {
  auto changes = std::make_shared<store::Checkpoint>();
  changes->batch = std::move(batch);
  writing_ = std::move(changes);
  out.disk.emplace_back(IngestJob{division_.children[0], writing_, true});
}

bool ReplicaCopy::on_read(const ReaderDone& done) {
  if (done.reader.get() != reading_) {
    return false;
  }
  reading_ = nullptr;
  if (done.reader == copier_) {
    status_ = copier_->status();
    has_moved_collection_ = copier_->has_moved_collection() && !KVORUM_MUTANT(kSplitIgnoresRename);
    if (copier_->was_overtaken()) {
      step_timer_.set(runtime_.now().mono + kOvertakenStepPause);
    }
  } else if (scan_->is_done()) {
    finish_scan();
  }
  return true;
}

void ReplicaCopy::on_written(const IngestDone& done) {
  if (done.checkpoint != writing_) {
    return;
  }
  writing_.reset();
  if (!done.ingested) {
    status_ = fail(ErrorCode::kDiskFull, "the disk is full");
  } else if (!records_.empty()) {
    state_ = CopyState::kStored;
  }
}

}  // namespace kvorum::node
