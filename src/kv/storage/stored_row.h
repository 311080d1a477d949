// A key's record in the store. kv/machine/durable.cc describes the layout.
#pragma once

#include <cstddef>
#include <optional>

#include "kv/storage/table.h"

namespace kvorum::kv {

// In the store, this byte and the slot precede the key.
inline constexpr char kRowType = 'r';
inline constexpr std::size_t kRowKeyHead = 3;
// These bytes precede the ids of clients.
inline constexpr char kNodeClientType = 'c';
inline constexpr char kOnceClientType = 'o';

// Borrows the bytes. Empty if they are malformed.
// What precedes a client's key in its record's key, and its value in the record's value.
Bytes stored_slot_key(Slot slot);
Bytes stored_head(const Row& row, std::optional<WallMs> deadline);

std::optional<StoredRow> decode_row(ByteView bytes);

}  // namespace kvorum::kv
