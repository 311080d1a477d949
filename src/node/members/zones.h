// Keeps a majority of each group out of any one zone. That needs three zones; with fewer, they have
// no effect. A node without a zone shares none with another.
#pragma once

#include <vector>

#include "model/keyspace.h"
#include "node/members/spread.h"

namespace kvorum::node {

// The zones of the active members. Empty if they have no effect.
FailureDomains zones_of(const MemberList& list);
// The most voters that tolerate the loss of any zone, chosen in the order of `candidates`.
std::vector<NodeId> voters_across(const FailureDomains& zones,
                                  const std::vector<NodeId>& candidates);
// If any member has a zone: whether so many replicas can tolerate the loss of each.
Result<void> check_zones(const MemberList& list, std::size_t replicas);

}  // namespace kvorum::node
