// The commands that choose or report consistency: KV.LEVEL, KV.SESSION, KV.RECEIPT, KV.WHERE.
#pragma once

#include "commands/arguments.h"
#include "model/reply.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/handlers.h"
#include "node/base/session/session.h"
#include "node/dispatch/levels.h"
#include "node/replication/leaderless/session_tokens.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class ConsistencyCommands {
 public:
  struct Deps {
    Runtime& runtime;
    const ClusterModule& cluster;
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
