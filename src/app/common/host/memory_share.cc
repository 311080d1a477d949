#include "app/common/host/memory_share.h"

#include <sys/resource.h>

#include <algorithm>
#include <fstream>
#include <sstream>

#include "app/common/host/cgroup.h"
#include "base/parse.h"

namespace kvorum::app {
namespace {

// The file's first word as a number; "max", or no file: UINT64_MAX.
std::uint64_t read_bound(const std::string& path) {
  std::ifstream file(path);
  std::string word;
  file >> word;
  return parse_number<std::uint64_t>(word).value_or(UINT64_MAX);
}

}  // namespace

std::uint64_t allowed_memory(const std::string& root) {
  std::uint64_t machine = 0;
  std::ifstream info(root + "/proc/meminfo");
  for (std::string line; std::getline(info, line);) {
    std::istringstream words(line);
    std::string name;
    std::uint64_t kilobytes = 0;
    if (words >> name >> kilobytes && name == "MemTotal:") {
      machine = kilobytes << 10;
    }
  }
  auto bound = UINT64_MAX;
  for (const auto& [path, is_v2] : cgroup_directories("memory", root)) {
    bound = std::min(bound, read_bound(path + (is_v2 ? "/memory.max" : "/memory.limit_in_bytes")));
    // Above memory.high, the kernel throttles the process so much that it misses heartbeats.
    bound = std::min(bound, read_bound(path + "/memory.high"));
  }
  return machine == 0 && bound == UINT64_MAX ? 0 : std::min(machine == 0 ? bound : machine, bound);
}

std::uint64_t address_space_limit() {
  auto lowest = UINT64_MAX;
  for (const auto resource : {RLIMIT_AS, RLIMIT_DATA}) {
    rlimit limit{};
    if (::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
      lowest = std::min<std::uint64_t>(lowest, limit.rlim_cur);
    }
  }
  return lowest;
}

// Stacks, libraries and the gaps between the allocator's blocks take addresses, but no memory.
std::uint64_t within_address_space(std::uint64_t node_memory, std::uint64_t limit) {
  return limit == UINT64_MAX ? node_memory
                             : std::min(node_memory == 0 ? limit : node_memory, limit / 2);
}

}  // namespace kvorum::app
