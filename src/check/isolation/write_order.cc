#include "check/isolation/write_order.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>

namespace kvorum::check::isolation {
namespace {

constexpr std::size_t kMaxCycles = 6;  // that a violation shows

// Why an order of two segments is impossible.
struct Proof {
  std::vector<ChoiceId> decisions;  // that it rests on, ascending
  std::vector<std::shared_ptr<const Cycle>> cycles;
  bool complete = true;  // no cycle was left out

  void merge(const Proof& other) {
    std::vector<ChoiceId> both;
    std::ranges::set_union(decisions, other.decisions, std::back_inserter(both));
    decisions = std::move(both);
    complete = complete && other.complete;
    for (const auto& cycle : other.cycles) {
      if (std::ranges::find(cycles, cycle) != cycles.end()) {
        continue;
      }
      if (cycles.size() < kMaxCycles) {
        cycles.push_back(cycle);
      } else {
        complete = false;
      }
    }
  }
};

struct SegmentPair {
  const Segment* earlier = nullptr;
  const Segment* later = nullptr;

  SegmentPair reversed() const { return {later, earlier}; }
};

class WriteOrderSearch {
 public:
  WriteOrderSearch(const History& history, Graph& graph, const Budget& budget)
      : history_(history), graph_(graph), budget_(budget) {}

  Verdict run(const std::vector<std::vector<Segment>>& keys) {
    for (bool changed = true; std::exchange(changed, false);) {
      for (const auto& segments : keys) {
        const auto before = next_id_;
        if (!order_key(segments)) {
          verdict_.nodes = next_id_ - 1;
          return std::move(verdict_);
        }
        changed = changed || next_id_ != before;
      }
    }
    verdict_.nodes = next_id_ - 1;
    return std::move(verdict_);
  }

 private:
  struct Choice {
    SegmentPair pair;
    std::vector<EdgeId> edges;
    std::optional<Proof> forced;       // against the opposite order; empty for a decision
    std::vector<ChoiceId> dependents;  // of a decision: the forced choices that rest on it
  };

  // These return false once the verdict is not ok.
  bool order_key(const std::vector<Segment>& segments) {
    std::vector<const Segment*> order(segments.size());
    std::ranges::transform(segments, order.begin(), [](const Segment& one) { return &one; });
    std::ranges::sort(order, {}, [this](auto* one) { return position(one->first_commit); });
    for (std::size_t i = 1; i < order.size(); ++i) {
      const SegmentPair pair{order[i - 1], order[i]};
      if (!holds(pair) && !holds(pair.reversed()) && !decide(pair)) {
        return false;
      }
    }
    return true;
  }

  bool decide(SegmentPair pair) {
    auto proof = choose(pair, std::nullopt);
    for (pair = pair.reversed(); proof;) {
      const auto conflict = choose(pair, proof);
      if (!conflict) {
        break;
      }
      proof->merge(*conflict);
      if (proof->decisions.empty()) {
        return refuted(*proof);
      }
      if (!within_budget()) {
        return false;
      }
      pair = choices_.at(proof->decisions.back()).pair.reversed();
      retract(proof->decisions.back());
      proof->decisions.pop_back();
    }
    return within_budget();
  }

  bool refuted(const Proof& proof) {
    std::vector<Cycle> cycles;
    cycles.reserve(proof.cycles.size());
    for (const auto& cycle : proof.cycles) {
      cycles.push_back(*cycle);
    }
    verdict_ = write_order_violation(history_, cycles, proof.complete);
    return false;
  }

  bool within_budget() {
    constexpr std::size_t kBytesPerChoice = 512;
    const char* reason = budget_.spent(graph_.bytes() + choices_.size() * kBytesPerChoice +
                                       dependents_ * sizeof(ChoiceId));
    if (reason != nullptr) {
      verdict_.answer = Answer::kUnknown;
      verdict_.reason = reason;
      verdict_.detail =
          fmt::format("no read shows the order of some writes; {} orders tried", next_id_ - 1);
    }
    return reason == nullptr;
  }

  std::uint32_t position(const Endpoint& end) const { return graph_.position(end.node); }

  bool holds(const SegmentPair& pair) const {
    return position(pair.earlier->last_commit) < position(pair.later->first_begin) &&
           std::ranges::all_of(
               pair.earlier->last_readers,
               [&](const Endpoint& reader) {
                 return position(reader) < position(pair.later->first_commit);
               });
  }

  // Adds the edges of this order, or returns why that is impossible.
  std::optional<Proof> choose(const SegmentPair& pair, const std::optional<Proof>& forced) {
    const auto id = next_id_++;
    const auto edge = [id](DependencyKind kind, const Endpoint& from, const Endpoint& to) {
      return GraphEdge{from.node, to.node, {kind, from.operation, to.operation, kNone, true}, id};
    };
    Path edges = {
        edge(DependencyKind::kWriteWrite, pair.earlier->last_commit, pair.later->first_begin)};
    for (const auto& reader : pair.earlier->last_readers) {
      edges.push_back(edge(DependencyKind::kReadWrite, reader, pair.later->first_commit));
    }
    auto& choice = choices_[id];
    choice.pair = pair;
    for (const auto& one : edges) {
      const auto added = graph_.insert(one);
      if (added == kNone) {
        auto proof = proof_from(graph_.cycle_with(one), id);
        retract(id);
        return proof;
      }
      choice.edges.push_back(added);
    }
    choice.forced = forced;
    for (std::size_t i = 0; forced && i < forced->decisions.size(); ++i, ++dependents_) {
      choices_.at(forced->decisions[i]).dependents.push_back(id);
    }
    return std::nullopt;
  }

  Proof proof_from(const Path& cycle, ChoiceId attempt) const {
    Proof proof{{}, {std::make_shared<const Cycle>(links_of(cycle))}};
    for (const auto& edge : cycle) {
      if (edge.choice != 0 && edge.choice != attempt) {
        const auto& forced = choices_.at(edge.choice).forced;
        proof.merge(forced ? *forced : Proof{{edge.choice}, {}});
      }
    }
    return proof;
  }

  void retract(ChoiceId id) {
    const auto choice = choices_.extract(id);
    if (choice.empty()) {
      return;  // already retracted together with another decision
    }
    for (const auto edge : choice.mapped().edges) {
      graph_.erase(edge);
    }
    dependents_ -= choice.mapped().dependents.size();
    for (const auto dependent : choice.mapped().dependents) {
      retract(dependent);
    }
  }

  const History& history_;
  Graph& graph_;
  const Budget& budget_;
  std::unordered_map<ChoiceId, Choice> choices_;
  ChoiceId next_id_ = 1;
  std::size_t dependents_ = 0;
  Verdict verdict_;
};

}  // namespace

Verdict order_writes(const History& history, const std::vector<std::vector<Segment>>& keys,
                     Graph& graph, const Budget& budget) {
  return WriteOrderSearch(history, graph, budget).run(keys);
}

Cycle links_of(Path path) {
  const auto starts = [](const GraphEdge& edge) { return edge.link.from != kNone; };
  std::rotate(path.begin(), std::ranges::find_if(path, starts), path.end());
  Cycle cycle;
  for (const auto& edge : path) {
    if (starts(edge)) {
      cycle.push_back(edge.link);
    } else if (edge.link.to != kNone) {
      cycle.back().to = edge.link.to;
    }
  }
  return cycle;
}

}  // namespace kvorum::check::isolation
