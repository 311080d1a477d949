// Stale reads of counters and sets in a keyspace with conflict=merge. No single write made the
// value that such a read returns.
#pragma once

#include <optional>
#include <vector>

#include "check/history.h"
#include "lab/analysis/read_age.h"

namespace kvorum::lab {

// Replaces the ages of the reads of those keys that only grow: by adds, or by positive increments.
// `ages` has one item for each operation.
void set_merged_ages(const check::History& history, std::vector<std::optional<ReadAge>>& ages);

}  // namespace kvorum::lab
