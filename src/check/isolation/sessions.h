// The order of each client's transactions, and vector clocks over it.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "check/isolation/graph.h"
#include "check/isolation/transaction.h"
#include "check/verdict.h"

namespace kvorum::check::isolation {

struct Sessions {
  // Each transaction precedes the next one of its chain. One of unknown outcome precedes nothing,
  // so it has a chain of its own.
  std::vector<std::vector<std::uint32_t>> chains;
  std::vector<std::pair<std::uint32_t, std::uint32_t>> edges;
};
Sessions sessions_of(const History& history, const std::vector<Transaction>& transactions,
                     const std::vector<bool>& committed);

// Answers in constant time whether a node of a chain reaches another node.
class VectorClocks {
 public:
  // The graph must have a path through each chain.
  VectorClocks(const Graph& graph, const std::vector<std::vector<NodeId>>& chains);
  static std::size_t bytes(const Graph& graph, std::size_t chains) {
    return graph.size() * chains * sizeof(std::uint32_t);
  }

  // Computes the clocks. The graph must be sorted. Returns the reason if the budget is spent first.
  const char* update(const Budget& budget);
  // A node reaches itself. `from` must be in a chain.
  bool reaches(NodeId from, NodeId to) const {
    return clocks_[start_[to] + chain_[from]] >= time_[from];
  }
  std::uint32_t chain_of(NodeId node) const { return chain_[node]; }

 private:
  const Graph& graph_;
  std::size_t chains_;
  std::vector<std::uint32_t> chain_;  // by node; kNone if it is in no chain
  std::vector<std::uint32_t> time_;   // by node: its position in the chain, from 1
  std::vector<std::size_t> start_;    // by node: where its clock begins
  std::vector<std::uint32_t> clocks_;
};

}  // namespace kvorum::check::isolation
