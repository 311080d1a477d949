// The parts of an exported RDB file that are not keys. It has the ordered, numbered databases.
#pragma once

#include <optional>

#include "base/error.h"
#include "kv/scripts.h"
#include "model/keyspace.h"

namespace kvorum::node {

// The signature and the function libraries. Fails if database 0 cannot be exported.
Result<Bytes> rdb_header(const KeyspaceTable& keyspaces, const kv::Scripts& catalog);

// The record that precedes a partition's keys. Empty if the partition is not exported.
std::optional<Bytes> rdb_partition_header(const KeyspaceTable& keyspaces, PartitionId partition);

}  // namespace kvorum::node
