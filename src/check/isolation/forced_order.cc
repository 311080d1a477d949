#include "check/isolation/forced_order.h"

#include <algorithm>
#include <map>
#include <utility>

#include "check/isolation/sessions.h"

namespace kvorum::check::isolation {
namespace {

class ForcedOrders {
 public:
  ForcedOrders(Graph& graph, const std::vector<std::vector<NodeId>>& chains)
      : graph_(graph), clocks_(graph, chains) {}

  bool run(const std::vector<std::vector<Segment>>& keys, const Budget& budget) {
    while (clocks_.update(budget) == nullptr) {
      added_ = false;
      for (const auto& segments : keys) {
        if (!order_key(segments, budget)) {
          return false;
        }
      }
      if (!added_) {
        return true;
      }
      if (!graph_.sort().empty()) {
        return false;
      }
    }
    return false;
  }

 private:
  // In each chain, the segments that must precede another one are a prefix. An edge from the last
  // of them is enough, because the same rule orders the chain's segments among themselves.
  // False if the budget is spent.
  bool order_key(const std::vector<Segment>& segments, const Budget& budget) {
    std::map<std::uint32_t, std::vector<const Segment*>> chains;
    for (const auto& segment : segments) {
      chains[clocks_.chain_of(segment.first_commit.node)].push_back(&segment);
    }
    for (auto& [number, chain] : chains) {
      if (budget.spent(graph_.bytes()) != nullptr) {
        return false;
      }
      std::ranges::sort(chain, {},
                        [this](auto* one) { return graph_.position(one->first_commit.node); });
      for (const auto& later : segments) {
        auto end = std::ranges::partition_point(
            chain, [&](auto* one) { return cannot_follow(*one, later); });
        if (end != chain.begin() && *(end - 1) == &later) {
          --end;
        }
        if (end != chain.begin()) {
          put_before(**(end - 1), later);
        }
      }
    }
    return true;
  }

  bool cannot_follow(const Segment& one, const Segment& other) const {
    return clocks_.reaches(one.first_begin.node, other.last_commit.node) ||
           std::ranges::any_of(other.last_readers, [&](const Endpoint& reader) {
             return clocks_.reaches(one.first_commit.node, reader.node);
           });
  }

  void put_before(const Segment& earlier, const Segment& later) {
    add(DependencyKind::kWriteWrite, earlier.last_commit, later.first_begin);
    for (const auto& reader : earlier.last_readers) {
      add(DependencyKind::kReadWrite, reader, later.first_commit);
    }
  }

  void add(DependencyKind kind, const Endpoint& from, const Endpoint& to) {
    if (!clocks_.reaches(from.node, to.node)) {
      graph_.add_edge({from.node, to.node, {kind, from.operation, to.operation, kNone, true}});
      added_ = true;
    }
  }

  Graph& graph_;
  VectorClocks clocks_;
  bool added_ = false;
};

}  // namespace

bool add_forced_orders(const std::vector<std::vector<Segment>>& keys,
                       const std::vector<std::vector<NodeId>>& chains, Graph& graph,
                       const Budget& budget) {
  constexpr std::size_t kMaxClockBytes = std::size_t{256} << 20;
  const auto bytes = VectorClocks::bytes(graph, chains.size());
  return bytes <= std::min(kMaxClockBytes, budget.bytes()) &&
         ForcedOrders(graph, chains).run(keys, budget);
}

}  // namespace kvorum::check::isolation
