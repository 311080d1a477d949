// Sorting, hashing and growing that report their work (base/work.h), for data of any size.
#pragma once

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <memory>
#include <utility>

#include "base/bytes.h"
#include "base/work.h"

namespace kvorum::work {

inline constexpr std::int64_t kCompareNs = 20;
inline constexpr std::int64_t kElementNs = 60;
inline constexpr std::int64_t kLookupNs = 200;  // in a table that is larger than the cache
inline constexpr std::int64_t kKeyChangeNs = 600;

// For an element that is copied into a reply or a result.
inline void charge_element(std::size_t bytes) {
  charge(kElementNs + static_cast<std::int64_t>(bytes / 2));
}

template <class Less>
auto charging(Less less) {
  return [less](const auto& a, const auto& b) {
    charge(kCompareNs);
    return less(a, b);
  };
}

template <class Items, class Less = std::less<>>
void sort(Items& items, Less less = {}) {
  std::sort(items.begin(), items.end(), charging(less));
}

template <class Items, class Less>
void stable_sort(Items& items, Less less) {
  std::stable_sort(items.begin(), items.end(), charging(less));
}

template <class Items>
void reverse(Items& items) {
  for (std::size_t i = 0; i < items.size() / 2; ++i) {
    charge(kCompareNs);
    std::swap(items[i], items[items.size() - 1 - i]);
  }
}

// Call it before appending to a vector or string: a long one is reallocated in steps.
template <class Items>
void make_room(Items& items, std::size_t more = 1) {
  constexpr auto kStep = kCopyStepBytes / sizeof(typename Items::value_type);
  if (items.size() < kStep || items.capacity() - items.size() >= more) {
    return;
  }
  Items larger;
  larger.reserve(items.size() + std::max(items.size(), more));
  for (std::size_t at = 0; at < items.size(); at += kStep) {
    charge_bytes(kCopyStepBytes);
    larger.insert(larger.end(), items.data() + at,
                  items.data() + std::min(at + kStep, items.size()));
  }
  items.swap(larger);
}

// A long value is copied in steps, and so is a long string that has to grow for it.
inline void append(Bytes& out, ByteView bytes) {
  make_room(out, bytes.size());
  if (bytes.size() > kCopyStepBytes && out.capacity() - out.size() < bytes.size()) {
    out.reserve(out.size() + bytes.size() + kCopyStepBytes);  // also for what follows it
  }
  in_steps(bytes, [&out](ByteView piece) { out += piece; });
}

inline Bytes copy(ByteView bytes) {
  Bytes out;
  out.reserve(bytes.size());
  in_steps(bytes, [&out](ByteView piece) { out += piece; });
  return out;
}

template <class Items>
void push_back(Items& items, typename Items::value_type item) {
  charge_bytes(sizeof item);
  make_room(items);
  items.push_back(std::move(item));
}

// A flat table calls it while it rehashes too, and is freed in one piece.
struct Hash {
  std::size_t operator()(ByteView bytes) const {
    charge(kLookupNs + static_cast<std::int64_t>(bytes.size() / 4));
    return std::hash<ByteView>()(bytes);
  }
  std::size_t operator()(std::size_t number) const {
    charge(kElementNs);
    return number;
  }
};

// Touches a large block in steps. Random insertions would take all its page faults in one slice.
template <class Item>
struct Allocator : std::allocator<Item> {
  Allocator() = default;
  template <class Other>
  Allocator(const Allocator<Other>&) {}  // NOLINT(google-explicit-constructor)

  Item* allocate(std::size_t count) {
    constexpr std::size_t kPageBytes = 4096;
    auto* const items = std::allocator<Item>::allocate(count);
    const auto bytes = count * sizeof(Item);
    for (std::size_t at = 0; bytes > kCopyStepBytes && at < bytes; at += kPageBytes) {
      reinterpret_cast<volatile char*>(items)[at] = 0;
      charge_bytes(kPageBytes);
    }
    return items;
  }
};

template <class Key, class Value>
using Map = boost::unordered_flat_map<Key, Value, Hash, std::equal_to<Key>,
                                      Allocator<std::pair<const Key, Value>>>;
template <class Key>
using Set = boost::unordered_flat_set<Key, Hash, std::equal_to<Key>, Allocator<Key>>;

}  // namespace kvorum::work
