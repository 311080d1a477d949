#include "node/dispatch/script_redirects.h"

#include <cstdint>
#include <memory>
#include <utility>

#include "kv/evaluation/effects.h"
#include "node/commands/arguments.h"
#include "node/session/transaction.h"
#include "node/version.h"

namespace kvorum::node {
namespace {

// A transaction qualifies only if it neither names nor watches any key.
bool is_keyless_script(const Command& command) {
  return is_once(command.op) ? is_keyless_script(decoded(command.args[0]))
                             : kv::holds_script(command) && !slot_of_any_key(command);
}

}  // namespace

void ScriptRedirects::mark_if_keyless(const Session& session, Command& command,
                                      Request& routed) const {
  if ((routed.partition || routed.is_forwarded()) && deps_.keyspaces.of(session)->partitions > 1 &&
      session.door != Door::kCluster && deps_.version.allows(kScriptRedirectsSince) &&
      is_keyless_script(command)) {
    command.flags |= kMayRedirect;
    routed.may_redirect = true;
  }
}

Result<RequestPtr> ScriptRedirects::follow(const Session& session,
                                           const Request& redirected) const {
  const auto* keyspace = deps_.keyspaces.of(session);
  if (keyspace == nullptr || !keyspace->has(redirected.receipt().partition)) {
    return tl::unexpected(deps_.keyspaces.missing());
  }

  auto terms = static_cast<const DataRequest&>(redirected).terms();

  auto command = decoded(redirected.saved_command);
  if (redirected.redirect) {
    terms.partition = keyspace->partition_of(*redirected.redirect);
    command.flags &= ~std::uint32_t{kMayRedirect};
  }
  auto routed = command.op == Op::kWatch || covers_everything(command.op)
                    ? deps_.router.route_at_level(session, *keyspace, command, terms)
                    : deps_.router.route_in(session, *keyspace, command, terms);
  return std::move(routed).map([&](RequestPtr&& request) {
    request->may_redirect = command.has(kMayRedirect);
    if (redirected.may_redirect) {
      request->timeout = redirected.timeout;
    }
    if (redirected.reads != nullptr) {
      request->reads = std::make_unique<Request::Reads>(*redirected.reads);
    }
    deps_.memory_limit.on_dispatched(command, *request);
    deps_.router.attach_script(session, command, *request);
    encode(command, request->saved_command);
    return std::move(request);
  });
}

}  // namespace kvorum::node
