// Transfers preserve the total, and never overdraw an account. Each read covers all accounts.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "check/isolation/anomaly.h"
#include "check/isolation/transaction.h"
#include "check/workload/invariants.h"

namespace kvorum::check::workload {
namespace {

struct BankRead {
  std::vector<std::uint32_t> gets;
  Sum total = 0;
};

// A transaction that also writes reads only the accounts of its transfer, so it is left out.
std::vector<BankRead> bank_reads(const History& history) {
  std::vector<BankRead> reads;
  for (auto& transaction : transactions_of(history)) {
    if (std::ranges::any_of(transaction.operations,
                            [&history](auto i) { return history.operations[i].is_write(); })) {
      continue;
    }
    auto& read = reads.emplace_back();
    read.gets = std::move(transaction.operations);
    for (const auto i : read.gets) {
      read.total += number_of(history, history.operations[i].value);
    }
  }
  return reads;
}

// The sum of the initial balances. If the history states none, the most frequent total.
Sum expected_total(const History& history, const std::vector<BankRead>& reads) {
  Sum total = 0;
  for (const auto& [account, balance] : history.initial) {
    total += number_of(history, balance);
  }
  if (!history.initial.empty()) {
    return total;
  }
  std::map<Sum, std::size_t> counts;
  std::size_t most = 0;
  for (const auto& read : reads) {
    if (++counts[read.total] > most) {
      most = counts[read.total];
      total = read.total;
    }
  }
  return total;
}

Verdict wrong_total(const History& history, const std::vector<BankRead>& reads, Sum total) {
  const auto is_wrong = [total](const BankRead& read) { return read.total != total; };
  const auto& wrong = *std::ranges::find_if(reads, is_wrong);
  auto operations = wrong.gets;
  std::string reference = "the initial balances add up to";
  if (history.initial.empty()) {
    const auto& right = std::ranges::find_if_not(reads, is_wrong)->gets;
    operations.insert(operations.end(), right.begin(), right.end());
    reference = "the most frequent total is";
  }
  return isolation::direct_violation(
      history, "wrong-total",
      fmt::format(
          "{} of {} reads have a wrong total: the balances in {{2}} add up to {}, but {} {}",
          std::ranges::count_if(reads, is_wrong), reads.size(), wrong.total, reference, total),
      operations);
}

}  // namespace

Verdict check_bank(const History& history) {
  const auto reads = bank_reads(history);
  if (reads.empty()) {
    return unproven("unsupported", "nothing to check: no read of the accounts succeeded");
  }
  const auto total = expected_total(history, reads);
  if (std::ranges::any_of(reads, [total](const BankRead& read) { return read.total != total; })) {
    return wrong_total(history, reads, total);
  }
  for (const auto& read : reads) {
    for (const auto i : read.gets) {
      const auto balance = history.operations[i].value;
      if (balance == kAbsent) {
        return isolation::direct_violation(history, "nil-balance", "{0} found no balance", {i});
      }
      if (number_of(history, balance) < 0) {
        return isolation::direct_violation(history, "negative-value",
                                           "{0} found a negative balance", {i});
      }
    }
  }
  return holds(fmt::format("reads: {}, each with a total of {}", reads.size(), total));
}

}  // namespace kvorum::check::workload
