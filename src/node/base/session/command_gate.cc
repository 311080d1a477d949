#include "node/base/session/command_gate.h"

#include <memory>

#include "node/base/session/immediate.h"
#include "node/base/session/session.h"

namespace kvorum::node {

class CommandGate::HeldCommand final : public Request {
 public:
  HeldCommand(CommandGate& gate, Args args, std::function<Error()> on_timeout,
              std::function<bool()> is_closed)
      : gate_(gate),
        command_(std::make_unique<Deferred>(args)),
        on_timeout_(std::move(on_timeout)),
        is_closed_(std::move(is_closed)) {
    timeout = gate.on_timeout_ ? gate.runtime_.options().request_timeout : kNoTimeout;
  }

  bool ready(Session& session) override {
    if (is_closed_ ? !is_closed_() : !gate_.is_closed_()) {
      return true;
    }
    if (gate_.is_closed_) {
      gate_.waiting_.insert(session.id);
    }
    return false;
  }
  bool is_blocked() const override { return !gate_.on_timeout_; }
  void reply(Session& session) override {
    auto& held = session.queue.front();
    const bool keeps_arrival = gate_.arrival_ == Arrival::kKept;
    Pending next{.request = std::move(command_),
                 .arrived = keeps_arrival ? held.arrived : gate_.runtime_.now().mono,
                 .accounted = held.accounted,
                 .upcoming = std::move(held.upcoming)};
    session.queue.insert(session.queue.begin() + 1, std::move(next));
  }
  std::optional<Error> cancel(Session& session) override {
    const auto args = command_->args();
    session.transaction.note_refused(args);
    transaction_word(Invocation(args)) == "EXEC" && session.transaction.is_open()
        ? void(session.transaction = {})
        : session.transaction.refuse();
    return on_timeout_ ? on_timeout_() : gate_.on_timeout_;
  }

 private:
  CommandGate& gate_;
  std::unique_ptr<Deferred> command_;
  std::function<Error()> on_timeout_;
  std::function<bool()> is_closed_;
};

RequestPtr CommandGate::hold(Args args, std::function<Error()> on_timeout,
                             std::function<bool()> is_closed) {
  return std::make_unique<HeldCommand>(*this, args, std::move(on_timeout), std::move(is_closed));
}

void CommandGate::wake_if_open() {
  if (!is_closed_()) {
    wake_all();
  }
}

void CommandGate::wake_all() {
  for (const auto conn : std::exchange(waiting_, {})) {
    runtime_.wake(conn);
  }
}

}  // namespace kvorum::node
