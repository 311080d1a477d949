// The operation that a violation is blamed on.
#pragma once

#include <cstdint>
#include <optional>

#include "check/history.h"
#include "check/verdict.h"

namespace kvorum::check {

// Of the results in the core that the longest valid order leaves out, the one that came first.
// Empty if the verdict has no such order.
std::optional<std::uint32_t> first_unplaced(const History& history, const Verdict& verdict);

}  // namespace kvorum::check
