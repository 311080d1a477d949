// The commands that choose or report consistency: KV.LEVEL, KV.SESSION, KV.RECEIPT, KV.WHERE.
#pragma once

#include "model/reply.h"
#include "node/cluster/keyspaces.h"
#include "node/cluster/membership.h"
#include "node/commands/arguments.h"
#include "node/dispatch/levels.h"
#include "node/leaderless/session_tokens.h"
#include "node/ordered/group_directory.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"
#include "node/session/handlers.h"
#include "node/session/session.h"

namespace kvorum::node {

class ConsistencyCommands {
 public:
  struct Deps {
    Runtime& runtime;
    Membership& membership;
    const Keyspaces& keyspaces;
    const Metadata& metadata;
    Partitions& partitions;
    const GroupDirectory& groups;
    const SessionTokens& tokens;
    const Levels& levels;
  };

  explicit ConsistencyCommands(const Deps& deps) : deps_(deps) {}
  void bind(Handlers& handlers);

 private:
  // KV.LEVEL | KV.LEVEL default | KV.LEVEL <level> | KV.LEVEL [read <level>] [write <level>]
  void set_level(Session& session, Args args, ReplyWriter& reply);
  void session_token(Session& session, Args args, ReplyWriter& reply);
  void where(const Session& session, Args args, ReplyWriter& reply);

  Deps deps_;
};

}  // namespace kvorum::node
