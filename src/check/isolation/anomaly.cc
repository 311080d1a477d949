// The names of the anomalies are those of Adya (Weak consistency, MIT 1999) and of Elle (Kingsbury
// & Alvaro, VLDB 2020).
#include "check/isolation/anomaly.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace kvorum::check::isolation {
namespace {

constexpr std::size_t kMaxNamed = 6;  // transactions or keys in one sentence

std::string listed(std::vector<std::string> items) {
  if (items.size() > kMaxNamed) {
    items[kMaxNamed] = fmt::format("{} more", items.size() - kMaxNamed);
    items.resize(kMaxNamed + 1);
  }
  const auto last = std::move(items.back());
  items.pop_back();
  return items.empty() ? last : fmt::format("{} and {}", fmt::join(items, ", "), last);
}

class ViolationBuilder {
 public:
  // Collects the transactions of these operations, and numbers them by start time.
  ViolationBuilder(const History& history, std::string type, std::vector<std::uint32_t> operations)
      : history_(history) {
    verdict_.answer = Answer::kViolation;
    verdict_.anomaly.type = std::move(type);
    marked_.insert(operations.begin(), operations.end());
    std::ranges::sort(operations, {}, [this](auto i) { return std::pair(op(i).start_ns, i); });
    for (const auto i : operations) {
      numbers_.try_emplace(identity(i), static_cast<std::uint32_t>(numbers_.size()));
    }
    verdict_.anomaly.transactions.resize(numbers_.size());
    for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
      if (const auto found = numbers_.find(identity(i)); found != numbers_.end()) {
        verdict_.anomaly.transactions[found->second].push_back(i);
        verdict_.core.push_back(i);
      }
    }
  }

  void add(Cycle cycle) {
    const auto first =
        std::ranges::min_element(cycle, {}, [this](const Link& link) { return number(link.from); });
    std::rotate(cycle.begin(), first, cycle.end());
    auto& dependencies = verdict_.anomaly.cycles.emplace_back();
    for (const auto& link : cycle) {
      const bool keyed =
          link.kind != DependencyKind::kRealTime && link.kind != DependencyKind::kSession;
      dependencies.push_back({number(link.from), number(link.to), link.kind,
                              keyed ? op(link.from).key : kAbsent, link.assumed, why(link)});
      verdict_.edges.push_back({link.from, link.to, to_string(link.kind)});
      if (keyed) {
        linked_.insert({link.from, link.to});
      }
    }
  }

  // "the transactions on lines 3 and 7", or "3 transactions" if the history has no lines.
  std::string subject() const {
    const auto& transactions = verdict_.anomaly.transactions;
    if (op(transactions[0][0]).line == 0) {
      return fmt::format("{} transactions", transactions.size());
    }
    std::vector<std::string> lines;
    lines.reserve(transactions.size());
    for (const auto& operations : transactions) {
      lines.push_back(fmt::to_string(op(operations[0]).line));
    }
    return "the transactions on lines " + listed(std::move(lines));
  }

  std::string name_of(std::uint32_t i) const { return transaction_name(number(i)); }

  // "T1's (get x = 1)"
  std::string named(std::uint32_t i) const {
    return fmt::format("{}'s ({})", name_of(i), describe_action(history_, op(i)));
  }

  Verdict finish(const std::string& sentence) {
    std::vector<std::string> clients;
    for (const auto& operations : verdict_.anomaly.transactions) {
      clients.push_back(fmt::format("{} is by {}", name_of(operations[0]),
                                    who_asked(history_, op(operations[0]))));
    }
    verdict_.sentence = fmt::format("{} ({})", sentence, listed(std::move(clients)));
    const auto& marked = verdict_.anomaly.cycles.empty() ? marked_ : linked_;
    verdict_.anomaly.marked.assign(marked.begin(), marked.end());
    return std::move(verdict_);
  }

 private:
  using Identity = std::pair<std::uint32_t, std::int64_t>;

  const Operation& op(std::uint32_t i) const { return history_.operations[i]; }
  Identity identity(std::uint32_t i) const {
    return {op(i).client, op(i).exec >= 0 ? op(i).exec : -1 - std::int64_t{i}};
  }
  std::uint32_t number(std::uint32_t i) const { return numbers_.at(identity(i)); }

