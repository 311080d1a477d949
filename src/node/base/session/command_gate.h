// Holds commands, unparsed, while a condition lasts, and then has them dispatched again.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <utility>

#include "node/base/runtime.h"
#include "node/base/session/request.h"

namespace kvorum::node {

class CommandGate {
 public:
  // Whether a command counts as having arrived when it is dispatched again.
  enum class Arrival : std::uint8_t { kRenewed, kKept };

  // Without `on_timeout` a command waits indefinitely, and counts as blocked: it is dropped if its
  // client disconnects. Without `is_closed`, each command needs a condition of its own, which also
  // has to wake its connection.
  CommandGate(Runtime& runtime, std::function<bool()> is_closed, std::optional<Error> on_timeout,
              Arrival arrival = Arrival::kRenewed)
      : runtime_(runtime),
        is_closed_(std::move(is_closed)),
        on_timeout_(std::move(on_timeout)),
        arrival_(arrival) {}
  CommandGate(const CommandGate&) = delete;  // its requests refer to it

  // Queue the request as a setting, so that the connection's later commands wait behind it.
  // `on_timeout` and `is_closed` replace the gate's error and condition for this command.
  RequestPtr hold(Args args, std::function<Error()> on_timeout = {},
                  std::function<bool()> is_closed = {});
  // For requests that are routed already: makes the first one that matches and has not started wait
  // for the gate's own condition, and with it all later ones, at most for the request timeout.
  void insert_barrier(Session& session, const std::function<bool(const Pending&)>& matches);
  static bool is_barrier(const Pending& pending);
  // Call it whenever the condition may have ended.
  void wake_if_open();
  // Has every command check its condition again.
  void wake_all();

 private:
  class Barrier;
  class HeldCommand;

  Runtime& runtime_;
  std::function<bool()> is_closed_;
  std::optional<Error> on_timeout_;
  Arrival arrival_;
  std::set<ConnId> waiting_;
};

}  // namespace kvorum::node
