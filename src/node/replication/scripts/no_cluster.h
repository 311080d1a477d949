// The Cluster port refuses scripts and functions that have the flag no-cluster. Log entries do not
// name the port, so the client's node checks it. A call of a script that this node does not know
// first waits for it (dispatch/metadata_wait.h), and otherwise finds none (sharing.h).
#pragma once

#include "base/error.h"
#include "kv/commands/scripts.h"
#include "model/command.h"
#include "node/replication/scripts/cache.h"

namespace kvorum::node {

// `name` is a SHA-1, or that of a function.
bool knows_script(ByteView name, bool is_function, ScriptCache& cache, const kv::Scripts& catalog);

// Also checks the commands inside a transaction or KV.ONCE.
Result<void> check_no_cluster_flag(const Command& command, ScriptCache& cache,
                                   const kv::Scripts& catalog);

}  // namespace kvorum::node
