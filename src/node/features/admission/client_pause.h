// CLIENT PAUSE and UNPAUSE: hold back the commands of this node's clients.
#pragma once

#include <functional>
#include <utility>

#include "commands/arguments.h"
#include "commands/prefixes.h"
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
  // The request that holds the command, or null if it may proceed.
  RequestPtr admit(const Session& session, const CommandSpec& spec, Args args);

  // A split holds commands at the same point, so that the fast path tests only one flag for both.
  using Hold = std::function<RequestPtr(const Session&, const Invocation&)>;
  void set_hold(Hold hold) {
    hold_ = std::move(hold);
    may_hold_ = is_on() || hold_ != nullptr;
  }
  bool may_hold() const { return may_hold_; }
  RequestPtr ask_hold(const Session& session, const Invocation& call) const {
    return hold_ != nullptr ? hold_(session, call) : nullptr;
  }

 private:
  bool may_write(const Session& session, const CommandSpec& spec, Args args) const;

  Runtime& runtime_;
  const Partitions& partitions_;
  Timer until_{runtime_.timers(), [this] { end(); }};
  bool all_ = false;
  bool may_hold_ = false;
  Hold hold_;
  CommandGate gate_;
};

}  // namespace kvorum::node
