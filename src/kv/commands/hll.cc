// PFADD, PFCOUNT, PFMERGE: how many different elements, by the HyperLogLog that Redis has (Ertl:
// New cardinality estimation algorithms for HyperLogLog sketches, arXiv:1702.01284). A string of 16
// bytes and 16,384 registers of 6 bits, which Redis reads as one of its own.
#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>

#include "kv/commands/call.h"
#include "kv/commands/execute.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kRegisters = 16384;
constexpr int kIndexBits = 14;
constexpr int kRankBits = 64 - kIndexBits;
constexpr std::size_t kSketchHead = 16;
constexpr std::size_t kSketchBytes = kSketchHead + kRegisters * 6 / 8;

// MurmurHash64A (Austin Appleby, public domain), with the seed that Redis takes.
std::uint64_t murmur(ByteView bytes) {
  constexpr std::uint64_t kMurmur = 0xc6a4a7935bd1e995;
  const auto mixed = [](std::uint64_t word) {
    word *= kMurmur;
    return (word ^ word >> 47) * kMurmur;
  };
  auto hash = 0xadc83b19ULL ^ (bytes.size() * kMurmur);
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes.data(), 8);
    hash = (hash ^ mixed(word)) * kMurmur;
  }
  if (!bytes.empty()) {
    std::uint64_t rest = 0;
    std::memcpy(&rest, bytes.data(), bytes.size());
    hash = (hash ^ rest) * kMurmur;
  }
  hash = (hash ^ hash >> 47) * kMurmur;
  return hash ^ hash >> 47;
}

using Registers = std::array<std::uint8_t, kRegisters>;

Bytes pack(const Registers& registers) {
  Bytes sketch(kSketchBytes, '\0');
  std::memcpy(sketch.data(), "HYLL", 4);
  sketch[kSketchHead - 1] = '\x80';  // Redis counts again instead of taking the count from here
  for (std::size_t i = 0; i < kRegisters; ++i) {
    const auto at = kSketchHead + i * 6 / 8;
    const auto bits = static_cast<unsigned>(registers[i]) << (i * 6 % 8);
    sketch[at] = static_cast<char>(sketch[at] | static_cast<char>(bits));
    if (bits > 0xff) {
      sketch[at + 1] = static_cast<char>(sketch[at + 1] | static_cast<char>(bits >> 8));
    }
  }
  return sketch;
}

// The form that Redis gives small counts: runs of registers, 00nnnnnn and 01nnnnnn nnnnnnnn of n +
// 1 zeros, 1rrrrrnn of n + 1 times rank r + 1. False: damage.
bool add_runs(ByteView runs, Registers& registers) {
  std::size_t at = 0;
  while (!runs.empty()) {
    const auto first = static_cast<unsigned char>(runs[0]);
    const bool is_long = first >> 6 == 1;
    if (is_long && runs.size() < 2) {
      return false;
    }
    const bool is_zero = first < 0x80;
    const std::size_t count =
        1 + (is_long   ? (first & 63U) << 8 | static_cast<unsigned char>(runs[1])
             : is_zero ? first & 63U
                       : first & 3U);
    const auto rank = static_cast<std::uint8_t>(is_zero ? 0 : (first >> 2 & 31) + 1);
    if (count > kRegisters - at) {
      return false;
    }
    for (const auto end = at + count; at < end; ++at) {
      registers[at] = std::max(registers[at], rank);
    }
    runs.remove_prefix(is_long ? 2 : 1);
  }
  return at == kRegisters;
}

void add_sketch(ByteView sketch, Registers& registers) {
  for (std::size_t i = 0; i < kRegisters; ++i) {
    const auto at = kSketchHead + i * 6 / 8;
    const auto low = static_cast<unsigned char>(sketch[at]);
    const auto high = at + 1 < sketch.size() ? static_cast<unsigned char>(sketch[at + 1]) : 0;
    const auto rank = (low | high << 8) >> (i * 6 % 8) & 63;
    registers[i] = std::max(registers[i], static_cast<std::uint8_t>(rank));
  }
}

