#include "kv/commands/transaction_size.h"

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <utility>

#include "base/checksum.h"
#include "base/work.h"
#include "kv/commands/execute.h"
#include "kv/commands/memory_limit.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/transaction.h"

namespace kvorum::kv {
namespace {

constexpr std::size_t kWeighedElementBytes = kWorkElementBytes + kReplyElementBytes;
constexpr std::size_t kPointAccessBytes = std::size_t{32} << 10;  // for each argument
constexpr std::size_t kMaxWeighedNames = std::size_t{1} << 20;    // keeps products from overflowing

std::size_t capped_size(std::size_t bytes) { return std::min(bytes, kUnboundedSize); }

bool extends_string(const cmd::CommandSpec& spec) {
  using enum cmd::Memory;
  const auto memory = spec.behavior.memory;
  return memory == kSetRange || memory == kSetBit || memory == kBitField || memory == kBitOp;
}

bool names_elements(const cmd::CommandSpec& spec) {
  const auto memory = spec.behavior.memory;
  return memory == cmd::Memory::kNamed || memory == cmd::Memory::kNamedMeasured;
}

// Whether its need stays until the transaction ends.
bool has_large_output(const Command& one, const cmd::CommandSpec& spec) {
  return (may_return_data(one) && !spec.has(cmd::kShortReply)) || stores_other_keys(one) ||
         extends_string(spec);
}

// Whether it can need much more than the size of its keys and arguments.
bool multiplies_data(const Command& one, const cmd::CommandSpec& spec) {
  const auto memory = spec.behavior.memory;
  return memory == cmd::Memory::kSort || spec.has(cmd::kMultipliesData) ||
         (memory == cmd::Memory::kRandom && one.args.size() > 1 && one.args[1].starts_with('-'));
}

bool fetches_values(const Command& one) {
  return cmd::spec_of(one).behavior.memory != cmd::Memory::kNone && needs_values(one);
}

struct KeyWeight {
  std::size_t stored = 0;   // the value before the transaction, with the overhead of its elements
  std::size_t added = 0;    // by the commands so far
  std::size_t whole = 0;    // the bytes of a value that is not kept in chunks, until it is fetched
  std::size_t element = 0;  // what a point access uses of `stored` for each element
  bool is_large = false;
};

// The number of elements is unknown while such a value is cold.
KeyWeight weigh_packed(std::size_t bytes) {
  return {.stored = bytes + bytes / 2 * kWeighedElementBytes, .whole = bytes, .element = bytes};
}

KeyWeight weigh_key(const Table& table, ByteView key) {
  work::charge(work::kLookupNs);
  const auto* const row = table.find(key);
  if (row == nullptr) {
    return {};
  }
  const auto bytes = table.value_bytes(*row);
  const auto* const large = table.large(*row);
  if (row->type() == Type::kString) {
    return {.stored = bytes, .whole = large == nullptr ? bytes : 0, .element = bytes};
  }
  if (large == nullptr) {
    return weigh_packed(bytes);
  }
  return {.stored = bytes + large->size() * kWeighedElementBytes,
          .element = std::max(kPointAccessBytes, bytes / std::max<std::size_t>(large->size(), 1)),
          .is_large = true};
}

// Follows the sizes of a transaction's keys from command to command.
class TransactionSize {
 public:
  TransactionSize(const Table* table, std::size_t limit) : table_(table), limit_(limit) {}

  std::size_t bytes() const { return std::max(input_, working_ + output_); }

  void add(const Command& one, std::size_t extra) {
    const auto& spec = cmd::spec_of(one);
    if (multiplies_data(one, spec) || (table_ == nullptr && extends_string(spec))) {
      working_ = kUnboundedSize;
      return;
    }
    const auto added = added_by(one, spec);
    const bool is_point = is_point_access(one);
    const bool fetches = fetches_values(one);
    // A command may repeat a name.
    const auto names = names_elements(spec) ? std::min(one.args.size() - 1, kMaxWeighedNames) : 1;
    auto need = capped_size(added + extra);
    auto total = need;
    each_key(one, [&](ByteView key) {
      auto& weight = weight_of(key);
      input_ += fetches ? std::exchange(weight.whole, 0) : 0;
      total = capped_size(total + weight.stored + weight.added);
      auto used = weight.stored + weight.added;
      if (is_point) {
        const auto elements = weight.is_large && names == 1 ? one.args.size() : 1;
        used = std::min(weight.stored, elements * weight.element) + weight.added;
        largest_element_ = std::max(largest_element_, weight.element);
      }
      need = capped_size(need + capped_size(used) * names);
    });
    largest_element_ = std::max(largest_element_, added);
    grow_keys(one, spec.behavior.growth, added, total);
    if (may_need_memory(one)) {
      working_ = std::max(working_, need);
      output_ += has_large_output(one, spec) ? need : 0;
    }
  }

