// Transactional causal consistency (Biswas & Enea, On the complexity of checking transactional
// consistency, OOPSLA 2019). Sessions and reads define the causal order. Each transaction reads
// the writes of its causal past, applied in one arbitration order that extends the causal order.
#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "check/isolation/models.h"
#include "check/isolation/sessions.h"
#include "check/isolation/versions.h"
#include "check/isolation/write_order.h"

namespace kvorum::check::isolation {
namespace {

// Transaction i is node i.
class CausalTransactions {
 public:
  CausalTransactions(const History& history, const std::vector<Transaction>& transactions,
                     const Versions& versions)
      : history_(history),
        versions_(versions),
        sessions_(sessions_of(history, transactions, versions.committed)) {
    for (const auto& transaction : transactions) {
      graph_.add_node(transaction.start_ns);
    }
    for (const auto& [from, to] : sessions_.edges) {
      graph_.add_edge(edge(DependencyKind::kSession, {from, transactions[from].operations[0]},
                           {to, transactions[to].operations[0]}));
    }
    for (const auto& key : versions.keys) {
      is_list(key) ? add_list_reads(key) : add_register_reads(key);
    }
  }

  Verdict check(const Budget& budget) {
    if (auto cycle = graph_.sort(); !cycle.empty()) {
      return cycle_violation(history_, links_of(std::move(cycle)));
    }
    clocks_.emplace(graph_, sessions_.chains);
    if (const char* reason = clocks_->update(budget)) {
      return exhausted(reason);
    }
    const auto bytes = VectorClocks::bytes(graph_, sessions_.chains.size());
    for (const auto& key : versions_.keys) {
      const auto positions = positions_in(key);
      for (const auto& [session, writers] : writers_by_session(key, positions)) {
        if (const char* reason = budget.spent(bytes + arbitration_.size() * sizeof(GraphEdge))) {
          return exhausted(reason);
        }
        if (const auto missed = check_writers(key, positions, writers)) {
          return cycle_violation(history_, links_of(graph_.cycle_with(*missed)));
        }
      }
    }
    for (const auto& one : arbitration_) {
      graph_.add_edge(one);
    }
    auto cycle = graph_.sort();
    return cycle.empty() ? Verdict() : cycle_violation(history_, links_of(std::move(cycle)));
  }

 private:
  // A writer of a key in one session. In a list, `latest` is the version with the highest position
  // among this one and the session's earlier ones.
  struct Writer {
    std::uint32_t version = 0;
    std::uint32_t latest = 0;
  };

  static Verdict exhausted(const char* reason) {
    Verdict verdict;
    verdict.answer = Answer::kUnknown;
    verdict.reason = reason;
    verdict.detail = "the causal past of some reads was not checked";
    return verdict;
  }

  static GraphEdge edge(DependencyKind kind, const Access& from, const Access& to,
                        std::uint32_t evidence = kNone) {
    return {from.transaction, to.transaction, {kind, from.operation, to.operation, evidence}};
  }

  bool is_list(const KeyVersions& key) const {
    return key.size() > 1 && history_.operations[key[1].writer.operation].op == HistoryOp::kAppend;
  }

  void add_register_reads(const KeyVersions& key) {
    for (std::size_t i = 1; i < key.size(); ++i) {
      for (const auto& reader : key[i].readers) {
        graph_.add_edge(edge(DependencyKind::kWriteRead, key[i].writer, reader));
      }
    }
  }

  // A read of a list depends on all of its appends. One node per prefix keeps the edges linear.
  void add_list_reads(const KeyVersions& key) {
    constexpr auto kRead = DependencyKind::kWriteRead;
    Access prefix;
    for (auto i = key[0].next; i != kNone; i = key[i].next) {
      const Access longer{graph_.add_node(0), kNone};
      if (prefix.transaction != kNone) {
        graph_.add_edge(edge(kRead, prefix, longer));
      }
      graph_.add_edge(edge(kRead, key[i].writer, longer));
      for (const auto& reader : key[i].readers) {
        graph_.add_edge(edge(kRead, longer, reader));
      }
      if (const auto next = key[i].next; next != kNone) {
        arbitration_.push_back(
            edge(DependencyKind::kWriteWrite, key[i].writer, key[next].writer, key[next].evidence));
      }
      prefix = longer;
    }
  }

