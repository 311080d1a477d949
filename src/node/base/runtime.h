// What every module of a node may use: the options, the time of the current input, the random
// generator, the log, the timers, and the list of connections to resume. It refers to no module.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "node/base/options.h"
#include "node/base/output.h"
#include "node/base/pacer.h"
#include "node/base/timer_queue.h"
#include "raft/transfer_windows.h"

namespace kvorum::node {

class Runtime {
 public:
  Runtime(const Options& options, Now now);

  const Options& options() const { return options_; }
  NodeId self() const { return options_.self; }
  // Identifies this start of the node in the logs of its partitions.
  ClientId client_id() const { return client_id_; }
  Prng& random() { return random_; }

  const Now& now() const { return now_; }
  void set_now(Now now) { now_ = now; }
  Instant started() const { return started_; }
  std::uint64_t iteration() const { return iteration_; }  // of the event loop, from 1

  Pacer& pacer() { return pacer_; }
  raft::TransferWindows& windows() { return windows_; }
  const raft::TransferWindows& windows() const { return windows_; }
  TimerQueue& timers() { return timers_; }
  // Starts the next iteration at once, for work that is done in slices.
  void continue_at_once() { continues_ = true; }

  void log(LogLevel level, std::string text, LogEvent event = LogEvent::kOther) {
    log_.push_back({level, std::move(text), event});
  }
  std::vector<LogLine>& log_lines() { return log_; }
  // Stops the process at the end of this iteration; nothing more is acknowledged.
  void stop(std::string reason) { fatal_ = std::move(reason); }
  bool has_failed() const { return !fatal_.empty(); }

  // The connection's first request may have become ready.
  void wake(ConnId conn) {
    if (woken_.empty() || woken_.back() != conn) {
      woken_.push_back(conn);
    }
  }
  // Wakes the connection in the next iteration, so that other work runs first.
  void yield(ConnId conn) { yielded_.push_back(conn); }
  void resume_yielded();
  std::vector<ConnId> take_woken() { return std::exchange(woken_, {}); }
  bool has_woken() const { return !woken_.empty(); }

  // Ends the iteration.
  void drain(Output& out);

 private:
  const Options& options_;
  Now now_;
  Instant started_;
  std::uint64_t iteration_ = 1;
  ClientId client_id_;
  Prng random_;
  Pacer pacer_;
  raft::TransferWindows windows_;
  TimerQueue timers_;
  bool continues_ = false;
  std::vector<LogLine> log_;
  std::string fatal_;
  std::vector<ConnId> woken_;
  std::vector<ConnId> yielded_;
};

}  // namespace kvorum::node
