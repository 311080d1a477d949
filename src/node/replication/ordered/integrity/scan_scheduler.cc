#include "node/replication/ordered/integrity/scan_scheduler.h"

#include <algorithm>

#include "node/replication/ordered/partition.h"

namespace kvorum::node {

void ScanScheduler::begin_round() {
  auto earliest = Instant::max();
  std::size_t data_bytes = 0;
  for (const auto& [id, partition] : partitions_) {
    data_bytes += partition->logical_bytes();
    if (const auto due_at = partition->integrity().scan().due_at(); due_at < earliest) {
      earliest = due_at;
      scanned_ = id;
    }
  }
  const auto round_bytes = std::clamp(data_bytes / kRoundsPerPass, kMinRoundBytes, kMaxRoundBytes);
  remaining_ = earliest <= runtime_.now().mono ? round_bytes : 0;
  step();
}

void ScanScheduler::step() {
  const auto now = runtime_.now().mono;
  auto* const partition = remaining_ > 0 ? partitions_.find(scanned_) : nullptr;
  if (partition == nullptr) {
    return;
  }
  const auto due_at = partition->integrity().scan().due_at();
  if (due_at <= now) {
    const auto bytes =
        runtime_.pacer().is_busy() ? std::min(remaining_, kShortStepBytes) : remaining_;
    partition->mutable_integrity().scan().grant_step(bytes);
    remaining_ -= bytes;
  } else if (due_at != Instant::max()) {  // the pass is complete
    remaining_ = 0;
  }
  timer_.set(remaining_ > 0 ? now + kStepInterval : Instant::max());
}

}  // namespace kvorum::node
