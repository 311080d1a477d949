#include "app/common/host/cgroup.h"

#include <fmt/format.h>

#include <fstream>

namespace kvorum::app {

std::vector<CgroupDirectory> cgroup_directories(std::string_view controller,
                                                const std::string& root) {
  std::vector<CgroupDirectory> directories;
  std::ifstream groups(root + "/proc/self/cgroup");  // number:controller,controller:path
  for (std::string line; std::getline(groups, line);) {
    const auto first = line.find(':');
    const auto second = line.find(':', first + 1);
    if (first == std::string::npos || second == std::string::npos) {
      continue;
    }
    const auto controllers = line.substr(first + 1, second - first - 1);
    const bool is_v2 = controllers.empty();
    if (!is_v2 && fmt::format(",{},", controllers).find(fmt::format(",{},", controller)) ==
                      std::string::npos) {
      continue;
    }
    const auto top = fmt::format("{}/sys/fs/cgroup/{}", root, is_v2 ? "" : controller);
    directories.push_back({top, is_v2});
    for (auto group = line.substr(second + 1); group.size() > 1 && group.front() == '/';
         group.resize(group.rfind('/'))) {
      directories.push_back({top + group, is_v2});
    }
  }
  return directories;
}

}  // namespace kvorum::app
