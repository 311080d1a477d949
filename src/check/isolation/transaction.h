// The transactions of a history. An operation outside a transaction counts as one of its own.
#pragma once

#include <cstdint>
#include <limits>
#include <vector>

#include "check/history.h"

namespace kvorum::check {

struct Transaction {
  std::vector<std::uint32_t> operations;  // those that may write or that observe, in line order
  std::int64_t start_ns = 0;
  std::int64_t end_ns = kNever;
  bool optional = true;  // its outcome is unknown, so it may never have happened
};

// In the order of their first lines. Aborted transactions are left out.
std::vector<Transaction> transactions_of(const History& history);

// Groups the transactions whose keys are connected by transactions of several operations. Keys that
// no such transaction touches are left out.
std::vector<std::vector<Transaction>> joined_transactions(const History& history);

// Whether any transaction has more than one operation.
bool has_transactions(const History& history);

namespace isolation {

inline constexpr std::uint32_t kNone = std::numeric_limits<std::uint32_t>::max();

}  // namespace isolation

}  // namespace kvorum::check
