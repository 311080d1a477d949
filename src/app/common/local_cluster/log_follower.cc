#include "app/common/local_cluster/log_follower.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

namespace kvorum::app {
namespace {

// Of one log in one call. A terminal that falls further behind skips to the newest lines.
constexpr std::streamoff kMaxFollowedBytes = 1 << 20;

std::streamoff size_of_log(std::ifstream& log) {
  return std::max<std::streamoff>(log.seekg(0, std::ios::end).tellg(), 0);
}

}  // namespace

LogFollower::LogFollower(const ClusterDir& dir, const ClusterConfig& config) : dir_(dir) {
  for (const auto& node : config.nodes) {
    std::ifstream log(dir.log_path(node.id), std::ios::binary);
    offsets_[node.id] = size_of_log(log);
  }
}

void LogFollower::print_new_lines(const ClusterConfig& config) {
  using Line = std::pair<std::string, NodeId>;
  std::vector<Line> lines;
  for (const auto& node : config.nodes) {
    std::ifstream log(dir_.log_path(node.id), std::ios::binary);
    const auto size = size_of_log(log);
    auto& offset = offsets_[node.id];
    offset = offset > size ? 0 : offset;  // the file was truncated
    std::string line;
    if (size - offset > kMaxFollowedBytes) {
      fmt::print("node {}  (some lines are only in {})\n", node.id.value(), dir_.log_path(node.id));
      offset = size - kMaxFollowedBytes;
      std::getline(log.seekg(offset), line);
      offset += std::ssize(line) + 1;
    }
    for (log.seekg(offset); offset < size && std::getline(log, line) && !log.eof();) {
      offset += std::ssize(line) + 1;
      lines.emplace_back(std::move(line), node.id);
    }
  }
  std::ranges::stable_sort(lines, {}, [](const Line& line) {
    return std::string_view(line.first).substr(0, line.first.find(' '));
  });
  for (const auto& [text, node] : lines) {
    fmt::print("node {}  {}\n", node.value(), text);
  }
  std::fflush(stdout);
}

}  // namespace kvorum::app
