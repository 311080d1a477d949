#include "node/features/admission/client_pause.h"

#include <algorithm>
#include <chrono>

#include "base/ascii.h"
#include "kv/base/number.h"
#include "kv/commands/scripts.h"
#include "model/calls.h"
#include "model/transaction.h"
#include "node/base/session/handlers.h"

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
  may_hold_ = true;
  reply.status("OK");
}

void ClientPause::end() {
  until_.cancel();
  all_ = false;
  may_hold_ = hold_ != nullptr;
  gate_.wake_if_open();
}

bool ClientPause::may_write(const Session& session, const CommandSpec& spec, Args args) const {
  const auto& catalog = partitions_.machine().scripts();
  if (spec.handler == Handler::kExec) {
    const auto only_reads = [&catalog](const Command& one) {
      return !is_write(one.op) ||
             (is_script(one) && catalog.is_declared_read_only(cmd::spec_of(one), one.args[0]));
    };
    return !each_command({.op = Op::kExec, .args = {"", session.transaction.commands}}, only_reads);
  }
  if (spec.has(cmd::kRunsScript)) {
    return !spec.has(cmd::kReadOnly) &&
           !catalog.is_declared_read_only(spec, Invocation(args).innermost().args[1]);
  }
  // Redis also holds PFCOUNT, because it may store its result there.
  return spec.name == "pfcount" || spec.has(cmd::kWrite) || spec.acl.starts_with("@write");
}

RequestPtr ClientPause::admit(const Session& session, const CommandSpec& spec, Args args) {
  if (!is_on() ||
      (!may_write(session, spec, args) && (!all_ || is_exempt_from_pause(spec, args)))) {
    return nullptr;
  }
  return gate_.hold(args);
}

}  // namespace kvorum::node
