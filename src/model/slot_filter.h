// Reads of many keys that concern only one hash slot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/command.h"

namespace kvorum {

// The slot of all keys that match a glob pattern, if a hash tag precedes its first wildcard.
std::optional<Slot> slot_of_pattern(ByteView pattern);
std::optional<Slot> slot_of_prefix(ByteView prefix);

// CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT are kDbSize and kKeys with number = the slot + 1, and
// number2 = the maximum number of keys.
Command count_keys_in(Slot slot);
Command list_keys_in(Slot slot, std::int64_t max_keys);
// The slot of one of these two.
std::optional<Slot> queried_slot(const Command& command);
// SIZE_MAX unless the command comes from list_keys_in().
std::size_t max_listed_keys(const Command& command);

// The slot of one of these two, of the pattern of KEYS or SCAN, or of KV.RANGE's prefix.
std::optional<Slot> slot_filter_of(const Command& command);

}  // namespace kvorum
