#include "dynamo/convergence/garbage_scan.h"

#include <algorithm>
#include <string>

#include "base/check.h"
#include "dynamo/partitions.h"

namespace kvorum::dynamo {

bool GarbageScan::may_drop() const {
  return !partition_->is_refilling() && partition_->actors.are_settled();
}

void GarbageScan::schedule(Duration wait) {
  Self& self = *partition_->self;
  if (const Instant at = self.now.mono + wait; at < due_at_) {
    cancel();
    due_at_ = at;
    self.schedule.scans.emplace(at, partition_->config.id);
  }
}

void GarbageScan::repeat(Duration wait) {
  must_repeat_ = true;
  schedule(wait);
}

void GarbageScan::cancel() {
  const Instant at = std::exchange(due_at_, Instant::max());
  const auto erased = partition_->self->schedule.scans.erase({at, partition_->config.id});
  CHECK((erased == 1) == (at != Instant::max()), "the schedule disagrees about a scan");
}

void GarbageScan::on_droppable_stored() {
  debt_ += cursor_ != 0 ? 1 : 0;
  repeat(partition_->self->options.sync_idle_interval);
}

void GarbageScan::step(std::vector<std::pair<PartitionId, Bytes>>& garbage) {
  Partition& partition = *partition_;
  CHECK(due_at_ <= partition.self->now.mono, "a scan runs that is not due");
  if (partition.pairs.empty()) {  // the only replica has no rounds that would do this
    partition.actors.close_gone();
    partition.stable.store_known();
    partition.stable.advance();
  }
  if (!may_drop()) {
    debt_ = 0;
    return finish(true);
  }
  std::vector<std::string> droppable;
  const auto examine = [&](ByteView key, const Row& row) {
    using Upkeep = RecordKind::Upkeep;
    const auto upkeep = partition.kind().examine(partition, key, row);
    if (upkeep == Upkeep::kDrop) {
      droppable.emplace_back(key);
    } else if (upkeep == Upkeep::kCollect) {
      garbage.emplace_back(partition.config.id, key);
      fruitless_scans_ = 0;
    }
    must_repeat_ |= upkeep == Upkeep::kLater || upkeep == Upkeep::kCollect;
  };
  // The step grows with the load, so that the scan is faster than clients can add to its work.
  const auto scale = 1 + 4 * std::exchange(debt_, 0) / kScanSlice.rows;
  const Table::Slice slice{kScanSlice.rows * scale, kScanSlice.bytes * scale, kScanSlice.leaves};
  const bool done =
      partition.table.each_droppable(cursor_, slice, partition.kind().collects_garbage(), examine);
  for (const std::string& key : droppable) {
    partition.drop(key);
  }
  if (done) {
    finish(false);
  }
}

// The pause doubles after each scan that could drop nothing.
void GarbageScan::finish(bool was_blocked) {
  constexpr int kMaxDoublings = 4;
  cursor_ = 0;
  cancel();
  if (std::exchange(must_repeat_, false) || was_blocked) {
    schedule(partition_->self->options.sync_idle_interval * (1 << fruitless_scans_));
    fruitless_scans_ = std::min(fruitless_scans_ + 1, kMaxDoublings);
  }
}

std::vector<std::pair<PartitionId, Bytes>> Partitions::scan() {
  std::vector<PartitionId> due;
  for (const auto& [at, id] : self_.schedule.scans) {
    if (at > self_.now.mono) {
      break;
    }
    due.push_back(id);
  }
  self_.stats.visits += due.size();
  std::vector<std::pair<PartitionId, Bytes>> garbage;
  for (const PartitionId id : due) {
    find(id)->scan.step(garbage);
  }
  return garbage;
}

}  // namespace kvorum::dynamo
