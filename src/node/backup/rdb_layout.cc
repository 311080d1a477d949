#include "node/backup/rdb_layout.h"

#include "rdb/writer.h"

namespace kvorum::node {

Result<Bytes> rdb_header(const KeyspaceTable& keyspaces, const kv::Scripts& catalog) {
  if (const auto* main = keyspaces.find(KeyspaceId(0)); main != nullptr && main->leaderless()) {
    return fail(ErrorCode::kRefused, "a leaderless keyspace cannot be exported as an RDB file");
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

}  // namespace kvorum::node
