// Builds the command that a client's arguments stand for, as the log will hold it.
#pragma once

#include "commands/arguments.h"
#include "commands/commands.h"
#include "model/command.h"
#include "node/base/auth/authorizer.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/cluster/value_limit.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/replication/scripts/sharing.h"

namespace kvorum::node {

class CommandBuilder {
 public:
  CommandBuilder(Runtime& runtime, const VersionGate& version, const Keyspaces& keyspaces,
                 Authorizer& authorizer, const ValueLimit& value_limit,
                 const ScriptSharing& scripts)
      : runtime_(runtime),
        version_(version),
        keyspaces_(keyspaces),
        authorizer_(authorizer),
        value_limit_(value_limit),
        scripts_(scripts) {}

  // Refuses what the user may not do, and what not all nodes can read yet.
  Result<Parsed> parse_checked(Session& session, const NamedArgs& named);
  // A shortcut for `GET key` and `SET key value` from a user who may do everything: builds the same
  // command as parse_checked(), and returns its row. Returns null for all other requests.
  const CommandSpec* parse_plain(const Session& session, Args args, Command& command) const;
  // Adds what only the node knows: a random number, and for a script the partitions of its
  // keyspace, the permissions of its caller, and its text if the partition may lack that.
  // `routed` is its request, unless it is a part of another command.
  void complete(Session& session, Command& command, Request* routed = nullptr);
  const ScriptSharing& scripts() const { return scripts_; }
  // Attaches this node's limits for memory and values, so that all replicas apply the same ones.
  void limit(Command& command) const;

 private:
  Result<void> check(Session& session, Args args, Parsed& parsed);

  Runtime& runtime_;
  const VersionGate& version_;
  const Keyspaces& keyspaces_;
  Authorizer& authorizer_;
  const ValueLimit& value_limit_;
  const ScriptSharing& scripts_;
  const CommandSpec* get_ = find_command("get");
  const CommandSpec* set_ = find_command("set");
};

}  // namespace kvorum::node
