// How a command is divided when its keys are in several partitions or on several nodes, and how
// the replies of the parts are combined (node/base/session/combined_reply.h).
#pragma once

#include <cstdint>

#include "model/command.h"

namespace kvorum::cmd {

enum class Combine : std::uint8_t {
  kFirst,   // all parts reply alike
  kRandom,  // one of the replies that are not nil
  kSum,
  kHexSum,       // of digests
  kConcatenate,  // arrays
  kInKeyOrder,   // arrays with one element for each key
  kPages,        // of KV.RANGE, up to their lowest cursor (node/base/session/range_read.h)
};

struct Partitioning {
  Combine combine = Combine::kFirst;
  std::uint8_t key_stride = 0;  // arguments per key, if the keys are independent of one another
  Op single_key = Op::kNoop;    // what a leaderless keyspace runs for each key

  bool operator==(const Partitioning&) const = default;
};

}  // namespace kvorum::cmd
