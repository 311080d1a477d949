// Command-line flags whose value is a duration or a size.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/units.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace kvorum::app {

// For the time limits of `bench`, `run` and `sim`.
inline constexpr DurationRules kTimeLimitRules{.bare_unit = 1s, .min = 1ms, .max = 1'000'000s};

// These call `store` when the command line is read. An invalid value is a usage error.
CLI::Option* add_duration_flag(CLI::App* command, const std::string& name,
                               const DurationRules& rules, std::function<void(Duration)> store,
                               const std::string& help);
CLI::Option* add_size_flag(CLI::App* command, const std::string& name, const SizeRules& rules,
                           std::function<void(std::uint64_t)> store, const std::string& help);

// Adds --memory-budget. `bytes` must outlive `command`.
void add_memory_budget(CLI::App* command, std::optional<std::uint64_t>& bytes);

// Adds --unit, for the numbers in a delay file. `unit` must outlive `command`.
CLI::Option* add_delay_unit(CLI::App* command, std::optional<Duration>& unit);

// Rewrites an integer in C notation (0x10, 010) in decimal, and leaves other text unchanged. It is
// a transformer for size flags that were released as plain integers, which CLI11 reads that way.
std::string c_integer_to_decimal(const std::string& text);

}  // namespace kvorum::app