  // The position of each version in a list; kNone if no read saw it.
  static std::vector<std::uint32_t> positions_in(const KeyVersions& key) {
    std::vector<std::uint32_t> positions(key.size(), kNone);
    for (std::uint32_t i = 0, position = 0; i != kNone; i = key[i].next) {
      positions[i] = position++;
    }
    return positions;
  }

  std::map<std::uint32_t, std::vector<Writer>> writers_by_session(
      const KeyVersions& key, const std::vector<std::uint32_t>& positions) const {
    std::map<std::uint32_t, std::vector<Writer>> sessions;
    for (std::uint32_t i = 1; i < key.size(); ++i) {
      if (versions_.committed[key[i].writer.transaction]) {
        sessions[clocks_->chain_of(key[i].writer.transaction)].push_back({i, i});
      }
    }
    for (auto& [session, writers] : sessions) {
      std::ranges::sort(writers, {}, [&](const Writer& writer) {
        return graph_.position(key[writer.version].writer.transaction);
      });
      for (std::size_t i = 1; i < writers.size(); ++i) {
        if (positions[writers[i - 1].latest] > positions[writers[i].version]) {
          writers[i].latest = writers[i - 1].latest;
        }
      }
    }
    return sessions;
  }

  // Returns an anti-dependency from a read to a write in its causal past, if there is one.
  std::optional<GraphEdge> check_writers(const KeyVersions& key,
                                         const std::vector<std::uint32_t>& positions,
                                         const std::vector<Writer>& writers) {
    for (std::uint32_t seen = 0; seen < key.size(); ++seen) {
      for (const auto& reader : key[seen].readers) {
        const auto end = std::ranges::partition_point(writers, [&](const Writer& writer) {
          const auto transaction = key[writer.version].writer.transaction;
          return transaction != reader.transaction &&
                 clocks_->reaches(transaction, reader.transaction);
        });
        if (end == writers.begin()) {
          continue;
        }
        const auto past = is_list(key) ? (end - 1)->latest : (end - 1)->version;
        if (is_list(key) ? positions[past] > positions[seen]
                         : past != seen && !arbitrate(key[past], key[seen], reader)) {
          return edge(DependencyKind::kReadWrite, reader, key[past].writer);
        }
      }
    }
    return std::nullopt;
  }

  // The version that a read returned must win over `past`. False if the causal order forbids that.
  bool arbitrate(const Version& past, const Version& seen, const Access& reader) {
    const auto winner = seen.writer.transaction;
    if (winner == kNone || clocks_->reaches(winner, past.writer.transaction)) {
      return false;
    }
    if (!clocks_->reaches(past.writer.transaction, winner)) {
      arbitration_.push_back(
          edge(DependencyKind::kWriteWrite, past.writer, seen.writer, reader.operation));
    }
    return true;
  }

  const History& history_;
  const Versions& versions_;
  Sessions sessions_;
  Graph graph_;  // the causal order, until the arbitration is added
  std::optional<VectorClocks> clocks_;
  Path arbitration_;
};

}  // namespace
}  // namespace kvorum::check::isolation

namespace kvorum::check {

Verdict check_transactional_causal(const History& history, const Budget& budget) {
  const auto transactions = transactions_of(history);
  auto versions = isolation::infer_versions(history, transactions, isolation::Updates::kConcurrent);
  auto verdict = versions.violation
                     ? std::move(*versions.violation)
                     : isolation::CausalTransactions(history, transactions, versions).check(budget);
  if (verdict.answer == Answer::kOk && !versions.unsupported.empty()) {
    verdict.answer = Answer::kUnknown;
    verdict.reason = "unsupported";
    verdict.detail = std::move(versions.unsupported);
  }
  verdict.model = {ModelKind::kTransactionalCausal, 0};
  return verdict;
}

}  // namespace kvorum::check
