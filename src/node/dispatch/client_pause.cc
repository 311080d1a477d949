#include "node/dispatch/client_pause.h"

#include <algorithm>
#include <chrono>

#include "base/ascii.h"
#include "kv/number.h"
#include "node/session/handlers.h"

namespace kvorum::node {
namespace {

constexpr std::chrono::milliseconds kLongestPause = std::chrono::years(1);

// Health checks and CLIENT UNPAUSE have to work during a pause.
bool is_exempt_from_pause(const CommandSpec& spec, Args args) {
  return spec.handler == Handler::kKvReady || spec.handler == Handler::kKvStatus ||
         (spec.handler == Handler::kClient && args.size() > 1 && same_word(args[1], "UNPAUSE"));
}

}  // namespace

void ClientPause::begin(Args args, ReplyWriter& reply) {
  const bool all = args.size() == 1 || same_word(args[1], "ALL");
  if (!all && !same_word(args[1], "WRITE")) {
    return refuse(reply, "CLIENT PAUSE mode must be WRITE or ALL");
  }
  const auto ms = kv::parse_integer(args[0]);
  if (!ms || *ms < 0) {
    return refuse(reply, ms ? "timeout is negative" : "timeout is not an integer or out of range");
  }
  const auto until = runtime_.now().mono + std::min(std::chrono::milliseconds(*ms), kLongestPause);
  all_ = all_ || all;
  until_.set(is_on() ? std::max<Instant>(until_.at(), until) : until);
  reply.status("OK");
}

void ClientPause::end() {
  until_.cancel();
  all_ = false;
  gate_.wake_if_open();
}

RequestPtr ClientPause::admit(const Session& session, const CommandSpec& spec, Args args) {
  const bool writes = spec.has(cmd::kWrite) || spec.acl.starts_with("@write") ||
                      (spec.has(cmd::kRunsScript) && !spec.has(cmd::kReadOnly)) ||
                      (spec.handler == Handler::kExec && session.transaction.writes);
  if (!writes && (!all_ || is_exempt_from_pause(spec, args))) {
    return nullptr;
  }
  return gate_.hold(args);
}

}  // namespace kvorum::node
