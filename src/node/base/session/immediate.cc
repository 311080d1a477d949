#include "node/base/session/immediate.h"

#include "base/check.h"
#include "model/levels/level.h"

namespace kvorum::node {

void Refusal::reply(Session& session) {
  sessions_.reply(session).error(error_);
  session.receipt = Receipt{};
  if (close_) {
    sessions_.connections().close_after_replies(session.id);
  }
}

void Deferred::reply(Session&) {
  CHECK(false, "a deferred request is parsed before it reaches the front");
}

}  // namespace kvorum::node
