// Collects the commands between MULTI and EXEC into one command.
#pragma once

#include <utility>

#include "commands/arguments.h"
#include "commands/commands.h"
#include "model/command.h"
#include "model/entry.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/session/session.h"
#include "node/base/session/transaction.h"
#include "node/dispatch/command_builder.h"
#include "node/dispatch/queued_node_commands.h"
#include "node/dispatch/router.h"

namespace kvorum::node {

// Up to this size, the buffer of a transaction doubles when it is full.
inline constexpr std::size_t kLongTransactionBytes = kMaxEntryBytes / 2;
// For what is put around the commands, and for other writes of the same run.
inline constexpr std::size_t kTransactionSpareBytes = std::size_t{1} << 20;

// Encodes the command around `argument`, which is its argument number `at`, and moves the result to
// the request, where `command` then points. A copy would stop the event loop for too long.
void move_into_request(Command& command, std::size_t at, Bytes argument, Request& request);

class TransactionBuilder {
 public:
  TransactionBuilder(const Keyspaces& keyspaces, const Router& router, CommandBuilder& builder,
                     const QueuedNodeCommands& node_commands)
      : keyspaces_(keyspaces), router_(router), builder_(builder), node_commands_(node_commands) {}

  // After an error, EXEC does nothing.
  Result<void> add(Session& session, const Invocation& call);
  // For CLUSTER and ASKING. `request` writes the reply, and is null for a slot query.
  Result<void> add_cluster_command(Session& session, Args args, RequestPtr request);
  // The result borrows from this builder until the next call. With `logged`, a read-only
  // transaction goes through the log too.
  Result<Command> finish(Session& session, bool logged);
  // After finish(): makes the reply of EXEC run the node commands of that transaction.
  void attach_node_commands(Session& session, Pending& exec);
  // Ends the transaction whose EXEC was refused, before or after finish(), and returns it.
  const Transaction& discard(Session& session);
  // After finish(): calls move_into_request() for a long transaction.
  void move_if_long(Command& exec, Request& request);
  // Frees the last transaction once its EXEC is dispatched.
  void release() { std::exchange(executed_, {}); }
  // A keyspace can take the number of a dropped one. Aborts the transactions whose queued commands
  // were checked against the old one, or carry its layout. The partitions of the new keyspaces
  // begin at `first_new`. After a split, the queued commands get the new layout instead.
  void abort_in_new_keyspaces(const Sessions& sessions, PartitionId first_new) const;

 private:
  Result<void> check_available(const Session& session) const;
  // Encodes the watched keys of `executed_`.
  Result<void> add_conditions(const Keyspace* keyspace);
  // Adds the nested command if it can run in the keyspace and at this node.
  Result<void> admit(Session& session, Command& command, Args args) const;
  // The form that a command takes inside a transaction.
  Result<Command> nested(Session& session, const Parsed& parsed, Args args);

  Result<void> push(Session& session, const Command& command, Args args) const;
  // Appends the command to those of the session, and charges its account.
  Result<void> append(Session& session, const Command& command) const;
  std::size_t memory_limit() const;  // per command
  // Fails if the commands between MULTI and EXEC may not have this size.
  Result<void> check_size(std::size_t bytes) const;

  const Keyspaces& keyspaces_;
  const Router& router_;
  CommandBuilder& builder_;
  QueuedNodeCommands node_commands_;
  Transaction executed_;  // the last one finished
};

}  // namespace kvorum::node