 private:
  std::size_t added_by(const Command& one, const cmd::CommandSpec& spec) const {
    auto added = one.args.size() * kWeighedElementBytes;
    for (const auto arg : one.args) {
      added += arg.size();
    }
    return added + (extends_string(spec) ? estimate_memory(one, *table_, limit_).output : 0);
  }

  // `total` is the size of all its keys and arguments.
  void grow_keys(const Command& one, cmd::Growth growth, std::size_t added, std::size_t total) {
    if (growth == cmd::Growth::kNone) {
      return;
    }
    const bool takes_all = stores_other_keys(one);
    const auto step = growth == cmd::Growth::kMove ? largest_element_ : added;
    each_key(one, [&](ByteView key) {
      auto& weight = weight_of(key);
      weight.added =
          takes_all ? total - std::min(total, weight.stored) : capped_size(weight.added + step);
    });
  }

  KeyWeight& weight_of(ByteView key) {
    const auto [entry, is_new] = weights_.try_emplace(checksum(key));
    if (is_new) {
      entry->second =
          table_ != nullptr ? weigh_key(*table_, key) : weigh_packed(Table::kShortValueBytes);
    }
    return entry->second;
  }

  const Table* table_;
  std::size_t limit_;
  boost::unordered_flat_map<std::uint64_t, KeyWeight> weights_;  // by the hash of the key
  std::size_t largest_element_ = 0;                              // that LMOVE or SMOVE could move
  std::size_t input_ = 0;
  std::size_t working_ = 0;
  std::size_t output_ = 0;
};

// Adds up the values that the commands fetch, also repeated ones, and allocates nothing. Returns
// false at the first command that may need more.
bool add_plain_input(const Command& transaction, const Table& table, std::size_t& input) {
  return each_command(transaction, [&](const Command& one) {
    work::charge(work::kElementNs);
    if (cmd::spec_of(one).behavior.memory == cmd::Memory::kNone) {
      return !walks_all_keys(one);
    }
    if (!well_formed(one) || may_need_memory(one)) {
      return false;
    }
    if (needs_values(one)) {
      each_key(one, [&](ByteView key) { input += weigh_key(table, key).whole; });
    }
    return true;
  });
}

}  // namespace

// A script takes its memory while the leader evaluates it.
bool may_return_data(const Command& one) {
  return one.op == Op::kCall  ? !is_script(one) && !cmd::spec_of(one).has(cmd::kShortReply)
         : one.op == Op::kSet ? one.has(kReturnOld)
                              : one.op == Op::kGetDel || one.op == Op::kGetEx || !is_write(one.op);
}

bool stores_other_keys(const Command& one) {
  if (one.op != Op::kCall || one.args.size() < 2) {
    return false;
  }
  using enum cmd::Growth;
  const auto& spec = cmd::spec_of(one);
  const auto growth = spec.behavior.growth;
  // The moves of lists and sets take only one element.
  return growth == kCopy || growth == kAllSources || growth == kLargestSource || growth == kBitOp ||
         growth == kSort || (growth == kMove && spec.group == cmd::Group::kGeneric);
}

bool walks_all_keys(const Command& one) {
  return one.op == Op::kKeys || one.op == Op::kScan || one.op == Op::kRange;
}

bool is_point_access(const Command& one) {
  const auto& spec = cmd::spec_of(one);
  return spec.behavior.reach == cmd::Reach::kPerArgument && !spec.has(cmd::kRemovesRange) &&
         (spec.behavior.memory == cmd::Memory::kSmall || names_elements(spec));
}

bool may_need_memory(const Command& one) {
  const auto& spec = cmd::spec_of(one);
  const auto growth = spec.behavior.growth;
  const bool only_changes_value =
      growth == cmd::Growth::kArguments || growth == cmd::Growth::kPairs ||
      (spec.behavior.memory == cmd::Memory::kValue && !cmd::is_call(one.op));
  return walks_all_keys(one) || (spec.behavior.memory != cmd::Memory::kNone &&
                                 (!only_changes_value || has_large_output(one, spec)));
}

std::size_t transaction_size(const Command& transaction, const Table* table,
                             const ExtraBytes& extra) {
  const auto limit = std::size_t{transaction.memory_limit_kb} << 10;
  if (std::size_t input = 0;
      !extra && table != nullptr && add_plain_input(transaction, *table, input) && input <= limit) {
    return input;
  }
  TransactionSize size(table, limit);
  each_command(transaction, [&](const Command& one) {
    work::charge(work::kElementNs);
    if (well_formed(one)) {
      size.add(one, extra ? capped_size(extra(one)) : 0);
    }
    return size.bytes() <= limit;
  });
  return size.bytes();
}

}  // namespace kvorum::kv