  std::string why(const Link& link) const {
    const auto first = transaction_name(number(link.from));
    const auto second = transaction_name(number(link.to));
    const auto from = named(link.from);
    const auto to = named(link.to);
    switch (link.kind) {
      case DependencyKind::kWriteRead:
        return fmt::format("{} saw {}", to, from);
      case DependencyKind::kReadWrite:
        return link.assumed ? fmt::format("suppose that {} overwrote what {} saw", to, from)
                            : fmt::format("{} did not see {}", from, to);
      case DependencyKind::kWriteWrite:
        return link.assumed ? fmt::format("suppose that {} came before {}", from, to)
                            : fmt::format("{} came before {}{}", from, to, evidence(link));
      case DependencyKind::kRealTime:
        return fmt::format("{} ended at {}, and {} began at {}", first,
                           time_text(history_, op(link.from).end_ns), second,
                           time_text(history_, op(link.to).start_ns));
      case DependencyKind::kSession:
        return fmt::format("{} ran {} before {}", who_asked(history_, op(link.from)), first,
                           second);
    }
    return {};
  }

  std::string evidence(const Link& link) const {
    const auto& read = op(link.evidence);
    return fmt::format(", according to ({}){}", describe_action(history_, read),
                       read.line == 0 ? "" : fmt::format(" on line {}", read.line));
  }

  const History& history_;
  std::map<Identity, std::uint32_t> numbers_;
  std::set<std::uint32_t> marked_;  // the operations that the builder began with
  std::set<std::uint32_t> linked_;  // those with a dependency on a key
  Verdict verdict_;
};

std::vector<std::uint32_t> operations_in(const std::vector<Cycle>& cycles) {
  std::vector<std::uint32_t> operations;
  for (const auto& cycle : cycles) {
    for (const auto& link : cycle) {
      operations.push_back(link.from);
    }
  }
  return operations;
}

struct CycleClass {
  std::string type;
  std::string meaning;
};

CycleClass classify(const Cycle& cycle) {
  const auto count = [&cycle](DependencyKind kind) {
    return std::ranges::count(cycle, kind, &Link::kind);
  };
  bool adjacent = false;
  for (std::size_t i = 0; i < cycle.size(); ++i) {
    adjacent = adjacent || (cycle[i].kind == DependencyKind::kReadWrite &&
                            cycle[(i + 1) % cycle.size()].kind == DependencyKind::kReadWrite);
  }
  CycleClass found{"G0", "write cycle"};
  if (count(DependencyKind::kReadWrite) == 1) {
    found = {"G-single", "read skew"};
  } else if (adjacent) {
    found = {"G2-item", "write skew"};
  } else if (count(DependencyKind::kReadWrite) > 1) {
    found = {"G-nonadjacent", "long fork"};
  } else if (count(DependencyKind::kWriteRead) > 0) {
    found = {"G1c", "circular information flow"};
  }
  const bool real_time = count(DependencyKind::kRealTime) > 0;
  if (real_time || count(DependencyKind::kSession) > 0) {
    found.type += real_time ? "-realtime" : "-process";
    found.meaning = real_time ? "real-time order violated" : "session order violated";
  }
  return found;
}

}  // namespace

Verdict direct_violation(const History& history, std::string type, const std::string& sentence,
                         const std::vector<std::uint32_t>& operations) {
  ViolationBuilder builder(history, std::move(type), operations);
  return builder.finish(fmt::format(fmt::runtime(sentence), builder.named(operations.front()),
                                    builder.named(operations.back()),
                                    builder.name_of(operations.front())));
}

Verdict cycle_violation(const History& history, const Cycle& cycle) {
  const auto [type, meaning] = classify(cycle);
  ViolationBuilder builder(history, type, operations_in({cycle}));
  builder.add(cycle);
  return builder.finish(
      fmt::format("{} ({}): {} form a dependency cycle", meaning, type, builder.subject()));
}

Verdict lost_update(const History& history, const Cycle& cycle) {
  ViolationBuilder builder(history, "lost-update", operations_in({cycle}));
  builder.add(cycle);
  return builder.finish(
      fmt::format("lost update: {} read the same value of {}, and both wrote it; even snapshot "
                  "isolation lets only one of them commit",
                  builder.subject(), shown(history.texts[history.operations[cycle[0].from].key])));
}

Verdict write_order_violation(const History& history, const std::vector<Cycle>& cycles,
                              bool complete) {
  ViolationBuilder builder(history, "no-write-order", operations_in(cycles));
  std::set<std::string> keys;
  for (const auto& cycle : cycles) {
    builder.add(cycle);
    for (const auto& link : cycle) {
      if (link.assumed) {
        keys.insert(shown(history.texts[history.operations[link.from].key]));
      }
    }
  }
  return builder.finish(fmt::format(
      "no valid write order: every order of the writes to {}{} closes a dependency cycle{} {}",
      listed({keys.begin(), keys.end()}), complete ? "" : ", and possibly to other keys,",
      complete ? " among" : "; some of the cycles involve", builder.subject()));
}

}  // namespace kvorum::check::isolation
