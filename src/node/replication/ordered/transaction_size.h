// Replicas cannot undo a transaction that they apply, so the leader must evaluate one in which a
// command may meet the memory limit (kv/commands/memory_limit.h).
#pragma once

#include "kv/storage/table.h"
#include "model/command.h"
#include "node/replication/ordered/pending_growth.h"

namespace kvorum::node {

// Assumes that most commands use all data of their keys, so it errs towards true. `table` is null
// while it is locked.
bool may_fail_in_part(const Command& transaction, const kv::Table* table,
                      const PendingGrowth& pending);

}  // namespace kvorum::node
