// Combines what the nodes report about their transfers into the catch-ups of a health report.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "health/health_facts.h"

namespace kvorum::status {

inline constexpr std::size_t kMaxCatchUpKeyspaces = 8;  // per receiver and kind
inline constexpr const char* kManyKeyspaces = "*";

// The total of an unfinished transfer. It is above `done` even if the estimate was too low.
std::uint64_t unfinished_total(std::uint64_t done, std::uint64_t estimate);

// Adds up the parts that have the same receiver, kind and keyspace. If a receiver and kind have
// more than kMaxCatchUpKeyspaces keyspaces, they become one entry for kManyKeyspaces.
std::vector<CatchUpProgress> sum_catch_ups(const std::vector<CatchUpProgress>& parts);

// The unfinished catch-ups of all reporting nodes, ordered by receiver, with their remaining times.
std::vector<CatchUpProgress> list_catch_ups(const HealthFacts& facts);

// For each of the nodes that has catch-ups, a sentence with their bytes, rate and age.
std::string describe_catch_ups(const std::vector<CatchUpProgress>& catch_ups, const NodeIds& nodes);
// Empty unless one of the nodes has catch-ups, of which none makes progress.
std::optional<std::string> stalled_catch_up_remedy(const std::vector<CatchUpProgress>& catch_ups,
                                                   NodeIds nodes);

}  // namespace kvorum::status
