// The named records of the store that leaderless partitions need beside their keys.
#pragma once

#include <vector>

#include "dynamo/core.h"
#include "model/keyspace.h"
#include "store/store.h"

namespace kvorum::node {

// A copy of the keyspace table, since group 0's own may lag behind. Empty if there is none.
Result<KeyspaceTable> read_keyspaces(const store::Store& store);
store::Operation put_keyspaces(const KeyspaceTable& table);

Result<std::optional<dynamo::CutWrite>> read_cut(const store::Store& store, PartitionId partition);
store::Operation put_cut(const dynamo::CutWrite& cut);
store::Operation forget_cut(PartitionId partition);

Result<std::vector<dynamo::StoredFrontier>> read_frontiers(const store::Store& store);
store::Operation put_frontier(const dynamo::StoredFrontier& stored);

}  // namespace kvorum::node
