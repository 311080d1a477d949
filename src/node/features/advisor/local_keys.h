// What this node's replicas hold of a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "model/dot.h"
#include "model/entry.h"
#include "node/base/cluster/module.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class LocalKeys {
 public:
  struct Place {
    PartitionId keyspace;  // as in Observations
    PartitionId partition;
    bool is_leaderless = false;
    bool merges = false;
  };
  // What a read of a key returns, as far as it takes to tell two results apart.
  struct State {
    Version version;  // in an ordered keyspace
    Dot newest;       // in a leaderless one
    std::size_t siblings = 0;
    std::uint64_t print = 0;  // with conflict=merge, where no single write stands for the value

    bool exists() const { return version != Version() || siblings > 0; }
    friend bool operator==(const State&, const State&) = default;
  };

  LocalKeys(const Partitions& partitions, ClusterModule& cluster, LeaderlessModule& leaderless)
      : partitions_(partitions), cluster_(cluster), leaderless_(leaderless) {}

  // Nothing if this node could not answer a read by itself right now.
  std::optional<State> state(const Place& place, ByteView key) const;
  // The age of the latest write in this node's record of a leaderless key.
  Duration age_of_last_write(PartitionId partition, ByteView key) const;

 private:
  const Partitions& partitions_;
  ClusterModule& cluster_;
  LeaderlessModule& leaderless_;
};

}  // namespace kvorum::node
