#include "node/ordered/snapshot_receiver.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"
#include "kv/storage/table.h"

namespace kvorum::node {
namespace {

constexpr Duration kSnapshotWarningInterval = 10s;

// Calls visit(key, value) for each row of a chunk, and returns its partition record. Returns
// nothing if the chunk is malformed or `visit` returns false.
template <class Visit>
std::optional<kv::Machine::Record> parse_snapshot_chunk(ByteView chunk, const Visit& visit) {
  Reader reader(chunk);
  auto record = kv::Machine::decode(reader.bytes());
  while (record && reader.ok() && !reader.rest().empty()) {
    const auto key = reader.bytes();
    const auto value = reader.bytes();
    if (KVORUM_MUTANT(kSnapshotWithoutSessions) && !key.starts_with('r') && !key.starts_with('e')) {
      continue;
    }
    if (!reader.ok() || !visit(key, value)) {
      return std::nullopt;
    }
  }
  if (!reader.ok()) {
    return std::nullopt;
  }
  return record;
}

}  // namespace

bool SnapshotReceiver::load(const raft::SnapshotWrite& write) {
  if (write.chunk == 0) {
    incoming_ = std::make_unique<kv::Machine>(state_.id, runtime_.options().kv);
  }
  CHECK(incoming_ != nullptr, "a snapshot begins with chunk 0");
  if (!load_rows(write)) {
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
  if (write.last) {
    complete_.push_back(std::move(incoming_));
  }
  return true;
}

bool SnapshotReceiver::load_rows(const raft::SnapshotWrite& write) {
  const bool cold = memory_.available_to(state_.id) == 0;
  const auto record = parse_snapshot_chunk(write.data, [&](ByteView key, ByteView value) {
    return incoming_->load_row(key, value, cold);
  });
  if (!record || !write.last) {
    return record.has_value();
  }
  raft::Config config;
  return record->applied == write.meta.index && raft::decode(record->config, config) &&
         incoming_->load_record(*record) &&
         (incoming_->has_digest_of(*record) || KVORUM_MUTANT(kUncheckedSnapshotInstall));
}

void SnapshotReceiver::on_chunk(const raft::SnapshotWrite& write, store::Batch& batch) {
  const Generation current = state_.machine->generation();
  const Generation target((current.value() | 0xffffffff) + 1);
  auto& operations = batch.operations;
  if (write.chunk == 0) {
    operations.push_back(store::DropGeneration{state_.id, target});
  }
  store::RowChanges changes;
  auto record = parse_snapshot_chunk(write.data, [&changes](ByteView key, ByteView value) {
    changes.put(key, value);
    return true;
  });
  CHECK(record.has_value(), "load() has validated the chunk");
  operations.push_back(store::ChangeRows{state_.id, target, std::move(changes)});
  if (write.last) {
    record->generation = target;  // not known before: it depends on the state that is replaced
    state_.first_record.reset();
    CHECK(!complete_.empty() && complete_.back()->load_record(*record),
          "load() has validated the snapshot");
    operations.push_back(store::PutPartition{state_.id, kv::Machine::encode(*record)});
    operations.push_back(store::ResetLog{state_.id, write.meta.index, write.meta.term});
    // After a FLUSHDB without a checkpoint, the disk still has an earlier generation.
    operations.push_back(store::DropGeneration{state_.id, state_.machine->stored_generation()});
    batch.sync = true;
    installing_ = true;
  }
}

std::unique_ptr<kv::Machine> SnapshotReceiver::take(Index index) {
  installing_ = false;
  CHECK(!complete_.empty(), "a snapshot is installed after its last chunk");
  auto machine = std::move(complete_.front());
  complete_.pop_front();
  CHECK_EQ(machine->applied(), index);
  return machine;
}

std::size_t SnapshotReceiver::memory_bytes() const {
  std::size_t bytes = incoming_ != nullptr ? incoming_->memory_bytes() : 0;
  for (const auto& machine : complete_) {
    bytes += machine->memory_bytes();
  }
  return bytes;
}

std::uint64_t SnapshotReceiver::logical_bytes() const {
  const auto& newest = complete_.empty() ? incoming_ : complete_.back();
  return newest != nullptr ? newest->table().logical_bytes() : 0;
}

}  // namespace kvorum::node
