// Leaderless rows whose values are on the disk alone.
#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "node/base/output.h"
#include "node/replication/leaderless/leaderless.h"

namespace kvorum::node {

// Batches that put rows of the journal's are on their way.
bool Leaderless::writes_rows() const {
  return (pending_ && !pending_->put.empty()) ||
         std::any_of(flights_.begin(), flights_.end(),
                     [](const LeaderlessFlight& flight) { return !flight.put.empty(); });
}

bool Leaderless::is_overrun() const {
  return options_.memory_budget != 0 &&
         core_->memory_bytes() > options_.memory_budget + plan_.writing_bytes && writes_rows();
}

// A checkpoint writes records as they are now. Its digest is known only if the log has them too.
void Leaderless::prepare_hurry() {
  if (!in_a_hurry_.empty() && !writes_rows()) {
    for (const auto id : in_a_hurry_) {
      core_->write_changes(id);
    }
  }
}

void Leaderless::hurry(store::Batch& batch) {
  if (writes_rows()) {
    return;
  }
  const auto partitions = std::exchange(in_a_hurry_, {});
  // Each step takes at least one row, however long. The next eviction names the others again.
  const auto limit = 2 * plan_.checkpoint_bytes;
  for (const auto id : partitions) {
    if (auto* table = core_->table(id); table != nullptr && journal_.batched_bytes() < limit) {
      journal_.hurry(id, *table, {hurried_rows_, plan_.checkpoint_bytes / partitions.size()},
                     batch);
    }
  }
}

bool Leaderless::fetch_values(PartitionId partition, ByteView key, ConnId conn) {
  const bool here = core_->fetch_values(partition, key);
  if (!here && conn) {
    value_waiters_.push_back(conn);
  }
  return here;
}

void Leaderless::fetch(WorkMemory& memory, Output& out) {
  const auto admit = [this, &memory](PartitionId partition, std::size_t bytes) {
    return fetch_memory_.admit(memory, partition, bytes);
  };
  for (auto& missing : core_->take_missing(admit)) {
    out.fetches.push_back(
        FetchJob{missing.partition, missing.generation, missing.id, std::move(missing.keys)});
  }
  fetch_memory_.end_pass();
}

bool Leaderless::fetched(const FetchDone& done, Now now, std::vector<ConnId>& woken) {
  std::move(value_waiters_.begin(), value_waiters_.end(), std::back_inserter(woken));
  value_waiters_.clear();
  if (!KVORUM_MUTANT(kKeptFetchMemory)) {
    fetch_memory_.release(done.job.partition);
  }
  return core_->restore({done.job.partition, done.job.generation, done.job.id, {}}, done.values,
                        now);
}

bool Leaderless::evict(std::size_t rows) {
  const auto unfinished = core_->evict(rows);
  hurried_rows_ = rows;
  in_a_hurry_ = journal_.to_hurry();
  std::erase_if(in_a_hurry_, [&](PartitionId id) {
    return std::binary_search(unfinished.begin(), unfinished.end(), id) || !core_->holds(id);
  });
  return !unfinished.empty() || (!in_a_hurry_.empty() && !writes_rows());
}

}  // namespace kvorum::node
