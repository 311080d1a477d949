#include "base/keys/key_range.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace kvorum {

KeyRange KeyRange::of_prefix(ByteView prefix) {
  KeyRange range{Bytes(prefix), Bytes(prefix), std::nullopt};
  if (const auto last = prefix.find_last_not_of('\xff'); last != ByteView::npos) {
    range.high = prefix.substr(0, last + 1);
    range.high->back() = static_cast<char>(static_cast<unsigned char>(prefix[last]) + 1);
  }
  return range;
}

void KeyRange::start_at(ByteView key) {
  if (key > low) {
    low = key;
  }
}

void KeyRange::end_before(ByteView key) {
  if (!high || key < *high) {
    high = key;
  }
}

void KeyPage::cut(std::size_t count) {
  if (!std::ranges::is_sorted(keys)) {  // those of one index are
    std::ranges::sort(keys);
  }
  std::size_t kept = 0;
  for (std::size_t bytes = 0; kept < std::min(count, keys.size()) && bytes < kMaxBytes; ++kept) {
    bytes += keys[kept].size();
  }
  if (kept < keys.size()) {
    keys.resize(kept);
    cursor = keys.back();
  }
}

void KeyPage::merge(KeyPage other, std::size_t count) {
  if (other.cursor && (!cursor || *other.cursor < *cursor)) {
    cursor = std::move(other.cursor);
  }
  if (keys.empty()) {
    keys.swap(other.keys);
  }
  const auto added = keys.insert(keys.end(), std::make_move_iterator(other.keys.begin()),
                                 std::make_move_iterator(other.keys.end()));
  if (std::is_sorted(keys.begin(), added) && std::is_sorted(added, keys.end())) {
    std::inplace_merge(keys.begin(), added, keys.end());  // so that cut() need not sort them
  }
  std::erase_if(keys, [this](const Bytes& key) { return cursor && key > *cursor; });
  cut(count);
}

}  // namespace kvorum
