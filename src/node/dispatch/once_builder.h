// Parses KV.ONCE OPEN, KV.ONCE CLOSE <client-id> and
// KV.ONCE <client-id> <seq>[:<answered-below>] <command...>.
#pragma once

#include <cstdint>

#include "commands/arguments.h"
#include "model/command.h"
#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/dispatch/command_builder.h"
#include "node/dispatch/transaction_builder.h"

namespace kvorum::node {

struct OnceNumbers {
  std::int64_t client = 0;
  std::int64_t seq = 0;
  ByteView answered_below;  // decimal
};

// `args` begins with KV.ONCE, and has at least three elements.
Result<OnceNumbers> parse_once_numbers(Args args);

// Names the session's user as the owner of the client id.
void add_once_user(const Session& session, Command& command);

class OnceBuilder {
 public:
  OnceBuilder(Runtime& runtime, CommandBuilder& builder, TransactionBuilder& transactions)
      : runtime_(runtime), builder_(builder), transactions_(transactions) {}

  // The result borrows from this builder until the next call.
  Result<Command> build(Session& session, Args args);
  // For the last result: calls move_into_request() if it wraps a long command.
  void move_if_long(Command& once, Request& request);
  // Frees what the last result borrows, which can be a large transaction.
  void release() { Bytes().swap(inner_); }

 private:
  Result<Command> parse(Session& session, Args args);
  // Below 2^53, so that JavaScript clients can hold it exactly.
  std::int64_t new_client_id();

  Runtime& runtime_;
  CommandBuilder& builder_;
  TransactionBuilder& transactions_;
  Bytes inner_;     // the encoded inner command
  Bytes answered_;  // its answered-below mark
};

}  // namespace kvorum::node
