// Lets blocking code, such as client::Client, use a simulated cluster. Each task runs on a fiber,
// and waits in simulated time.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>

#include "base/fiber.h"
#include "client/client.h"
#include "sim/engine/cluster.h"

namespace kvorum::lab {

class SimPort final : private sim::Audience {
 public:
  using Condition = std::function<bool()>;

  explicit SimPort(const sim::Options& options) : cluster_(options, {}, *this) {}

  sim::Cluster& cluster() { return cluster_; }
  // For a client of all nodes, in the order of their ids. It must not outlive this port.
  client::Options client_options(Duration request_timeout);

  // Runs the task until its first wait. All tasks must have ended before the port is destroyed.
  void spawn(std::function<void()> task);
  // Runs the tasks to their ends. Meanwhile their waits return at once, and connections are
  // refused.
  void cancel_tasks();

  // Returns whether the condition holds. A task is suspended until then; any other caller runs the
  // simulation, and also returns if that has ended.
  bool wait(const Condition& condition, std::optional<Duration> timeout);

 private:
  struct Task {
    Fiber fiber;
    Condition is_ready;
  };

  Result<std::unique_ptr<client::Transport>> connect(NodeId node);
  void resume_ready_tasks();

  sim::Cluster cluster_;
  std::list<Task> tasks_;
  Task* running_ = nullptr;
  bool is_cancelling_ = false;
  std::uint64_t next_conn_ = 1;
};

}  // namespace kvorum::lab
