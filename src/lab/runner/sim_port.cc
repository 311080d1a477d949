#include "lab/runner/sim_port.h"

#include <utility>

namespace kvorum::lab {
namespace {

class SimTransport final : public client::Transport {
 public:
  SimTransport(SimPort& port, NodeId node, std::uint64_t conn)
      : port_(port), node_(node), conn_(conn) {
    is_open_ = port.cluster().connect(
        node, conn, {[this](ByteView bytes) { unread_ += bytes; }, [this] { is_open_ = false; }});
  }
  ~SimTransport() override {
    if (is_open_) {
      port_.cluster().disconnect(conn_);
    }
  }
  SimTransport(const SimTransport&) = delete;
  SimTransport& operator=(const SimTransport&) = delete;

  Result<void> send(ByteView bytes, Duration /*timeout*/) override {
    if (!is_open_) {
      return closed();
    }
    port_.cluster().request(conn_, Bytes(bytes));
    return {};
  }

  Result<wire::Reply> receive(Duration timeout) override {
    const auto deadline = port_.cluster().now() + timeout;
    auto reply = parser_.next();
    for (; reply && !*reply; reply = parser_.next()) {
      const auto bytes = receive_bytes(deadline - port_.cluster().now());
      if (!bytes) {
        return std::unexpected(bytes.error());
      }
      if (bytes->empty()) {
        return fail(ErrorCode::kIo, "node {} does not answer", node_.value());
      }
      parser_.feed(*bytes);
    }
    return std::move(reply).transform([](auto whole) { return std::move(*whole); });
  }

  Result<ByteView> receive_bytes(Duration timeout) override {
    port_.wait([this] { return !unread_.empty() || !is_open_; }, timeout);
    if (!alive()) {
      return closed();
    }
    read_ = std::exchange(unread_, {});
    return ByteView(read_);
  }

  bool alive() override { return is_open_ || !unread_.empty(); }

 private:
  std::unexpected<Error> closed() const {
    return fail(ErrorCode::kIo, "node {} closed the connection", node_.value());
  }

  SimPort& port_;
  NodeId node_;
  std::uint64_t conn_;
  bool is_open_ = false;
  Bytes unread_;
  Bytes read_;
  wire::ReplyParser parser_;
};

}  // namespace

client::Options SimPort::client_options(Duration request_timeout) {
  client::Options options;
  for (const auto& [id, server] : cluster_.servers()) {
    options.endpoints.push_back({"node", static_cast<std::uint16_t>(id.value())});
  }
  options.request_timeout = request_timeout;
  options.connect = [this](const client::Endpoint& to, Duration) {
    return connect(NodeId(to.port));
  };
  return options;
}

Result<std::unique_ptr<client::Transport>> SimPort::connect(NodeId node) {
  if (!is_cancelling_) {
    auto transport = std::make_unique<SimTransport>(*this, node, next_conn_++);
    if (transport->alive()) {
      return transport;
    }
  }
  return fail(ErrorCode::kIo, "no node accepts connections");  // a client reports its last attempt
}

void SimPort::spawn(std::function<void()> task) {
  running_ = &tasks_.emplace_back();
  running_->fiber.start(std::move(task));
  running_ = nullptr;
}

void SimPort::cancel_tasks() {
  is_cancelling_ = true;
  resume_ready_tasks();
  is_cancelling_ = false;
}

void SimPort::resume_ready_tasks() {
  for (auto& task : tasks_) {
    // Without a condition, the fiber has only used up its slice.
    while (task.fiber.is_active() && (!task.is_ready || task.is_ready())) {
      running_ = &task;
      task.fiber.resume();
      running_ = nullptr;
    }
  }
}

bool SimPort::wait(const Condition& condition, std::optional<Duration> timeout) {
  const auto deadline = timeout ? cluster_.now() + *timeout : Instant::max();
  const Condition is_ready = [&] {
    return is_cancelling_ || cluster_.now() >= deadline || condition();
  };
  if (is_ready()) {
    return condition();
  }
  if (timeout) {
    cluster_.at(deadline, [] {});  // so that an event comes at that very time
  }
  if (auto* const task = running_) {
    task->is_ready = is_ready;
    Fiber::suspend();
    task->is_ready = nullptr;
  } else {
    resume_ready_tasks();  // the caller may have done what they wait for
    while (!is_ready() && cluster_.step()) {
      resume_ready_tasks();
    }
  }
  return condition();
}

}  // namespace kvorum::lab
