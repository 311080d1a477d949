// Paces kv::Machine::scrub() and reads the cold values that it lists, without caching them.
#pragma once

#include <vector>

#include "kv/machine/machine.h"
#include "node/base/disk.h"

namespace kvorum::node {

class BackgroundScan {
 public:
  static constexpr std::uint64_t kFetchId = UINT64_MAX;  // marks this class's FetchJobs
  static constexpr Duration kPause = 5s;                 // between passes

  explicit BackgroundScan(PartitionId partition) : partition_(partition) {}

  // Instant::max() while a step is in progress. ScanScheduler grants the next one when it is due.
  Instant due_at() const { return granted_ > 0 || !reading_.empty() ? Instant::max() : due_at_; }
  bool is_fetching() const { return !reading_.empty(); }
  void grant_step(std::size_t bytes) { granted_ = bytes; }

  // Both return false if they found damage.
  bool run(kv::Machine& machine, std::vector<DiskJob>& fetches, Instant now);
  bool on_fetched(const kv::Machine& machine, const FetchDone& done);

  std::uint64_t passes() const { return passes_; }

 private:
  PartitionId partition_;
  Instant due_at_;
  std::size_t granted_ = 0;           // bytes
  std::vector<kv::ColdRow> reading_;  // of one step
  std::uint64_t passes_ = 0;
};

}  // namespace kvorum::node
