// Producers and blocking consumers of job queues. Their history is for the checker's queue model.
//
// After stop(), each queue's producer adds jobs until no consumer waits any more, so a forgotten
// waiter keeps the run from ending. It then empties the queue. Jobs that the server keeps after
// their delivery are recorded as a second queue, in which no unknown outcome can excuse a loss.
#pragma once

#include <cstdint>
#include <vector>

#include "model/history.h"
#include "sim/engine/load.h"
#include "sim/loads/queue/queue_commands.h"

namespace kvorum::sim {

class QueueLoad final : public Load {
 public:
  explicit QueueLoad(World& world)
      : Load(world, "",
             world.new_caller(kFirstQueueConn, port_of_main(world.cluster().options()))) {}

  void start() override;
  std::string unfinished() const override;
  void report(Outcome& outcome) override;

 private:
  enum class Task : std::uint8_t { kProduce, kConsume, kDrain, kReadKept, kDone };

  struct Client {
    std::uint32_t number = 0;
    JobQueue queue;
    Task task = Task::kProduce;
    Prng random;
    bool creates_group = false;  // before it continues its task
    bool is_impatient = false;   // it gives up its latest request early
    std::uint64_t conn = 0;
    NodeId node = {};
    JobQueue::Args request = {};  // the latest one
    HistoryRecord record = {};
  };

  JobQueue queue_of(std::uint32_t client) const;
  void pause(Client& client, Duration mean);
  void send_next(Client& client);
  bool connect(Client& client);
  JobQueue::Args next_request(Client& client);
  // Sends the client's request behind a pop of the other queue, in one packet.
  void send_behind_pop(Client& client, Duration timeout);
  // Returns false if the reply has failed the run.
  bool accept(Client& client, const wire::Reply& reply);
  void finish(Client& client, const wire::Reply& reply);
  void record(Client& client, const std::vector<std::string>& jobs);

  ClientLoop<Client> clients_{caller_,
                              [this](const Client& client) {
                                return client.task == Task::kDone ||
                                       (stopping_ && client.task == Task::kConsume);
                              },
                              [this](Client& client) { send_next(client); }};
  std::vector<HistoryRecord> history_;
  std::uint64_t next_job_ = 1;
  std::uint64_t delivered_ = 0;
};

}  // namespace kvorum::sim
