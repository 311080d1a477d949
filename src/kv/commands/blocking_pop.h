// The arguments of BLPOP, BRPOP, BLMPOP, BLMOVE, BRPOPLPUSH, BZPOPMIN, BZPOPMAX and BZMPOP.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/error.h"
#include "model/command.h"

namespace kvorum::kv {

struct BlockingPop {
  enum class Form : std::uint8_t { kOne, kMany, kMove };

  Form form = Form::kOne;
  bool sorted = false;  // pops from sorted sets, else from lists
  bool front = false;   // LEFT or MIN
  // The arguments that name the keys to pop from.
  std::size_t first_key = 0;
  std::size_t keys = 1;
  std::size_t count = 1;
  std::int64_t timeout_ms = 0;  // 0: none
};

// The command must have a valid arity.
Result<BlockingPop> parse_blocking_pop(const Command& command);

}  // namespace kvorum::kv
