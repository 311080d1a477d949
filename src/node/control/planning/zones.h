// Keeps a majority of each group out of any one zone. That needs three zones. With two, each
// partition has a replica in both. A node without a zone shares none with another.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

// Nodes with the same name fail together. One that is not listed shares its domain with no other.
using FailureDomains = std::map<NodeId, std::string>;

// The most that one domain may hold of so many replicas, so that a majority survives its loss.
constexpr std::size_t domain_limit(std::size_t replicas) { return (replicas - 1) / 2; }
// How many nodes of `set` fail together with `node`.
std::size_t count_in_domain(const FailureDomains& domains, const std::vector<NodeId>& set,
                            NodeId node);
// The first `limit` candidates of each domain.
std::vector<NodeId> pick_across(const FailureDomains& domains,
                                const std::vector<NodeId>& candidates, std::size_t limit);

// The zones of the active members. Empty unless a majority can survive the loss of a zone.
FailureDomains zones_of(const MemberList& list);
// The same for replicas, which are also spread over two zones.
FailureDomains replica_zones(const MemberList& list);
// The most voters that tolerate the loss of any zone, chosen in the order of `candidates`.
std::vector<NodeId> voters_across(const FailureDomains& zones,
                                  const std::vector<NodeId>& candidates);
// Whether so many replicas on the active members tolerate the loss of any zone. It demands that
// only of a cluster that has three zones, including those of the members that are leaving.
Result<void> check_zones(const MemberList& list, std::size_t replicas);
// Empty if they do, or if no member has a zone.
std::string zone_warning(const MemberList& list, std::size_t replicas);

}  // namespace kvorum::node
