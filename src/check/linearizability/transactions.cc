// Linearizability is local to objects (Herlihy & Wing, TOPLAS 1990), and keys that a transaction
// joins are one object. So they are searched together, as Wing & Gong do it (Testing and verifying
// concurrent objects, JPDC 1993), with Lowe's memo (Testing for linearizability, CCPE 2017).
#include "check/linearizability/transactions.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/unordered/unordered_flat_set.hpp>
#include <map>
#include <utility>

#include "base/checksum.h"
#include "check/isolation/transaction.h"
#include "check/shrink.h"
#include "check/values.h"

namespace kvorum::check {
namespace {

using Moment = Transaction;

class MomentSearch {
 public:
  MomentSearch(const History& history, std::vector<Moment> moments, const Budget& budget)
      : history_(history), budget_(budget), moments_(std::move(moments)), values_(history.texts) {
    settle_unknown();
    std::sort(moments_.begin(), moments_.end(),
              [](const Moment& a, const Moment& b) { return a.start_ns < b.start_ns; });
    taken_.assign(moments_.size(), false);
    for (const auto& moment : moments_) {
      left_ += moment.optional ? 0 : 1;
      for (const auto i : moment.operations) {
        const auto key = history.operations[i].key;
        held_.emplace(key, history.initial_of(key));
      }
    }
  }

  Verdict run() {
    Verdict verdict;
    std::vector<Level> levels;
    for (;;) {
      take_what_only_reads();
      note_longest(verdict);
      if (left_ == 0) {
        verdict.prefix.clear();
        return verdict;
      }
      if (verdict.nodes++ % 256 == 0) {
        if (const char* reason = budget_.spent(seen_.size() * kBytesPerState + values_.bytes())) {
          verdict.answer = Answer::kUnknown;
          verdict.reason = reason;
          verdict.detail = fmt::format("{} transactions and connected operations, {} states",
                                       moments_.size(), verdict.nodes);
          return verdict;
        }
      }
      if (seen_.insert(state_).second) {
        levels.push_back({window(), trail_.size()});
      }
      while (!levels.empty() && !go_on(levels.back())) {
        levels.pop_back();
      }
      if (levels.empty()) {
        verdict.answer = Answer::kViolation;
        return verdict;
      }
    }
  }

 private:
  static constexpr std::size_t kBytesPerState = 40;
  using Hash = std::array<std::uint64_t, 2>;
  using Held = std::vector<std::pair<Text, Text>>;  // keys with values
  struct Taken {
    std::uint32_t moment = 0;
    Held before;
  };
  struct Level {
    std::vector<std::uint32_t> candidates;  // the next one last
    std::size_t trail = 0;
  };
  // Of a value on a key.
  struct Use {
    std::size_t writers = 0;
    std::int64_t seen_ns = kNever;  // when the first who saw it had ended
  };

  // Somebody saw what only this moment can have written: it happened before that. What nobody saw
  // makes no difference, and is left out.
  void settle_unknown() {
    std::map<std::pair<Text, Text>, Use> uses;
    std::map<Text, bool> composed;  // keys whose values say little about who wrote them
    for (const auto& moment : moments_) {
      for (const auto i : moment.operations) {
        const auto& op = history_.operations[i];
        const bool fails = op.op == HistoryOp::kCas && op.ended == Ended::kFailed;
        composed[op.key] |= fails || op.op == HistoryOp::kAppend || op.op == HistoryOp::kIncr;
        uses[{op.key, op.value}].writers += op.may_write() ? 1 : 0;
        if (op.observes()) {
          auto& seen = uses[{op.key, op.op == HistoryOp::kCas ? op.expect : op.value}].seen_ns;
          seen = std::min(seen, moment.end_ns);
        }
      }
    }
    std::vector<Moment> kept;
    for (auto& moment : moments_) {
      bool idle = moment.optional;
      for (const auto i : moment.operations) {
        const auto& op = history_.operations[i];
        const auto& use = uses[{op.key, op.value}];
        const bool seen = composed[op.key] || use.seen_ns != kNever;
        idle = idle && !seen;
        if (moment.optional && seen && !composed[op.key] && use.writers == 1 &&
            op.value != history_.initial_of(op.key)) {
          moment.end_ns = std::min(moment.end_ns, use.seen_ns);
        }
      }
      moment.optional = moment.optional && moment.end_ns == kNever;
      if (!idle) {
        kept.push_back(std::move(moment));
      }
    }
    moments_ = std::move(kept);
  }

  // Those that nothing left has ended before; the one that ended first comes last.
  std::vector<std::uint32_t> window() {
    while (first_ < moments_.size() && taken_[first_]) {
      ++first_;
    }
    std::vector<std::uint32_t> found;
    auto bound = kNever;
    for (auto i = first_; i < moments_.size() && moments_[i].start_ns <= bound; ++i) {
      if (!taken_[i]) {
        found.push_back(i);
        bound = moments_[i].optional ? bound : std::min(bound, moments_[i].end_ns);
      }
    }
    std::erase_if(found, [&](std::uint32_t i) { return moments_[i].start_ns > bound; });
    std::sort(found.begin(), found.end(), [&](std::uint32_t a, std::uint32_t b) {
      return moments_[a].end_ns > moments_[b].end_ns;
    });
    return found;
  }

