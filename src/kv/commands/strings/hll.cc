// PFADD, PFCOUNT, PFMERGE: how many different elements, by the HyperLogLog that Redis has (Ertl:
// New cardinality estimation algorithms for HyperLogLog sketches, arXiv:1702.01284). A string of 16
// bytes and 16,384 registers of 6 bits, or runs of registers while these are short. Redis reads
// both as its own.
#include "kv/commands/strings/hll.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <vector>

#include "kv/commands/call.h"
#include "kv/commands/execute.h"
#include "kv/commands/strings/hll_runs.h"
#include "kv/legacy/rules.h"
#include "kv/storage/string_value.h"

namespace kvorum::kv {
namespace {

void refuse_corrupted(const CallStep& step) {
  legacy::lacks_invalidobj_error(step.command)
      ? refuse(step, "Corrupted HLL object detected")
      : step.reply.error({ErrorCode::kScript, "INVALIDOBJ Corrupted HLL object detected"});
}

using hll::kRegisters;
using hll::Register;

constexpr int kIndexBits = 14;
constexpr int kRankBits = 64 - kIndexBits;
constexpr std::size_t kSketchHead = 16;
constexpr std::size_t kSketchBytes = kSketchHead + kRegisters * 6 / 8;
constexpr std::size_t kMaxSparseBytes = 3000;  // including the header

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

// Eight registers of a dense sketch fill six bytes, and are handled as one number.
constexpr std::size_t kGroupRegisters = 8;
constexpr std::size_t kGroupBytes = 6;
constexpr std::size_t kRegisterGroups = kRegisters / kGroupRegisters;

std::uint64_t group_at(const char* sketch, std::size_t group) {
  const auto* const at = sketch + kSketchHead + group * kGroupBytes;
  std::uint32_t low = 0;
  std::uint16_t high = 0;
  std::memcpy(&low, at, sizeof low);
  std::memcpy(&high, at + sizeof low, sizeof high);
  return low | std::uint64_t{high} << 32;
}

void set_group(char* sketch, std::size_t group, std::uint64_t registers) {
  auto* const at = sketch + kSketchHead + group * kGroupBytes;
  const auto low = static_cast<std::uint32_t>(registers);
  const auto high = static_cast<std::uint16_t>(registers >> 32);
  std::memcpy(at, &low, sizeof low);
  std::memcpy(at + sizeof low, &high, sizeof high);
}

constexpr std::uint64_t kGroupTopBits = 0x820820820820;

// Compares all registers at once: their top bits keep the subtraction from borrowing. Bits outside
// the registers are those of `own`.
template <class Word>
Word max_registers(Word own, Word other, Word top_bits) {
  const auto low_bits_win = (other | top_bits) - (own & (top_bits - (top_bits >> 5)));
  const auto wins = (low_bits_win ^ ((low_bits_win ^ other) & (own ^ other))) & top_bits;
  return own ^ ((own ^ other) & ((wins << 1) - (wins >> 5)));
}

// Takes two groups at a time, in the middle of 16 bytes. Neighboring pairs overlap, so they are
// handled in separate passes: a load would have to wait for the store before it.
void merge_dense(char* target, const char* source) {
  using Pair = std::uint64_t __attribute__((vector_size(16)));
  constexpr auto kLastPair = kRegisterGroups - 2;  // has no bytes after it
  for (const std::size_t first : {0U, 2U}) {
    for (auto group = first; group < kLastPair; group += 4) {
      const auto at = kSketchHead + group * kGroupBytes - 2;
      Pair own;
      Pair other;
      std::memcpy(&own, target + at, sizeof own);
      std::memcpy(&other, source + at, sizeof other);
      own = max_registers(own, other, Pair{kGroupTopBits << 16, kGroupTopBits});
      std::memcpy(target + at, &own, sizeof own);
    }
  }
  for (auto group = kLastPair; group < kRegisterGroups; ++group) {
    set_group(target, group,
              max_registers(group_at(target, group), group_at(source, group), kGroupTopBits));
  }
}

std::uint64_t raised_group(std::uint64_t registers, std::size_t index, std::uint64_t rank) {
  return max_registers(registers, rank << index % kGroupRegisters * 6, kGroupTopBits);
}

// Returns whether the register was lower.
bool raise_register(Bytes& dense, std::size_t index, std::uint64_t rank) {
  const auto group = index / kGroupRegisters;
  const auto before = group_at(dense.data(), group);
  const auto after = raised_group(before, index, rank);
  set_group(dense.data(), group, after);
  return after != before;
}

Bytes empty_dense() {
  auto sketch = dense_header();
  sketch.resize(kSketchBytes);
  return sketch;
}

Bytes sparse_sketch(ByteView runs) {
  auto sketch = dense_header();
  sketch[kDenseMagic.size() - 1] = 1;
  sketch += runs;
  return sketch;
}

// `used` is ordered by index. The result is dense if the runs would be too long.
Bytes pack_used(const std::vector<Register>& used) {
  if (std::ranges::all_of(used, [](Register one) { return one.rank <= hll::kMaxSparseRank; })) {
    if (const auto runs = hll::pack_runs(used, kRegisters);
        kSketchHead + runs.size() <= kMaxSparseBytes) {
      return sparse_sketch(runs);
    }
  }
  auto sketch = empty_dense();
  for (const auto& [index, rank] : used) {
    raise_register(sketch, index, rank);
  }
  return sketch;
}

Bytes pack_shortest(ByteView dense) {
  std::vector<Register> used;
  for (std::size_t group = 0; group < kRegisterGroups; ++group) {
    auto index = group * kGroupRegisters;
    for (auto rest = group_at(dense.data(), group); rest != 0; rest >>= 6, ++index) {
      if ((rest & 63) != 0) {
        used.emplace_back() = {index, static_cast<std::uint8_t>(rest & 63)};
      }
    }
  }
  return pack_used(used);
}

Register register_of(ByteView element) {
  const auto hash = murmur(element);
  const auto rest = hash >> kIndexBits | std::uint64_t{1} << kRankBits;
  return {hash % kRegisters, static_cast<std::uint8_t>(std::countr_zero(rest) + 1)};
}

// Adds a sketch to a dense one. An empty `united` stands for no sketch so far. False: it is
// invalid.
bool add_sketch(ByteView sketch, Bytes& united) {
  if (!is_dense(sketch)) {
    if (united.empty()) {
      united = empty_dense();
    }
    return is_sparse(sketch) &&
           hll::each_in_runs(sketch.substr(kSketchHead), [&](std::size_t index, std::uint8_t rank) {
             raise_register(united, index, rank);
           }) == kRegisters;
  }
  if (united.empty()) {
    united.assign(sketch).replace(0, kSketchHead, dense_header());
  } else {
    merge_dense(united.data(), sketch.data());
  }
  return true;
}

// False: the key holds something else, which was answered.
bool add_key(const CallStep& step, ByteView key, Bytes& united) {
  const auto* row = step.table.find(key);
  if (!is_string(row)) {
    refuse(step, ErrorCode::kWrongType);
    return false;
  }
  if (row == nullptr) {
    return true;
  }
  work::charge(kRegisters);
  StringValue value(step.table, row);
  constexpr std::size_t kBeyondAnySketch = std::size_t{64} << 10;
  const auto sketch = value.read({0, value.sparse() ? kBeyondAnySketch : value.size()});
  if (add_sketch(sketch, united)) {
    return true;
  }
  is_sparse(sketch)
      ? refuse_corrupted(step)
      : step.reply.error({ErrorCode::kWrongType, "Key is not a valid HyperLogLog string value."});
  return false;
}

// The dense union of the keys in the first arguments. Empty if an error was sent.
std::optional<Bytes> unite_keys(const CallStep& step, std::size_t count) {
  Bytes united;
  for (std::size_t i = 0; i < count; ++i) {
    if (!add_key(step, step.arg(i), united)) {
      return std::nullopt;
    }
  }
  return united.empty() ? empty_dense() : std::move(united);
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

// The number of registers with each rank.
using RankCounts = std::array<int, 64>;

RankCounts count_ranks(ByteView dense) {
  // Separate counters for each position, so that an increment need not wait for the last one.
  std::array<RankCounts, kGroupRegisters> lanes{};
  for (std::size_t group = 0; group < kRegisterGroups; ++group) {
    if (const auto registers = group_at(dense.data(), group); registers != 0) {
#pragma GCC unroll 8
      for (std::size_t i = 0; i < kGroupRegisters; ++i) {
        ++lanes[i][registers >> 6 * i & 63];
      }
    }
  }
  RankCounts ranks{kRegisters};
  for (std::size_t rank = 1; rank < ranks.size(); ++rank) {
    for (const auto& lane : lanes) {
      ranks[rank] += lane[rank];
    }
    ranks[0] -= ranks[rank];
  }
  return ranks;
}

std::int64_t estimate(ByteView dense) {
  const auto ranks = count_ranks(dense);
  constexpr double kCount = kRegisters;
  double sum = kCount * tau((kCount - ranks[kRankBits + 1]) / kCount);
  for (int rank = kRankBits; rank >= 1; --rank) {
    sum = (sum + ranks[static_cast<std::size_t>(rank)]) / 2;
  }
  sum += kCount * sigma(ranks[0] / kCount);
  constexpr double kAlpha = 0.721347520444481703680;  // 1 / (2 ln 2)
  return std::llround(kAlpha * kCount * kCount / sum);
}

// PFADD on a dense sketch, without a copy. Returns false, and does nothing, if more than one
// register would change, or the header, or the memcached flags.
bool add_in_place(const CallStep& step, const Spot& spot) {
  if (spot.row == nullptr || !spot.row->is_flat_string() || !is_dense(spot.row->value())) {
    return false;
  }
  const auto sketch = spot.row->value();
  std::size_t offset = 0;
  std::array<char, kGroupBytes> changed{};
  for (std::size_t i = 1; i < step.count(); ++i) {
    const auto [index, rank] = register_of(step.arg(i));
    const auto group = index / kGroupRegisters;
    const auto before = group_at(sketch.data(), group);
    if (const auto after = raised_group(before, index, rank); after != before) {
      if (offset != 0 || spot.row->tag() != 0 || !sketch.starts_with(dense_header())) {
        return false;
      }
      offset = kSketchHead + group * kGroupBytes;
      std::memcpy(changed.data(), &after, changed.size());
    }
  }
  if (offset != 0) {
    step.target->splice(spot, offset, {changed.data(), changed.size()}, step.version);
    work::charge_bytes(kSketchBytes);
  }
  step.reply.integer(offset != 0 ? 1 : 0);
  return true;
}

void store_sketch(const CallStep& step, ByteView key, ByteView sketch) {
  const auto spot = step.target->look(step.ref_of(key));
  step.target->put(spot, sketch, step.version,
                   spot.row != nullptr ? step.table.deadline(*spot.row) : std::nullopt);
}

bool may_stay_sparse(const CallStep& step, const Row* row) {
  return !legacy::keeps_sketches_dense(step.command) &&
         (row == nullptr || (row->is_flat_string() && is_sparse(row->value())));
}

// PFADD of a few elements, without decoding all runs. Returns false, and does nothing, if
// hll::raise_in_runs() declines or the sketch becomes too long.
bool add_to_runs(const CallStep& step, ByteView sketch) {
  if (step.count() < 2 || step.count() > 1 + kFewNames || sketch.size() > kMaxSparseBytes) {
    return false;
  }
  Bytes runs(sketch.substr(kSketchHead));
  bool changes = false;
  for (std::size_t i = 1; i < step.count(); ++i) {
    const auto was_lower = hll::raise_in_runs(runs, register_of(step.arg(i)));
    if (!was_lower || kSketchHead + runs.size() > kMaxSparseBytes) {
      return false;
    }
    changes = changes || *was_lower;
  }
  if (changes) {
    store_sketch(step, step.arg(0), sparse_sketch(runs));
  }
  step.reply.integer(changes ? 1 : 0);
  return true;
}

void add_to_sparse(const CallStep& step, const Row* row) {
  if (row != nullptr && add_to_runs(step, row->value())) {
    return;
  }
  std::vector<Register> used;
  if (row != nullptr && hll::read_runs(row->value().substr(kSketchHead), used) != kRegisters) {
    return refuse_corrupted(step);
  }
  bool changes = row == nullptr;
  for (std::size_t i = 1; i < step.count(); ++i) {
    changes = hll::raise_used(used, register_of(step.arg(i))) || changes;
  }
  if (changes) {
    store_sketch(step, step.arg(0), pack_used(used));
  }
  step.reply.integer(changes ? 1 : 0);
}

std::optional<Bytes> as_dense(ByteView sketch) {
  Bytes dense;
  return add_sketch(sketch, dense) ? std::optional(std::move(dense)) : std::nullopt;
}

}  // namespace

bool is_same_sketch(ByteView first, ByteView second) {
  const auto dense = as_dense(first);
  return dense && dense == as_dense(second);
}

Bytes unite_sketches(ByteView first, std::span<const ByteView> others) {
  auto united = as_dense(first).value_or(empty_dense());
  for (const auto other : others) {
    if (const auto dense = as_dense(other)) {
      add_sketch(*dense, united);
    }
  }
  return pack_shortest(united);
}

namespace calls {

void pfadd(const CallStep& step) {
  const auto spot = step.table.look(step.ref_of(step.arg(0)));
  const auto* const row = spot.row;
  if (may_stay_sparse(step, row)) {
    return add_to_sparse(step, row);
  }
  if (add_in_place(step, spot)) {
    return;
  }
  bool changes = row == nullptr;
  auto sketch = unite_keys(step, 1);
  if (!sketch) {
    return;
  }
  for (std::size_t i = 1; i < step.count(); ++i) {
    const auto [index, rank] = register_of(step.arg(i));
    changes = raise_register(*sketch, index, rank) || changes;
  }
  if (changes) {
    store_sketch(step, step.arg(0), *sketch);
  }
  step.reply.integer(changes ? 1 : 0);
}

void pfcount(const CallStep& step) {
  const auto spot = step.table.look(step.arg(0));
  const auto* const row = spot.row;
  if (step.count() == 1 && row == nullptr) {
    return step.reply.integer(0);
  }
  // Not a paged string, because a trial reads zeros in place of its cold pages.
  const bool is_cacheable = step.count() == 1 && row->is_flat_string() && !row->cold();
  auto& counts = step.table.sketch_counts();
  if (const auto known = is_cacheable ? counts.find(spot.ref, *row) : std::nullopt) {
    return step.reply.integer(*known);
  }
  if (const auto united = unite_keys(step, step.count())) {
    const auto count = estimate(*united);
    if (is_cacheable) {
      counts.remember(spot.ref, *row, count);
    }
    step.reply.integer(count);
  }
}

void pfmerge(const CallStep& step) {
  auto united = unite_keys(step, step.count());
  if (!united) {
    return;
  }
  bool sparse = true;
  for (std::size_t i = 0; sparse && i < step.count(); ++i) {
    sparse = may_stay_sparse(step, step.table.find(step.arg(i)));
  }
  store_sketch(step, step.arg(0), sparse ? pack_shortest(*united) : std::move(*united));
  step.reply.status("OK");
}

}  // namespace calls
}  // namespace kvorum::kv
