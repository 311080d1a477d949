// A dependency graph that is kept acyclic and in topological order while edges come and go
// (Pearce & Kelly, A dynamic topological sort algorithm for directed acyclic graphs, JEA 2006).
#pragma once

#include <cstdint>
#include <vector>

#include "check/isolation/anomaly.h"

namespace kvorum::check::isolation {

using NodeId = std::uint32_t;
using EdgeId = std::uint32_t;
using ChoiceId = std::uint64_t;  // 0: the edge follows from the history alone

struct GraphEdge {
  NodeId from = 0;
  NodeId to = 0;
  // A dependency may pass through auxiliary nodes. Its first edge then has `link.from`, its last
  // edge has `link.to`, and the other ends are kNone.
  Link link;
  ChoiceId choice = 0;
};
using Path = std::vector<GraphEdge>;

class Graph {
 public:
  // sort() prefers nodes of lower rank.
  NodeId add_node(std::int64_t rank);
  // Before sort().
  EdgeId add_edge(const GraphEdge& edge);
  // Returns a short cycle if there is one. Otherwise the nodes have positions from now on.
  Path sort();
  std::uint32_t position(NodeId node) const { return position_[node]; }

  std::size_t size() const { return rank_.size(); }
  const std::vector<EdgeId>& edges_to(NodeId node) const { return in_[node]; }
  const GraphEdge& edge(EdgeId id) const { return edges_[id]; }

  // After sort(): adds the edge and updates the positions. Returns kNone, and changes nothing, if
  // the edge would close a cycle.
  EdgeId insert(const GraphEdge& edge);
  // The cycle that a rejected edge would close, with as few chosen edges as possible.
  Path cycle_with(const GraphEdge& edge) const;
  void erase(EdgeId id);

  std::size_t bytes() const;

 private:
  Path shortest_cycle() const;
  // Through nodes at position `lowest` or later. `from` may equal `to`; a path must exist.
  Path shortest_path(NodeId from, NodeId to, std::uint32_t lowest) const;
  // The nodes that `start` reaches, forwards or backwards, without passing position `limit`.
  std::vector<NodeId> reach(NodeId start, bool forwards, std::uint32_t limit);

  std::vector<GraphEdge> edges_;
  std::vector<EdgeId> unused_;
  std::vector<std::vector<EdgeId>> out_;
  std::vector<std::vector<EdgeId>> in_;
  std::vector<std::int64_t> rank_;
  std::vector<std::uint32_t> position_;  // kNone: on a cycle, or reachable from one
  std::vector<bool> marked_;
};

}  // namespace kvorum::check::isolation
