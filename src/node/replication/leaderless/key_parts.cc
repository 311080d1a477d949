#include "node/replication/leaderless/key_parts.h"

#include <algorithm>

#include "kv/base/kept_reply.h"
#include "node/base/session/combined_reply.h"

namespace kvorum::node {

void reply_from_replica(ByteView recorded, ReplyWriter& reply) {
  if (recorded.empty() || !kv::replay(recorded, reply)) {
    reply.error({ErrorCode::kUnknown, "the replica's reply is malformed"});
  }
}

void reply_from_parts(Op op, std::span<const ByteView> parts, ReplyWriter& reply) {
  if (cmd::spec_of(op).partitioning.combine == cmd::Combine::kInKeyOrder) {
    reply.array(parts.size());
    for (const auto part : parts) {
      // MGET has no error for a wrong type.
      kv::is_recorded_error(part) ? reply.nil() : reply_from_replica(part, reply);
    }
    return;
  }
  const auto error = std::ranges::find_if(parts, kv::is_recorded_error);
  if (error != parts.end()) {
    reply_from_replica(*error, reply);
  } else if (!combine_replies(op, parts, reply)) {
    reply_from_replica({}, reply);
  }
}

}  // namespace kvorum::node
