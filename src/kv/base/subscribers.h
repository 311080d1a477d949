// What PUBLISH and PUBSUB ask the node when they run in a transaction or a script.
#pragma once

#include <cstdint>
#include <span>

#include "model/reply.h"

namespace kvorum::kv {

// The answers differ between nodes, so they must never reach replicated state.
class Subscribers {
 public:
  virtual ~Subscribers() = default;
  virtual std::int64_t count(ByteView channel, bool sharded) const = 0;
  // `args` begin with the subcommand of PUBSUB.
  virtual void describe(std::span<const ByteView> args, ReplyWriter& reply) const = 0;
};

}  // namespace kvorum::kv
