// Logs the seals of the parents that this node leads (docs/internals/splits.md).
#pragma once

#include <map>

#include "node/base/cluster/metadata.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

// The leader tells all replicas of its commit index now, and not with the next heartbeat.
void announce_commit(Partition& partition);

class Sealer {
 public:
  Sealer(const Runtime& runtime, const Metadata& metadata, const Partitions& partitions)
      : runtime_(runtime), metadata_(metadata), partitions_(partitions) {}

  // In every iteration while a split holds commands.
  void drain();
  void clear() { sealed_.clear(); }

 private:
  struct Sealed {
    Term term;  // a later leader may lack the seal, and a second one does no harm
    bool is_announced = false;
  };

  const Runtime& runtime_;
  const Metadata& metadata_;
  const Partitions& partitions_;
  std::map<PartitionId, Sealed> sealed_;  // by their first children, which no other attempt has
};

}  // namespace kvorum::node
