// AUTH and HELLO. They wait if earlier logins from the same address failed.
#pragma once

#include "commands/arguments.h"
#include "model/command.h"
#include "model/reply.h"
#include "node/base/auth/logins.h"
#include "node/base/auth/user_store.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

class LoginRequest final : public Request {
 public:
  LoginRequest(Runtime& runtime, Sessions& sessions, const UserStore& users, Logins& logins,
               Args args)
      : runtime_(runtime),
        sessions_(sessions),
        users_(users),
        logins_(logins),
        words_(pack(args)) {}

  Result<void> start(Session& session, const Command&) override;
  bool ready(Session&) override { return due_ <= runtime_.now().mono; }
  void reply(Session& session) override;

 private:
  // AUTH [user] password
  void authenticate(Session& session, Args args, ReplyWriter& reply);
  // HELLO [2|3] [AUTH user password] [SETNAME name]
  void hello(Session& session, Args args, ReplyWriter& reply);

  Runtime& runtime_;
  Sessions& sessions_;
  const UserStore& users_;
  Logins& logins_;
  Bytes words_;  // packed
  Instant due_;
};

}  // namespace kvorum::node
