#include "base/keys/sorted_keys.h"

#include <algorithm>
#include <iterator>

#include "base/codec.h"

namespace kvorum {
namespace {

ByteView leaf_view(const std::vector<char>& leaf) { return {leaf.data(), leaf.size()}; }

struct LeafPlace {
  std::size_t at = 0;     // of the key, or where it belongs
  std::size_t bytes = 0;  // that it takes there; 0: it is absent
};

LeafPlace find_in_leaf(ByteView leaf, ByteView key) {
  std::size_t at = 0;
  for (Reader reader(leaf); !reader.done();) {
    const auto found = reader.bytes();
    const auto end = static_cast<std::size_t>(found.data() - leaf.data()) + found.size();
    if (const auto order = found.compare(key); order >= 0) {
      return {at, order == 0 ? end - at : 0};
    }
    at = end;
  }
  return {at, 0};
}

}  // namespace

std::size_t SortedKeys::memory_of(const Leaves::value_type& leaf) {
  constexpr std::size_t kNodeBytes = 128;  // with the allocator's overhead
  return leaf.second.empty() ? 0 : kNodeBytes + leaf.first.size() + leaf.second.capacity();
}

void SortedKeys::splice(Leaves::iterator leaf, std::size_t at, std::size_t erased,
                        ByteView inserted) {
  constexpr std::size_t kStepBytes = 128;
  auto& bytes = leaf->second;
  memory_bytes_ -= memory_of(*leaf);
  const auto size = bytes.size() - erased + inserted.size();
  if (size > bytes.capacity()) {
    bytes.reserve(size + kStepBytes);
  }
  const auto begin = bytes.begin() + static_cast<std::ptrdiff_t>(at);
  bytes.insert(bytes.erase(begin, begin + static_cast<std::ptrdiff_t>(erased)), inserted.begin(),
               inserted.end());
  if (bytes.capacity() > size + 2 * kStepBytes) {
    bytes.shrink_to_fit();
  }
  memory_bytes_ += memory_of(*leaf);
}

SortedKeys::Leaves::iterator SortedKeys::remove(Leaves::iterator leaf) {
  memory_bytes_ -= memory_of(*leaf);
  return leaves_.erase(leaf);
}

// At the key that spans the middle, or behind it if that is the first.
void SortedKeys::split(Leaves::iterator leaf) {
  const auto all = leaf_view(leaf->second);
  Reader reader(all);
  auto lower = reader.bytes();
  while (!reader.done()) {
    const auto upper = reader.rest();
    const auto key = reader.bytes();
    if (reader.rest().size() <= all.size() / 2) {
      const auto shared = std::ranges::mismatch(key, lower).in1 - key.begin();
      const auto separator = key.substr(0, static_cast<std::size_t>(shared) + 1);
      splice(leaves_.emplace_hint(std::next(leaf), separator, Leaf()), 0, 0, upper);
      return splice(leaf, all.size() - upper.size(), upper.size(), {});
    }
    lower = key;
  }
}

void SortedKeys::insert(ByteView key) {
  const auto leaf = leaf_of(key);
  if (const auto place = find_in_leaf(leaf_view(leaf->second), key); place.bytes == 0) {
    Bytes length;
    put_varint(length, key.size());
    splice(leaf, place.at, 0, length);
    splice(leaf, place.at + length.size(), 0, key);
    if (leaf->second.size() > kLeafBytes) {
      split(leaf);
    }
  }
}

void SortedKeys::erase(ByteView key) {
  const auto leaf = leaf_of(key);
  const auto place = find_in_leaf(leaf_view(leaf->second), key);
  splice(leaf, place.at, place.bytes, {});
  if (leaf == leaves_.begin()) {
    return;
  }
  const auto previous = std::prev(leaf);
  if (leaf->second.empty() || previous->second.size() + leaf->second.size() <= kLeafBytes / 2) {
    splice(previous, previous->second.size(), 0, leaf_view(leaf->second));
    remove(leaf);
  }
}

void SortedKeys::each(ByteView first, const std::function<bool(ByteView key)>& visit) const {
  auto leaf = std::prev(leaves_.upper_bound(first));
  auto skipped = find_in_leaf(leaf_view(leaf->second), first).at;
  for (; leaf != leaves_.end(); ++leaf, skipped = 0) {
    for (Reader reader(leaf_view(leaf->second).substr(skipped)); !reader.done();) {
      if (!visit(reader.bytes())) {
        return;
      }
    }
  }
}

std::optional<Bytes> SortedKeys::keep(ByteView first, std::size_t bytes) {
  auto leaf = leaf_of(first);
  if (leaf != leaves_.begin()) {
    splice(leaves_.begin(), 0, leaves_.begin()->second.size(), {});
    for (auto lower = std::next(leaves_.begin()); lower != leaf;) {
      lower = remove(lower);
    }
  }
  splice(leaf, 0, find_in_leaf(leaf_view(leaf->second), first).at, {});
  std::size_t kept = 0;
  for (bool is_enough = false; leaf != leaves_.end() && !is_enough; ++leaf) {
    is_enough = kept >= bytes;
    kept += leaf->second.size();
  }
  auto end = leaf != leaves_.end() ? std::optional(leaf->first) : std::nullopt;
  while (leaf != leaves_.end()) {
    leaf = remove(leaf);
  }
  return end;
}

}  // namespace kvorum
