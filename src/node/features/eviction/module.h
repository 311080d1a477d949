// Builds the parts of eviction/.
#pragma once

#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/features/eviction/access_tracker.h"
#include "node/features/eviction/evictor.h"
#include "node/features/eviction/memory_limit.h"
#include "node/replication/ordered/module.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

struct EvictionModule {
  struct Deps {
    Runtime& runtime;
    Partitions& partitions;
    ClusterModule& cluster;
    OrderedModule& ordered;
  };

  explicit EvictionModule(const Deps& deps);
  EvictionModule(const EvictionModule&) = delete;  // its parts refer to one another

  // After the partitions have applied their entries.
  void drain();
  // Whenever the keyspace table may have changed.
  void on_metadata();

  MemoryLimit limit;
  AccessTracker access;
  EvictionCounter counter;
  Evictor evictor;

 private:
  void configure(std::uint64_t shared_bytes, EvictionPolicy shared_policy);

  const Metadata& metadata_;
};

}  // namespace kvorum::node
