// The subcommands of ACL that change no user.
#pragma once

#include "commands/arguments.h"
#include "model/reply.h"
#include "node/base/auth/authorizer.h"
#include "node/base/auth/denial_log.h"
#include "node/base/auth/user_store.h"
#include "node/base/runtime.h"
#include "node/base/session/session.h"

namespace kvorum::node {

class AclCommand {
 public:
  AclCommand(Runtime& runtime, UserStore& users, DenialLog& denials, Authorizer& authorizer)
      : runtime_(runtime), users_(users), denials_(denials), authorizer_(authorizer) {}

  void run(const Session& session, Args args, ReplyWriter& reply);

 private:
  void dry_run(const Session& session, Args args, ReplyWriter& reply) const;
  void denial_log(Args args, ReplyWriter& reply);

  Runtime& runtime_;
  UserStore& users_;
  DenialLog& denials_;
  Authorizer& authorizer_;
};

}  // namespace kvorum::node
