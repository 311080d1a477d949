// Runs that are made for one rare situation each. Options that are drawn one by one meet such a
// situation once in hundreds of seeds; its corner meets it in most runs.
#pragma once

#include <cstdint>
#include <optional>

#include "sim/options.h"

namespace kvorum::sim {

// Every fourth seed has one, and they take turns.
std::optional<Options> corner_of(std::uint64_t seed);

}  // namespace kvorum::sim
