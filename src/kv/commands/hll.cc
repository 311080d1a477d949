// PFADD, PFCOUNT, PFMERGE: how many different elements, by the HyperLogLog that Redis has (Ertl:
// New cardinality estimation algorithms for HyperLogLog sketches, arXiv:1702.01284). A string of 16
// bytes and 16,384 registers of 6 bits, or runs of registers while these are short. Redis reads
// both as its own.
#include "kv/commands/hll.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <vector>

#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/legacy/rules.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv {
namespace {

void refuse_corrupted(const CallStep& step) {
  legacy::lacks_invalidobj_error(step.command)
      ? refuse(step, "Corrupted HLL object detected")
      : step.reply.error({ErrorCode::kScript, "INVALIDOBJ Corrupted HLL object detected"});
}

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

// The sparse form has runs of registers: 00nnnnnn and 01nnnnnn nnnnnnnn of n + 1 zeros, 1rrrrrnn of
// n + 1 times rank r + 1. Visits the registers that are not zero. False: damage.
template <class Visit>
bool each_in_runs(ByteView runs, Visit visit) {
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
    if (count > kRegisters - at) {
      return false;
    }
    for (std::size_t i = 0; i < count && !is_zero; ++i) {
      visit(at + i, static_cast<std::uint8_t>((first >> 2 & 31) + 1));
    }
    at += count;
    runs.remove_prefix(is_long ? 2 : 1);
  }
  return at == kRegisters;
}

bool add_runs(ByteView runs, Registers& registers) {
  return each_in_runs(runs, [&](std::size_t at, std::uint8_t rank) {
    registers[at] = std::max(registers[at], rank);
  });
}

struct Register {
  std::size_t index = 0;
  std::uint8_t rank = 0;
};

// `used` is ordered by index. The result is dense if the runs would be too long.
Bytes pack_used(const std::vector<Register>& used) {
  constexpr std::size_t kMaxSparseBytes = 3000;
  constexpr std::uint8_t kMaxSparseRank = 32;
  auto sketch = dense_header();
  sketch[kDenseMagic.size() - 1] = 1;
  std::size_t next = 0;
  const auto skip_to = [&](std::size_t index) {
    if (const auto zeros = index - next; zeros > 64) {
      sketch += {static_cast<char>(0x40 | (zeros - 1) >> 8), static_cast<char>(zeros - 1)};
    } else if (zeros > 0) {
      sketch += static_cast<char>(zeros - 1);
    }
  };
  bool fits = true;
  for (const auto& [index, rank] : used) {
    const auto run = 0x80U | (rank - 1U) << 2;
    const auto last = static_cast<unsigned char>(sketch.back());
    if (index == next && index > 0 && (last & ~3U) == run && (last & 3U) < 3) {
      ++sketch.back();
    } else {
      skip_to(index);
      sketch += static_cast<char>(run);
    }
    next = index + 1;
    fits = fits && rank <= kMaxSparseRank;
  }
  skip_to(kRegisters);
  if (fits && sketch.size() <= kMaxSparseBytes) {
    return sketch;
  }
  Registers registers{};
  for (const auto& [index, rank] : used) {
    registers[index] = rank;
  }
  return pack(registers);
}

Bytes pack_shortest(const Registers& registers) {
  std::vector<Register> used;
  for (std::size_t index = 0; index < kRegisters; ++index) {
    if (registers[index] != 0) {
      used.push_back({index, registers[index]});
    }
  }
  return pack_used(used);
}

Register register_of(ByteView element) {
  const auto hash = murmur(element);
  const auto rest = hash >> kIndexBits | std::uint64_t{1} << kRankBits;
  return {hash % kRegisters, static_cast<std::uint8_t>(std::countr_zero(rest) + 1)};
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
  constexpr std::size_t kBeyondAnySketch = std::size_t{64} << 10;
  const auto sketch = value.read({0, value.sparse() ? kBeyondAnySketch : value.size()});
  if (is_dense(sketch)) {
    add_sketch(sketch, registers);
    return true;
  }
  if (!is_sparse(sketch)) {
    step.reply.error({ErrorCode::kWrongType, "Key is not a valid HyperLogLog string value."});
    return false;
  }
  if (!add_runs(sketch.substr(kSketchHead), registers)) {
    refuse_corrupted(step);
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
  if (row != nullptr && row->is_flat_string() && is_dense(row->value())) {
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

bool may_stay_sparse(const CallStep& step, ByteView key) {
  const auto* row = step.table.find(key);
  return !legacy::keeps_sketches_dense(step.command) &&
         (row == nullptr || (row->is_flat_string() && is_sparse(row->value())));
}

void add_to_sparse(const CallStep& step) {
  const auto* row = step.table.find(step.arg(0));
  std::vector<Register> used;
  const auto collect = [&](std::size_t index, std::uint8_t rank) { used.push_back({index, rank}); };
  if (row != nullptr && !each_in_runs(row->value().substr(kSketchHead), collect)) {
    return refuse_corrupted(step);
  }
  work::charge(8 * std::ssize(used));
  bool changes = row == nullptr;
  for (std::size_t i = 1; i < step.count(); ++i) {
    const auto added = register_of(step.arg(i));
    auto at = std::ranges::lower_bound(used, added.index, {}, &Register::index);
    if (at == used.end() || at->index != added.index) {
      work::charge(std::ssize(used) / 4);
      at = used.insert(at, {added.index, 0});
    }
    changes = changes || added.rank > at->rank;
    at->rank = std::max(at->rank, added.rank);
  }
  if (changes) {
    store_sketch(step, step.arg(0), pack_used(used));
  }
  step.reply.integer(changes ? 1 : 0);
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

Bytes unite_sketches(ByteView first, std::span<const ByteView> others) {
  auto united = registers_of(first).value_or(Registers());
  for (const auto other : others) {
    std::ranges::transform(united, registers_of(other).value_or(Registers()), united.begin(),
                           [](std::uint8_t a, std::uint8_t b) { return std::max(a, b); });
  }
  return pack_shortest(united);
}

namespace calls {

void pfadd(const CallStep& step) {
  if (may_stay_sparse(step, step.arg(0))) {
    return add_to_sparse(step);
  }
  auto sketch = dense_copy(step, step.arg(0));
  if (!sketch) {
    return;
  }
  bool changes = step.table.find(step.arg(0)) == nullptr;
  for (std::size_t i = 1; i < step.count(); ++i) {
    const auto [index, rank] = register_of(step.arg(i));
    if (const auto held = register_at(*sketch, index); rank > held) {
      flip_register_bits(*sketch, index, rank ^ held);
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
  bool sparse = true;
  for (std::size_t i = 0; i < step.count(); ++i) {
    if (!add_key(step, step.arg(i), registers)) {
      return;
    }
    sparse = sparse && may_stay_sparse(step, step.arg(i));
  }
  store_sketch(step, step.arg(0), sparse ? pack_shortest(registers) : pack(registers));
  step.reply.status("OK");
}

}  // namespace calls
}  // namespace kvorum::kv
