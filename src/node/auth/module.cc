#include "node/auth/module.h"

#include <functional>
#include <memory>

#include "node/auth/login_request.h"
#include "node/auth/users_change.h"
#include "node/commands/arguments.h"
#include "node/commands/commands.h"
#include "node/session/request.h"

namespace kvorum::node {

AuthModule::AuthModule(const Deps& deps)
    : users(deps.runtime, deps.cluster.metadata, deps.meta, deps.cluster.bootstrap,
            deps.cluster.version),
      quotas(deps.runtime, deps.sessions),
      logins({deps.runtime, deps.sessions, deps.pipeline, users, quotas, denials}),
      authorizer({deps.runtime, deps.cluster.metadata, deps.cluster.health, deps.cluster.version,
                  users, quotas, denials, deps.sessions}),
      acl(deps.runtime, users, denials, authorizer) {
  auto& handlers = deps.handlers;
  for (const auto handler : {Handler::kAuth, Handler::kHello}) {
    handlers.on_request(
        handler,
        [this, &runtime = deps.runtime, &sessions = deps.sessions](Args args) -> RequestPtr {
          return std::make_unique<LoginRequest>(runtime, sessions, users, logins, args);
        });
  }
  handlers.on_request(Handler::kAcl,
                      [this, &changes = deps.cluster.changes,
                       &version = deps.cluster.version](Args args) -> RequestPtr {
                        return is_users_change(Handler::kAcl, args)
                                   ? std::make_unique<UsersChange>(changes, version, users, args)
                                   : nullptr;
                      });
  handlers.on_reply(Handler::kAcl, std::bind_front(&AclCommand::run, &acl));
}

}  // namespace kvorum::node
