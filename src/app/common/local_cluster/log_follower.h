// Prints the nodes' logs in the terminal of `kvorum cluster start --verbose`.
#pragma once

#include <ios>
#include <map>

#include "app/common/local_cluster/cluster_dir.h"

namespace kvorum::app {

class LogFollower {
 public:
  // Skips what the logs contain now.
  LogFollower(const ClusterDir& dir, const ClusterConfig& config);

  // Prints the lines that were completed since the last call, in the order of their times.
  void print_new_lines(const ClusterConfig& config);

 private:
  const ClusterDir& dir_;
  std::map<NodeId, std::streamoff> offsets_;
};

}  // namespace kvorum::app
