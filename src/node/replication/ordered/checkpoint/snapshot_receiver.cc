#include "node/replication/ordered/checkpoint/snapshot_receiver.h"

#include <fmt/format.h>

#include <utility>

#include "base/check.h"
#include "base/mutant.h"

namespace kvorum::node {
namespace {

constexpr Duration kSnapshotWarningInterval = 10s;

}  // namespace

bool SnapshotReceiver::verify(const raft::SnapshotWrite& write) {
  CHECK(!complete_, "a snapshot arrives before the previous one is installed");
  if (write.chunk == 0) {
    incoming_.emplace();
    index_ = write.meta.index;
  }
  CHECK(incoming_.has_value(), "a snapshot begins with chunk 0");
  if (add(write)) {
    return true;
  }
  incoming_.reset();
  if (const auto now = runtime_.now().mono; now >= warn_at_) {
    warn_at_ = now + kSnapshotWarningInterval;
    runtime_.log(LogLevel::kWarn,
                 fmt::format("partition {}: chunk {} of the leader's snapshot is malformed, or "
                             "the snapshot does not match its digest; restarting the transfer",
                             state_.id.value(), write.chunk));
  }
  return false;
}

Result<void> SnapshotReceiver::add(const raft::SnapshotWrite& write) {
  if (auto added = incoming_->add(write.data); !added || !write.last) {
    return added;
  }
  const auto& record = incoming_->record();
  if (record.applied != write.meta.index) {
    return fail(ErrorCode::kCorrupt, "its partition record has another index");
  }
  return incoming_->finish(KVORUM_MUTANT(kUncheckedSnapshotInstall) ? std::nullopt : record.digest)
      .transform([this](CopiedCheckpoint copied) { complete_ = std::move(copied); });
}

void SnapshotReceiver::on_chunk(const raft::SnapshotWrite& write, store::Batch& batch) {
  const Generation current = state_.machine->generation();
  const Generation target((current.value() | 0xffffffff) + 1);
  auto& operations = batch.operations;
  CheckpointCopy::write(write.data, write.chunk == 0, state_.id, target, batch);
  if (write.last) {
    CHECK(complete_.has_value(), "verify() has accepted the snapshot");
    // Not known before: it depends on the state that is replaced.
    complete_->record.generation = target;
    state_.first_record.reset();
    operations.push_back(
        store::PutPartition{state_.id, kv::Machine::encode(complete_->record), complete_->bytes});
    operations.push_back(store::ResetLog{state_.id, write.meta.index, write.meta.term});
    // After a FLUSHDB without a checkpoint, the disk still has an earlier generation.
    operations.push_back(store::DropGeneration{state_.id, state_.machine->stored_generation()});
    batch.sync = true;
    installing_ = true;
  }
}

CopiedCheckpoint SnapshotReceiver::take(Index index) {
  CHECK(complete_.has_value(), "a snapshot is installed after its last chunk");
  CHECK_EQ(complete_->record.applied, index);
  installing_ = false;
  incoming_.reset();
  return *std::exchange(complete_, std::nullopt);
}

}  // namespace kvorum::node
