#include "check/isolation/graph.h"

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <functional>
#include <numeric>
#include <queue>
#include <set>
#include <utility>

namespace kvorum::check::isolation {
namespace {

template <class Key>
using MinHeap = std::priority_queue<std::pair<Key, NodeId>, std::vector<std::pair<Key, NodeId>>,
                                    std::greater<>>;

// Each dependency counts once. A cycle with fewer chosen edges rules out more of the search.
std::uint64_t cost_of(const GraphEdge& edge) {
  constexpr std::uint64_t kChosenCost = 1000;
  if (edge.choice != 0) {
    return kChosenCost;
  }
  return edge.link.from == kNone ? 0 : 1;
}

std::uint64_t cost_of(const Path& path) {
  return std::accumulate(path.begin(), path.end(), std::uint64_t{0},
                         [](auto sum, const GraphEdge& edge) { return sum + cost_of(edge); });
}

}  // namespace

NodeId Graph::add_node(std::int64_t rank) {
  rank_.push_back(rank);
  out_.emplace_back();
  in_.emplace_back();
  return static_cast<NodeId>(rank_.size() - 1);
}

EdgeId Graph::add_edge(const GraphEdge& edge) {
  auto id = static_cast<EdgeId>(edges_.size());
  if (unused_.empty()) {
    edges_.push_back(edge);
  } else {
    id = unused_.back();
    unused_.pop_back();
    edges_[id] = edge;
  }
  out_[edge.from].push_back(id);
  in_[edge.to].push_back(id);
  return id;
}

void Graph::erase(EdgeId id) {
  std::erase(out_[edges_[id].from], id);
  std::erase(in_[edges_[id].to], id);
  unused_.push_back(id);
}

Path Graph::sort() {
  position_.assign(rank_.size(), kNone);
  marked_.assign(rank_.size(), false);
  std::vector<std::size_t> waiting(rank_.size());
  MinHeap<std::int64_t> ready;
  for (NodeId node = 0; node < rank_.size(); ++node) {
    waiting[node] = in_[node].size();
    if (waiting[node] == 0) {
      ready.emplace(rank_[node], node);
    }
  }
  std::uint32_t placed = 0;
  while (!ready.empty()) {
    const auto node = ready.top().second;
    ready.pop();
    position_[node] = placed++;
    for (const auto id : out_[node]) {
      if (const auto next = edges_[id].to; --waiting[next] == 0) {
        ready.emplace(rank_[next], next);
      }
    }
  }
  return placed == rank_.size() ? Path() : shortest_cycle();
}

// Every unplaced node has an unplaced predecessor, so a walk backwards ends on a cycle. The cycle
// is then shortened by searching again from a few of its other nodes.
Path Graph::shortest_cycle() const {
  constexpr std::size_t kMaxSearches = 16;
  auto node = static_cast<NodeId>(std::ranges::find(position_, kNone) - position_.begin());
  for (std::vector<bool> seen(rank_.size(), false); !seen[node];) {
    seen[node] = true;
    const auto edge = std::ranges::find_if(
        in_[node], [this](EdgeId id) { return position_[edges_[id].from] == kNone; });
    node = edges_[*edge].from;
  }
  auto best = shortest_path(node, node, kNone);
  for (std::set<NodeId> tried = {node}; tried.size() < kMaxSearches;) {
    const auto next = std::ranges::find_if(best, [&tried](const GraphEdge& edge) {
      return edge.link.from != kNone && !tried.contains(edge.from);
    });
    if (next == best.end()) {
      break;
    }
    tried.insert(next->from);
    if (auto cycle = shortest_path(next->from, next->from, kNone); cost_of(cycle) < cost_of(best)) {
      best = std::move(cycle);
    }
  }
  return best;
}

// Dijkstra's algorithm, backwards from `to`.
Path Graph::shortest_path(NodeId from, NodeId to, std::uint32_t lowest) const {
  struct Step {
    std::uint64_t cost = 0;
    EdgeId edge = 0;  // leads towards `to`
  };
  boost::unordered_flat_map<NodeId, Step> steps;
  MinHeap<std::uint64_t> open;
  const auto expand = [&](NodeId node, std::uint64_t cost) {
    for (const auto id : in_[node]) {
      const auto& edge = edges_[id];
      if (position_[edge.from] < lowest) {
        continue;
      }
      const Step step{cost + cost_of(edge), id};
      const auto [known, fresh] = steps.try_emplace(edge.from, step);
      if (fresh || step.cost < known->second.cost) {
        known->second = step;
        open.emplace(step.cost, edge.from);
      }
    }
  };
  expand(to, 0);
  while (open.top().second != from) {
    const auto [cost, node] = open.top();
    open.pop();
    if (cost == steps.at(node).cost) {
      expand(node, cost);
    }
  }
  Path path = {edges_[steps.at(from).edge]};
  while (path.back().to != to) {
    path.push_back(edges_[steps.at(path.back().to).edge]);
  }
  return path;
}

Path Graph::cycle_with(const GraphEdge& edge) const {
  auto path = shortest_path(edge.to, edge.from, position_[edge.to]);
  path.push_back(edge);
  return path;
}

std::vector<NodeId> Graph::reach(NodeId start, bool forwards, std::uint32_t limit) {
  std::vector<NodeId> found = {start};
  marked_[start] = true;
  for (std::size_t i = 0; i < found.size(); ++i) {
    for (const auto id : (forwards ? out_ : in_)[found[i]]) {
      const auto next = forwards ? edges_[id].to : edges_[id].from;
      if (!marked_[next] && (forwards ? position_[next] <= limit : position_[next] >= limit)) {
        marked_[next] = true;
        found.push_back(next);
      }
    }
  }
  for (const auto node : found) {
    marked_[node] = false;
  }
  std::ranges::sort(found, {}, [this](NodeId node) { return position_[node]; });
  return found;
}

EdgeId Graph::insert(const GraphEdge& edge) {
  if (position_[edge.from] > position_[edge.to]) {
    const auto later = reach(edge.to, true, position_[edge.from]);
    if (later.back() == edge.from) {
      return kNone;
    }
    auto moved = reach(edge.from, false, position_[edge.to]);
    moved.insert(moved.end(), later.begin(), later.end());
    std::vector<std::uint32_t> positions(moved.size());
    std::ranges::transform(moved, positions.begin(), [this](auto node) { return position_[node]; });
    std::ranges::sort(positions);
    for (std::size_t i = 0; i < moved.size(); ++i) {
      position_[moved[i]] = positions[i];
    }
  }
  return add_edge(edge);
}

std::size_t Graph::bytes() const {
  constexpr std::size_t kBytesPerNode = 96;
  return rank_.size() * kBytesPerNode + edges_.size() * (sizeof(GraphEdge) + 2 * sizeof(EdgeId));
}

}  // namespace kvorum::check::isolation
