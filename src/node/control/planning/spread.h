// Chooses the nodes of each partition.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "node/control/planning/zones.h"

namespace kvorum::node {

using NodeLoads = std::map<NodeId, std::uint64_t>;

// The most of `n` replicas that one domain may hold: a minority, if `nodes` allow that.
std::size_t replicas_per_domain(const FailureDomains& domains, const std::vector<NodeId>& nodes,
                                std::size_t n);

// Two zones cannot keep a majority out of each zone, but they often can keep it off each host.
// The zones come first, so this is only a preference. With more or fewer zones, it has no effect.
class HostPreference {
 public:
  HostPreference() = default;
  HostPreference(const MemberList& list, std::size_t n);

  // Whether the other nodes of `set` already hold all the replicas that the host of `node` should.
  bool is_crowded(const std::vector<NodeId>& set, NodeId node) const;
  // Whether `to` is on a crowded host once it has replaced `from`.
  bool is_crowded_after(std::vector<NodeId> set, NodeId from, NodeId to) const;
  bool allows_move(const std::vector<NodeId>& set, NodeId from, NodeId to) const {
    return is_crowded(set, from) || !is_crowded_after(set, from, to);
  }

 private:
  FailureDomains hosts_;
  std::size_t per_host_ = 1;
};

// Gives each partition `n` of `nodes`, so that all hold about as many and few partitions move. No
// domain gets a majority of a partition, if that can be avoided. `full` nodes keep what they have
// and get no more. Nothing: there are too few others. `other_loads` decides between nodes that
// hold equally many. Each partition gets one of the `home` nodes, unless all are full.
std::optional<Placement::Sets> spread_replicas(Placement::Sets sets, std::size_t n,
                                               const std::vector<NodeId>& nodes,
                                               const std::vector<NodeId>& full,
                                               const FailureDomains& domains = {},
                                               const NodeLoads& other_loads = {},
                                               const std::vector<NodeId>& home = {},
                                               const HostPreference& hosts = {});

}  // namespace kvorum::node
