// Takes the place of an applied write whose reply is long, and writes that reply in parts as the
// client reads it.
#pragma once

#include <algorithm>
#include <utility>

#include "kv/base/kept_reply.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/sessions.h"
#include "node/replication/ordered/reads/read_task.h"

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
    if (is_sent() || !sessions_.has_room(session) ||
        !sessions_.has_memory(session, std::min(unsent_.remaining_bytes(), kReplyPartBytes))) {
      return is_sent();
    }
    unsent_.write_part(kReplyPartBytes, sessions_.reply(session));
    if (!is_sent()) {
      runtime_.yield(session.id);
    }
    return is_sent();
  }

  void reply(Session& session) override {
    auto& writer = sessions_.reply(session);
    unsent_.write_rest(writer);
    if (terms_.with_receipt) {
      sessions_.reply_receipt(session.receipt, writer);
    }
  }

 private:
  bool is_sent() const { return unsent_.remaining_bytes() == 0; }

  Runtime& runtime_;
  Sessions& sessions_;
  SharedBytes recorded_;
  kv::PartialReplay unsent_{*recorded_};
};

}  // namespace kvorum::node
