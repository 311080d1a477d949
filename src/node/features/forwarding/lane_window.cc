#include "node/features/forwarding/lane_window.h"

#include <algorithm>

#include "base/mutant.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

// A window is this many times what its reader releases in a round trip.
constexpr std::size_t kLaneWindowGain = 8;
// All windows together grow by at most client memory divided by this.
constexpr std::size_t kLaneGrowthDivisor = 8;

}  // namespace

std::size_t LaneWindow::credit_for(std::size_t released, NodeId peer, Budget& budget) {
  budget_ = &budget;
  retarget(released, peer);
  auto& memory = budget.memory;
  const auto target = memory.is_half_full() ? kInitialBytes : target_bytes_;
  if (target <= bytes_) {
    const auto withheld = std::min(released, bytes_ - target);
    bytes_ -= withheld;
    budget.growth.subtract(withheld);
    return released - withheld;
  }
  const auto limit = memory.limit() / kLaneGrowthDivisor;
  const auto added = std::min(target - bytes_, limit - std::min(limit, budget.growth.bytes()));
  bytes_ += added;
  budget.growth.add(added);
  return released + added;
}

void LaneWindow::retarget(std::size_t released, NodeId peer) {
  const auto& windows = budget_->runtime.windows();
  if (const auto now = budget_->runtime.now().mono; now >= period_end_) {
    period_end_ = now + windows.round_trip(peer);
    target_bytes_ = kLaneWindowGain * std::exchange(period_bytes_, 0);
  }
  period_bytes_ += released;
  const bool may_grow = !KVORUM_MUTANT(kFixedLaneWindow);
  target_bytes_ =
      std::clamp(std::max(target_bytes_, kLaneWindowGain * period_bytes_), kInitialBytes,
                 std::max(may_grow ? windows.bytes(peer) : 0, kInitialBytes));
}

void LaneWindow::reset() {
  if (budget_ != nullptr) {
    budget_->growth.subtract(bytes_ - kInitialBytes);
  }
  bytes_ = target_bytes_ = kInitialBytes;
  period_bytes_ = 0;
}

}  // namespace kvorum::node
