// PFADD, PFCOUNT, PFMERGE: how many different elements, by the HyperLogLog that Redis has (Ertl:
// New cardinality estimation algorithms for HyperLogLog sketches, arXiv:1702.01284). A string of 16
// bytes and 16,384 registers of 6 bits, which Redis reads as one of its own.
#include "kv/commands/hll.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>

#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/storage/string_value.h"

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

constexpr ByteView kDenseMagic("HYLL\0", 5);

bool is_dense(ByteView sketch) {
  return sketch.size() == kSketchBytes && sketch.starts_with(kDenseMagic);
}

bool is_sparse(ByteView sketch) {
  return sketch.size() >= kSketchHead && sketch.starts_with("HYLL\1");
}

Bytes dense_header() {
  Bytes header(kDenseMagic);
  header.resize(kSketchHead);
  header.back() = '\x80';  // Redis counts again instead of taking the count from here
  return header;
}

std::uint8_t register_at(ByteView sketch, std::size_t index) {
  const auto at = kSketchHead + index * 6 / 8;
  const auto low = static_cast<unsigned char>(sketch[at]);
  const auto high = at + 1 < sketch.size() ? static_cast<unsigned char>(sketch[at + 1]) : 0;
  return static_cast<std::uint8_t>((low | high << 8) >> (index * 6 % 8) & 63);
}

void flip_register_bits(Bytes& sketch, std::size_t index, unsigned mask) {
  const auto at = kSketchHead + index * 6 / 8;
  const auto bits = mask << (index * 6 % 8);
  sketch[at] = static_cast<char>(sketch[at] ^ static_cast<char>(bits));
  if (bits > 0xff) {
    sketch[at + 1] = static_cast<char>(sketch[at + 1] ^ static_cast<char>(bits >> 8));
  }
}

Bytes pack(const Registers& registers) {
  auto sketch = dense_header();
  sketch.resize(kSketchBytes);
  for (std::size_t i = 0; i < kRegisters; ++i) {
    flip_register_bits(sketch, i, registers[i]);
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
    registers[i] = std::max(registers[i], register_at(sketch, i));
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
  StringValue value(step.table, row);
  const auto sketch = value.read();
  if (is_dense(sketch)) {
    add_sketch(sketch, registers);
    return true;
  }
  if (!is_sparse(sketch)) {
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

// A dense copy of the key's sketch. Empty if an error was sent.
std::optional<Bytes> dense_copy(const CallStep& step, ByteView key) {
  const auto* row = step.table.find(key);
  if (row != nullptr && row->stored_type() == Type::kString && is_dense(row->value())) {
    return dense_header().append(row->value().substr(kSketchHead));
  }
  Registers registers{};
  return add_key(step, key, registers) ? std::optional(pack(registers)) : std::nullopt;
}

void store_sketch(const CallStep& step, ByteView key, ByteView sketch) {
  const auto spot = step.target->look(key);
  step.target->put(spot, sketch, step.version,
                   spot.row != nullptr ? step.table.deadline(*spot.row) : std::nullopt);
}

std::optional<Registers> registers_of(ByteView sketch) {
  Registers registers{};
  if (is_dense(sketch)) {
    add_sketch(sketch, registers);
  } else if (!is_sparse(sketch) || !add_runs(sketch.substr(kSketchHead), registers)) {
    return std::nullopt;
  }
  return registers;
}

}  // namespace

bool is_same_sketch(ByteView first, ByteView second) {
  const auto registers = registers_of(first);
  return registers && registers == registers_of(second);
}

namespace calls {

void pfadd(const CallStep& step) {
  auto sketch = dense_copy(step, step.arg(0));
  if (!sketch) {
    return;
  }
  bool changes = step.table.find(step.arg(0)) == nullptr;
  for (std::size_t i = 1; i < step.count(); ++i) {
    const auto hash = murmur(step.arg(i));
    const auto rest = hash >> kIndexBits | std::uint64_t{1} << kRankBits;
    const auto rank = static_cast<std::uint8_t>(std::countr_zero(rest) + 1);
    if (const auto held = register_at(*sketch, hash % kRegisters); rank > held) {
      flip_register_bits(*sketch, hash % kRegisters, rank ^ held);
      changes = true;
    }
  }
  if (changes) {
    store_sketch(step, step.arg(0), *sketch);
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
  store_sketch(step, step.arg(0), pack(registers));
  step.reply.status("OK");
}

}  // namespace calls
}  // namespace kvorum::kv
