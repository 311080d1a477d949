#include "kv/machine/divide.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "base/shown_text.h"
#include "kv/storage/feed_state.h"
#include "kv/storage/stored_row.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kDividerBufferBytes = std::size_t{1} << 20;

}  // namespace

std::optional<std::uint32_t> Division::child_with(Slot slot) const {
  const auto child = partition_at(keyspace[0], static_cast<std::uint32_t>(keyspace.size()), slot);
  const std::uint32_t position = child.value() - children[0].value();
  return child >= children[0] && position < children.size() ? std::optional(position)
                                                            : std::nullopt;
}

Result<void> ChildChanges::add(ByteView key, std::optional<ByteView> value) {
  if (key.starts_with(kRowType)) {
    return add_key(key, value);
  }
  if (key.starts_with(kChunkType)) {
    return add_chunk(key, value);
  }
  if (key == Feed::kStoreKey && value) {
    return fail(ErrorCode::kConfig, "partition {} has a change feed", division_.parent.value());
  }
  if (KVORUM_MUTANT(kSplitForgetsOnce) && key.starts_with(kOnceClientType)) {
    return {};
  }
  for (const auto child : division_.children) {
    append(child, key, value);
  }
  return {};
}

Result<void> ChildChanges::add_key(ByteView key, std::optional<ByteView> value) {
  const auto position =
      division_.child_with(slot_of(key.substr(std::min(key.size(), kRowKeyHead))));
  if (!position) {
    return fail(ErrorCode::kCorrupt, "partition {} has a key of another partition",
                division_.parent.value());
  }
  const auto child = division_.children[*position];
  const auto row = value.and_then(decode_row);
  if (const auto collection = row ? Large::id_of(row->type, row->value) : std::nullopt) {
    const auto known = child_of_collection_.try_emplace(*collection, child).first;
    has_moved_collection_ = has_moved_collection_ || known->second != child;
  }
  append(child, key, value);
  return {};
}

Result<void> ChildChanges::add_chunk(ByteView key, std::optional<ByteView> value) {
  const auto place = place_of_chunk(key);
  const auto child =
      place ? child_of_collection_.find(place->collection) : child_of_collection_.end();
  if (child != child_of_collection_.end()) {
    append(child->second, key, value);
  } else if (value) {  // a collection may be deleted before its key is copied
    return fail(ErrorCode::kCorrupt, "partition {} has a chunk without a key",
                division_.parent.value());
  }
  return {};
}

void ChildChanges::append(PartitionId child, ByteView key, std::optional<ByteView> value) {
  if (value) {
    changes_[child].put(key, *value);
  } else {
    changes_[child].erase(key);
  }
  bytes_ += key.size() + value.value_or(ByteView()).size();
}

std::vector<store::ChangeRows> ChildChanges::take() {
  std::vector<store::ChangeRows> all;
  all.reserve(changes_.size());
  for (auto& [child, changes] : std::exchange(changes_, {})) {
    all.push_back({child, generation_, std::move(changes)});
  }
  bytes_ = 0;
  return all;
}

Divider::Divider(const Division& division, Generation generation, std::vector<store::Store*> stores,
                 Holds holds)
    : division_(division),
      generation_(generation),
      stores_(std::move(stores)),
      holds_(std::move(holds)) {
  CHECK(!stores_.empty());
}

Result<void> Divider::add(ByteView key, ByteView value) {
  if (key.starts_with(kChunkType)) {
    chunk_bytes_ += value.size();
    chunks_.put(key, value);
    return flush_if_full();
  }
  if (key == Feed::kStoreKey) {
    return fail(ErrorCode::kConfig,
                "--partitions: the change feed {} would cover only one of the new partitions; drop "
                "it with KV.FEED DROP, and take another backup",
                shown(Feed::decode(value).value_or(Feed()).key));
  }
  if (!key.starts_with(kRowType)) {
    const bool is_accepted = shared_records_.add(key, value);
    CHECK(is_accepted, "Machine::load_row() has accepted it");
  } else if (const auto child = division_.child_with(slot_of(key.substr(kRowKeyHead)))) {
    key_digests_[division_.children[*child]] += stored_fingerprint(key, value).value_or(0);
  }
  return changes_.add(key, value).and_then([this] { return flush_if_full(); });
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
    copied += chunks->value().size();
    auto result =
        changes_.add(chunks->key(), chunks->value()).and_then([this] { return flush_if_full(); });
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

Result<void> Divider::flush_if_full() {
  return changes_.bytes() + chunks_.bytes() >= kDividerBufferBytes ? flush() : Result<void>();
}

Result<void> Divider::flush() {
  auto all = changes_.take();
  if (chunks_.count() > 0) {
    all.push_back({division_.parent, generation_, std::exchange(chunks_, {})});
  }
  std::map<PartitionId, store::Batch> batches;
  for (auto& rows : all) {
    auto& batch = batches[rows.partition];
    batch.operations.emplace_back(std::move(rows));
  }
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
