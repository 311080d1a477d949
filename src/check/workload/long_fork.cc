// Each key is written once. In a long fork, one read sees the write of x but not that of y, and
// another sees y but not x, so they disagree about the order of the two writes.
#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "check/isolation/anomaly.h"
#include "check/isolation/transaction.h"
#include "check/workload/invariants.h"

namespace kvorum::check::workload {

Verdict check_long_fork(const History& history, const Budget& budget) {
  constexpr std::size_t kBytesPerPair = 64;
  const auto& all = history.operations;
  // For a key that a read found and one that it did not find: its two gets.
  std::map<std::pair<Text, Text>, std::pair<std::uint32_t, std::uint32_t>> orders;
  bool compared = false;
  for (auto& transaction : transactions_of(history)) {
    auto& gets = transaction.operations;
    if (std::ranges::any_of(gets, [&all](auto i) { return all[i].is_write(); })) {
      continue;
    }
    compared = compared || gets.size() > 1;
    const auto missing = std::stable_partition(gets.begin(), gets.end(), [&](auto i) {
      return all[i].value != history.initial_of(all[i].key);
    });
    for (auto found = gets.begin(); found != missing; ++found) {
      if (const char* reason = budget.spent(orders.size() * kBytesPerPair)) {
        return unproven(reason, "some reads were not checked");
      }
      for (const auto other : std::span(missing, gets.end())) {
        orders.try_emplace({all[*found].key, all[other].key}, *found, other);
        if (const auto fork = orders.find({all[other].key, all[*found].key});
            fork != orders.end()) {
          return isolation::direct_violation(
              history, "long-fork",
              "long fork: {0} and {1} belong to reads that see two writes in opposite orders",
              {fork->second.first, fork->second.second, other, *found});
        }
      }
    }
  }
  return compared ? Verdict()
                  : unproven("unsupported", "nothing to check: no read covers several keys");
}

}  // namespace kvorum::check::workload
