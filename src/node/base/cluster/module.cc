#include "node/base/cluster/module.h"

#include <bit>
#include <memory>

#include "base/ascii.h"
#include "commands/arguments.h"
#include "commands/commands.h"
#include "node/base/cluster/limit_settings.h"
#include "node/base/cluster/peer_request.h"
#include "node/base/session/request.h"

namespace kvorum::node {
namespace {

// Rotated, because after a recovery Membership::token_id() includes the same number.
ClusterId bootstrap_token_id(const ClusterModule& cluster) {
  return ClusterId(cluster.membership.token_id().value() ^
                   std::rotl(cluster.bootstrap.formation().value(), 1));
}

}  // namespace

ClusterId ClusterModule::token_id() const {
  return version.allows(kBootstrapTokensSince) ? bootstrap_token_id(*this) : membership.token_id();
}

bool ClusterModule::accepts_token(ClusterId id) const {
  return id == bootstrap_token_id(*this) || id == membership.token_id() || !bootstrap.formation();
}

ClusterModule::ClusterModule(const Deps& deps)
    : membership(deps.runtime.options()),
      peer_health(deps.runtime, membership),
      clock(deps.runtime, metadata, deps.meta),
      bootstrap(deps.runtime, membership, metadata, deps.meta),
      health(deps.runtime, membership, metadata, deps.meta, bootstrap, peer_health),
      version(deps.runtime, membership, metadata, deps.meta, bootstrap),
      registration(deps.runtime, membership, metadata, deps.meta, bootstrap),
      bootstrap_settings(deps.runtime, metadata, deps.meta),
      queries(deps.runtime.random().next()),
      faults(deps.runtime, membership),
      changes{deps.runtime, deps.sessions, membership, metadata, deps.meta, health, queries},
      settings(changes),
      value_limit(deps.runtime.options(), settings),
      keyspaces(membership, metadata, health, version, changes) {
  define_client_limit(settings, deps.sessions.memory(), deps.runtime.options().memory_budget);
  deps.sessions.set_token_id([this] { return token_id(); });
  auto& handlers = deps.handlers;
  keyspaces.bind(handlers);
  handlers.on_request(
      Handler::kKvSend,
      [this, &runtime = deps.runtime, &sessions = deps.sessions](Args args) -> RequestPtr {
        return std::make_unique<SendRequest>(runtime, sessions, membership, queries, args);
      });
  handlers.on_request(
      Handler::kKvFault,
      [this, &runtime = deps.runtime, &sessions = deps.sessions](Args args) -> RequestPtr {
        if (runtime.options().faults && same_word(args[1], "CORRUPT")) {
          return nullptr;  // ordered/ replies
        }
        return std::make_unique<FaultRequest>(runtime, sessions, faults, args);
      });
}

}  // namespace kvorum::node
