#include "node/replication/ordered/integrity/background_scan.h"

#include <utility>

#include "kv/machine/machine.h"

namespace kvorum::node {

bool BackgroundScan::run(kv::Machine& machine, std::vector<DiskJob>& fetches, Instant now) {
  if (granted_ == 0) {
    return true;
  }
  auto step = machine.scrub(std::exchange(granted_, 0));
  due_at_ = step.finished ? now + kPause : now;
  passes_ += step.finished ? 1 : 0;
  reading_ = std::move(step.cold);
  if (!reading_.empty()) {
    FetchJob job{partition_, machine.generation(), kFetchId, {}};
    for (const auto& row : reading_) {
      job.keys.push_back(row.key);
    }
    fetches.emplace_back(std::move(job));
  }
  return !step.damaged;
}

bool BackgroundScan::on_fetched(const kv::Machine& machine, const FetchDone& done) {
  const auto rows = std::exchange(reading_, {});
  for (std::size_t i = 0; i < rows.size() && done.job.generation == machine.generation(); ++i) {
    if (!machine.matches(rows[i], done.values[i])) {
      return false;
    }
  }
  return true;
}

}  // namespace kvorum::node
