// The last checks of a run with forwarding. They need a cluster at rest.
#pragma once

#include "sim/engine/caller.h"

namespace kvorum::sim {

// Through every node, keyspace-wide commands cover all partitions, and a script has its user's
// permissions. A blocked pop ends with its connection. Flushes the placed keyspaces. A run
// with consumers and no maxmemory then gets the checks of pop_check.h, and a transaction that is
// too large must have no effect at a lagging node.
void check_forwarding(Caller& caller);

// Closes all connections. No node may then hold memory for clients.
void check_client_memory(Caller& caller);
// In any run, work memory must return to zero, and nothing may still wait for it.
void check_work_memory(Caller& caller);

}  // namespace kvorum::sim
