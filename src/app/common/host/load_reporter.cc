#include "app/common/host/load_reporter.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <utility>

#include "text/counts.h"
#include "text/units.h"

namespace kvorum::app {

std::string describe_progress(const store::LoadProgress& progress) {
  const std::uint64_t total = progress.table_bytes;
  // Recent records are in no table, and some blocks are read twice.
  const auto percent = [total](std::uint64_t bytes) {
    return std::min<std::uint64_t>(100 * bytes / std::max<std::uint64_t>(total, 1), 99);
  };
  if (const std::uint64_t records = progress.records; records > 0) {
    return fmt::format("{}read {} records, about {}%", kLoadingPrefix, with_commas(records),
                       percent(progress.read_bytes));
  }
  if (total == 0) {
    return fmt::format("{}opening the data directory", kLoadingPrefix);
  }
  return fmt::format("{}verified {} of {}", kLoadingPrefix, size_text(progress.verified_bytes),
                     size_text(total));
}

LoadReporter::LoadReporter(const store::LoadProgress& progress, WaitingServer::Options ports)
    : progress_(progress),
      ports_(std::move(ports)),
      thread_([this](const std::stop_token& stop) { report_until(stop); }) {}

void LoadReporter::report_until(const std::stop_token& stop) const {
  constexpr std::chrono::seconds kInterval(2);
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any never;
  std::unique_ptr<WaitingServer> server;
  std::string reported;
  while (!never.wait_for(lock, stop, kInterval, [&stop] { return stop.stop_requested(); })) {
    const auto text = describe_progress(progress_);
    if (server != nullptr) {
      server->set_reason(text);
    } else if (auto opened = WaitingServer::open(ports_, text)) {
      server = std::move(*opened);  // if a port is taken, the node's own server reports that
    }
    if (text != std::exchange(reported, text)) {
      spdlog::info("{}", text);
    }
  }
}

}  // namespace kvorum::app