  // What the keys hold behind the moment; `fits` turns false if its outcome is another one.
  Held after(const Moment& moment, bool& fits) {
    Held now;
    for (const auto i : moment.operations) {
      const auto& op = history_.operations[i];
      auto at = std::find_if(now.begin(), now.end(),
                             [&op](const auto& one) { return one.first == op.key; });
      if (at == now.end()) {
        at = now.insert(now.end(), {op.key, held_.at(op.key)});
      }
      const auto value = values_.outcome(op, at->second);
      fits = fits && (value || op.ended == Ended::kUnknown);
      at->second = value.value_or(at->second);
    }
    return now;
  }

  // Exchanges what the keys hold.
  void hold(Held& values) {
    for (auto& [key, value] : values) {
      add(key, held_.at(key), -1);
      std::swap(held_.at(key), value);
      add(key, held_.at(key), 1);
    }
  }

  bool take(std::uint32_t i) {
    bool fits = true;
    auto now = after(moments_[i], fits);
    if (!fits) {
      return false;
    }
    hold(now);
    trail_.push_back({i, std::move(now)});
    taken_[i] = true;
    add(i, kNever, 1);
    left_ -= moments_[i].optional ? 0 : 1;
    return true;
  }

  void undo(std::size_t trail) {
    for (; trail_.size() > trail; trail_.pop_back()) {
      auto& [i, before] = trail_.back();
      hold(before);
      taken_[i] = false;
      add(i, kNever, -1);
      left_ += moments_[i].optional ? 0 : 1;
      first_ = std::min(first_, i);
    }
  }

  // Whoever fits and changes nothing can't be wrong here.
  void take_what_only_reads() {
    for (bool more = true; std::exchange(more, false);) {
      for (const auto i : window()) {
        const auto& all = moments_[i].operations;
        const bool reads = std::none_of(all.begin(), all.end(), [&](std::uint32_t one) {
          return history_.operations[one].may_write();
        });
        more = (reads && take(i)) || more;
      }
    }
  }

  // False: nothing is left to try there.
  bool go_on(Level& level) {
    undo(level.trail);
    while (!level.candidates.empty()) {
      const auto next = level.candidates.back();
      level.candidates.pop_back();
      if (take(next)) {
        return true;
      }
    }
    return false;
  }

  // Two different states are alike with a chance below 2^-60.
  void add(std::uint64_t a, std::uint64_t b, int sign) {
    for (std::uint64_t half = 0; half < state_.size(); ++half) {
      const std::uint64_t words[] = {a, b, half};
      const auto sum = checksum({reinterpret_cast<const char*>(words), sizeof words});
      state_[half] += sign > 0 ? sum : -sum;
    }
  }

  void note_longest(Verdict& verdict) {
    if (trail_.size() <= longest_) {
      return;
    }
    longest_ = trail_.size();
    verdict.prefix.clear();
    for (const auto& taken : trail_) {
      const auto& all = moments_[taken.moment].operations;
      verdict.prefix.insert(verdict.prefix.end(), all.begin(), all.end());
    }
  }

  const History& history_;
  const Budget& budget_;
  std::vector<Moment> moments_;  // by start
  Values values_;
  std::map<Text, Text> held_;
  std::vector<bool> taken_;
  std::uint32_t first_ = 0;  // all before it are taken
  std::size_t left_ = 0;     // that must still happen
  std::vector<Taken> trail_;
  Hash state_{};  // of which moments are taken, and what the keys hold
  boost::unordered_flat_set<Hash> seen_;
  std::size_t longest_ = 0;
};

Verdict search_all(const History& history, const Budget& budget) {
  Verdict all;
  for (auto& moments : joined_transactions(history)) {
    std::vector<std::uint32_t> core;
    for (const auto& moment : moments) {
      core.insert(core.end(), moment.operations.begin(), moment.operations.end());
    }
    auto found = MomentSearch(history, std::move(moments), budget).run();
    found.nodes += all.nodes;
    if (found.answer == Answer::kViolation) {
      std::sort(core.begin(), core.end());
      found.core = std::move(core);
      found.sentence =
          "no single order of these operations explains all results if each transaction is atomic";
      return found;
    }
    const bool open = all.answer == Answer::kUnknown;
    const auto nodes = found.nodes;
    all = open ? std::move(all) : std::move(found);
    all.nodes = nodes;
  }
  return all;
}

}  // namespace

Verdict judge_transactions(const History& history, const Budget& budget) {
  return judge_with_core(history, budget, search_all);
}

}  // namespace kvorum::check
