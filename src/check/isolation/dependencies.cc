// For snapshot isolation, each transaction has a begin node and a commit node. An anti-dependency
// leads from a begin to a commit, and every other dependency from a commit to a begin. A cycle of
// nodes is then a cycle of transactions without two adjacent anti-dependencies, which is what
// snapshot isolation forbids (Cerone & Gotsman, Analysing snapshot isolation, PODC 2016). For the
// serializable levels, both are one node.
#include "check/isolation/dependencies.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "check/isolation/forced_order.h"
#include "check/isolation/sessions.h"
#include "check/isolation/versions.h"
#include "check/isolation/write_order.h"

namespace kvorum::check::isolation {
namespace {

class DependencyGraph {
 public:
  DependencyGraph(const History& history, const std::vector<Transaction>& transactions,
                  const Versions& versions, const IsolationRules& rules)
      : history_(history), transactions_(transactions), versions_(versions), rules_(rules) {
    add_transactions();
    for (const auto& key : versions.keys) {
      add_known_order(key);
      add_segments(key);
    }
    for (const auto& [writer, reader] : versions.unrepeatable_reads) {
      add(DependencyKind::kWriteRead, commit(writer), begin(reader));
    }
    if (rules.sessions) {
      add_sessions();
    }
    if (rules.real_time) {
      add_real_time();
    }
  }

  Verdict check(const Budget& budget) {
    if (auto cycle = graph_.sort(); !cycle.empty()) {
      return cycle_violation(history_, links_of(std::move(cycle)));
    }
    return order_writes(history_, unordered_, graph_, budget);
  }

  // Needs the rule `sessions`. Faster than check() if the times do not help, but explains nothing.
  bool prove(const Budget& budget) {
    return graph_.sort().empty() && add_forced_orders(unordered_, chains_, graph_, budget) &&
           order_writes(history_, unordered_, graph_, budget).answer == Answer::kOk;
  }

 private:
  Endpoint begin(const Access& access) const {
    return {access.transaction * (rules_.snapshots ? 2 : 1), access.operation};
  }
  Endpoint commit(const Access& access) const {
    return {begin(access).node + (rules_.snapshots ? 1 : 0), access.operation};
  }
  Access whole(std::uint32_t transaction) const {
    return {transaction, transactions_[transaction].operations.front()};
  }
  void add(DependencyKind kind, const Endpoint& from, const Endpoint& to,
           std::uint32_t evidence = kNone) {
    graph_.add_edge({from.node, to.node, {kind, from.operation, to.operation, evidence}});
  }

  // Most stores commit in about the order of their replies, so the search starts from that order.
  void add_transactions() {
    for (const auto& transaction : transactions_) {
      const auto rank = transaction.optional ? transaction.start_ns : transaction.end_ns;
      const auto node = graph_.add_node(rank);
      if (rules_.snapshots) {
        graph_.add_edge({node, graph_.add_node(rank), {}});
      }
    }
  }

  void add_known_order(const KeyVersions& key) {
    for (const auto& version : key) {
      const bool written = version.writer.transaction != kNone;
      const auto* next = version.next == kNone ? nullptr : &key[version.next];
      for (const auto& reader : version.readers) {
        if (written) {
          add(DependencyKind::kWriteRead, commit(version.writer), begin(reader));
        }
        if (next != nullptr && next->writer.transaction != reader.transaction) {
          add(DependencyKind::kReadWrite, begin(reader), commit(next->writer));
        }
      }
      if (written && next != nullptr) {
        add(DependencyKind::kWriteWrite, commit(version.writer), begin(next->writer),
            next->evidence);
      }
    }
  }

  static const Version& last_of(const KeyVersions& key, std::uint32_t first) {
    while (key[first].next != kNone) {
      first = key[first].next;
    }
    return key[first];
  }

  // The segment of the initial version precedes all others. In a list, the others are the appends
  // that no read saw.
  void add_segments(const KeyVersions& key) {
    std::vector<Segment> segments;
    for (std::uint32_t i = 1; i < key.size(); ++i) {
      if (key[i].evidence != kNone || !versions_.committed[key[i].writer.transaction]) {
        continue;
      }
      const auto& last = last_of(key, i);
      segments.push_back({begin(key[i].writer), commit(key[i].writer), commit(last.writer), {}});
      for (const auto& reader : last.readers) {
        segments.back().last_readers.push_back(begin(reader));
      }
    }
    if (segments.empty()) {
      return;
    }
    const auto& known = last_of(key, 0);
    // One node between all readers and all writers avoids a quadratic number of edges.
    const Endpoint hub{graph_.add_node(std::numeric_limits<std::int64_t>::min())};
    for (const auto& reader : known.readers) {
      add(DependencyKind::kReadWrite, begin(reader), hub);
    }
    for (const auto& segment : segments) {
      add(DependencyKind::kReadWrite, hub, segment.first_commit);
      if (known.writer.transaction != kNone) {
        add(DependencyKind::kWriteWrite, commit(known.writer), segment.first_begin, known.evidence);
      }
    }
    if (segments.size() > 1) {
      unordered_.push_back(std::move(segments));
    }
  }

