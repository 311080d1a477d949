#include "check/isolation/sessions.h"

#include <algorithm>
#include <map>

namespace kvorum::check::isolation {

Sessions sessions_of(const History& history, const std::vector<Transaction>& transactions,
                     const std::vector<bool>& committed) {
  std::vector<std::uint32_t> order;
  for (std::uint32_t i = 0; i < transactions.size(); ++i) {
    if (committed[i]) {
      order.push_back(i);
    }
  }
  std::ranges::stable_sort(order, {}, [&](auto i) { return transactions[i].start_ns; });
  Sessions sessions;
  std::map<std::uint32_t, std::size_t> chain_of;  // by client
  for (const auto i : order) {
    const auto client = history.operations[transactions[i].operations.front()].client;
    const auto chain = chain_of.find(client);
    if (chain != chain_of.end()) {
      sessions.edges.emplace_back(sessions.chains[chain->second].back(), i);
    }
    if (chain != chain_of.end() && !transactions[i].optional) {
      sessions.chains[chain->second].push_back(i);
      continue;
    }
    if (!transactions[i].optional) {
      chain_of[client] = sessions.chains.size();
    }
    sessions.chains.push_back({i});
  }
  return sessions;
}

VectorClocks::VectorClocks(const Graph& graph, const std::vector<std::vector<NodeId>>& chains)
    : graph_(graph), chains_(chains.size()), chain_(graph.size(), kNone), time_(graph.size(), 0) {
  for (std::uint32_t chain = 0; chain < chains.size(); ++chain) {
    for (std::uint32_t i = 0; i < chains[chain].size(); ++i) {
      chain_[chains[chain][i]] = chain;
      time_[chains[chain][i]] = i + 1;
    }
  }
}

const char* VectorClocks::update(const Budget& budget) {
  std::vector<NodeId> order(graph_.size());
  for (NodeId node = 0; node < order.size(); ++node) {
    order[graph_.position(node)] = node;
  }
  start_.resize(order.size());
  clocks_.clear();
  for (const auto node : order) {
    if (const char* reason = budget.spent(bytes(graph_, chains_))) {
      return reason;
    }
    start_[node] = clocks_.size();
    clocks_.reserve(order.size() * chains_);
    clocks_.resize(clocks_.size() + chains_);
    auto* clock = clocks_.data() + start_[node];
    for (const auto id : graph_.edges_to(node)) {
      const auto* earlier = clocks_.data() + start_[graph_.edge(id).from];
      for (std::size_t chain = 0; chain < chains_; ++chain) {
        clock[chain] = std::max(clock[chain], earlier[chain]);
      }
    }
    if (chain_[node] != kNone) {
      clock[chain_[node]] = time_[node];
    }
  }
  return nullptr;
}

}  // namespace kvorum::check::isolation
