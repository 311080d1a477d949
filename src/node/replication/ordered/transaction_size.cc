#include "node/replication/ordered/transaction_size.h"

#include "kv/commands/transaction_size.h"
#include "model/keys.h"
#include "model/transaction.h"

namespace kvorum::node {
namespace {

bool has_only_short_values(const Command& transaction, const kv::Table& table) {
  return each_command(transaction, [&table](const Command& one) {
    bool is_short = !kv::walks_all_keys(one);
    each_key(one, [&](ByteView key) { is_short = is_short && !table.may_be_long(key); });
    return is_short;
  });
}

// Replicas need not agree on these sizes, so kv::transaction_size() leaves them out.
std::size_t locally_known_bytes(const Command& one, const kv::Table& table) {
  if (kv::walks_all_keys(one)) {
    return table.logical_bytes();
  }
  std::size_t bytes = 0;
  if (table.has_large() && kv::is_point_access(one)) {
    each_key(one, [&](ByteView key) {
      const auto* const row = table.find(key);
      const auto* const large = row != nullptr && !row->is_paged() ? table.large(*row) : nullptr;
      if (large != nullptr && large->may_have_huge_element()) {
        bytes += large->value_bytes() * one.args.size();
      }
    });
  }
  return bytes;
}

}  // namespace

bool may_reach_limit(const Command& transaction, const kv::Table& table, TableAccess access,
                     const PendingGrowth& pending) {
  if (transaction.number < 2 ||
      each_command(transaction, [](const Command& one) { return !kv::may_need_memory(one); })) {
    return false;
  }
  const auto* const open = access == TableAccess::kOpen ? &table : nullptr;
  if (access == TableAccess::kLoading ||
      (open == nullptr && !has_only_short_values(transaction, table))) {
    return true;
  }
  const auto size = kv::transaction_size(transaction, open, [open, &pending](const Command& one) {
    return pending.bytes_for(one) + (open != nullptr ? locally_known_bytes(one, *open) : 0);
  });
  return size > (std::size_t{transaction.memory_limit_kb} << 10) / 2;
}

}  // namespace kvorum::node
