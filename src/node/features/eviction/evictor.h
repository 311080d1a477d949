// Chooses keys to evict and proposes their deletion. The leader of a pool's largest partition does
// this for the whole pool, so that its keyspaces compete for the memory as the databases of Redis
// do. With a placed keyspace, each leader evicts its share instead.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "node/base/runtime.h"
#include "node/features/eviction/access_tracker.h"
#include "node/features/eviction/eviction_counter.h"
#include "node/features/eviction/eviction_quota.h"
#include "node/features/eviction/memory_limit.h"
#include "node/features/eviction/victim_sampler.h"
#include "node/replication/ordered/key_events.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class Evictor final : public KeyObserver {
 public:
  static constexpr std::size_t kSamplesPerVictim = 10;

  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    Partitions& partitions;
    const MemoryLimit& limit;
    const AccessTracker& access;
    EvictionCounter& counter;
  };

  explicit Evictor(const Deps& deps) : deps_(deps), sampler_(deps.runtime, deps.access) {}

  // While that is true of a partition, its pool evicts only if writes may be waiting for room.
  void hold_while(std::function<bool(PartitionId)> is_held) { is_held_ = std::move(is_held); }
  // Must follow MemoryLimit::configure().
  void configure();
  // For the limit for keys: begins a batch that frees so much key memory in this node's replicas of
  // the keyspace, unless one is in progress. The node need not lead them.
  void free_keys(KeyspaceId id, std::uint64_t key_bytes);
  // Proposes the next slice of each batch. A batch begins when the last one is applied.
  void drain();
  void on_message(const Query& query, ColdnessReport report);

  // KeyObserver
  bool observes(PartitionId id) const override {
    return deps_.limit.is_on() && deps_.limit.pool_of(id).bytes() != 0;
  }
  void before_write(PartitionId id, const Command& command, const kv::Table& table) override;

 private:
  struct Batch {
    std::size_t victims = 0;  // that are left to choose
    std::uint64_t bytes = UINT64_MAX;
    Worth max_worth = INT64_MAX;
    std::set<std::pair<PartitionId, std::uint64_t>> chosen = {};  // by key hash
    std::map<PartitionId, std::uint64_t> pending = {};  // Outbox::seals() at the last deletion
  };

  struct PoolState {
    const MemoryPool& pool;
    EvictionQuota quota;
    Batch batch = {};
  };

  // The partitions that this node evicts from.
  std::vector<Partition*> sources(const MemoryPool& pool) const;
  std::vector<Partition*> key_sources(KeyspaceId id) const;
  void meet_limit(PoolState& state);
  // Only `from` counts, so that an unavailable partition does not stop the others.
  bool is_pending(Batch& batch, std::span<Partition* const> from) const;
  void propose_slice(const MemoryPool& pool, std::span<Partition* const> from, Batch& batch) const;

  Deps deps_;
  std::function<bool(PartitionId)> is_held_ = [](PartitionId) { return false; };
  VictimSampler sampler_;
  std::map<PoolId, PoolState> pools_;  // those with a limit and a policy
  std::map<KeyspaceId, Batch> key_batches_;
};

}  // namespace kvorum::node
