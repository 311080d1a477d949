// Replicas cannot undo a transaction that they apply, so the leader must evaluate one in which a
// command may meet the memory limit (kv/commands/memory_limit.h).
#pragma once

#include <cstdint>

#include "kv/storage/table.h"
#include "model/command.h"
#include "node/replication/ordered/pending_growth.h"

namespace kvorum::node {

enum class TableAccess : std::uint8_t {
  kOpen,
  kLocked,   // no key may be looked up
  kLoading,  // the table is empty until the load ends
};

// Assumes that most commands use all data of their keys, so it errs towards true.
bool may_fail_in_part(const Command& transaction, const kv::Table& table, TableAccess access,
                      const PendingGrowth& pending);

}  // namespace kvorum::node
