#include "node/backup/rdb_layout.h"

#include <vector>

#include "dynamo/merge/record.h"
#include "node/backup/format.h"
#include "node/leaderless/merge_values.h"
#include "rdb/writer.h"

namespace kvorum::node {
namespace {

rdb::Kind rdb_kind_of(dynamo::ValueType type) {
  switch (type) {
    case dynamo::ValueType::kHash:
      return rdb::Kind::kHash;
    case dynamo::ValueType::kSet:
      return rdb::Kind::kSet;
    case dynamo::ValueType::kSortedSet:
      return rdb::Kind::kZset;
    default:
      return rdb::Kind::kString;
  }
}

void put_rdb_key(ByteView key, const dynamo::MergeRecord& record, Bytes& out) {
  if (const auto deadline = record.deadline()) {
    put_fixed(out, rdb::Opcode::kDeadlineMs);
    put_fixed(out, deadline->value());
  }
  const auto kind = rdb_kind_of(record.type());
  put_fixed(out, rdb::plain_encoding(kind));
  rdb::put_string(out, key);
  if (kind != rdb::Kind::kString) {
    rdb::put_length(out, record.size());
  }
  Bytes storage;
  record.each([&](ByteView name, const dynamo::ElementValue& value) {
    if (kind == rdb::Kind::kZset) {
      rdb::put_item(out, kind, {.name = name, .score = score_of(value)});
    } else if (kind == rdb::Kind::kString) {
      rdb::put_string(out, text_of(value, storage));
    } else {
      rdb::put_item(out, kind, {.name = name, .value = text_of(value, storage)});
    }
  });
}

}  // namespace

Result<Bytes> rdb_header(const KeyspaceTable& keyspaces, const kv::Scripts& catalog) {
  if (const auto* main = keyspaces.find(KeyspaceId(0));
      main != nullptr && main->leaderless() && main->conflict != Conflict::kMerge) {
    return fail(
        ErrorCode::kRefused,
        "a leaderless keyspace cannot be exported as an RDB file unless it has conflict=merge");
  }
  Bytes out(rdb::kFileSignature);
  for (const auto& [name, library] : catalog.resolve_libraries()) {
    put_fixed(out, rdb::Opcode::kLibrary);
    rdb::put_string(out, *library->text);
  }
  return out;
}

std::optional<Bytes> rdb_partition_header(const KeyspaceTable& keyspaces, PartitionId partition) {
  for (const auto& keyspace : keyspaces.keyspaces) {
    if (keyspace.has(partition) && keyspace.is_database()) {
      Bytes out;
      put_fixed(out, rdb::Opcode::kDatabase);
      rdb::put_length(out, keyspace.id.value());
      return out;
    }
  }
  return std::nullopt;
}

KeyspaceTable merging_databases(KeyspaceTable keyspaces) {
  std::erase_if(keyspaces.keyspaces, [](const Keyspace& keyspace) {
    return keyspace.conflict != Conflict::kMerge || !keyspace.is_database();
  });
  return keyspaces;
}

Result<void> put_rdb_keys(ByteView records, Bytes& out) {
  dynamo::Row row;
  dynamo::MergeRecord record;
  const bool whole = each_record(records, [&](ByteView key, ByteView value) {
    Reader reader(value);
    if (!decode(reader, row) || !record.load(row)) {
      return false;
    }
    if (record.type() != dynamo::ValueType::kNone) {
      put_rdb_key(key, record, out);
    }
    return true;
  });
  return whole ? Result<void>() : fail(ErrorCode::kCorrupt, "a replica sent a malformed record");
}

void put_rdb_warning(ByteView text, Bytes& out) {
  put_fixed(out, rdb::Opcode::kProperty);
  rdb::put_string(out, rdb::kWarningProperty);
  rdb::put_string(out, text);
}

}  // namespace kvorum::node
