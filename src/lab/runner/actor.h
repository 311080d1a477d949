// One client of a play, on real processes or in the simulator.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/client.h"
#include "lab/runner/dialect.h"
#include "lab/runner/recorder.h"
#include "sim/loads/ordered/request.h"

namespace kvorum::lab {

// How clients connect and wait.
struct ActorHost {
  client::Options nodes;  // in the order of their ids
  const Dialect* dialect = &kvorum_dialect();
  // Until the condition holds, the timeout has passed, or the play is over.
  std::function<void(const std::function<bool()>&, std::optional<Duration>)> wait;
  // From what a client has seen to its next step. Simulated time does not pass by itself.
  Duration think_time{};
};

class Actor {
 public:
  // When a node is gone it moves on to the next higher one, and round.
  Actor(const Scenario& scenario, ScenarioClient client, std::uint64_t seed, const ActorHost& host,
        Recorder& recorder);

  // Does all steps, one after the other. It needs its own thread or fiber.
  void run();
  // Only other clients can let it go on.
  bool awaits() const { return awaits_; }
  bool finished() const { return finished_; }

 private:
  void take(const Step& step);
  void wait_until(const std::function<bool()>& condition);
  void sleep(Duration time);
  void request(const Operation& operation);
  void record_new_connection(const client::Client& connection);
  void send(client::Client& connection, sim::Request& request);
  NodeId node_of(const client::Client& connection) const;

  const Scenario& scenario_;
  const ScenarioClient client_;
  const std::uint64_t seed_;
  Prng prng_;
  const ActorHost& host_;
  Recorder& recorder_;
  const Dialect& dialect_;
  client::Client connection_;
  std::optional<client::Client> reads_;  // if gets go elsewhere
  HistoryRecord last_;                   // the most recent request
  std::size_t connections_ = 0;          // that were made
  bool awaits_ = false;
  bool finished_ = false;
};

}  // namespace kvorum::lab
