// Takes the keyspaces of tenant_load.h to each limit in turn, in the cluster that the faults have
// left. With one request at a time, each reply is predictable:
//
// - A keyspace's own limit holds, and affects no other keyspace.
// - A full queue gives each write its share of the reserve at every node, and pauses its workers.
// - The shared limit evicts the cold keys of one keyspace before the hot keys of another.
// - A full node refuses exactly the new keys of its largest keyspace in its own partitions, through
//   any node, and undoes a script that adds one. With a policy, that keyspace alone evicts instead.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "sim/engine/caller.h"

namespace kvorum::sim {

// Empties all ordered keyspaces, and removes the limits. Returns the counts of what it checked.
std::map<std::string, std::uint64_t> run_tenant_drill(Caller& caller);

}  // namespace kvorum::sim
