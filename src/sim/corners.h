// Runs that are made for one rare situation each. Options that are drawn one by one meet such a
// situation once in hundreds of seeds; its corner meets it in most runs.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "sim/engine/options.h"

namespace kvorum::sim {

// Every fourth seed has one, and they take turns.
std::optional<Options> corner_of(std::uint64_t seed);
// For `--set corner=NAME`.
std::optional<Options> corner_named(std::string_view name, std::uint64_t seed);

}  // namespace kvorum::sim
