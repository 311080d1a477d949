// Clients that wait for a result as Celery does. One subscribes without awaiting the confirmation,
// and reads the result's key on another connection to the same node. A writer at any node sets the
// key and publishes. If the read misses the key, the message must arrive, or the subscriber must be
// disconnected.
#include <fmt/format.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

class ResultLoad final : public Load {
 public:
  explicit ResultLoad(World& world)
      : Load(world, "results",
             world.new_caller(kFirstResultConn, port_of_main(world.cluster().options()))) {}

  void start() override {
    // Their scripts and subscriptions would delay the requests that a liveness run times.
    const auto count = options_.liveness == 0 ? (options_.subscribers + 1) / 2 : 0;
    for (std::int64_t i = 0; i < count; ++i) {
      clients_.next(clients_.emplace_back());
    }
  }

  std::string unfinished() const override {
    for (const auto& client : clients_) {
      if (const auto& task = client.task; task != nullptr) {
        return task->is_missed && task->is_published
                   ? fmt::format("a subscriber lacks the message of {}, which its read missed",
                                 task->key)
                   : "a client still waits for a result";
      }
    }
    return {};
  }

 private:
  static constexpr Duration kPause = 30ms;  // mean
  static constexpr Duration kTimeout = 3s;

  struct Task {
    std::string key;  // also the channel
    std::uint64_t subscriber = 0;
    std::uint64_t reader = 0;
    std::uint64_t writer = 0;
    bool is_logged = false;
    bool has_subscribed = false;
    bool is_missed = false;
    bool is_published = false;
    bool is_over = false;
  };
  using TaskPtr = std::shared_ptr<Task>;
  struct Client {
    TaskPtr task;
  };

  void step(Client& client) {
    clients_.wait(client, 1ms + draw_exponential(random_, kPause));
    if (client.task == nullptr) {
      client.task = subscribe();
      return;
    }
    auto& task = *client.task;
    // Only the publisher's node knows that it has given up on a peer, and it may have crashed.
    task.is_over = task.is_over || !caller_.is_open(task.subscriber) ||
                   (!task.is_logged && !caller_.is_open(task.writer));
    for (const auto conn : {task.subscriber, task.reader, task.writer}) {
      if (caller_.is_open(conn)) {
        task.is_over ? caller_.close(conn) : cluster_.request(conn, {});  // like TCP keepalive
      }
    }
    if (task.is_over) {
      client.task = nullptr;
    }
  }

  // HELLO is in the same packet, so its reply shows that the node has parsed the subscription.
  TaskPtr subscribe() {
    auto task = std::make_shared<Task>(Task{fmt::format("result{}", ++tasks_)});
    const auto node = caller_.any_node(random_);
    task->subscriber = caller_.open(node, [this, task](const wire::Reply&) {
      counts_["results awaited"] += task->is_missed ? 1 : 0;
      task->is_over = true;
    });
    task->reader = caller_.open(node);
    task->writer = caller_.open(caller_.any_node(random_));
    task->is_logged = random_.chance(1, 2);
    std::vector<Caller::Args> commands{{"HELLO", "3"}};
    if (random_.chance(1, 3)) {
      commands.insert(commands.end(), {{"SUBSCRIBE", "other"}, {"PING"}});
    }
    commands.push_back({random_.chance(1, 4) ? "PSUBSCRIBE" : "SUBSCRIBE", task->key});
    caller_.send_all(task->subscriber, commands, Caller::kNoTimeout,
                     [this, task](const wire::Reply& reply) {
                       task->is_over = task->is_over || reply.is_error();
                       if (!task->is_over && !std::exchange(task->has_subscribed, true)) {
                         read(task);
                       }
                     });
    return task;
  }

  void read(const TaskPtr& task) {
    // After a flush, the read could miss a write that preceded it.
    const bool races = options_.scan_clients == 0 && random_.chance(1, 2);
    caller_.send(task->reader, {"KV.AT", "linearizable", "GET", task->key}, kTimeout,
                 [this, task, races](const wire::Reply& reply) {
                   task->is_missed = reply.is_nil();
                   task->is_over = task->is_over || !task->is_missed;
                   if (!task->is_over && !races) {
                     write(task);
                   }
                 });
    if (races) {
      write(task);
    }
  }

  void write(const TaskPtr& task) {
    const Caller::Args set{"SET", task->key, "done"};
    const Caller::Args publish{"PUBLISH", task->key, "done"};
    const auto commands = task->is_logged
                              ? std::vector<Caller::Args>{{"MULTI"}, set, publish, {"EXEC"}}
                              : std::vector<Caller::Args>{set, publish};
    caller_.send_all(
        task->writer, commands, kTimeout,
        [task, left = std::make_shared<std::size_t>(commands.size())](const wire::Reply& reply) {
          task->is_over = task->is_over || reply.is_error();
          task->is_published = --*left == 0;
        });
  }

  ClientLoop<Client> clients_{
      caller_, [this](const Client& client) { return stopping_ && client.task == nullptr; },
      [this](Client& client) { step(client); }};
  std::uint64_t tasks_ = 0;
};

}  // namespace

const LoadType kResultLoad = {.create = create_load<ResultLoad>};

}  // namespace kvorum::sim
