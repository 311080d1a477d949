#include "kv/machine/divide.h"

#include <utility>

#include "base/check.h"
#include "base/shown_text.h"
#include "kv/storage/feed_state.h"
#include "kv/storage/stored_row.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kDividerBufferBytes = std::size_t{1} << 20;

}  // namespace

Divider::Divider(const Division& division, Generation generation, std::vector<store::Store*> stores,
                 Holds holds)
    : division_(division),
      generation_(generation),
      stores_(std::move(stores)),
      holds_(std::move(holds)) {
  CHECK(!stores_.empty());
}

Result<void> Divider::add(ByteView key, ByteView value) {
  if (key.starts_with(kRowType)) {
    return add_key(key, value);
  }
  if (key.starts_with(kChunkType)) {
    chunk_bytes_ += value.size();
    return put(division_.parent, key, value);
  }
  if (key == Feed::kStoreKey) {
    return fail(ErrorCode::kConfig,
                "--partitions: the change feed {} would cover only one of the new partitions; drop "
                "it with KV.FEED DROP, and take another backup",
                shown(Feed::decode(value).value_or(Feed()).key));
  }
  const bool is_accepted = shared_records_.add(key, value);
  CHECK(is_accepted, "Machine::load_row() has accepted it");
  for (const auto child : division_.children) {
    if (auto added = put(child, key, value); !added) {
      return added;
    }
  }
  return {};
}

Result<void> Divider::add_key(ByteView key, ByteView value) {
  const auto& [parent, children, keyspace] = division_;
  const auto child = partition_at(keyspace[0], static_cast<std::uint32_t>(keyspace.size()),
                                  slot_of(key.substr(kRowKeyHead)));
  if (child < children[0] || child.value() - children[0].value() >= children.size()) {
    return fail(ErrorCode::kCorrupt, "partition {} has a key of another partition", parent.value());
  }
  const auto row = decode_row(value);
  CHECK(row.has_value(), "Machine::load_row() has accepted it");
  if (const auto collection = Large::id_of(row->type, row->value)) {
    child_of_collection_[*collection] = child;
  }
  key_digests_[child] += stored_fingerprint(key, value).value_or(0);
  return put(child, key, value);
}

std::uint64_t Divider::digest_of(PartitionId child, WallMs log_time) const {
  auto parts = shared_records_.parts(log_time);
  const auto keys = key_digests_.find(child);
  parts.keys = keys != key_digests_.end() ? keys->second : 0;
  return parts.combined();
}

Result<void> Divider::finish(const OnProgress& on_progress) {
  store::Batch drop;
  drop.operations.emplace_back(store::DropPartition{division_.parent});
  return flush().and_then([&] { return copy_chunks(on_progress); }).and_then([&] {
    return stores_.front()->write({&drop});
  });
}

Result<void> Divider::copy_chunks(const OnProgress& on_progress) {
  std::uint64_t copied = 0;
  const auto chunks = stores_.front()->rows(division_.parent, generation_);
  for (; chunks->valid(); chunks->next()) {
    const auto place = place_of_chunk(chunks->key());
    CHECK(place.has_value(), "Machine::load_row() has accepted it");
    const auto child = child_of_collection_.find(place->collection);
    if (child == child_of_collection_.end()) {
      return fail(ErrorCode::kCorrupt, "partition {} has a chunk without a key",
                  division_.parent.value());
    }
    copied += chunks->value().size();
    auto result = put(child->second, chunks->key(), chunks->value());
    if (result && on_progress) {
      result = on_progress(copied, chunk_bytes_);
    }
    if (!result) {
      return result;
    }
  }
  return chunks->status().and_then([&] {
    return copied == chunk_bytes_
               ? flush()
               : fail(ErrorCode::kCorrupt,
                      "the disk returned only {} of the {} bytes of chunks in partition {}", copied,
                      chunk_bytes_, division_.parent.value());
  });
}

Result<void> Divider::put(PartitionId partition, ByteView key, ByteView value) {
  buffers_[partition].put(key, value);
  buffered_bytes_ += key.size() + value.size();
  return buffered_bytes_ >= kDividerBufferBytes ? flush() : Result<void>();
}

Result<void> Divider::flush() {
  std::map<PartitionId, store::Batch> batches;
  for (auto& [partition, changes] : std::exchange(buffers_, {})) {
    batches[partition].operations.emplace_back(
        store::ChangeRows{partition, generation_, std::move(changes)});
  }
  buffered_bytes_ = 0;
  Result<void> written;
  for (std::size_t i = 0; written && i < stores_.size(); ++i) {
    std::vector<const store::Batch*> own;
    for (const auto& [partition, batch] : batches) {
      if (partition == division_.parent ? i == 0 : !holds_ || holds_(i, partition)) {
        own.push_back(&batch);
      }
    }
    written = own.empty() ? Result<void>() : stores_[i]->write(own);
  }
  return written;
}

}  // namespace kvorum::kv
