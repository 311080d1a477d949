// Checks the rules of lifetimes (docs/internals/merging.md#lifetimes) on what replicas have shown.
#pragma once

#include <optional>

#include "sim/loads/merge/merge_history.h"

namespace kvorum::sim {

std::optional<Violation> check_lifetimes(const MergeHistory& key);

}  // namespace kvorum::sim
