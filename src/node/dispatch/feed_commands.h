// KV.FEED. CREATE, DROP and INFO become data commands, and the node answers NAMES itself.
#pragma once

#include <cstdint>

#include "commands/arguments.h"
#include "model/command.h"
#include "model/reply.h"
#include "node/base/auth/authorizer.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/session/session.h"
#include "node/features/eviction/memory_limit.h"

namespace kvorum::node {

class FeedCommands {
 public:
  FeedCommands(const Keyspaces& keyspaces, const MemoryLimit& limit, Authorizer& authorizer)
      : keyspaces_(keyspaces), limit_(limit), authorizer_(authorizer) {}

  static bool needs_replica(Args args);
  // For a request that needs_replica(). The result borrows from `args`.
  Result<Command> build(const Session& session, Args args) const;
  void reply_names(const Session& session, Args args, ReplyWriter& reply) const;

 private:
  // Checks what all subcommands have in common.
  Result<const Keyspace*> check(const Session& session, Args args) const;
  // Returns MAXBYTES. `args` begins with CREATE.
  Result<std::uint64_t> check_create(const Keyspace& keyspace, Args args) const;

  const Keyspaces& keyspaces_;
  const MemoryLimit& limit_;
  Authorizer& authorizer_;
};

}  // namespace kvorum::node
