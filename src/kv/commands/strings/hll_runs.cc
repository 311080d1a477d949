#include "kv/commands/strings/hll_runs.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "base/work.h"

namespace kvorum::kv::hll {
namespace {

constexpr std::size_t kMaxShortZeros = 64;
constexpr unsigned char kRankRunBit = 0x80;

bool is_rank_run(char first) { return (static_cast<unsigned char>(first) & kRankRunBit) != 0; }

// One run of two bytes, or up to eight runs of one byte.
struct RunBlock {
  std::size_t bytes = 0;
  std::size_t registers = 0;
  bool is_canonical = false;  // including the boundary to the next run; may be false in error
};

// Handles short runs in the bytes of one word, because their kinds are unpredictable.
RunBlock first_block(ByteView runs) {
  constexpr std::uint64_t kEachByte = 0x0101010101010101;
  constexpr std::uint64_t kTopBits = 0x80 * kEachByte;
  constexpr std::uint64_t kLowBytes = 0x00ff00ff00ff00ff;
  constexpr std::uint64_t kEachLane = 0x0001000100010001;
  std::array<char, sizeof(std::uint64_t) + 1> padded;
  const char* data = runs.data();
  if (runs.size() < padded.size()) {
    padded.fill('\xff');
    runs.copy(padded.data(), runs.size());
    data = padded.data();
  }
  std::uint64_t word = 0;
  std::uint64_t next = 0;  // in each byte, the one that follows it in `word`
  std::memcpy(&word, data, sizeof word);
  std::memcpy(&next, data + 1, sizeof next);
  const auto long_runs = word << 1 & ~word & kTopBits;
  const auto count = std::min<std::size_t>(std::countr_zero(long_runs) / 8, runs.size());
  if (count == 0) {
    const std::size_t zeros = 1 + ((word & 63) << 8 | (next & 0xff));
    return {2, zeros, runs.size() >= 2 && zeros > kMaxShortZeros && is_rank_run(data[2])};
  }
  const auto in_block = ~std::uint64_t{0} >> 8 * (sizeof word - count);
  const auto rank_bits = ((word & kTopBits) >> 7) * 0x3c;
  const auto lengths = word & 0x3f * kEachByte & ~rank_bits & in_block;
  const auto sum = (((lengths + (lengths >> 8)) & kLowBytes) * kEachLane) >> 48;
  // These are flags in the top bit of each byte.
  const auto rank_differs = (((word ^ next) & 0xfc * kEachByte) >> 1) + 0x7f * kEachByte;
  const auto is_full = word << 7 & word << 6;
  const auto could_be_longer = (~word & ~next) | (word & ~rank_differs & ~is_full);
  return {count, count + sum, (could_be_longer & kTopBits & in_block) == 0};
}

// Whole runs that contain a register. A change to it leaves the runs outside canonical.
struct RunWindow {
  std::size_t begin = 0;
  std::size_t end = 0;
  std::size_t first_index = 0;
};

std::optional<RunWindow> window_around(ByteView runs, std::size_t index) {
  RunWindow window;
  std::size_t registers = 0;
  for (std::size_t offset = 0; offset < runs.size();) {
    const auto block = first_block(runs.substr(offset));
    if (!block.is_canonical) {
      return std::nullopt;
    }
    if (registers < index) {  // the window's first register could join the run before it
      window.begin = offset;
      window.first_index = registers;
    }
    offset += block.bytes;
    window.end = registers <= index ? offset : window.end;
    registers += block.registers;
  }
  while (window.end < runs.size() && is_rank_run(runs[window.end])) {
    ++window.end;
  }
  return registers == kRegisters ? std::optional(window) : std::nullopt;
}

}  // namespace

std::optional<std::size_t> read_runs(ByteView runs, std::vector<Register>& used) {
  used.reserve(std::min(runs.size() + 1, kRegisters));
  const auto count = each_in_runs(
      runs, [&](std::size_t index, std::uint8_t rank) { used.emplace_back() = {index, rank}; });
  work::charge(8 * std::ssize(used));
  return count;
}

bool raise_used(std::vector<Register>& used, Register raised) {
  auto at = std::ranges::lower_bound(used, raised.index, {}, &Register::index);
  if (at == used.end() || at->index != raised.index) {
    work::charge(std::ssize(used) / 4);
    at = used.insert(at, {raised.index, 0});
  }
  const bool was_lower = at->rank < raised.rank;
  at->rank = std::max(at->rank, raised.rank);
  return was_lower;
}

Bytes pack_runs(const std::vector<Register>& used, std::size_t count) {
  Bytes runs(3 * used.size() + 2, '\0');  // the longest that they can be
  auto* end = runs.data();
  std::size_t next = 0;
  const auto skip_to = [&](std::size_t index) {
    if (const auto zeros = index - next; zeros > kMaxShortZeros) {
      *end++ = static_cast<char>(0x40 | (zeros - 1) >> 8);
      *end++ = static_cast<char>(zeros - 1);
    } else if (zeros > 0) {
      *end++ = static_cast<char>(zeros - 1);
    }
  };
  for (const auto& [index, rank] : used) {
    const auto run = kRankRunBit | (rank - 1U) << 2;
    const unsigned last = index == next && index > 0 ? static_cast<unsigned char>(end[-1]) : 0;
    if ((last & ~3U) == run && (last & 3U) < 3) {
      ++end[-1];
    } else {
      skip_to(index);
      *end++ = static_cast<char>(run);
    }
    next = index + 1;
  }
  skip_to(count);
  runs.resize(static_cast<std::size_t>(end - runs.data()));
  return runs;
}

std::optional<bool> raise_in_runs(Bytes& runs, Register raised) {
  work::charge(std::ssize(runs));
  const auto window = window_around(runs, raised.index);
  if (!window || raised.rank > kMaxSparseRank) {
    return std::nullopt;
  }
  const auto size = window->end - window->begin;
  std::vector<Register> used;
  const auto count = read_runs(ByteView(runs).substr(window->begin, size), used).value_or(0);
  if (!raise_used(used, {raised.index - window->first_index, raised.rank})) {
    return false;
  }
  runs.replace(window->begin, size, pack_runs(used, count));
  return true;
}

}  // namespace kvorum::kv::hll
