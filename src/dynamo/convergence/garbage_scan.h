// The incremental scan of one partition for records that no replica needs any more (core.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;

// Invariants:
//  - Schedule::scans has an entry for the partition exactly if due_at() is not Instant::max().
//  - The scan drops nothing unless may_drop() is true.
class GarbageScan {
 public:
  explicit GarbageScan(Partition& partition) : partition_(&partition) {}

  // False while records may be missing here, or a gone replica is not closed.
  bool may_drop() const;
  Instant due_at() const { return due_at_; }

  // Schedules a scan, unless one is due earlier.
  void schedule(Duration wait);
  // Like schedule(), but a scan in progress does not count: it may have passed the new garbage.
  void repeat(Duration wait);
  void cancel();
  void on_droppable_stored();
  void on_dropped() { fruitless_scans_ = 0; }
  // Runs a write of the scan itself. If those counted as load, each step would be longer than the
  // last.
  template <class Write>
  void without_debt(const Write& write) {
    const auto debt = debt_;
    write();
    debt_ = debt;
  }

  // Examines the next records. Appends the mergeable ones that need a write of garbage collection.
  void step(std::vector<std::pair<PartitionId, Bytes>>& garbage);

 private:
  void finish(bool was_blocked);

  Partition* partition_;
  Instant due_at_ = Instant::max();
  std::uint64_t cursor_ = 0;  // a hash; 0: no scan is in progress
  std::size_t debt_ = 0;      // droppable records that were stored since the last step
  bool must_repeat_ = false;
  int fruitless_scans_ = 0;
};

}  // namespace kvorum::dynamo
