#include "node/features/eviction/evictor.h"

#include <algorithm>
#include <utility>

#include "base/checksum.h"
#include "base/mutant.h"
#include "kv/storage/table.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxVictims = 1024;
constexpr std::size_t kSliceVictims = 128;  // chosen in one event-loop iteration
// In the outbox; no connection has this id.
constexpr ConnId kEvictionOwner(ConnId::rep{1} << 62);

bool is_leading_replica(const Partition* replica) {
  return replica != nullptr && replica->raft().role() == raft::Role::kLeader;
}

}  // namespace

void Evictor::configure() {
  std::erase_if(key_batches_,
                [this](const auto& item) { return !deps_.limit.can_evict(item.first); });
  const auto& pools = deps_.limit.pools();
  std::erase_if(pools_, [&pools](const auto& item) { return !pools.contains(item.first); });
  for (const auto& [id, pool] : pools) {
    if (pool->bytes() != 0 && pool->policy().order != EvictionPolicy::Order::kNone) {
      pools_.try_emplace(id, PoolState{*pool, {deps_.runtime, deps_.cluster, *pool}});
    } else {
      pools_.erase(id);
    }
  }
}

void Evictor::on_message(const Query& query, ColdnessReport report) {
  if (const auto found = pools_.find(report.pool); found != pools_.end()) {
    found->second.quota.on_report(query.from, std::move(report));
  }
}

std::vector<Partition*> Evictor::sources(const MemoryPool& pool) const {
  std::vector<Partition*> found;
  if (!pool.is_distributed() && !is_leading_replica(deps_.partitions.find(pool.largest()))) {
    return found;
  }
  for (const auto& [id, usage] : pool.by_partition()) {
    if (KVORUM_MUTANT(kOwnLimitCountsAsShared) && deps_.limit.pool_of(id).id() != pool.id()) {
      continue;  // it only counts here, and its own pool may not track accesses
    }
    auto* const replica = deps_.partitions.find(id);
    if (pool.is_distributed() ? is_leading_replica(replica) : replica != nullptr) {
      found.push_back(replica);
    }
  }
  return found;
}

bool Evictor::is_pending(Batch& batch, std::span<Partition* const> from) const {
  std::erase_if(batch.pending, [this](const auto& item) {
    auto* const partition = deps_.partitions.find(item.first);
    return partition == nullptr || (partition->outbox().seals() != item.second &&
                                    !partition->outbox().first_of(kEvictionOwner));
  });
  return std::ranges::any_of(
      from, [&batch](const Partition* one) { return batch.pending.contains(one->id()); });
}

void Evictor::propose_slice(const MemoryPool& pool, std::span<Partition* const> from,
                            Batch& batch) const {
  if (!pool.is_reached() &&
      std::ranges::any_of(from, [this](const Partition* one) { return is_held_(one->id()); })) {
    batch.victims = 0;
    return;
  }
  auto wanted = std::min(batch.victims, kSliceVictims);
  batch.victims -= wanted;
  for (const auto& [worth, partition, row, weight] :
       sampler_.sorted(pool, from, wanted * kSamplesPerVictim)) {
    if (wanted == 0 || batch.bytes == 0 || worth > batch.max_worth) {
      break;
    }
    if (!batch.chosen.emplace(partition->id(), checksum(row->key())).second) {
      continue;
    }
    auto& outbox = partition->outbox();
    // A key that is written before this is applied has another version, and stays.
    outbox.push({.op = Op::kDel,
                 .flags = kIfVersion | kEvicts,
                 .number2 = static_cast<std::int64_t>(row->version().packed),
                 .args = {row->key()}},
                kEvictionOwner);
    batch.pending[partition->id()] = outbox.seals();
    const std::uint64_t freed = partition->machine().table().logical_bytes(*row);
    batch.bytes -= std::min(batch.bytes, freed);
    --wanted;
  }
  if (wanted > 0 || batch.bytes == 0) {
    batch.victims = 0;
  } else if (batch.victims > 0) {
    deps_.runtime.continue_at_once();
  }
}

void Evictor::meet_limit(PoolState& state) {
  auto& [pool, quota, batch] = state;
  if (quota.is_report_due()) {
    quota.report(sampler_, sources(pool));
  }
  const auto& total = pool.total();
  const bool begins = batch.victims == 0;
  if (total.candidates == 0 ||
      total.bytes < pool.percent(begins ? kEvictFromPercent : kEvictToPercent)) {
    batch.victims = 0;
    return;
  }
  const auto from = sources(pool);
  if (begins && is_pending(batch, from)) {
    return;
  }
  auto excess = total.bytes - pool.percent(kEvictToPercent) + 1;
  excess = pool.is_distributed() ? quota.own_excess(from, excess) : excess;
  if (from.empty() || excess == 0) {
    batch.victims = 0;
    return;
  }
  if (begins) {
    const auto average = std::max<std::uint64_t>(total.bytes / total.keys, 1);
    batch = {std::min<std::size_t>(excess / average + 1, kMaxVictims)};
  }
  batch.bytes = std::min(batch.bytes, excess);
  batch.max_worth = pool.is_distributed() ? quota.max_worth() : INT64_MAX;
  propose_slice(pool, from, batch);
}

std::vector<Partition*> Evictor::key_sources(KeyspaceId id) const {
  const auto* const keyspace = deps_.cluster.metadata.keyspaces().find(id);
  std::vector<Partition*> found;
  for (const auto& [partition, usage] : deps_.limit.pool_of(id).by_partition()) {
    auto* const replica = deps_.partitions.find(partition);
    if (keyspace != nullptr &&
        (keyspace->has(partition) || KVORUM_MUTANT(kKeyLimitEvictsNeighbours)) &&
        replica != nullptr && replica->raft().leader() &&
        (replica->is_resident() || is_leading_replica(replica))) {
      found.push_back(replica);
    }
  }
  return found;
}

void Evictor::free_keys(KeyspaceId id, std::uint64_t key_bytes) {
  if (!deps_.limit.can_evict(id)) {
    return;
  }
  const auto from = key_sources(id);
  auto& batch = key_batches_[id];
  if (batch.victims > 0 || is_pending(batch, from)) {
    return;
  }
  std::uint64_t bytes = 0;
  std::uint64_t keys = 0;
  for (const auto* partition : from) {
    bytes += partition->machine().key_bytes();
    keys += partition->machine().size();
  }
  if (keys > 0) {
    batch = {std::min<std::size_t>(key_bytes / (bytes / keys + 1) + 1, kMaxVictims)};
  }
}

void Evictor::drain() {
  for (auto& [id, state] : pools_) {
    meet_limit(state);
  }
  for (auto& [id, batch] : key_batches_) {
    if (batch.victims > 0) {
      propose_slice(deps_.limit.pool_of(id), key_sources(id), batch);
    }
  }
}

void Evictor::before_write(PartitionId id, const Command& command, const kv::Table& table) {
  if (command.op == Op::kDel && command.has(kEvicts)) {
    const auto* const row = table.find(command.args[0]);
    const auto chosen = static_cast<std::uint64_t>(command.number2);
    if (row != nullptr && row->version().packed == chosen) {
      deps_.counter.on_applied(id);
    }
  }
}

}  // namespace kvorum::node
