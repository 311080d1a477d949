// Reports the progress of a start that takes long: in the log, and on the HTTP ports. The client
// port stays closed, so that clients turn to another node.
#pragma once

#include <stop_token>
#include <string>
#include <thread>

#include "app/common/host/waiting_server.h"
#include "store/store.h"

namespace kvorum::app {

// Begins each report. `kvorum cluster` looks for it.
inline constexpr const char* kLoadingPrefix = "loading data: ";

std::string describe_progress(const store::LoadProgress& progress);

// Reports from a thread of its own until it is destroyed, which frees the ports.
class LoadReporter {
 public:
  LoadReporter(const store::LoadProgress& progress, WaitingServer::Options ports);

 private:
  void report_until(const std::stop_token& stop) const;

  const store::LoadProgress& progress_;
  WaitingServer::Options ports_;
  std::jthread thread_;
};

}  // namespace kvorum::app
