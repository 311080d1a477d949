// The arguments of BLPOP, BRPOP, BLMPOP, BLMOVE, BRPOPLPUSH, BZPOPMIN, BZPOPMAX and BZMPOP,
// and the rule for pipelining them.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/error.h"
#include "model/command.h"

namespace kvorum::kv {

class Table;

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

// Decides which commands of one run take effect. A pop with kFollowsPop is skipped, and replies
// nil, unless the command right before it in the run was a blocking pop that ran and found a key.
// So once a pop of a chain has replied nil, all later ones do.
class PopChain {
 public:
  // Call it for each command in order, right before the command would run.
  bool admit(const Command& command, const Table& table) {
    const bool runs = !command.has(kFollowsPop) || is_open_;
    is_open_ = runs && command.op == Op::kCall && finds_key(command, table);
    return runs;
  }

 private:
  // Whether it is a blocking pop that returns elements or an error.
  static bool finds_key(const Command& call, const Table& table);

  bool is_open_ = false;
};

}  // namespace kvorum::kv
