#include "node/replication/ordered/checkpoint/tombstones.h"

#include "base/codec.h"

namespace kvorum::node {
namespace {

constexpr ByteView kTombstonesRecord = "deleted-replicas";

}  // namespace

Result<void> Tombstones::open(const store::Store& store) {
  return store.record(kTombstonesRecord)
      .and_then([this](const std::optional<Bytes>& record) -> Result<void> {
        Reader reader(record ? ByteView(*record) : ByteView());
        while (reader.ok() && !reader.done()) {
          auto& one = all_[PartitionId(reader.fixed<PartitionId::rep>())];
          one.term = Term(reader.varint());
          one.vote = NodeId(reader.fixed<NodeId::rep>());
          one.last_term = Term(reader.varint());
          one.last_index = Index(reader.varint());
        }
        if (!reader.ok()) {
          return fail(ErrorCode::kCorrupt, "the record of deleted replicas is damaged");
        }
        return {};
      });
}

raft::Tombstone Tombstones::of(PartitionId id) const {
  const auto found = all_.find(id);
  return found == all_.end() ? raft::Tombstone{} : found->second;
}

void Tombstones::put(PartitionId id, const raft::Tombstone& tombstone, store::Batch& batch) {
  all_[id] = tombstone;
  write(batch);
}

void Tombstones::erase_if(const std::function<bool(PartitionId)>& is_dropped) {
  if (std::erase_if(all_, [&](const auto& entry) { return is_dropped(entry.first); }) > 0) {
    is_dirty_ = true;
  }
}

void Tombstones::write(store::Batch& batch) {
  is_dirty_ = false;
  Bytes record;
  for (const auto& [partition, one] : all_) {
    put_fixed(record, partition.value());
    put_varint(record, one.term.value());
    put_fixed(record, one.vote.value());
    put_varint(record, one.last_term.value());
    put_varint(record, one.last_index.value());
  }
  batch.operations.emplace_back(store::PutRecord{Bytes(kTombstonesRecord), std::move(record)});
  batch.sync = true;
}

Term Tombstones::highest_term() const {
  Term highest;
  for (const auto& [id, one] : all_) {
    highest = std::max(highest, one.term);
  }
  return highest;
}

}  // namespace kvorum::node
