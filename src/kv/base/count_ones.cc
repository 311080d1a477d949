#include "kv/base/count_ones.h"

#include <cstring>

namespace kvorum::kv {
namespace {

// Inlined, so that it is compiled for its caller's instruction set.
[[gnu::always_inline]] inline std::uint64_t count_ones_by_word(ByteView bytes) {
  const auto* const data = bytes.data();
  const auto words = bytes.size() / 8;
  std::uint64_t count = 0;
#pragma GCC unroll 4
  for (std::size_t i = 0; i < words; ++i) {
    std::uint64_t word = 0;
    std::memcpy(&word, data + 8 * i, sizeof word);
    count += static_cast<std::uint64_t>(__builtin_popcountll(word));
  }
  for (const char byte : bytes.substr(8 * words)) {
    count += static_cast<std::uint64_t>(__builtin_popcount(static_cast<unsigned char>(byte)));
  }
  return count;
}

#ifdef __x86_64__
[[gnu::target("popcnt")]] std::uint64_t count_ones_with_popcnt(ByteView bytes) {
  return count_ones_by_word(bytes);
}
#endif

}  // namespace

std::uint64_t count_ones(ByteView bytes) {
#ifdef __x86_64__
  if (__builtin_cpu_supports("popcnt") != 0) {
    return count_ones_with_popcnt(bytes);
  }
#endif
  return count_ones_by_word(bytes);
}

}  // namespace kvorum::kv
