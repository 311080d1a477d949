#include "node/replication/leaderless/stored_records.h"

#include <fmt/format.h>

#include <utility>

#include "base/codec.h"

namespace kvorum::node {
namespace {

constexpr ByteView kTableName = "keyspaces";

Bytes cut_name(PartitionId partition) { return fmt::format("cut/{}", partition.value()); }

Bytes table_digest_name(PartitionId partition) {
  return fmt::format("digest/{}", partition.value());
}

Bytes frontier_name(std::uint64_t slot) { return fmt::format("frontier/{}", slot); }

}  // namespace

Result<KeyspaceTable> read_keyspaces(const store::Store& store) {
  return store.record(kTableName).and_then([](const auto& stored) -> Result<KeyspaceTable> {
    auto table = stored ? decode_keyspaces(*stored) : KeyspaceTable();
    if (!table) {
      return fail(ErrorCode::kCorrupt, "the local copy of the keyspace table is damaged");
    }
    return std::move(*table);
  });
}

store::Operation put_keyspaces(const KeyspaceTable& table) {
  return store::PutRecord{Bytes(kTableName), encode(table)};
}

Result<std::optional<dynamo::CutWrite>> read_cut(const store::Store& store, PartitionId partition) {
  const auto record = store.record(cut_name(partition));
  if (!record) {
    return std::unexpected(record.error());
  }
  if (!*record) {
    return std::nullopt;
  }
  Reader reader(**record);
  dynamo::CutWrite cut;
  cut.partition = partition;
  cut.generation = Generation(reader.fixed<std::uint64_t>());
  cut.refilled = reader.fixed<std::uint8_t>() != 0;
  const bool whole = decode(reader, cut.cut) && decode(reader, cut.known);
  cut.copied = reader.rest().empty() ? 0 : reader.varint();
  if (!whole || (!reader.rest().empty() && !decode(reader, cut.cover)) || !reader.done()) {
    return fail(ErrorCode::kCorrupt, "the stable cut of partition {} is damaged",
                partition.value());
  }
  return cut;
}

store::Operation put_cut(const dynamo::CutWrite& cut) {
  Bytes out;
  put_fixed(out, cut.generation.value());
  put_fixed(out, static_cast<std::uint8_t>(cut.refilled));
  encode(cut.cut, out);
  encode(cut.known, out);
  if (cut.copied != 0 || !cut.cover.empty()) {
    put_varint(out, cut.copied);
  }
  if (!cut.cover.empty()) {
    encode(cut.cover, out);
  }
  return store::PutRecord{cut_name(cut.partition), std::move(out)};
}

// Cuts of no generation are not read.
store::Operation forget_cut(PartitionId partition) {
  dynamo::CutWrite none;
  none.partition = partition;
  return put_cut(none);
}

Result<std::optional<TableDigest>> read_table_digest(const store::Store& store,
                                                     PartitionId partition) {
  const auto record = store.record(table_digest_name(partition));
  if (!record) {
    return std::unexpected(record.error());
  }
  if (!*record || (*record)->empty()) {
    return std::nullopt;
  }
  Reader reader(**record);
  const TableDigest stored{Generation(reader.fixed<std::uint64_t>()),
                           Index(reader.fixed<std::uint64_t>()), reader.fixed<std::uint64_t>()};
  if (!reader.done()) {
    return fail(ErrorCode::kCorrupt, "the digest of partition {} is damaged", partition.value());
  }
  return stored;
}

store::Operation put_table_digest(PartitionId partition, const std::optional<TableDigest>& stored) {
  Bytes out;
  if (stored) {
    put_fixed(out, stored->generation.value());
    put_fixed(out, stored->last.value());
    put_fixed(out, stored->digest);
  }
  return store::PutRecord{table_digest_name(partition), std::move(out)};
}

Result<std::vector<dynamo::StoredFrontier>> read_frontiers(const store::Store& store) {
  std::vector<dynamo::StoredFrontier> frontiers;
  for (std::uint64_t slot = 0; slot < dynamo::kFrontiers; ++slot) {
    const auto record = store.record(frontier_name(slot));
    if (!record) {
      return std::unexpected(record.error());
    }
    if (!*record) {
      continue;
    }
    Reader reader(**record);
    auto& stored = frontiers.emplace_back();
    stored.sequence = reader.varint();
    if (!decode(reader, stored.frontier) ||
        (!reader.done() && !decode_tails(reader, stored.frontier)) || !reader.done()) {
      return fail(ErrorCode::kCorrupt, "the write frontier {} is damaged", slot);
    }
  }
  return frontiers;
}

store::Operation put_frontier(const dynamo::StoredFrontier& stored) {
  Bytes out;
  put_varint(out, stored.sequence);
  encode(stored.frontier, out);
  if (!stored.frontier.tails.empty()) {
    encode_tails(stored.frontier, out);
  }
  return store::PutRecord{frontier_name(stored.slot()), std::move(out)};
}

}  // namespace kvorum::node
