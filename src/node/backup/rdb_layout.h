// The layout of an exported RDB file. It has the numbered databases that are ordered or have
// conflict=merge. kv/rdb/export.h converts the keys of the ordered ones.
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

// The keyspaces with conflict=merge that are exported.
KeyspaceTable merging_databases(KeyspaceTable keyspaces);

// Appends the keys of a MergedPage of such a keyspace.
Result<void> put_rdb_keys(ByteView records, Bytes& out);

void put_rdb_warning(ByteView text, Bytes& out);

}  // namespace kvorum::node
