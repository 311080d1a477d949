#include "check/isolation/transaction.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <set>
#include <utility>

namespace kvorum::check {

std::vector<Transaction> transactions_of(const History& history) {
  std::vector<Transaction> transactions;
  std::map<std::pair<std::uint32_t, std::int64_t>, std::size_t> places;
  for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
    const auto& op = history.operations[i];
    if (!op.may_write() && !op.observes()) {
      continue;
    }
    auto at = transactions.size();
    if (op.exec >= 0) {
      at = places.try_emplace({op.client, op.exec}, at).first->second;
    }
    if (at == transactions.size()) {
      transactions.push_back({{}, op.start_ns, op.end_ns, true});
    }
    auto& transaction = transactions[at];
    transaction.operations.push_back(i);
    transaction.start_ns = std::max(transaction.start_ns, op.start_ns);
    transaction.end_ns = std::max(std::min(transaction.end_ns, op.end_ns), transaction.start_ns);
    transaction.optional = transaction.optional && op.ended == Ended::kUnknown;
  }
  return transactions;
}

std::vector<std::vector<Transaction>> joined_transactions(const History& history) {
  std::vector<Text> parent(history.texts.size());
  std::iota(parent.begin(), parent.end(), Text{0});
  const auto root = [&parent](Text key) {
    while (parent[key] != key) {
      key = parent[key] = parent[parent[key]];
    }
    return key;
  };
  auto transactions = transactions_of(history);
  const auto key_of = [&](std::uint32_t i) { return history.operations[i].key; };
  std::vector<bool> many(history.texts.size(), false);  // by root: a transaction of several
  for (const auto& transaction : transactions) {
    for (const auto i : transaction.operations) {
      parent[root(key_of(i))] = root(key_of(transaction.operations.front()));
    }
  }
  for (const auto& transaction : transactions) {
    const auto group = root(key_of(transaction.operations.front()));
    many[group] = many[group] || transaction.operations.size() > 1;
  }
  std::map<Text, std::vector<Transaction>> groups;
  for (auto& transaction : transactions) {
    if (const auto group = root(key_of(transaction.operations.front())); many[group]) {
      groups[group].push_back(std::move(transaction));
    }
  }
  std::vector<std::vector<Transaction>> all;
  all.reserve(groups.size());
  for (auto& [key, group] : groups) {
    all.push_back(std::move(group));
  }
  return all;
}

bool has_transactions(const History& history) {
  std::set<std::pair<std::uint32_t, std::int64_t>> seen;
  return std::ranges::any_of(history.operations, [&seen](const Operation& op) {
    return op.exec >= 0 && !seen.emplace(op.client, op.exec).second;
  });
}

}  // namespace kvorum::check
