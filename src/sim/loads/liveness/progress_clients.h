// The timed clients of a liveness run. They report to a ProgressCheck.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "sim/engine/client_loop.h"
#include "sim/loads/liveness/progress_check.h"
#include "sim/loads/queue/queue_commands.h"

namespace kvorum::sim {

class ProgressClients {
 public:
  ProgressClients(Caller& caller, ProgressCheck& check);

  // Before the faults: gives each node a subscriber, and a blocked consumer in each ordered
  // keyspace. Consumers and lease reads stop commit offers, so `idle_keyspace`, which no other load
  // uses, gets neither if its voters can answer in one round trip. Runs the simulation.
  void connect_waiters(const std::string& idle_keyspace);
  // Each core node gets reads and writes at all levels, and PUBLISH. They are not checked yet.
  void start_requests();
  // Checks the requests that start within `duration`, and sends one job to each consumer.
  // Runs the simulation until all have ended.
  void measure(Duration duration);

 private:
  using Kind = TimedOperation::Kind;

  struct Consumer {
    NodeId node;
    Keyspace keyspace;
    JobQueue queue;
    std::uint64_t conn = 0;
    bool has_job = false;
    std::optional<TimedOperation> job = {};  // acknowledged, and not yet received
  };
  struct Subscriber {
    std::uint64_t conn = 0;
    bool is_confirmed = false;
    std::map<std::string, TimedOperation> awaited;  // by message
  };

  void pause(NodeId& node);
  void send_next(NodeId& node);
  void send_request(NodeId node);
  void publish(NodeId node);
  void subscribe(NodeId node);
  void consume(Consumer& consumer);
  void produce(Consumer& consumer);
  // Sends the command on a connection of its own.
  void call(const TimedOperation& operation, const Caller::Args& args,
            const Caller::Done& done = nullptr);
  bool may_ask_again(const TimedOperation& operation, const std::string& key) const;
  bool is_waiting() const;
  void close_waiters();

  enum class Phase : std::uint8_t { kHealthy, kSettling, kMeasuring, kDraining, kOver };

  Caller& caller_;
  Cluster& cluster_;
  ProgressCheck& check_;
  Prng random_;
  Phase phase_ = Phase::kHealthy;
  ClientLoop<NodeId> senders_{caller_, [this](NodeId) { return phase_ > Phase::kMeasuring; },
                              [this](NodeId& node) { send_next(node); }};
  std::string keyspace_with_offers_;  // empty if there is none
  std::deque<Consumer> consumers_;
  std::map<NodeId, Subscriber> subscribers_;
  // When the last write began, by keyspace and key.
  std::map<std::pair<std::string, std::string>, Instant> written_at_;
  std::uint64_t messages_ = 0;
  std::uint64_t open_calls_ = 0;
};

}  // namespace kvorum::sim