// False: the key holds something else, which was answered.
bool add_key(const CallStep& step, ByteView key, Registers& registers) {
  const auto* row = step.table.find(key);
  if (!is_string(row)) {
    refuse(step, ErrorCode::kWrongType);
    return false;
  }
  if (row == nullptr) {
    return true;
  }
  work::charge(2 * kRegisters);
  const auto sketch = row->value();
  if (sketch.size() == kSketchBytes && sketch.starts_with(ByteView("HYLL\0", 5))) {
    add_sketch(sketch, registers);
    return true;
  }
  if (sketch.size() < kSketchHead || !sketch.starts_with("HYLL\1")) {
    step.reply.error({ErrorCode::kWrongType, "Key is not a valid HyperLogLog string value."});
    return false;
  }
  if (!add_runs(sketch.substr(kSketchHead), registers)) {
    refuse(step, "Corrupted HLL object detected");
    return false;
  }
  return true;
}

double sigma(double x) {
  if (x == 1) {
    return INFINITY;
  }
  double sum = x;
  double before = 0;
  for (double factor = 1; sum != before; factor *= 2) {
    x *= x;
    before = sum;
    sum += x * factor;
  }
  return sum;
}

double tau(double x) {
  if (x == 0 || x == 1) {
    return 0;
  }
  double sum = 1 - x;
  double before = 0;
  for (double factor = 0.5; sum != before; factor /= 2) {
    x = std::sqrt(x);
    before = sum;
    sum -= (1 - x) * (1 - x) * factor;
  }
  return sum / 3;
}

std::int64_t estimate(const Registers& registers) {
  std::array<int, 64> ranks{};
  for (const auto rank : registers) {
    ++ranks[rank];
  }
  constexpr double kCount = kRegisters;
  double sum = kCount * tau((kCount - ranks[kRankBits + 1]) / kCount);
  for (int rank = kRankBits; rank >= 1; --rank) {
    sum = (sum + ranks[static_cast<std::size_t>(rank)]) / 2;
  }
  sum += kCount * sigma(ranks[0] / kCount);
  constexpr double kAlpha = 0.721347520444481703680;  // 1 / (2 ln 2)
  return std::llround(kAlpha * kCount * kCount / sum);
}

void store_sketch(const CallStep& step, ByteView key, const Registers& registers) {
  const auto spot = step.target->look(key);
  step.target->put(spot, pack(registers), step.version,
                   spot.row != nullptr ? step.table.deadline(*spot.row) : std::nullopt);
}

}  // namespace

namespace calls {

void pfadd(const CallStep& step) {
  Registers registers{};
  if (!add_key(step, step.arg(0), registers)) {
    return;
  }
  bool changes = step.table.find(step.arg(0)) == nullptr;
  for (std::size_t i = 1; i < step.count(); ++i) {
    const auto hash = murmur(step.arg(i));
    const auto rest = hash >> kIndexBits | std::uint64_t{1} << kRankBits;
    const auto rank = static_cast<std::uint8_t>(std::countr_zero(rest) + 1);
    auto& held = registers[hash % kRegisters];
    changes = changes || rank > held;
    held = std::max(held, rank);
  }
  if (changes) {
    store_sketch(step, step.arg(0), registers);
  }
  step.reply.integer(changes ? 1 : 0);
}

void pfcount(const CallStep& step) {
  Registers registers{};
  for (std::size_t i = 0; i < step.count(); ++i) {
    if (!add_key(step, step.arg(i), registers)) {
      return;
    }
  }
  step.reply.integer(estimate(registers));
}

void pfmerge(const CallStep& step) {
  Registers registers{};
  for (std::size_t i = 0; i < step.count(); ++i) {
    if (!add_key(step, step.arg(i), registers)) {
      return;
    }
  }
  store_sketch(step, step.arg(0), registers);
  step.reply.status("OK");
}

}  // namespace calls
}  // namespace kvorum::kv
