#include "app/server/memory_trimmer.h"

#include <fmt/format.h>
#include <jemalloc/jemalloc.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <csignal>
#include <fstream>
#include <mutex>
#include <utility>

#include "app/large_blocks.h"

#pragma weak mallctl

namespace kvorum::app {
namespace {

// The thread sleeps for as long as the process needs to reach the threshold at the fastest.
constexpr std::uint64_t kGrowthBytesPerMs = std::uint64_t{2} << 20;
constexpr std::uint64_t kShortestSleepMs = 10;
constexpr std::uint64_t kLongestSleepMs = 2000;
// The threshold is this far below the share, or a quarter of the share if that is more.
constexpr std::uint64_t kTrimMarginBytes = std::uint64_t{96} << 20;
// Within that margin, a few large blocks could reach the share before this thread runs again.
constexpr std::chrono::seconds kEconomyPeriod{5};

std::uint64_t resident_set_bytes() {
  std::uint64_t total_pages = 0;
  std::uint64_t resident_pages = 0;
  std::ifstream("/proc/self/statm") >> total_pages >> resident_pages;
  return resident_pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

void trim_until(const std::stop_token& stop, std::uint64_t share) {
  const auto threshold = share - std::min(share / 2, std::max(share / 4, kTrimMarginBytes));
  const auto purge_all = fmt::format("arena.{}.purge", MALLCTL_ARENAS_ALL);
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any never;
  std::chrono::steady_clock::time_point economy_until;
  bool economizes = false;
  while (!stop.stop_requested()) {
    const auto resident = resident_set_bytes();
    const auto room = threshold - std::min(threshold, resident);
    const auto now = std::chrono::steady_clock::now();
    if (room == 0 && resident + kTrimMarginBytes >= share) {
      economy_until = now + kEconomyPeriod;
    }
    if (const bool on = now < economy_until; on != std::exchange(economizes, on)) {
      economize_large_blocks(on);
    }
    if (room == 0) {
      mallctl(purge_all.c_str(), nullptr, nullptr, nullptr, 0);
    }
    const std::chrono::milliseconds sleep(
        std::clamp(room / kGrowthBytesPerMs, kShortestSleepMs, kLongestSleepMs));
    never.wait_for(lock, stop, sleep, [] { return false; });
  }
}

}  // namespace

MemoryTrimmer::MemoryTrimmer(std::uint64_t share) {
  if (share == 0 || mallctl == nullptr) {
    return;
  }
  // The thread inherits the mask, and must not receive the server's signals.
  sigset_t all;
  sigset_t before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  thread_ = std::jthread(trim_until, share);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

}  // namespace kvorum::app
