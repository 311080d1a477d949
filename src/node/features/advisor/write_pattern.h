// Tells a cache from tokens and read-modify-write cycles. In a cache, every write follows a miss.
// The miss and the write may reach different nodes, and be sampled or not, so it compares the
// cluster's totals of both.
#pragma once

#include <cstdint>

#include "node/features/advisor/observations.h"

namespace kvorum::node {

struct WritePattern {
  bool has_tokens = false;     // keys that are written without a miss, and needed at once
  std::uint64_t rewrites = 0;  // also across connections
  bool is_unknown = false;     // the samples could have missed either
};

WritePattern write_pattern(const PrefixCounts& counts, const Observations::Gaps& gaps);

}  // namespace kvorum::node
