// Takes the place of an applied write whose reply is long, and writes that reply in parts as the
// client reads it.
#pragma once

#include <algorithm>
#include <utility>

#include "kv/kept_reply.h"
#include "node/ordered/read_task.h"
#include "node/runtime.h"
#include "node/session/request.h"
#include "node/session/sessions.h"

namespace kvorum::node {

class StreamedReply final : public DataRequest {
 public:
  // The session already has the write's receipt.
  StreamedReply(Runtime& runtime, Sessions& sessions, const Terms& terms, SharedBytes recorded)
      : DataRequest(Kind::kStreamedReply, Access::kWrite, terms),
        runtime_(runtime),
        sessions_(sessions),
        recorded_(std::move(recorded)) {
    partition = terms.partition;
  }

  bool is_streaming() const override { return true; }
  // Blocked readers may share one reply.
  std::size_t held_bytes() const override {
    return recorded_->capacity() / static_cast<std::size_t>(recorded_.use_count());
  }

  bool ready(Session& session) override {
    if (unsent_.empty() || !sessions_.has_room(session) ||
        !sessions_.has_memory(session, std::min(unsent_.size(), kReplyPartBytes))) {
      return unsent_.empty();
    }
    unsent_ = kv::replay_some(unsent_, kReplyPartBytes, sessions_.reply(session));
    if (!unsent_.empty()) {
      runtime_.yield(session.id);
    }
    return unsent_.empty();
  }

  void reply(Session& session) override {
    auto& writer = sessions_.reply(session);
    kv::replay_own(unsent_, writer);
    if (terms_.with_receipt) {
      sessions_.reply_receipt(session.receipt, writer);
    }
  }

 private:
  Runtime& runtime_;
  Sessions& sessions_;
  SharedBytes recorded_;
  ByteView unsent_ = *recorded_;
};

}  // namespace kvorum::node
