// Searches for an order of the writes that no read orders, such that the graph stays acyclic.
//
// The search is lazy: it takes the graph's topological order, and decides only the pairs of writes
// that this order does not already keep apart. When both orders of a pair close a cycle, it
// reverses the latest decision on those cycles and keeps the unrelated ones (Ginsberg, Dynamic
// backtracking, JAIR 1993). The search is complete, and exponential in the worst case.
#pragma once

#include <cstdint>
#include <vector>

#include "check/isolation/graph.h"
#include "check/verdict.h"

namespace kvorum::check::isolation {

struct Endpoint {
  NodeId node = kNone;
  std::uint32_t operation = kNone;
};

// Versions of one key that are known to follow each other immediately.
struct Segment {
  Endpoint first_begin;  // of the first version's writer
  Endpoint first_commit;
  Endpoint last_commit;                // of the last version's writer
  std::vector<Endpoint> last_readers;  // where the readers of the last version begin
};

// `keys` has the segments of each key that must be put in order, and `graph` is sorted.
Verdict order_writes(const History& history, const std::vector<std::vector<Segment>>& keys,
                     Graph& graph, const Budget& budget);

// The dependencies along a cycle of the graph.
Cycle links_of(Path path);

}  // namespace kvorum::check::isolation
