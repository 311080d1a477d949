// A command that waits, unparsed, until a condition holds, and is then dispatched again. It is
// queued as a setting, so the connection's later commands wait behind it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "node/runtime.h"
#include "node/session/immediate.h"
#include "node/session/request.h"
#include "node/session/session.h"

namespace kvorum::node {

class HeldCommand final : public Request {
 public:
  // If it returns false, it must see to it that the connection is woken.
  using IsReleased = std::function<bool(ConnId)>;

  // Without `on_timeout` the command waits indefinitely, and counts as blocked: it is dropped if
  // its client disconnects.
  HeldCommand(Runtime& runtime, Args args, IsReleased is_released, std::optional<Error> on_timeout)
      : runtime_(runtime),
        command_(std::make_unique<Deferred>(args)),
        is_released_(std::move(is_released)),
        on_timeout_(std::move(on_timeout)) {
    timeout = on_timeout_ ? runtime.options().request_timeout : kNoTimeout;
  }

  bool ready(Session& session) override { return is_released_(session.id); }
  bool is_blocked() const override { return !on_timeout_; }
  void reply(Session& session) override {
    session.queue.insert(session.queue.begin() + 1,
                         Pending{std::move(command_), runtime_.now().mono});
  }
  std::optional<Error> cancel(Session& session) override {
    session.transaction.refuse();
    return on_timeout_;
  }

 private:
  Runtime& runtime_;
  RequestPtr command_;
  IsReleased is_released_;
  std::optional<Error> on_timeout_;
};

}  // namespace kvorum::node
