#include "importer/target/footprint.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/checksum.h"
#include "base/parse.h"
#include "importer/target/long_string.h"
#include "kv/storage/table.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::app::importer {
namespace {

// The memory for a key besides its name (docs/operating/limits.md, "Memory for keys").
constexpr std::uint64_t kOrderedKeyMemory = 56;
constexpr std::uint64_t kLeaderlessKeyMemory = 96;
constexpr std::uint64_t kDeadlineMemory = 16;

std::uint64_t varint_bytes(std::uint64_t number) {
  return (static_cast<std::uint64_t>(std::bit_width(number | 1)) + 6) / 7;
}

std::uint64_t with_length(std::uint64_t bytes) { return varint_bytes(bytes) + bytes; }

std::uint64_t packed_bytes(Arguments strings) {
  std::uint64_t bytes = 0;
  for (const auto text : strings) {
    bytes += with_length(text.size());
  }
  return bytes;
}

// The two records of kv/storage/field_ttls.h.
std::uint64_t field_ttl_bytes(ByteView field) {
  constexpr std::uint64_t kDeadline = sizeof(std::uint64_t);
  return with_length(1 + kDeadline + field.size()) + with_length(0) +
         with_length(1 + field.size()) + with_length(kDeadline);
}

// Each half of the ID is stored as a length and its significant bytes.
std::uint64_t stream_entry_bytes(ByteView id, Arguments fields) {
  const auto dash = id.find('-');
  std::uint64_t name = 0;
  for (const auto half : {id.substr(0, dash), id.substr(dash + 1)}) {
    const auto number = parse_number<std::uint64_t>(half).value_or(UINT64_MAX);
    name += 1 + (static_cast<std::uint64_t>(std::bit_width(number)) + 7) / 8;
  }
  return with_length(name) + with_length(varint_bytes(fields.size()) + packed_bytes(fields));
}

std::uint64_t value_growth(Arguments request) {
  const auto command = request[0];
  if (command == "SET") {
    return request[2].size();
  }
  if (command == "RPUSH" || command == "SADD" || command == "HSET") {
    return packed_bytes(request.subspan(2));
  }
  if (command == "ZADD") {
    std::uint64_t bytes = 0;
    for (std::size_t member = 3; member < request.size(); member += 2) {
      bytes += sizeof(double) + with_length(request[member].size());
    }
    return bytes;
  }
  if (command == "HSETEX") {
    return packed_bytes(request.last(2)) + field_ttl_bytes(request.last(2)[0]);
  }
  // maxmemory does not count the groups of a stream.
  return command == "XADD" ? stream_entry_bytes(request[2], request.subspan(3)) : 0;
}

std::uint64_t ordered_key_memory(const rdb::Key& key, ByteView first_command) {
  const auto& value = key.info;
  const bool has_chunks = value.kind == rdb::Kind::kString
                              ? first_command == "SETRANGE"
                              : value.kind == rdb::Kind::kStream || value.has_field_ttls ||
                                    value.bytes > kSparsePageBytes;
  return kOrderedKeyMemory + (key.deadline_ms ? kDeadlineMemory : 0) +
         (has_chunks ? sizeof(kv::Large) : 0);
}

}  // namespace

WriteSizer::Growth WriteSizer::add(const rdb::Key& key, Arguments request) {
  Growth growth{.is_new_key = key_ != key.name};
  if (growth.is_new_key) {
    key_ = key.name;
    has_pieces_ = false;
    final_page_.reset();
    next_page_ = 0;
    growth.bytes = kv::Table::kKeyOverhead + key.name.size() +
                   (key.info.kind == rdb::Kind::kString ? 0 : kv::Elements::kHeadBytes);
  }
  growth.bytes += request[0] == "SETRANGE" ? add_string_piece(key, request) : value_growth(request);
  return growth;
}

// Follows the order of write_in_pieces().
std::uint64_t WriteSizer::add_string_piece(const rdb::Key& key, Arguments request) {
  const bool is_first = !std::exchange(has_pieces_, true);
  if (key.info.longest <= kLongestDenseGap + 1) {
    return is_first ? key.info.longest + kLongestDenseGap / kSparsePageBytes * 2 + 1 : 0;
  }
  const auto offset = parse_number<std::uint64_t>(request[2]).value_or(0);
  const auto piece = request[3];
  if (is_first) {
    final_page_ = piece[0] != '\0' ? std::optional(offset / kSparsePageBytes) : std::nullopt;
    return final_page_ ? kStoredPageBytes : 0;
  }
  const auto first = std::max<std::uint64_t>(offset / kSparsePageBytes, next_page_);
  next_page_ = (offset + piece.size() - 1) / kSparsePageBytes + 1;
  const bool repeats_final_page = first < next_page_ && final_page_ == next_page_ - 1;
  return (next_page_ - first - (repeats_final_page ? 1 : 0)) * kStoredPageBytes;
}

void Footprint::add(const rdb::Key& key, Arguments request, WriteSizer::Growth growth) {
  for (auto* size : {&total, &partitions[partition_of(key.name)]}) {
    size->bytes += growth.bytes;
    if (growth.is_new_key) {
      ++size->keys;
      size->key_memory += key.name.size() + (is_leaderless ? kLeaderlessKeyMemory
                                                           : ordered_key_memory(key, request[0]));
    }
  }
  has_deadlines = has_deadlines || key.deadline_ms.has_value();
  largest_write = std::max(largest_write, growth.bytes);
  if (request[0] == "SET" && request[2].size() == key.info.longest &&
      growth.bytes > largest_string_bytes) {
    largest_string = key.name;
    largest_string_bytes = growth.bytes;
  }
}

std::size_t Footprint::partition_of(ByteView key) const {
  const auto count = static_cast<std::uint32_t>(partitions.size());
  return partition_at(PartitionId(0), count, slot_of(key)).value();
}

}  // namespace kvorum::app::importer
