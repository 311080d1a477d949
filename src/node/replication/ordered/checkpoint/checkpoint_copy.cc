#include "node/replication/ordered/checkpoint/checkpoint_copy.h"

#include <algorithm>
#include <utility>

#include "base/codec.h"
#include "base/mutant.h"
#include "kv/storage/stored_row.h"
#include "model/keyspaces/partitions.h"
#include "raft/message.h"

namespace kvorum::node {
namespace {

// Calls visit(key, value) for each record behind the partition record of a chunk. Returns false if
// one is malformed, or if `visit` does.
template <class Visit>
bool each_copied_record(ByteView chunk, const Visit& visit) {
  Reader reader(chunk);
  reader.bytes();
  while (reader.ok() && !reader.rest().empty()) {
    const auto key = reader.bytes();
    const auto value = reader.bytes();
    if (KVORUM_MUTANT(kSnapshotWithoutSessions) && !key.starts_with('r') && !key.starts_with('e')) {
      continue;
    }
    if (!reader.ok() || !visit(key, value)) {
      return false;
    }
  }
  return reader.ok();
}

// The digest does not cover the slot, but a load would refuse a wrong one.
bool has_valid_key(ByteView stored) {
  if (!kv::Machine::is_client_key(stored)) {
    return true;
  }
  const auto key = stored.substr(std::min(stored.size(), kv::kRowKeyHead));
  return key.size() < kv::Row::kMaxKeyBytes &&
         stored.starts_with(kv::stored_slot_key(slot_of(key)));
}

}  // namespace

Result<void> CheckpointCopy::add(ByteView chunk) {
  auto record = kv::Machine::decode(Reader(chunk).bytes());
  raft::Config config;
  if (!record || !raft::decode(record->config, config)) {
    return fail(ErrorCode::kCorrupt, "its partition record is malformed");
  }
  record_ = std::move(*record);
  ByteView previous = last_key_;
  const bool is_well_formed = each_copied_record(chunk, [&](ByteView key, ByteView value) {
    bytes_ += key.size() + value.size();
    return std::exchange(previous, key) < key && has_valid_key(key) && digest_.add(key, value);
  });
  if (!is_well_formed) {
    return fail(ErrorCode::kCorrupt, "a record is malformed");
  }
  last_key_ = Bytes(previous);
  return {};
}

Result<CopiedCheckpoint> CheckpointCopy::finish(std::optional<std::uint64_t> digest) const {
  const auto parts = digest_.parts(record_.log_time);
  const auto state = parts.combined();
  if (!digest_.is_complete() || digest.value_or(state) != state) {
    return fail(ErrorCode::kCorrupt, "its data does not match the verified digest");
  }
  return CopiedCheckpoint{
      record_, {record_.generation, record_.applied, record_.log_time, state, parts.keys}, bytes_};
}

void CheckpointCopy::write(ByteView chunk, bool is_first, PartitionId partition,
                           Generation generation, store::Batch& batch) {
  store::RowChanges changes;
  changes.reserve(chunk.size());
  each_copied_record(chunk, [&changes](ByteView key, ByteView value) {
    changes.put(key, value);
    return true;
  });
  // Only the digest tells a start that a damaged manifest has lost tables of staged records.
  const bool has_digest = kv::Machine::decode(Reader(chunk).bytes()).value().digest.has_value();
  if (is_first && !has_digest) {
    batch.operations.emplace_back(store::DropGeneration{partition, generation});
  }
  const auto staging = !has_digest ? store::Staging::kNone
                       : is_first  ? store::Staging::kFirst
                                   : store::Staging::kNext;
  batch.operations.emplace_back(
      store::ChangeRows{partition, generation, std::move(changes), staging});
}

}  // namespace kvorum::node