  std::vector<std::uint32_t> committed_by(std::int64_t Transaction::* time) const {
    std::vector<std::uint32_t> order;
    for (std::uint32_t i = 0; i < transactions_.size(); ++i) {
      if (versions_.committed[i]) {
        order.push_back(i);
      }
    }
    std::ranges::stable_sort(order, {}, [&](auto i) { return transactions_[i].*time; });
    return order;
  }

  void add_sessions() {
    const auto sessions = sessions_of(history_, transactions_, versions_.committed);
    for (const auto& [from, to] : sessions.edges) {
      add(DependencyKind::kSession, commit(whole(from)), begin(whole(to)));
    }
    for (const auto& chain : sessions.chains) {
      auto& nodes = chains_.emplace_back();
      for (const auto i : chain) {
        nodes.push_back(begin(whole(i)).node);
        if (rules_.snapshots) {
          nodes.push_back(commit(whole(i)).node);
        }
      }
    }
  }

  // A chain with one node per completion represents the real-time order in O(n) edges.
  void add_real_time() {
    std::vector<std::pair<std::int64_t, Endpoint>> chain;
    const auto order = committed_by(&Transaction::end_ns);
    for (const auto i : order) {
      const Endpoint tick{graph_.add_node(std::numeric_limits<std::int64_t>::min())};
      add(DependencyKind::kRealTime, commit(whole(i)), tick);
      if (!chain.empty()) {
        add(DependencyKind::kRealTime, chain.back().second, tick);
      }
      chain.emplace_back(transactions_[i].end_ns, tick);
    }
    for (const auto i : order) {
      const auto later = std::ranges::lower_bound(chain, transactions_[i].start_ns, {},
                                                  [](const auto& tick) { return tick.first; });
      if (later != chain.begin()) {
        add(DependencyKind::kRealTime, (later - 1)->second, begin(whole(i)));
      }
    }
  }

  const History& history_;
  const std::vector<Transaction>& transactions_;
  const Versions& versions_;
  IsolationRules rules_;
  Graph graph_;
  std::vector<std::vector<Segment>> unordered_;
  std::vector<std::vector<NodeId>> chains_;  // of the sessions
};

// Stronger rules narrow the search for a write order, and an order that satisfies them also
// satisfies the requested ones.
Verdict search_with_hints(const History& history, const std::vector<Transaction>& transactions,
                          const Versions& versions, const IsolationRules& rules,
                          const Budget& budget) {
  const auto graph = [&](const IsolationRules& attempt) {
    return DependencyGraph(history, transactions, versions, attempt);
  };
  if (rules.real_time || rules.read_committed) {
    return graph(rules).check(budget);
  }
  auto timed = rules;
  timed.real_time = true;
  if (auto verdict = graph(timed).check(budget.part(2)); verdict.answer == Answer::kOk) {
    return verdict;
  }
  if (graph({.snapshots = rules.snapshots, .sessions = true}).prove(budget.part(2))) {
    return {};
  }
  if (rules.snapshots) {
    if (auto verdict = graph({.sessions = rules.sessions}).check(budget.part(2));
        verdict.answer == Answer::kOk) {
      return verdict;
    }
  }
  return graph(rules).check(budget);
}

}  // namespace
}  // namespace kvorum::check::isolation

namespace kvorum::check {

Verdict check_dependencies(const History& history, const std::vector<Transaction>& transactions,
                           const IsolationRules& rules, const Budget& budget) {
  auto versions = rules.read_committed ? isolation::infer_committed_versions(history, transactions)
                                       : isolation::infer_versions(history, transactions);
  if (versions.violation) {
    return std::move(*versions.violation);
  }
  auto verdict = isolation::search_with_hints(history, transactions, versions, rules, budget);
  if (verdict.answer == Answer::kOk && !versions.unsupported.empty()) {
    verdict.answer = Answer::kUnknown;
    verdict.reason = "unsupported";
    verdict.detail = std::move(versions.unsupported);
  }
  return verdict;
}

}  // namespace kvorum::check
