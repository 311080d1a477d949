// maxmemory: the pool of each ordered keyspace, and what happens to writes at a pool's limit.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "commands/prefixes.h"
#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/features/eviction/memory_pool.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class MemoryLimit {
 public:
  using Pools = std::map<PoolId, std::shared_ptr<MemoryPool>>;  // held commands share them
  using Claim = std::function<ReserveClaim()>;  // asked only when nothing can be evicted

  MemoryLimit(const SizeConfirmation::Deps& deps, const Metadata& metadata);

  // Takes the other limits from the keyspace table.
  void configure(std::uint64_t shared_bytes, const EvictionPolicy& shared_policy);
  // Whether any pool has a limit.
  bool is_on() const { return is_on_; }
  const Pools& pools() const { return pools_; }
  const MemoryPool& shared() const { return *shared_; }
  // The shared pool, for all that have no limit of their own.
  const MemoryPool& pool_of(PartitionId id) const { return *find(id); }
  const MemoryPool& pool_of(KeyspaceId id) const { return *find(id); }
  ReserveMark& mark_of(const MemoryPool& pool) { return pools_.at(pool.id())->mark(); }

  // Measures the partitions that may have changed, and resumes the writes that waited. Must be
  // called in every iteration while is_on().
  void drain();
  // Measures for a report, and also finds the changes that no iteration has measured.
  void refresh_all();
  MemoryPool::Usage total() const;
  MemoryPool::Usage usage_of(const Keyspace& keyspace) const;
  // Whether a limit and a policy apply to it, and this node's replicas have candidates.
  bool can_evict(KeyspaceId id) const;

  // This node's writes count from when they are dispatched.
  void on_dispatched(const Command& command, Request& request) {
    if (is_on_) {
      count_write(command, request);
    }
  }
  // Whether any pool is at its limit.
  bool is_reached() const { return is_reached_; }
  // The same, with nothing to evict.
  bool is_exhausted() const { return is_exhausted_; }
  // Whether writes are checked by their effect. Otherwise they get the replies of Redis.
  static bool leader_checks_growth(const MemoryPool& pool, bool has_reserve) {
    return (pool.id() != kSharedPool || has_reserve) && !pool.evicts_any_key();
  }
  // For a command in an ordered keyspace while a limit is reached. Returns null to let it
  // proceed, a request that holds it until keys are evicted or the size is confirmed, or the error
  // kOom.
  Result<RequestPtr> admit(const Session& session, const CommandSpec& spec, const Invocation& call,
                           Instant arrived, const Claim& claim);
  // The same for a forwarded command: false if it has to wait.
  Result<bool> admit(const Session& lane, const Command& command, Instant arrived,
                     const Claim& claim);
  // If this is false, check_size() accepts the write.
  bool may_be_oversized(const Command& write) const {
    return oversized_bytes_ != UINT64_MAX && request_bytes(write) >= oversized_bytes_;
  }
  // Refuses a write whose arguments for one key reach MemoryPool::oversized_bytes().
  Result<void> check_size(const Keyspace& keyspace, const Command& write) const;
  // The error if MemoryPool::is_exhausted_at().
  std::optional<Error> refusal_at(PartitionId id, std::uint64_t partition_bytes,
                                  unsigned percent) const;
  // For a write that cannot wait, or has waited too long.
  Error refusal(KeyspaceId id) const;

 private:
  struct Write;
  enum class Decision : std::uint8_t { kProceed, kAwaitRoom, kAwaitSize, kRefuse };

  const std::shared_ptr<MemoryPool>& find(PartitionId id) const;
  const std::shared_ptr<MemoryPool>& find(KeyspaceId id) const;
  Decision decide(const Session& session, const Write& write);
  Decision decide_at_limit(MemoryPool& pool, const Session& session, const Write& write) const;
  bool is_decided_by_host(const MemoryPool& pool, const Session& session, const Write& write) const;
  Error refusal(KeyspaceId id, const Write& write) const;
  void refresh();
  void count_write(const Command& command, Request& request);
  void measure_all();

  SizeConfirmation::Deps deps_;
  const Metadata& metadata_;
  std::shared_ptr<MemoryPool> shared_;
  Pools pools_;               // includes the shared one
  Pools by_first_partition_;  // the same pools; a split changes this key, and not their ids
  std::uint64_t oversized_bytes_ = UINT64_MAX;  // the lowest of all pools
  bool is_on_ = false;
  bool is_reached_ = false;
  bool is_exhausted_ = false;
  std::optional<std::uint64_t> measured_revision_;  // of the set of partitions and the reports
};

}  // namespace kvorum::node
