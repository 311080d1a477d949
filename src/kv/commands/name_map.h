// A temporary table from the names of elements to numbers. It reports its work (base/work.h).
#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <type_traits>
#include <utility>

#include "base/checksum.h"
#include "base/work_containers.h"

namespace kvorum::kv {

struct ElementNameHash {
  using is_avalanching = std::true_type;

  std::size_t operator()(ByteView name) const {
    work::charge(work::kLookupNs + static_cast<std::int64_t>(name.size() / 4));
    return checksum(name);
  }
};

using NameMap = boost::unordered_flat_map<ByteView, std::size_t, ElementNameHash, std::equal_to<>,
                                          work::Allocator<std::pair<const ByteView, std::size_t>>>;

// How many names to make room for in advance. Memory for more is reserved as they come.
inline std::size_t initial_names(std::size_t expected) {
  constexpr std::size_t kMaxInitialNames = 4096;
  return std::min(expected, kMaxInitialNames);
}

}  // namespace kvorum::kv
