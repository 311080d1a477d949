#include "node/base/session/immediate.h"

#include "base/check.h"
#include "kv/base/kept_reply.h"
#include "model/levels/level.h"

namespace kvorum::node {

void Refusal::reply(Session& session) {
  sessions_.reply(session).error(error_);
  session.receipt = Receipt{};
  if (close_) {
    sessions_.connections().close_after_replies(session.id);
  }
}

void RecordedReply::reply(Session& session) { kv::replay_own(recorded_, sessions_.reply(session)); }

void Deferred::reply(Session&) {
  CHECK(false, "a deferred request is parsed before it reaches the front");
}

}  // namespace kvorum::node
