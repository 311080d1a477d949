#include "node/leaderless/key_parts.h"

#include <algorithm>

#include "kv/kept_reply.h"

namespace kvorum::node {

void reply_from_replica(ByteView recorded, ReplyWriter& reply) {
  if (recorded.empty() || !kv::replay(recorded, reply)) {
    reply.error({ErrorCode::kUnknown, "the replica's reply is malformed"});
  }
}

void reply_from_parts(Op op, std::span<const ByteView> parts, ReplyWriter& reply) {
  if (op == Op::kMGet) {
    reply.array(parts.size());
    for (const auto part : parts) {
      // MGET has no error for a wrong type.
      kv::is_recorded_error(part) ? reply.nil() : reply_from_replica(part, reply);
    }
    return;
  }
  const auto error = std::ranges::find_if(parts, kv::is_recorded_error);
  if (error != parts.end() || (op != Op::kDel && op != Op::kExists)) {
    return reply_from_replica(error != parts.end() ? *error : parts.front(), reply);
  }
  Bytes found;
  kv::ReplyRecorder(found).integer(1);
  reply.integer(std::ranges::count(parts, found));
}

}  // namespace kvorum::node
