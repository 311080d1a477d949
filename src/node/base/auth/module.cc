#include "node/base/auth/module.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <vector>

#include "commands/arguments.h"
#include "commands/commands.h"
#include "node/base/auth/login_request.h"
#include "node/base/auth/users_change.h"
#include "node/base/session/request.h"

namespace kvorum::node {
namespace {

// KV.READABLE. A key that the user may not read is not a denial, and stays out of the ACL log.
void reply_readable_keys(const Session& session, const Authorizer& authorizer, Args args,
                         ReplyWriter& reply) {
  std::vector<ByteView> readable;
  for (const auto key : args.subspan(1)) {
    if (authorizer.may_read(session, key)) {
      readable.push_back(key);
    }
  }
  reply.array(readable.size());
  for (const auto key : readable) {
    reply.bulk(key);
  }
}

bool is_named_by_rule(const access::Users& users, KeyspaceId id) {
  return std::ranges::any_of(users.all, [id](const auto& named) {
    return std::ranges::any_of(named.second.selectors, [id](const access::Selector& selector) {
      return selector.databases.numbers.contains(id.value());
    });
  });
}

}  // namespace

AuthModule::AuthModule(const Deps& deps)
    : users(deps.runtime, deps.cluster.metadata, deps.meta, deps.cluster.bootstrap),
      peers(deps.runtime, deps.cluster, deps.meta, users),
      quotas(deps.runtime, deps.sessions),
      logins({deps.runtime, deps.sessions, deps.pipeline, users, quotas, denials}),
      authorizer({deps.runtime, deps.cluster.metadata, deps.cluster.health, users, quotas, denials,
                  deps.sessions}),
      acl(deps.runtime, users, denials, authorizer) {
  deps.cluster.keyspaces.reserve_numbers(
      [this](KeyspaceId id) { return is_named_by_rule(users.directory().applied(), id); });
  auto& handlers = deps.handlers;
  for (const auto handler : {Handler::kAuth, Handler::kHello}) {
    handlers.on_request(
        handler,
        [this, &runtime = deps.runtime, &sessions = deps.sessions](Args args) -> RequestPtr {
          return std::make_unique<LoginRequest>(runtime, sessions, users, logins, args);
        });
  }
  handlers.on_request(Handler::kAcl,
                      [this, &changes = deps.cluster.changes](Args args) -> RequestPtr {
                        return is_users_change(Handler::kAcl, args)
                                   ? std::make_unique<UsersChange>(changes, users, args)
                                   : nullptr;
                      });
  handlers.on_reply(Handler::kKvReadable, [this](Session& session, Args args, ReplyWriter& reply) {
    reply_readable_keys(session, authorizer, args, reply);
  });
  handlers.on_reply(Handler::kAcl, std::bind_front(&AclCommand::run, &acl));
}

std::vector<std::string> AuthModule::warnings() const {
  auto all = users.warnings();
  std::ranges::move(peers.warnings(), std::back_inserter(all));
  return all;
}

}  // namespace kvorum::node
