// The keys that the store on RocksDB writes, and its small values. docs/internals/store.md shows
// them.
#pragma once

#include <optional>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/codec.h"
#include "base/ids.h"
#include "model/entry.h"
#include "store/store.h"

namespace kvorum::store::rocks_keys {

// Of everything below; raised when a reader of the old one would misread. A store is created in the
// format of the first release.
inline constexpr std::uint32_t kFormat = 4;
// Format 5 has the same files, with contents of cluster version 6 or later.
// Tables may have been ingested, which leaves gaps in the sequence numbers of write-ahead logs.
// Only PrepareIngest sets it, and only in the format file.
inline constexpr std::uint32_t kIngestFormat = 6;
// Long values may be split.
inline constexpr std::uint32_t kSplitFormat = 7;
// Partitions store their digests, which a program that ignores them would leave outdated. Only
// RaiseFormat sets it, and only in the format record, which changes atomically with the contents.
inline constexpr std::uint32_t kDigestFormat = 8;
// A file beside RocksDB's that names the format, too: read before anything else is, and written
// before anything of that format.
inline constexpr ByteView kFormatFile = "FORMAT";
// The table that is being written for a checkpoint. Those of staged records begin with a number.
inline constexpr ByteView kCheckpointFile = "CHECKPOINT";

// Column family `meta`.
inline constexpr ByteView kFormatKey = "f";
inline constexpr ByteView kFirstKey = "b";
inline constexpr char kHardStatePrefix = 'h';
inline constexpr char kBasePrefix = 'l';
inline constexpr char kRecordPrefix = 'n';
inline constexpr char kSealPrefix = 's';

inline Bytes partition_key(char prefix, PartitionId partition) {
  Bytes key(1, prefix);
  put_big_endian(key, partition.value());
  return key;
}
inline PartitionId partition_of(ByteView partition_key) {
  return PartitionId(big_endian<std::uint32_t>(partition_key.substr(1)));
}
inline Bytes record_key(ByteView name) { return Bytes(1, kRecordPrefix).append(name); }
inline Bytes seal_key(std::uint64_t seal) {
  Bytes key(1, kSealPrefix);
  put_big_endian(key, seal);
  return key;
}

// Column family `data`.
inline constexpr char kPartitionPrefix = 'p';
inline constexpr char kRowPrefix = 'r';
inline constexpr std::size_t kRowPrefixBytes = 13;
inline Bytes row_prefix(PartitionId partition, Generation generation) {
  auto key = partition_key(kRowPrefix, partition);
  put_big_endian(key, generation.value());
  return key;
}
// The pieces of long values (rocks_split_values.h) follow all rows of their partition.
inline Bytes piece_prefix(PartitionId partition, Generation generation) {
  return row_prefix(partition, Generation(generation.value() | std::uint64_t{1} << 63));
}
// The partition record of an ingested table. It sorts next to the partition's rows, so that the
// table overlaps no other partition. Empty or absent: the record under kPartitionPrefix applies.
inline Bytes ingested_record_key(PartitionId partition) {
  return partition_key(kRowPrefix, partition);
}
// The number of the partition's last ingested table, and of the one that its last checkpoint in a
// write-ahead log builds on. Numbers count from 1, and compare as their bytes do.
inline Bytes ingestion_key(PartitionId partition) { return ingested_record_key(partition) + '\0'; }
inline Bytes needed_ingestion_key(PartitionId partition) { return ingestion_key(partition) + '\0'; }
inline Bytes encode_ingestion(std::uint64_t number) {
  Bytes out;
  put_big_endian(out, number);
  return out;
}
// The first key behind all that begin with the prefix, which is not all 0xff.
inline Bytes after(Bytes prefix) {
  while (prefix.back() == '\xff') {
    prefix.pop_back();
  }
  prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

// Values.
inline Bytes encode(const HardState& state) {
  Bytes out;
  put_fixed(out, state.term.value());
  put_fixed(out, state.vote.value());
  put_fixed(out, state.commit.value());
  return out;
}
inline std::optional<HardState> decode_hard_state(ByteView bytes) {
  Reader reader(bytes);
  HardState state;
  state.term = Term(reader.fixed<std::uint64_t>());
  state.vote = NodeId(reader.fixed<std::uint32_t>());
  state.commit = Index(reader.fixed<std::uint64_t>());
  return reader.done() ? std::optional(state) : std::nullopt;
}
inline Bytes encode_base(const LogExtent& extent) {
  Bytes out;
  put_fixed(out, extent.base.value());
  put_fixed(out, extent.base_term.value());
  return out;
}
inline std::optional<LogExtent> decode_base(ByteView bytes) {
  Reader reader(bytes);
  LogExtent extent;
  extent.base = Index(reader.fixed<std::uint64_t>());
  extent.base_term = Term(reader.fixed<std::uint64_t>());
  extent.last = extent.base;
  return reader.done() ? std::optional(extent) : std::nullopt;
}

}  // namespace kvorum::store::rocks_keys
