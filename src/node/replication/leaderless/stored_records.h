// The named records of the store that leaderless partitions need beside their keys.
#pragma once

#include <vector>

#include "dynamo/core.h"
#include "model/keyspaces/keyspace.h"
#include "store/store.h"

namespace kvorum::node {

// A copy of the keyspace table, since group 0's own may lag behind. Empty if there is none.
Result<KeyspaceTable> read_keyspaces(const store::Store& store);
store::Operation put_keyspaces(const KeyspaceTable& table);

Result<std::optional<dynamo::CutWrite>> read_cut(const store::Store& store, PartitionId partition);
store::Operation put_cut(const dynamo::CutWrite& cut);
store::Operation forget_cut(PartitionId partition);

// The partition's records and its log through the entry `last` add up to a table with this digest.
struct TableDigest {
  Generation generation;
  Index last;
  std::uint64_t digest = 0;  // dynamo::Table::digest()
};
Result<std::optional<TableDigest>> read_table_digest(const store::Store& store,
                                                     PartitionId partition);
// Without a value, it withdraws the stored one.
store::Operation put_table_digest(PartitionId partition, const std::optional<TableDigest>& stored);

Result<std::vector<dynamo::StoredFrontier>> read_frontiers(const store::Store& store);
store::Operation put_frontier(const dynamo::StoredFrontier& stored);

}  // namespace kvorum::node
