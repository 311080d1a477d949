#include "check/weak_consistency/attribution.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <unordered_set>

#include "base/prng.h"
#include "check/weak_consistency/certain.h"

namespace kvorum::check {
namespace {

// Trying sources costs a pass over the history each: so many operations in all, then it is given
// up.
constexpr std::uint64_t kMostWork = 20'000'000;
constexpr std::size_t kMostChanges = 4;  // of a guess, per observation

class Attribution {
 public:
  Attribution(const History& history, const Budget& budget, Binds binds, const Refute& refute)
      : history_(history),
        budget_(budget),
        binds_(binds),
        refute_(refute),
        certain_(history, Fold::kEverySite) {}

  Verdict judge() {
    if (const auto bad = certain_.settle(budget_)) {
      return *bad;
    }
    if (refuted()) {
      return stopped_ != nullptr ? unknown(stopped_, "while comparing") : violation();
    }
    if (open_.empty() || likely_choice_fits()) {
      return {};
    }
    return try_all();
  }

 private:
  bool refuted() {
    ++tries_;
    auto found = refute_(frame_, given_, budget_);
    if (found && found->stopped != nullptr) {
      stopped_ = found->stopped;
    } else if (found) {
      last_ = std::move(*found);
    }
    return found.has_value();
  }

  Verdict violation() const {
    Verdict verdict;
    verdict.answer = Answer::kViolation;
    verdict.core = last_.core;
    verdict.edges = last_.edges;
    verdict.sentence = last_.sentence;
    verdict.nodes = tries_;
    return verdict;
  }

  // How likely a chain is what the node saw: the later its last write ended, the likelier, as long
  // as it began before the observation was over.
  std::pair<bool, std::int64_t> likelihood(Node node, const Chain& chain) const {
    const auto last = chain.writes.back();
    if (last == kInitial) {
      return {true, std::numeric_limits<std::int64_t>::min()};
    }
    const auto& write = frame_.op(last);
    const auto& read = frame_.op(node);
    return {write.start_ns <= read.end_ns,
            write.end_ns <= read.end_ns ? write.end_ns : write.start_ns};
  }

  std::vector<const Chain*> by_likelihood(Node node) {
    std::vector<const Chain*> chains;
    for (const auto& chain : certain_.origins(node).chains) {
      chains.push_back(&chain);
    }
    std::stable_sort(chains.begin(), chains.end(), [&](const Chain* a, const Chain* b) {
      return likelihood(node, *a) > likelihood(node, *b);
    });
    return chains;
  }

  bool likely_choice_fits() {
    const auto before = given_;
    const LikelySources likely(frame_, before, open_, binds_, budget_);
    auto waiting = open_;
    bool complete = true;
    while (complete && !waiting.empty()) {
      const auto node = waiting.back();
      waiting.pop_back();
      const auto* chain = likely.of(node);
      complete = chain != nullptr;
      if (complete) {
        certain_.take(node, *chain, waiting);
      }
    }
    const bool fits = complete && (!refuted() || mended());
    given_ = before;
    return fits;
  }

  // Gives observations that contradict each other other sources, one at a time.
  bool mended() {
    Prng chance(1);
    for (auto left = kMostChanges * open_.size(); left > 0 && stopped_ == nullptr; --left) {
      std::vector<Node> suspects;
      const std::unordered_set<std::uint32_t> core(last_.core.begin(), last_.core.end());
      for (const auto node : open_) {
        if (core.contains(frame_.nodes[node].op)) {
          suspects.push_back(node);
        }
      }
      if (suspects.empty() || budget_.spent(0) != nullptr) {
        return false;
      }
      std::vector<Node> waiting = {suspects[chance.below(suspects.size())]};
      while (!waiting.empty()) {
        const auto node = waiting.back();
        waiting.pop_back();
        const auto& chains = certain_.origins(node).chains;
        if (chains.empty()) {
          return false;
        }
        certain_.take(node, chains[chance.below(chains.size())], waiting);
      }
      if (!refuted()) {
        return true;
      }
      --tries_;  // these are no part of trying all
    }
    return false;
  }

  Verdict try_all() {
    complete_ = std::all_of(open_.begin(), open_.end(),
                            [&](Node node) { return certain_.origins(node).complete; });
    // Those with the fewest sources last, as the search takes from the end.
    std::stable_sort(open_.begin(), open_.end(), [&](Node a, Node b) {
      return certain_.origins(a).chains.size() > certain_.origins(b).chains.size();
    });
    if (search(open_)) {
      return {};
    }
    if (stopped_ == nullptr && complete_) {
      auto verdict = violation();
      if (verdict.core.empty()) {
        verdict.sentence = "no combination of writes explains the values that were read";
      }
      verdict.sentence = "whichever writes the values came from: " + verdict.sentence;
      // Other choices fail for other reasons.
      verdict.core.clear();
      for (const auto& node : frame_.nodes) {
        verdict.core.push_back(node.op);
      }
      return verdict;
    }
    const auto& most = certain_.origins(open_.front());
    return unknown(
        stopped_ != nullptr ? stopped_ : "unsupported",
        fmt::format("{} may have come from {}{} writes; {} such observations",
                    describe(history_, frame_.op(open_.front())), most.complete ? "" : "more than ",
                    most.chains.size(), open_.size()));
  }

  Verdict unknown(const char* reason, std::string detail) const {
    Verdict verdict;
    verdict.answer = Answer::kUnknown;
    verdict.reason = reason;
    verdict.detail = std::move(detail);
    verdict.nodes = tries_;
    return verdict;
  }

  // Whether some choice of sources for the waiting fits.
  bool search(std::vector<Node> waiting) {
    if (waiting.empty()) {
      return true;
    }
    const auto node = waiting.back();
    waiting.pop_back();
    complete_ = complete_ && certain_.origins(node).complete;
    for (const auto* chain : by_likelihood(node)) {
      if (stopped_ != nullptr) {
        return false;
      }
      if (tries_ * frame_.nodes.size() > kMostWork) {
        stopped_ = "unsupported";
        return false;
      }
      stopped_ = budget_.spent(0);
      const auto before = given_;
      auto rest = waiting;
      certain_.take(node, *chain, rest);
      if (!refuted() && search(std::move(rest))) {
        return true;
      }
      given_ = before;
    }
    return false;
  }

  const History& history_;
  const Budget& budget_;
  const Binds binds_;
  const Refute& refute_;
  Certain certain_;
  const Frame& frame_ = certain_.frame;
  Given& given_ = certain_.given;
  std::vector<Node>& open_ = certain_.open;
  Reasons last_;  // of the last contradiction
  std::uint64_t tries_ = 0;
  bool complete_ = true;
  const char* stopped_ = nullptr;
};

}  // namespace

Verdict judge_by_sources(const History& history, const Budget& budget, Binds binds,
                         const Refute& refute) {
  return judge_with_core(history, budget, [&](const History& part, const Budget& rest) {
    return Attribution(part, rest, binds, refute).judge();
  });
}

}  // namespace kvorum::check
