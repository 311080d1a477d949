#include "app/server/memory_share.h"

#include <sys/resource.h>

#include <algorithm>
#include <fstream>
#include <sstream>

#include "app/server/cgroup.h"
#include "base/parse.h"

namespace kvorum::app {
namespace {

// Recent writes, logs and caches of a busy node (docs/operating/limits.md, Memory usage).
constexpr std::uint64_t kBesideRows = std::uint64_t{128} << 20;
// Data takes five eighths of the remainder. The rest is for what node/resources/memory_plan.h
// limits, for commands, and for the allocator's losses.
constexpr std::uint64_t kDataEighths = 5;
constexpr std::uint64_t kCommandPart = 4;
// A small budget on a large machine still allows a union of a million members.
constexpr std::uint64_t kOrdinaryCommandBytes = std::uint64_t{256} << 20;
constexpr std::uint64_t kClientPart = 8;
// What a small budget on a large machine allows, and what the smallest node does.
constexpr std::uint64_t kOrdinaryClientBytes = std::uint64_t{128} << 20;
constexpr std::uint64_t kMinClientBytes = std::uint64_t{32} << 20;
// Where that is nothing: of all.
constexpr std::uint64_t kLeastPart = 8;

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

std::uint64_t memory_share(std::uint64_t node_memory) {
  const auto rows = node_memory > kBesideRows ? (node_memory - kBesideRows) / 8 * kDataEighths : 0;
  return std::max(rows, node_memory / kLeastPart);
}

std::uint64_t key_memory(std::uint64_t node_memory, std::uint64_t budget) {
  return node_memory == 0 || budget == 0 ? 0 : std::max(memory_share(node_memory), budget);
}

std::uint64_t command_memory(std::uint64_t node_memory, std::uint64_t budget) {
  const auto part = node_memory / kCommandPart;
  return budget == 0 ? part : std::min(part, std::max(budget, kOrdinaryCommandBytes));
}

std::uint64_t client_memory(std::uint64_t node_memory, std::uint64_t budget) {
  const auto part = std::max(node_memory / kClientPart, kMinClientBytes);
  const auto wanted = std::max(budget, kOrdinaryClientBytes);
  return node_memory == 0 ? wanted : budget == 0 ? part : std::min(part, wanted);
}

}  // namespace kvorum::app
