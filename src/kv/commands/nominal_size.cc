#include "kv/commands/nominal_size.h"

#include <algorithm>
#include <bit>
#include <vector>

#include "kv/storage/sparse_string.h"
#include "kv/types/descriptor.h"

namespace kvorum::kv {
namespace {

// The memory layout of version 0.2.0. These values do not follow later changes of the layout.
constexpr std::size_t kNominalPointer = 8;  // also an allocation's header
constexpr std::size_t kNominalRecordHead = 24;
constexpr std::size_t kNominalSlot = 16;
constexpr std::size_t kNominalDeadline = 16;
constexpr std::size_t kNominalCollection = 304;
constexpr std::size_t kNominalChunk = 1024;
constexpr std::size_t kNominalChunkHead = 160;

// A paged string counts like a flat one, except for the pages that a sparse one omits.
std::size_t nominal_record(const Table& table, const Row& row) {
  if (const auto sparse = SparseString::of(table, &row)) {
    return row.key().size() + sparse->stored_bytes();
  }
  return row.is_paged() ? row.key().size() + table.value_bytes(row) : row.bytes();
}

std::size_t nominal_chunks(const Table& table, const Row& row) {
  const auto* const large = table.large(row);
  if (large == nullptr || row.is_paged()) {
    return 0;
  }
  const auto [bytes, metadata] = descriptor_of(row.type()).nominal_bytes(*large);
  return kNominalCollection + bytes + metadata +
         std::min(bytes / kNominalChunk + 1, large->size()) * kNominalChunkHead;
}

std::size_t nominal_allocation(std::size_t bytes) {
  if (bytes <= 1024) {
    return (bytes + kNominalPointer + 15) / 16 * 16;
  }
  const auto step = std::bit_floor(bytes) / 8;
  return (bytes + step - 1) / step * step + kNominalPointer;
}

std::size_t nominal_buckets(std::size_t keys) {
  return keys == 0 ? 0 : (std::bit_ceil(std::max<std::size_t>(keys, 2)) + 1) * kNominalPointer;
}

}  // namespace

std::size_t nominal_size(const Table& table, const Row& row) {
  return kNominalPointer + kNominalRecordHead + nominal_record(table, row) +
         nominal_chunks(table, row);
}

std::size_t nominal_size(const Table& table) {
  std::vector<const Row*> rows;
  for (std::uint64_t position = 0; position < Rows::kEnd;) {
    table.rows().next_bucket(position, rows);
  }
  std::erase_if(rows, [](const Row* row) { return row->gone(); });
  std::size_t bytes = kSlotCount * kNominalSlot;
  Slot slot;
  std::size_t keys_in_slot = 0;
  for (const auto* row : rows) {
    if (const auto next = slot_of(row->key()); next != slot) {
      bytes += nominal_buckets(std::exchange(keys_in_slot, 0));
      slot = next;
    }
    ++keys_in_slot;
    const Room room{table.deadline(*row).has_value(), row->tag() != 0};
    bytes += nominal_allocation(kNominalRecordHead + room.bytes() + nominal_record(table, *row)) +
             (room.timed ? kNominalDeadline : 0) + nominal_chunks(table, *row);
  }
  return bytes + nominal_buckets(keys_in_slot);
}

}  // namespace kvorum::kv
