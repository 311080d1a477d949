// The sparse encoding of a HyperLogLog, without its header. It has runs of registers: 00nnnnnn and
// 01nnnnnn nnnnnnnn are n + 1 zeros, and 1rrrrrnn is n + 1 times the rank r + 1.
//
// Runs are canonical if each is as long as possible, from left to right, and has its shortest form.
// Commands write only canonical runs, and the digest depends on that. Others can come from SET.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"

namespace kvorum::kv::hll {

inline constexpr std::size_t kRegisters = 16384;
inline constexpr std::uint8_t kMaxSparseRank = 32;

struct Register {
  std::size_t index = 0;
  std::uint8_t rank = 0;
};

// Calls visit(index, rank) for the registers that are not zero, and returns the number of all.
// Empty if a run is cut short, or if there are too many registers.
template <class Visit>
std::optional<std::size_t> each_in_runs(ByteView runs, Visit visit) {
  std::size_t at = 0;
  while (!runs.empty()) {
    const auto first = static_cast<unsigned char>(runs[0]);
    const bool is_long = first >> 6 == 1;
    if (is_long && runs.size() < 2) {
      return std::nullopt;
    }
    const bool is_zero = first < 0x80;
    const std::size_t count =
        1 + (is_long   ? (first & 63U) << 8 | static_cast<unsigned char>(runs[1])
             : is_zero ? first & 63U
                       : first & 3U);
    if (count > kRegisters - at) {
      return std::nullopt;
    }
    for (std::size_t i = 0; i < count && !is_zero; ++i) {
      visit(at + i, static_cast<std::uint8_t>((first >> 2 & 31) + 1));
    }
    at += count;
    runs.remove_prefix(is_long ? 2 : 1);
  }
  return at;
}

// In these, `used` has the registers that are not zero, ordered by index.

// Appends them, and returns what each_in_runs() does.
std::optional<std::size_t> read_runs(ByteView runs, std::vector<Register>& used);
// Returns whether the register was lower.
bool raise_used(std::vector<Register>& used, Register raised);
// The canonical runs of `count` registers. No rank may be above kMaxSparseRank.
Bytes pack_runs(const std::vector<Register>& used, std::size_t count);

// Raises a register by rewriting only the runs around it, and returns whether it was lower. Empty,
// without a change, if the runs are invalid or not canonical, or if the rank is too high.
std::optional<bool> raise_in_runs(Bytes& runs, Register raised);

}  // namespace kvorum::kv::hll
