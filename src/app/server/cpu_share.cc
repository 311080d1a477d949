#include "app/server/cpu_share.h"

#include <sched.h>

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <thread>

#include "app/common/host/cgroup.h"

namespace kvorum::app {
namespace {

// With fewer, an I/O thread would compete with the logic thread, the disk threads and the kernel.
constexpr std::size_t kMinCoresForIoThreads = 4;
// One logic thread executes all commands, so more threads would mostly make its batches smaller.
constexpr std::size_t kMaxDefaultIoThreads = 4;

}  // namespace

std::size_t affinity_cores() {
  cpu_set_t cores;
  // The call fails on a machine with more cores than the set holds.
  return sched_getaffinity(0, sizeof cores, &cores) == 0
             ? static_cast<std::size_t>(CPU_COUNT(&cores))
             : std::thread::hardware_concurrency();
}

std::size_t cores_within_quota(std::size_t cores, const std::string& root) {
  for (const auto& [path, is_v2] : cgroup_directories("cpu", root)) {
    std::int64_t quota_us = 0;  // without a quota, the files have "max" or -1
    std::int64_t period_us = 0;
    if (is_v2) {
      std::ifstream(path + "/cpu.max") >> quota_us >> period_us;
    } else {
      std::ifstream(path + "/cpu.cfs_quota_us") >> quota_us;
      std::ifstream(path + "/cpu.cfs_period_us") >> period_us;
    }
    if (quota_us > 0 && period_us > 0) {
      cores = std::min(cores, static_cast<std::size_t>(quota_us / period_us));
    }
  }
  return cores;
}

std::size_t default_io_threads(std::size_t cores, std::size_t nodes) {
  const auto share = cores / std::max<std::size_t>(nodes, 1);
  return share < kMinCoresForIoThreads ? 0 : std::min(share / 2, kMaxDefaultIoThreads);
}

}  // namespace kvorum::app
