// The Cluster port refuses scripts and functions that have the flag no-cluster.
#pragma once

#include "base/error.h"
#include "kv/scripts.h"
#include "model/command.h"
#include "node/scripts/cache.h"

namespace kvorum::node {

// Also checks the commands inside a transaction or KV.ONCE. It passes a SHA-1 or a function that
// this node does not know.
Result<void> check_no_cluster_flag(const Command& command, ScriptCache& cache,
                                   const kv::Scripts& catalog);

}  // namespace kvorum::node
