// What a table knows of its change feed (kv/commands/streams/feed.h): the stored record, and the
// keys that the running command has touched.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "kv/storage/rows.h"
#include "kv/storage/stream_header.h"
#include "model/entry.h"
#include "model/feed.h"

namespace kvorum::kv {

// A recovery or a restore begins a new epoch, whose sequence numbers count from a multiple of this.
// It is odd if no lost entry can have the sequence number 0, which needs cluster version 21.
inline constexpr std::uint64_t kFeedEpochSize = 500'000'000;
inline std::uint64_t feed_epoch(StreamId id) { return id.seq / kFeedEpochSize; }

// Never modified, only replaced. While a table has one, its key is a stream without a TTL
// whose chunks are all in memory.
struct Feed {
  // It sorts before the chunks, so that loading knows which of them must stay in memory.
  static constexpr ByteView kStoreKey = "a";

  Bytes key;
  FeedDefinition definition;
  std::uint64_t collection = 0;  // the stream's Large::id(), which differs between replicas
  bool is_restored = false;      // from a backup, and no entry has been applied since
  std::uint64_t key_hash = checksum(key);
  Slot slot = slot_of(key);

  KeyRef key_ref() const { return {key, key_hash, slot}; }
  Bytes encode() const;
  static std::optional<Feed> decode(ByteView bytes);
  std::uint64_t digest() const;  // without `collection`
};

// Keys with the versions that they had before their first change. All of it may yield.
class TouchedKeys {
 public:
  // `before` is 0 if the key is absent.
  void add(const KeyRef& key, Version before);
  bool empty() const { return touches_.empty(); }
  void clear();

  // Sorts by key, and keeps only the first touch of each.
  void sort();
  template <class Visit>
  void each(Visit visit) const {
    for (const auto& touch : touches_) {
      visit(KeyRef(key_of(touch), touch.hash, touch.slot), touch.before);
    }
  }

 private:
  struct Touch {
    std::size_t offset = 0;  // in keys_; higher for each later touch
    std::uint32_t size = 0;
    Slot slot;
    std::uint64_t hash = 0;
    Version before;
  };

  ByteView key_of(const Touch& touch) const { return {keys_.data() + touch.offset, touch.size}; }

  Bytes keys_;  // one buffer, so that freeing a million keys takes no time
  std::vector<Touch> touches_;
};

}  // namespace kvorum::kv
