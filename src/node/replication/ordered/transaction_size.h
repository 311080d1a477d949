// Chooses the transactions that the leader evaluates because of their size. Replicas refuse one
// whose estimate exceeds the memory limit (kv/commands/transaction_size.h), whereas an evaluation
// measures the real need, and can be undone.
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

// True from half the limit on, because this node may not have applied all earlier writes.
bool may_reach_limit(const Command& transaction, const kv::Table& table, TableAccess access,
                     const PendingGrowth& pending);

}  // namespace kvorum::node
