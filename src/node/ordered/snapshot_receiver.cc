#include "node/ordered/snapshot_receiver.h"

#include <utility>

#include "base/check.h"
#include "base/codec.h"
#include "base/mutant.h"

namespace kvorum::node {

void SnapshotReceiver::on_chunk(raft::SnapshotWrite& write, store::Batch& batch) {
  const Generation current = state_.machine->generation();
  const Generation target((current.value() | 0xffffffff) + 1);
  auto& operations = batch.operations;
  if (write.chunk == 0) {
    incoming_ = std::make_unique<kv::Machine>(state_.id, runtime_.options().kv);
    operations.push_back(store::DropGeneration{state_.id, target});
  }
  CHECK(incoming_ != nullptr, "a snapshot begins with chunk 0");
  const bool cold = memory_.available_to(state_.id) == 0;
  Reader reader(write.data);
  auto record = kv::Machine::decode(reader.bytes());
  store::RowChanges changes;
  while (record && reader.ok() && !reader.rest().empty()) {
    const auto key = reader.bytes();
    const auto value = reader.bytes();
    if (KVORUM_MUTANT(kSnapshotWithoutSessions) && !key.starts_with('r') && !key.starts_with('e')) {
      continue;
    }
    CHECK(reader.ok() && incoming_->load_row(key, value, cold), "a snapshot row is malformed");
    changes.put(key, value);
  }
  operations.push_back(store::ChangeRows{state_.id, target, std::move(changes)});
  CHECK(record && reader.ok(), "a snapshot chunk is malformed");
  if (write.last) {
    record->generation = target;
    state_.first_record.reset();
    CHECK(incoming_->load_record(*record), "a snapshot lacks rows");
    operations.push_back(store::PutPartition{state_.id, kv::Machine::encode(*record)});
    operations.push_back(store::ResetLog{state_.id, write.meta.index, write.meta.term});
    operations.push_back(store::DropGeneration{state_.id, current});
    batch.sync = true;
    installing_ = true;
  }
}

std::unique_ptr<kv::Machine> SnapshotReceiver::take(Index index) {
  installing_ = false;
  CHECK(incoming_ != nullptr, "a snapshot is installed after its last chunk");
  CHECK_EQ(incoming_->applied(), index);
  return std::move(incoming_);
}

}  // namespace kvorum::node
