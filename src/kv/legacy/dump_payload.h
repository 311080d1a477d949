// The DUMP payload of cluster version 5 and below: the type, the value as kvorum packs it, "kv1"
// and a checksum. Old log entries still produce it, and RESTORE always accepts it.
#pragma once

#include <optional>

#include "kv/storage/table.h"

namespace kvorum::kv::legacy {

// The format knows only the types that version 5 had.
constexpr bool has_payload(Type type) { return type < Type::kStream; }

Bytes make_payload(const Table& table, const Row& row);

// Returns the type byte and the value. Empty if this is not an intact payload of this format.
std::optional<ByteView> open_payload(ByteView payload);
// Empty if the elements are malformed.
std::optional<Packed> read_collection(Type type, ByteView bytes);

}  // namespace kvorum::kv::legacy
