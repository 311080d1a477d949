// CLIENT PAUSE and UNPAUSE: hold back the commands of this node's clients.
#pragma once

#include "commands/arguments.h"
#include "model/reply.h"
#include "node/base/runtime.h"
#include "node/base/session/command_gate.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class ClientPause {
 public:
  ClientPause(Runtime& runtime, const Partitions& partitions)
      : runtime_(runtime),
        partitions_(partitions),
        gate_(runtime, [this] { return is_on(); }, std::nullopt) {}

  // timeout [WRITE|ALL]
  void begin(Args args, ReplyWriter& reply);
  void end();

  bool is_on() const { return until_.is_set(); }
  // During a pause: the request that holds the command, or null if it may proceed.
  RequestPtr admit(const Session& session, const CommandSpec& spec, Args args);

 private:
  bool may_write(const Session& session, const CommandSpec& spec, Args args) const;

  Runtime& runtime_;
  const Partitions& partitions_;
  Timer until_{runtime_.timers(), [this] { end(); }};
  bool all_ = false;
  CommandGate gate_;
};

}  // namespace kvorum::node
