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

class CommandGate::Barrier final : public Request {
 public:
  explicit Barrier(CommandGate& gate) : Request(Kind::kGate), gate_(gate) {
    timeout = gate.runtime_.options().request_timeout;
  }

  bool ready(Session& session) override {
    if (has_timed_out_ || !gate_.is_closed_()) {
      return true;
    }
    gate_.waiting_.insert(session.id);
    return false;
  }
  std::optional<Error> cancel(Session&) override {
    has_timed_out_ = true;
    return std::nullopt;
  }
  void reply(Session&) override {}

 private:
  CommandGate& gate_;
  bool has_timed_out_ = false;
};

bool CommandGate::is_barrier(const Pending& pending) {
  return pending.request->kind == Request::Kind::kGate &&
         dynamic_cast<const Barrier*>(pending.request.get()) != nullptr;
}

void CommandGate::insert_barrier(Session& session,
                                 const std::function<bool(const Pending&)>& matches) {
  auto& queue = session.queue;
  std::size_t at = 0;  // another gate must stay directly ahead of its request
  for (std::size_t i = 0; i < queue.size() && !is_barrier(queue[i]); ++i) {
    if (queue[i].request->kind == Request::Kind::kGate) {
      continue;
    }
    if (at >= session.started && matches(queue[i])) {
      queue.insert(queue.nth(at), {std::make_unique<Barrier>(*this), runtime_.now().mono});
      return;
    }
    at = i + 1;
  }
}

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
