#include "node/control/planning/spread.h"

#include <algorithm>
#include <ranges>
#include <tuple>

#include "model/cluster/members.h"
#include "node/base/cluster/leader_zones.h"

namespace kvorum::node {
namespace {

class Spreader {
 public:
  using Nodes = std::vector<NodeId>;

  Spreader(Placement::Sets& sets, std::size_t n, const Nodes& nodes, const Nodes& full,
           const FailureDomains& domains, NodeLoads other_loads)
      : sets_(sets),
        n_(n),
        open_(nodes),
        domains_(domains),
        other_loads_(std::move(other_loads)),
        per_domain_(replicas_per_domain(domains, nodes, n)) {
    std::erase_if(open_, [&](NodeId node) { return has_node(full, node); });
    for (auto& set : sets_) {
      std::erase_if(set, [&](NodeId node) { return !has_node(nodes, node); });
      std::ranges::for_each(set, [this](NodeId node) { ++load_[node]; });
    }
  }

  void set_home(const Nodes& home) { home_ = home; }
  void set_hosts(const HostPreference& hosts) { hosts_ = hosts; }

  // Returns false if there are too few nodes.
  bool resize(Nodes& set) {
    const auto load_of = [this](NodeId node) { return rank(node); };
    const auto excess = [&](NodeId node) {
      return std::tuple(count_in_domain(domains_, set, node) > per_domain_,
                        !is_last_at_home(set, node), hosts_.is_crowded(set, node), rank(node));
    };
    if (lacks_home(set, home_) && !lacks_home(open_, home_)) {
      auto free = home_;
      std::erase_if(free, [this](NodeId node) { return !has_node(open_, node); });
      ++load_[set.emplace_back(std::ranges::min(free, {}, load_of))];
    }
    while (set.size() > n_ || pick_across(domains_, set, per_domain_).size() < set.size()) {
      const auto most = std::ranges::max_element(set, {}, excess);
      --load_[*most];
      set.erase(most);
    }
    while (set.size() < n_) {
      auto free = open_;
      std::erase_if(free, [&](NodeId node) { return !fits(set, node); });
      if (free.empty()) {
        return false;
      }
      ++load_[set.emplace_back(std::ranges::min(free, {}, load_of))];
    }
    leave_crowded_hosts(set);
    return true;
  }

  // Takes one replica from a node that holds many to one that holds few, if that helps.
  bool shift_one() {
    const auto load_of = [this](NodeId node) { return rank(node); };
    auto givers = open_;
    auto takers = open_;
    std::ranges::stable_sort(givers, std::greater(), load_of);
    std::ranges::stable_sort(takers, {}, load_of);
    for (const auto from : givers) {
      for (const auto to : takers) {
        if (load_[from] > load_[to] + 1 && shift(from, to)) {
          return true;
        }
      }
    }
    return false;
  }

 private:
  std::pair<std::size_t, std::uint64_t> rank(NodeId node) {
    return {load_[node], other_loads_[node]};
  }
  bool is_last_at_home(const Nodes& set, NodeId node) const {
    const auto is_at_home = [this](NodeId one) { return has_node(home_, one); };
    return is_at_home(node) && std::ranges::count_if(set, is_at_home) == 1;
  }
  bool fits(const Nodes& set, NodeId node) const {
    return !has_node(set, node) && count_in_domain(domains_, set, node) < per_domain_;
  }

  bool may_shift(const Nodes& set, NodeId from, NodeId to) const {
    return has_node(set, from) && !has_node(set, to) &&
           (has_node(home_, to) || !is_last_at_home(set, from)) &&
           (count_in_domain(domains_, {from}, to) > 0 || fits(set, to)) &&
           hosts_.allows_move(set, from, to);
  }

  // The nodes that were added last go first, because they have no data yet.
  void leave_crowded_hosts(Nodes& set) {
    for (auto& from : std::views::reverse(set)) {
      if (!hosts_.is_crowded(set, from)) {
        continue;
      }
      auto free = open_;
      std::erase_if(free, [&](NodeId to) {
        return !may_shift(set, from, to) || hosts_.is_crowded_after(set, from, to);
      });
      if (!free.empty()) {
        --load_[from];
        from = std::ranges::min(free, {}, [this](NodeId node) { return rank(node); });
        ++load_[from];
      }
    }
  }

  bool shift(NodeId from, NodeId to) {
    const auto set =
        std::ranges::find_if(sets_, [&](const Nodes& one) { return may_shift(one, from, to); });
    if (set == sets_.end()) {
      return false;
    }
    std::ranges::replace(*set, from, to);
    --load_[from];
    ++load_[to];
    return true;
  }

  Placement::Sets& sets_;
  std::size_t n_;
  Nodes open_;
  Nodes home_;
  HostPreference hosts_;
  const FailureDomains& domains_;
  NodeLoads other_loads_;
  std::size_t per_domain_;  // replicas of one partition, at most
  std::map<NodeId, std::size_t> load_;
};

}  // namespace

std::size_t replicas_per_domain(const FailureDomains& domains, const std::vector<NodeId>& nodes,
                                std::size_t n) {
  auto limit = std::max<std::size_t>(domain_limit(n), 1);
  while (limit < n && pick_across(domains, nodes, limit).size() < n) {
    ++limit;
  }
  return limit;
}

HostPreference::HostPreference(const MemberList& list, std::size_t n) {
  if (replica_zones(list).empty() || !zones_of(list).empty()) {
    return;
  }
  const auto active = list.in_state(MemberState::kActive);
  for (const auto node : active) {
    hosts_[node] = list.find(node)->address.host;
  }
  per_host_ = replicas_per_domain(hosts_, active, std::min(n, active.size()));
}

bool HostPreference::is_crowded(const std::vector<NodeId>& set, NodeId node) const {
  return count_in_domain(hosts_, set, node) - (has_node(set, node) ? 1 : 0) >= per_host_;
}

bool HostPreference::is_crowded_after(std::vector<NodeId> set, NodeId from, NodeId to) const {
  std::erase(set, from);
  return is_crowded(set, to);
}

std::optional<Placement::Sets> spread_replicas(
    Placement::Sets sets, std::size_t n, const std::vector<NodeId>& nodes,
    const std::vector<NodeId>& full, const FailureDomains& domains, const NodeLoads& other_loads,
    const std::vector<NodeId>& home, const HostPreference& hosts) {
  Spreader spreader(sets, n, nodes, full, domains, other_loads);
  spreader.set_home(home);
  spreader.set_hosts(hosts);
  for (auto& set : sets) {
    if (!spreader.resize(set)) {
      return std::nullopt;
    }
  }
  while (spreader.shift_one()) {
  }
  return sets;
}

}  // namespace kvorum::node
