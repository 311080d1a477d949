// Memory sizes computed from the logical contents alone: about what a node uses after it has loaded
// everything. Real memory use differs between replicas, so no logged command may depend on it.
// Scripts observe these sizes, which makes the formulas part of the log format.
#pragma once

#include <cstddef>

#include "kv/storage/table.h"

namespace kvorum::kv {

// What MEMORY USAGE reports.
std::size_t nominal_size(const Table& table, const Row& row);
// What KEYS and SCAN in a script are charged for. Takes O(keys).
std::size_t nominal_size(const Table& table);

}  // namespace kvorum::kv
