// The keyspace option leaders=, as it relates to the members and their zones.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/membership.h"

namespace kvorum::node {

// Returns 0 if no leader is known.
using LeaderLookup = std::function<NodeId(PartitionId)>;

std::vector<NodeId> active_in_zone(const MemberList& list, const std::string& zone);

// Whether CREATE or ALTER may store the keyspace's preference.
Result<void> check_leader_zones(const Keyspace& keyspace, const MemberList& list);

// The active members of the first preferred zone that has any.
std::vector<NodeId> home_nodes(const Keyspace& keyspace, const MemberList& list);
// Whether there are home nodes, and `nodes` has none of them.
bool lacks_home(const std::vector<NodeId>& nodes, const std::vector<NodeId>& home);
// Has a placed keyspace planned again if one of its partitions has no replica in its home zone.
void request_home_replicas(Keyspace& keyspace, const MemberList& list);

// The partitions that have no leader in the first preferred zone; 0 without a preference.
std::size_t count_leaders_away(const Keyspace& keyspace, const MemberList& list,
                               const LeaderLookup& leader_of);
// For KV.STATUS. Empty if the preference is met.
std::string describe_leaders_away(const Keyspace& keyspace, const Membership& membership,
                                  const LeaderLookup& leader_of);

}  // namespace kvorum::node
