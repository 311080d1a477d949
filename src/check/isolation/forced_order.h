// Derives the write orders that the known dependencies force, so that little is left to search (as
// the pruning in Huang et al., PolySI, VLDB 2023). Without recorded times, this is the only guide
// that the search has.
#pragma once

#include <vector>

#include "check/isolation/write_order.h"

namespace kvorum::check::isolation {

// Adds edges to the sorted graph until no more follow. `chains` are paths of the graph that cover
// the nodes of all transactions. Returns false if the edges close a cycle or the budget is
// exhausted. The edges carry no explanation, so the graph can afterwards only prove a model.
bool add_forced_orders(const std::vector<std::vector<Segment>>& keys,
                       const std::vector<std::vector<NodeId>>& chains, Graph& graph,
                       const Budget& budget);

}  // namespace kvorum::check::isolation
