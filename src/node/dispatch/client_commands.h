// CLIENT and RESET.
#pragma once

#include "model/reply.h"
#include "node/admission/client_pause.h"
#include "node/auth/logins.h"
#include "node/auth/user_store.h"
#include "node/cluster/keyspaces.h"
#include "node/commands/arguments.h"
#include "node/commands/permitted_databases.h"
#include "node/runtime.h"
#include "node/session/handlers.h"
#include "node/session/session.h"
#include "node/session/sessions.h"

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
