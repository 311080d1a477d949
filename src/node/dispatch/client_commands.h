// CLIENT and RESET.
#pragma once

#include "commands/arguments.h"
#include "commands/permitted_databases.h"
#include "model/reply.h"
#include "node/base/auth/logins.h"
#include "node/base/auth/user_store.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"
#include "node/features/admission/client_pause.h"

namespace kvorum::node {

class ClientCommands {
 public:
  ClientCommands(Runtime& runtime, Sessions& sessions, UserStore& users, Logins& logins,
                 ClientPause& pause, const Keyspaces& keyspaces)
      : runtime_(runtime),
        sessions_(sessions),
        users_(users),
        logins_(logins),
        pause_(pause),
        keyspaces_(keyspaces) {}
  void bind(Handlers& handlers);
  void on_maint_notifications(Handlers::Reply handler) { maintenance_ = std::move(handler); }

 private:
  void reset(Session& session, Args, ReplyWriter& reply);
  void client(Session& session, Args args, ReplyWriter& reply);
  // CLIENT LIST [filter value ...], for the connections of this node.
  void list(const Session& session, Args args, ReplyWriter& reply) const;
  // CLIENT KILL ip:port | filter value ...: of this node's.
  void kill(const Session& session, Args args, ReplyWriter& reply);
  // CLIENT UNBLOCK client-id [TIMEOUT|ERROR]
  void unblock(const Session& session, Args args, ReplyWriter& reply) const;
  bool reaches(const PermittedDatabases& permitted, const Session& target) const;

  Runtime& runtime_;
  Sessions& sessions_;
  UserStore& users_;
  Logins& logins_;
  ClientPause& pause_;
  const Keyspaces& keyspaces_;
  Handlers::Reply maintenance_;
};

}  // namespace kvorum::node
