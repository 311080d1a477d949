// Chooses keys to evict and proposes their deletion. The leader of the largest partition does this
// for all partitions, so that they compete for the memory as the databases of Redis do. With a
// placed keyspace, each leader evicts its share instead.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "kv/storage/rows.h"
#include "node/eviction/access_tracker.h"
#include "node/eviction/eviction_counter.h"
#include "node/eviction/memory_limit.h"
#include "node/ordered/key_events.h"
#include "node/ordered/partitions.h"
#include "node/runtime.h"

namespace kvorum::node {

class Evictor final : public KeyObserver {
 public:
  static constexpr std::size_t kSamplesPerVictim = 10;

  Evictor(Runtime& runtime, Partitions& partitions, const MemoryLimit& limit,
          const AccessTracker& access, EvictionCounter& counter)
      : runtime_(runtime),
        partitions_(partitions),
        limit_(limit),
        access_(access),
        counter_(counter) {}

  // Proposes the next slice of a batch. A batch begins when the last one is applied.
  void drain();

  // KeyObserver
  bool observes(PartitionId) const override { return limit_.bytes() != 0; }
  void before_write(PartitionId id, const Command& command, const kv::Table& table) override;

 private:
  struct Candidate {
    std::pair<std::int64_t, std::int64_t> worth;  // the lowest is evicted first
    Partition* partition = nullptr;
    const kv::Row* row = nullptr;
  };

  // What is left to choose for the current batch.
  struct Batch {
    std::size_t victims = 0;
    std::uint64_t bytes = 0;
    std::set<std::pair<PartitionId, std::uint64_t>> chosen = {};  // by key hash
  };

  std::vector<Candidate> sorted_candidates(std::size_t victims);
  void propose_slice();
  bool evicts_from(PartitionId id) const;
  // Of the partitions that this node evicts from.
  MemoryLimit::Usage own_usage() const;
  // The part of the excess that this node has to free.
  std::uint64_t own_excess(std::uint64_t excess);
  bool is_batch_pending();
  std::vector<const kv::Row*> sample(Partition& partition, std::size_t count);
  Candidate rate(Partition& partition, const kv::Row& row);

  Runtime& runtime_;
  Partitions& partitions_;
  const MemoryLimit& limit_;
  const AccessTracker& access_;
  EvictionCounter& counter_;
  std::map<PartitionId, std::uint64_t> pending_;  // Outbox::seals() when the batch was added
  Batch batch_;
  std::uint64_t quota_ = 0;  // for own_usage()
  Instant quota_until_ = Instant::min();
  std::size_t quota_partitions_ = 0;
};

}  // namespace kvorum::node
