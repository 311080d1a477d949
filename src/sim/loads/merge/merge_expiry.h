// Checks the expiry times that the replicas of a mergeable key have shown.
#pragma once

#include <optional>

#include "sim/loads/merge/merge_history.h"

namespace kvorum::sim {

// It compares each observation with the states that the writes had left on their own replicas.
std::optional<Violation> check_expiry_times(const MergeHistory& key);

}  // namespace kvorum::sim
