// Samples the keys that a pool's policy may evict, and rates them.
#pragma once

#include <span>
#include <vector>

#include "kv/storage/rows.h"
#include "node/base/runtime.h"
#include "node/features/eviction/access_tracker.h"
#include "node/features/eviction/coldness.h"
#include "node/features/eviction/memory_pool.h"

namespace kvorum::node {

class VictimSampler {
 public:
  struct Candidate {
    Worth worth = 0;
    Partition* partition = nullptr;
    const kv::Row* row = nullptr;
    double weight = 0;  // how many keys it stands for
  };

  VictimSampler(Runtime& runtime, const AccessTracker& access)
      : runtime_(runtime), access_(access) {}

  static bool can_sample(Partition& partition);
  // About `count` candidates of these partitions, coldest first.
  std::vector<Candidate> sorted(const MemoryPool& pool, std::span<Partition* const> partitions,
                                std::size_t count) const;

 private:
  std::vector<const kv::Row*> sample(const EvictionPolicy& policy, const Partition& partition,
                                     std::size_t count) const;
  Worth rate(const EvictionPolicy& policy, const Partition& partition, const kv::Row& row) const;

  Runtime& runtime_;
  const AccessTracker& access_;
};

}  // namespace kvorum::node
