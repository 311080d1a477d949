// Combines the replies to the parts of a command, as its row says (model/commands/partitioning.h).
#pragma once

#include <cstdint>
#include <span>

#include "model/command.h"
#include "model/reply.h"

namespace kvorum::node {

// `parts` are recorded replies, each one value and no error. Without any, the reply is that of an
// empty keyspace. If one is malformed, it writes nothing and returns false.
bool combine_replies(Op op, std::span<const ByteView> parts, ReplyWriter& reply,
                     std::uint64_t random = 0);

}  // namespace kvorum::node
