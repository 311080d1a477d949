#include "node/features/eviction/memory_pool.h"

#include <utility>

#include "base/mutant.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/write.h"

namespace kvorum::node {

MemoryPool::Usage& MemoryPool::Usage::operator+=(const Usage& other) {
  bytes += other.bytes;
  keys += other.keys;
  candidates += other.candidates;
  feed_limit += other.feed_limit;
  return *this;
}

MemoryPool::MemoryPool(const SizeConfirmation::Deps& deps, PoolId id, PendingWrites pending)
    : id_(id),
      pending_(std::move(pending)),
      gate_(
          deps.runtime, [this] { return must_wait(); }, Error{ErrorCode::kOom, {}}),
      confirmation_(deps, *this),
      mark_(deps) {}

std::size_t MemoryPool::candidates(const Usage& partition, std::size_t expiring) const {
  if (policy_.order == EvictionPolicy::Order::kNone) {
    return 0;
  }
  const auto keys = partition.keys - (partition.feed_limit != 0 && partition.keys > 0 ? 1 : 0);
  return policy_.only_volatile ? std::min(keys, expiring) : keys;
}

MemoryPool::Usage MemoryPool::usage_of(PartitionId id) const {
  const auto found = by_partition_.find(id);
  return found != by_partition_.end() ? found->second : Usage();
}

PartitionId MemoryPool::largest() const {
  if (!largest_) {
    largest_ = std::ranges::max_element(by_partition_, {}, [](const auto& item) {
                 return item.second.bytes;
               })->first;
  }
  return *largest_;
}

std::map<PartitionId, MemoryPool::Usage> MemoryPool::take_partitions() {
  total_ = {};
  largest_.reset();
  is_distributed_ = false;
  return std::exchange(by_partition_, {});
}

void MemoryPool::add_partition(PartitionId id, Usage known, const GroupReport* report) {
  is_distributed_ = is_distributed_ || report != nullptr;
  if (report != nullptr && !KVORUM_MUTANT(kLocalSizesOnly)) {
    known = {report->bytes, report->keys, report->expiring_keys, report->feed_limit};
  }
  known.candidates = candidates(known, known.candidates);
  by_partition_[id] = known;
  total_ += known;
}

bool MemoryPool::is_measured_locally(const Partition& partition) {
  return partition.is_resident() || partition.raft().role() == raft::Role::kLeader;
}

void MemoryPool::measure(const Partition& partition) {
  const auto found = by_partition_.find(partition.id());
  if (found == by_partition_.end() || !is_measured_locally(partition)) {
    return;
  }
  if (partition.is_locked()) {
    return;
  }
  auto& usage = found->second;
  const auto& table = partition.machine().table();
  const auto before =
      std::exchange(usage, {table.logical_bytes(), table.size(), 0, partition.feed_limit()});
  usage.candidates = candidates(usage, table.deadlines().size());
  total_ += {usage.bytes - before.bytes, usage.keys - before.keys,
             usage.candidates - before.candidates, usage.feed_limit - before.feed_limit};
  if (usage.bytes != before.bytes) {
    largest_.reset();
  }
}

void MemoryPool::begin_refresh() {
  outbox_bytes_ = 0;
  is_writing_ = false;
}

void MemoryPool::note_writes(Partition& partition) {
  outbox_bytes_ += partition.outbox().bytes();
  is_writing_ = is_writing_ || !partition.outbox().empty() || partition.is_locked();
}

void MemoryPool::end_refresh(const Partitions& partitions) {
  pending_.on_measured(partitions);
  mark_.update(*this);
  gate_.wake_if_open();
}

void MemoryPool::on_dispatched(const Command& command, Request& request) {
  if (bytes_ != 0) {
    request.pending_write = pending_.add(command, static_cast<OrderedWrite&>(request).target(),
                                         usage_of(*request.partition).bytes);
    is_writing_ = true;
  }
}

bool MemoryPool::is_exhausted_at(PartitionId id, std::uint64_t partition_bytes,
                                 unsigned percent) const {
  return bytes_ != 0 && total_.bytes - usage_of(id).bytes + partition_bytes >= full_at(percent) &&
         total_.candidates == 0 && !evicts_any_key();
}

}  // namespace kvorum::node
