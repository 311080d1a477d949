#include "sim/invariants/timestamps.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace kvorum::sim {
namespace {

// Wall clocks and log times are rounded down to milliseconds, at both ends of each message.
constexpr std::int64_t kRoundingErrorMs = 4;
constexpr std::int64_t kCloseLimitMs = 10;

}  // namespace

void Timestamps::on_wall_clock(WallMs wall, Instant now) {
  const auto ahead_ms = wall - true_time(now);
  most_behind_ms_ = std::max(most_behind_ms_, -ahead_ms);
  most_ahead_ms_ = std::max(most_ahead_ms_, ahead_ms);
}

// The leader of group 0 can be off by the spread of the wall clocks, and so can each of two
// followers' estimates of the leader.
std::int64_t Timestamps::error_limit_ms() const {
  return kRoundingErrorMs + 3 * (most_behind_ms_ + most_ahead_ms_);
}

void Timestamps::on_acknowledged(NodeId node, HybridTime stamp, Instant sent, Instant now) {
  const auto limit_ms = error_limit_ms();
  if (stamp.wall() + limit_ms < true_time(sent) || stamp.wall() > true_time(now) + limit_ms) {
    fail_(
        "timestamps follow true time",
        fmt::format("node {} stamps a write {} ms after it was sent, and acknowledges it after {} "
                    "ms; the wall clocks explain {} ms",
                    node.value(), stamp.wall() - true_time(sent), (now - sent) / 1ms, limit_ms));
  }
  const auto later =
      std::ranges::lower_bound(highest_, sent - limit_ms * 1ms, {}, &Write::acknowledged);
  if (later != highest_.begin()) {
    closely_checked_ += limit_ms <= kCloseLimitMs ? 1 : 0;
    if (const auto& earlier = *std::prev(later); stamp <= earlier.stamp) {
      fail_("the later write wins",
            fmt::format("node {} stamps a write {} ms before one of node {} that was acknowledged "
                        "{} ms before it was sent; the wall clocks explain {} ms",
                        node.value(), earlier.stamp.wall() - stamp.wall(), earlier.node.value(),
                        (sent - earlier.acknowledged) / 1ms, limit_ms));
    }
  }
  if (highest_.empty() || stamp > highest_.back().stamp) {
    highest_.push_back({now, stamp, node});
  }
}

}  // namespace kvorum::sim
