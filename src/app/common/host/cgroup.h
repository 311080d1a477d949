// The control groups that limit this process.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kvorum::app {

struct CgroupDirectory {
  std::string path;
  bool is_v2;
};

// The directories of the process's group and of the groups above it, for one controller. Some may
// not exist: a container may see only its own group, as the root. `root`: where /proc and /sys are.
std::vector<CgroupDirectory> cgroup_directories(std::string_view controller,
                                                const std::string& root);

}  // namespace kvorum::app
