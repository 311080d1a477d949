#include "node/cluster/clock.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/mutant.h"
#include "node/options.h"

namespace kvorum::node {

Now ClusterClock::now() const {
  const auto now = runtime_.now();
  const auto& clock = meta_.clock();
  if (KVORUM_MUTANT(kExpireByWall)) {
    return now;
  }
  const auto time = clock.at(now.mono);
  return {now.mono, clock.known() ? time : std::max(time, now.wall)};
}

std::optional<WallMs> ClusterClock::majority_time(const std::vector<NodeId>& nodes, Now now) {
  walls_.note(runtime_.self(), now.wall, now.mono);
  return walls_.of_most(nodes, now.mono);
}

std::optional<WallMs> ClusterClock::estimate_time(const std::vector<NodeId>& nodes, Now now) {
  const auto& clock = meta_.clock();
  return clock.runs() ? clock.at(now.mono) : majority_time(nodes, now);
}

void ClusterClock::check_skew() {
  const auto most = majority_time(metadata_.voters(), runtime_.now());
  const auto ahead = most ? runtime_.now().wall - *most : 0;
  const bool off = std::abs(ahead) > runtime_.options().max_clock_skew_ms;
  if (off && !skewed_) {
    runtime_.log(LogLevel::kWarn,
                 fmt::format("clock skew: this node's clock is {} ms {} most other nodes",
                             std::abs(ahead), ahead > 0 ? "ahead of" : "behind"));
  } else if (!off && skewed_) {
    runtime_.log(LogLevel::kInfo, "this node's clock agrees with most other nodes again");
  }
  ahead_ms_ = ahead;
  skewed_ = off;
}

}  // namespace kvorum::node
