#include "node/features/eviction/reserve_mark.h"

#include "base/mutant.h"
#include "node/features/eviction/memory_pool.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kMarkAheadOfUsage = 2s;

}  // namespace

std::uint64_t ReserveMark::room() const {
  const auto risen = bytes() - std::max(limit_, found_);
  return KVORUM_MUTANT(kMarkNeverRises) ? 0 : limit_ - std::min(limit_, risen);
}

void ReserveMark::raise(std::uint64_t growth) {
  has_risen_ = adopt(bytes() + std::min(growth, room())) || has_risen_;
}

bool ReserveMark::adopt(std::uint64_t mark) {
  if (mark <= bytes()) {
    return false;
  }
  mark_ = mark;
  in_flight_until_ = deps_.runtime.now().mono + kMarkAheadOfUsage;
  return true;
}

void ReserveMark::update(const MemoryPool& pool) {
  const auto usage = pool.total().bytes;
  const auto fall = usage_ - std::min(usage_, usage);
  usage_ = usage;
  const bool is_in_flight = deps_.runtime.now().mono < in_flight_until_;
  mark_ = std::min(mark_, std::max(usage, is_in_flight ? mark_ - std::min(mark_, fall) : 0));
  count_found_data(pool);
  // One large write can pass the whole reserve. Running jobs must still find room to be put back.
  const auto reserve = reserve_of(limit_);
  if (const auto excess = usage - std::min(usage, bytes()); excess > reserve) {
    raise(excess - reserve / 5 * 4);
  }
}

// A node that starts is like one whose limit was lowered: it finds data that it has not admitted.
void ReserveMark::count_found_data(const MemoryPool& pool) {
  const auto old_limit = std::exchange(limit_, pool.bytes());
  const auto old_partitions = std::exchange(partitions_, pool.by_partition().size());
  if (limit_ != 0 && (old_limit == 0 || limit_ < old_limit || partitions_ > old_partitions) &&
      !KVORUM_MUTANT(kMarkIgnoresLoweredLimit)) {
    found_ = 0;
    for (const auto& [id, usage] : pool.by_partition()) {
      loading_[id] = 0;
    }
  }
  for (auto at = loading_.begin(); at != loading_.end();) {
    auto& [id, counted] = *at;
    const auto size = std::max(counted, pool.usage_of(id).bytes);
    found_ += size - std::exchange(counted, size);
    at = !pool.by_partition().contains(id) || is_current(id) ? loading_.erase(at) : std::next(at);
  }
  found_ = std::min(found_, usage_);
  has_risen_ = has_risen_ || found_ > bytes();
  mark_ = std::max(mark_, found_);
}

bool ReserveMark::is_current(PartitionId id) const {
  const auto* const replica = deps_.partitions.find(id);
  if (replica == nullptr || !MemoryPool::is_measured_locally(*replica)) {
    return deps_.groups.find(id) != nullptr;
  }
  const auto& raft = replica->raft();
  return raft.leader() && !replica->is_locked() && replica->machine().applied_term() == raft.term();
}

}  // namespace kvorum::node
