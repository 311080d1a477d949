// Which node commands a transaction may contain, and their requests
// (node/base/session/exec_reply.h).
#pragma once

#include "commands/arguments.h"
#include "commands/commands.h"
#include "node/base/auth/authorizer.h"
#include "node/base/session/handlers.h"
#include "node/base/session/sessions.h"

namespace kvorum::node {

class QueuedNodeCommands {
 public:
  QueuedNodeCommands(Sessions& sessions, const Handlers& handlers, Authorizer& authorizer)
      : sessions_(sessions), handlers_(handlers), authorizer_(authorizer) {}

  // Adds the command to the session's transaction, unless it would have to wait or would change the
  // meaning of other commands.
  Result<void> add(Session& session, const Parsed& parsed, Args args) const;
  // For a request that replies at once.
  static Result<void> add_request(Session& session, Args args, RequestPtr request);

 private:
  // Null if the command is not allowed.
  RequestPtr make_request(const Parsed& parsed, Args args) const;

  Sessions& sessions_;
  const Handlers& handlers_;
  Authorizer& authorizer_;
};

}  // namespace kvorum::node
