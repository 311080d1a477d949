#include "kv/storage/feed_state.h"

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/codec.h"
#include "base/work_containers.h"
#include "kv/storage/table.h"

namespace kvorum::kv {
namespace {

constexpr std::uint64_t kRestoredFeedBit = std::uint64_t{1} << 63;  // stored with the collection

}  // namespace

Bytes Feed::encode() const {
  Bytes bytes;
  put_fixed(bytes, collection | (is_restored ? kRestoredFeedBit : 0));
  put_bytes(bytes, key);
  return bytes + encode_feed(definition);
}

std::optional<Feed> Feed::decode(ByteView bytes) {
  Reader reader(bytes);
  const auto id = reader.fixed<std::uint64_t>();
  const auto name = reader.bytes();
  auto decoded = reader.ok() ? decode_feed(reader.rest()) : std::nullopt;
  if (!decoded) {
    return std::nullopt;
  }
  return Feed{Bytes(name), std::move(*decoded), id & ~kRestoredFeedBit,
              (id & kRestoredFeedBit) != 0};
}

std::uint64_t Feed::digest() const {
  return checksum(ByteView(encode()).substr(sizeof collection)) + (is_restored ? 1 : 0);
}

void TouchedKeys::add(const KeyRef& ref, Version before) {
  const auto key = ref.key;
  if (!touches_.empty() && key_of(touches_.back()) == key) {
    return;
  }
  work::make_room(touches_);
  touches_.push_back(
      {keys_.size(), static_cast<std::uint32_t>(key.size()), ref.slot, ref.hash, before});
  work::make_room(keys_, key.size() + 1);
  work::append(keys_, key);
  keys_ += '\0';  // so that the offset also rises after an empty key
}

void TouchedKeys::clear() {
  constexpr std::size_t kKeptBytes = std::size_t{16} << 10;
  const bool is_long = keys_.size() > kKeptBytes;
  keys_.clear();
  touches_.clear();
  if (is_long) {
    keys_.shrink_to_fit();
    touches_.shrink_to_fit();
  }
}

void TouchedKeys::sort() {
  if (touches_.size() == 1) {
    return;
  }
  const auto compare = [this](const Touch& a, const Touch& b) {
    work::charge_element(std::min(a.size, b.size));
    return key_of(a).compare(key_of(b));
  };
  work::sort(touches_, [&](const Touch& a, const Touch& b) {
    const auto order = compare(a, b);
    return order != 0 ? order < 0 : a.offset < b.offset;
  });
  const auto same_key = [&](const Touch& a, const Touch& b) { return compare(a, b) == 0; };
  touches_.erase(std::unique(touches_.begin(), touches_.end(), same_key), touches_.end());
}

// Not inlined, so that it costs a table without a feed only one comparison.
[[gnu::noinline]] void Table::note_for_feed(const Spot& spot) {
  const auto key = spot.ref.key;
  if (collects_touched_keys_ && feed_->definition.covers(key) && key != feed_->key) {
    touched_keys_.add(spot.ref, spot.row != nullptr ? spot.row->version() : Version());
  }
}

std::uint64_t Table::digest_without_feed() const {
  if (feed_ == nullptr) {
    return digest_;
  }
  const auto spot = look(feed_->key_ref());
  return digest_ - fingerprint(spot.ref.hash, *spot.row, large(*spot.row));
}

}  // namespace kvorum::kv
