#include "node/replication/ordered/transaction_size.h"

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>

#include "base/checksum.h"
#include "kv/commands/memory_limit.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/transaction.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kWeighedElementBytes = kv::kWorkElementBytes + kv::kReplyElementBytes;

bool extends_string(const cmd::CommandSpec& spec) {
  using enum cmd::Memory;
  const auto memory = spec.behavior.memory;
  return memory == kSetRange || memory == kSetBit || memory == kBitField || memory == kBitOp;
}

bool names_elements(const cmd::CommandSpec& spec) {
  const auto memory = spec.behavior.memory;
  return memory == cmd::Memory::kNamed || memory == cmd::Memory::kNamedMeasured;
}

bool walks_all_keys(const Command& one) {
  return one.op == Op::kKeys || one.op == Op::kScan || one.op == Op::kRange;
}

// Whether its need stays until the transaction ends.
bool has_large_output(const Command& one, const cmd::CommandSpec& spec) {
  return (may_return_data(one) && !spec.has(cmd::kShortReply)) || stores_other_keys(one) ||
         extends_string(spec);
}

// A write that only stores its arguments needs no memory beyond them.
bool can_be_refused(const Command& one) {
  const auto& spec = cmd::spec_of(one);
  const auto growth = spec.behavior.growth;
  const bool only_adds = (growth == cmd::Growth::kArguments || growth == cmd::Growth::kPairs) &&
                         !has_large_output(one, spec);
  return walks_all_keys(one) || (spec.behavior.memory != cmd::Memory::kNone && !only_adds);
}

// Whether it can need much more than the size of its keys and arguments.
bool multiplies_data(const Command& one, const cmd::CommandSpec& spec) {
  const auto memory = spec.behavior.memory;
  return memory == cmd::Memory::kSort || spec.name == "lcs" || spec.name == "restore" ||
         (memory == cmd::Memory::kRandom && one.args.size() > 1 && one.args[1].starts_with('-'));
}

// Whether a small transaction uses only short values. It looks up no key.
bool stays_short(const Command& transaction, const kv::Table& table, const PendingGrowth& pending) {
  const auto bytes = transaction.args[1].size() + kv::Table::kShortValueBytes;
  // A command may repeat the name of a value.
  const auto most =
      bytes * std::max(bytes, static_cast<std::size_t>(transaction.number) * kv::kWorkElementBytes);
  return most >> 10 < transaction.memory_limit_kb && pending.bytes_for(transaction) == 0 &&
         each_command(transaction, [&table](const Command& one) {
           const auto& spec = cmd::spec_of(one);
           bool is_short = !stores_other_keys(one) && !walks_all_keys(one) &&
                           !extends_string(spec) && spec.behavior.memory != cmd::Memory::kRandom;
           each_key(one, [&](ByteView key) { is_short = is_short && !table.may_be_long(key); });
           return is_short;
         });
}

// Follows the sizes of a transaction's keys. Doubles cannot overflow in a chain of unions.
class TransactionSize {
 public:
  TransactionSize(const kv::Table& table, const PendingGrowth& pending, std::size_t limit)
      : table_(table), pending_(pending), limit_(limit) {}

  // Returns whether the commands so far stay within the limit.
  bool add(const Command& one) {
    const auto& spec = cmd::spec_of(one);
    auto added = static_cast<double>(one.args.size() * kWeighedElementBytes);
    for (const auto arg : one.args) {
      added += static_cast<double>(arg.size());
    }
    if (extends_string(spec)) {
      added += static_cast<double>(kv::estimate_memory(one, table_, limit_).output);
    }
    auto need = added + static_cast<double>(pending_.bytes_for(one) +
                                            (walks_all_keys(one) ? table_.logical_bytes() : 0));
    double unused = 0;
    each_key(one, [&](ByteView key) { need += size_of(key), unused += unused_part(one, key); });
    if (const auto growth = spec.behavior.growth; growth != cmd::Growth::kNone) {
      const bool takes_others = stores_other_keys(one) || growth == cmd::Growth::kMove;
      each_key(one,
               [&](ByteView key) { size_of(key) = takes_others ? need : size_of(key) + added; });
    }
    if (can_be_refused(one)) {
      need -= unused;
      if (unused == 0 && names_elements(spec)) {  // it may repeat a name
        need *= static_cast<double>(one.args.size() - 1);
      }
      working_ = std::max(working_, need);
      output_ += has_large_output(one, spec) ? need : 0;
    }
    return !multiplies_data(one, spec) && working_ + output_ <= static_cast<double>(limit_);
  }

 private:
  double weigh(const kv::Row& row) const {
    const auto bytes = table_.value_bytes(row);
    const auto* const large = table_.large(row);
    const auto elements = row.type() == kv::Type::kString ? 0
                          : large != nullptr              ? large->size()
                                                          : bytes / 2;
    return static_cast<double>(bytes + elements * kWeighedElementBytes);
  }

  double& size_of(ByteView key) {
    const auto [size, is_new] = sizes_.try_emplace(checksum(key), 0);
    if (const auto* const row = is_new ? table_.find(key) : nullptr) {
      size->second = weigh(*row);
    }
    return size->second;
  }

  // Commands such as HGET and ZREM use only a few elements of a large collection.
  double unused_part(const Command& one, ByteView key) const {
    const auto& spec = cmd::spec_of(one);
    const bool is_point_access =
        spec.behavior.reach == cmd::Reach::kPerArgument && !spec.name.starts_with("zremrange") &&
        (spec.behavior.memory == cmd::Memory::kSmall || names_elements(spec));
    const auto* const row = is_point_access ? table_.find(key) : nullptr;
    const auto* const large = row != nullptr && !row->is_paged() ? table_.large(*row) : nullptr;
    return large == nullptr || large->may_have_huge_element()
               ? 0
               : std::max(0.0, weigh(*row) -
                                   static_cast<double>(one.args.size() * kv::Chunks::kHugeBytes));
  }

  const kv::Table& table_;
  const PendingGrowth& pending_;
  std::size_t limit_;
  boost::unordered_flat_map<std::uint64_t, double> sizes_;  // by the hash of the key
  double working_ = 0;
  double output_ = 0;
};

}  // namespace

bool may_fail_in_part(const Command& transaction, const kv::Table& table, TableAccess access,
                      const PendingGrowth& pending) {
  if (transaction.number < 2 ||
      each_command(transaction, [](const Command& one) { return !can_be_refused(one); })) {
    return false;
  }
  if (access != TableAccess::kOpen) {
    return access == TableAccess::kLoading || !stays_short(transaction, table, pending);
  }
  TransactionSize size(table, pending, std::size_t{transaction.memory_limit_kb} << 10);
  return !each_command(transaction, [&size](const Command& one) { return size.add(one); });
}

}  // namespace kvorum::node
