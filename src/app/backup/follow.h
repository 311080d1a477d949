// kvorum backup --follow and --forget
#pragma once

#include <cstdint>
#include <string>

#include "app/common/address_flags.h"

namespace kvorum::app {

struct FollowFlags {
  std::string directory;
  std::uint32_t keep_days = 0;  // 0: nothing is deleted
};

// Returns an exit code only if it cannot start. Otherwise it ends the process, after a signal.
int follow_cluster(ClusterAddress& address, const FollowFlags& flags);
// Returns the exit code.
int forget_follower(ClusterAddress& address);

}  // namespace kvorum::app
