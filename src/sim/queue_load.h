// Producers and blocking consumers of job queues. Their history is for the checker's queue model.
//
// After stop(), each queue's producer adds jobs until no consumer waits any more, so a forgotten
// waiter keeps the run from ending. It then empties the queue. Jobs that the server keeps after
// their delivery are recorded as a second queue, in which no unknown outcome can excuse a loss.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "model/history.h"
#include "sim/queue_commands.h"
#include "sim/workload.h"

namespace kvorum::sim {

class QueueLoad {
 public:
  QueueLoad(const Options& options, EventQueue& events, Access& access, Workload::Fail fail)
      : options_(options), events_(events), access_(access), fail_(std::move(fail)) {}

  void start();
  void stop() { stopping_ = true; }
  // The command of a client that has not finished; empty if all have.
  std::string unfinished() const;

  static bool owns(std::uint64_t conn) { return conn / kFirstConn == 1; }
  void reply(std::uint64_t conn, ByteView bytes);
  void hung_up(std::uint64_t conn);

  std::vector<HistoryRecord> take_history() { return std::move(history_); }
  std::uint64_t delivered() const { return delivered_; }

 private:
  static constexpr std::uint64_t kFirstConn = std::uint64_t{1} << 30;
  enum class Task : std::uint8_t { kProduce, kConsume, kDrain, kReadKept, kDone };

  struct Client {
    std::uint32_t number = 0;
    JobQueue queue;
    Task task = Task::kProduce;
    Prng random;
    bool creates_group = false;  // before it continues its task
    std::uint64_t conn = 0;
    NodeId node = {};
    std::unique_ptr<wire::ReplyParser> parser = nullptr;
    JobQueue::Args request = {};  // the latest one
    std::uint64_t requests = 0;
    bool waits = false;
    HistoryRecord record = {};
  };

  void pause(Client& client, Duration mean);
  void send_next(Client& client);
  bool connect(Client& client);
  JobQueue::Args next_request(Client& client);
  // Disconnects at `give_up`, and probes the connection like TCP keepalive until then.
  void watch(Client& client, Instant give_up);
  // Null: the connection was lost.
  void finish(Client& client, const wire::Reply* reply);
  void record(Client& client, const std::vector<std::string>& jobs);
  Client* find(std::uint64_t conn);

  const Options& options_;
  EventQueue& events_;
  Access& access_;
  Workload::Fail fail_;
  std::deque<Client> clients_;
  std::vector<HistoryRecord> history_;
  std::uint64_t next_conn_ = kFirstConn;
  std::uint64_t next_job_ = 1;
  std::uint64_t delivered_ = 0;
  bool stopping_ = false;
};

}  // namespace kvorum::sim
