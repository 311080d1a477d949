// Durations and sizes as text: the syntax of all flags, settings and commands
// (docs/reference/units.md).
#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"

namespace kvorum {

// About 127 years. The sum of two such durations does not overflow.
inline constexpr Duration kMaxDuration = 4'000'000'000s;

struct DurationRules {
  // The unit of a number that has none. Zero: a unit is required.
  Duration bare_unit{};
  // The value must be a multiple of this. Zero: it is rounded down to whole nanoseconds.
  Duration resolution{};
  Duration min{};
  Duration max = kMaxDuration;
};

struct SizeRules {
  std::uint64_t min = 0;
  std::uint64_t max = INT64_MAX;
  // Drops a fraction of a byte, which is otherwise an error.
  bool round_down = false;
  // As in Redis, a unit of one letter is a power of 1000: 1k is 1000 bytes, and 1kb is 1024.
  bool redis_units = false;
};

// Parses "500ms", "1.5s" or "2m". The error quotes the text, and says what is wrong with it.
Result<Duration> parse_duration(ByteView text, const DurationRules& rules = {});

// Parses "4096", "512mb" or "1.5GiB" as a number of bytes. Errors are as above.
Result<std::uint64_t> parse_size(ByteView text, const SizeRules& rules = {});

// A whole number of s, ms, us or ns, whichever is the largest that fits.
std::string format_duration(Duration duration);

}  // namespace kvorum
