// Checks that a cluster without faults works.
#pragma once

#include <string>

#include "sim/engine/caller.h"

namespace kvorum::sim {

std::string probe_key(const Keyspace& keyspace, PartitionId partition);

// Writes and runs a script in every ordered partition, then loads a function and calls it in a new
// keyspace. `name` is that of the function and the keyspace. A write may be refused with -OOM.
void probe_cluster(Caller& caller, NodeId node, const std::string& name);

}  // namespace kvorum::sim
