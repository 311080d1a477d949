// Reads this node's share of a keyspace, ordered or leaderless, without a consistency guarantee.
#pragma once

#include <vector>

#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/reply.h"
#include "node/base/cluster/clock.h"
#include "node/base/disk.h"
#include "node/base/options.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/base/session/walk.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class LocalReader {
 public:
  LocalReader(Runtime& runtime, MemoryBudget& memory, ClusterClock& clock, Partitions& partitions,
              Leaderless& leaderless)
      : runtime_(runtime),
        memory_(memory),
        clock_(clock),
        partitions_(partitions),
        leaderless_(leaderless) {}

  bool holds(const Keyspace& keyspace, PartitionId partition) const;
  // After a read that took several iterations.
  Result<void> check_held(const Keyspace& keyspace,
                          const std::vector<PartitionId>& partitions) const;
  // Fails if the reply to KV.SEARCH would exceed the memory limit of a command.
  Result<void> check_size(PartitionId id, const Command& search) const;
  // Whether the value of KV.SEARCH's key is in memory. If not, `conn` is woken once it is.
  bool fetch_value(PartitionId id, const Command& search, ConnId conn);
  // Stops the node if the disk lacks a value.
  void on_fetched(FetchDone done);
  // This node must hold the partitions.
  void read(const Keyspace& keyspace, const std::vector<PartitionId>& partitions,
            const Command& command, ReplyWriter& reply);
  // The recorded reply of read(), with the fingerprints of a SCAN.
  Bytes record(const Keyspace& keyspace, const std::vector<PartitionId>& partitions,
               const Command& command);
  // If removals_add_up(), appends a fingerprint(u64) for each key to the recorded reply of SCAN or
  // KV.RANGE. It is 0 if the key no longer exists.
  void append_prints(const Keyspace& keyspace, Bytes& page) const;
  // Scans the next slice of a leaderless keyspace. Returns true at the end; otherwise `conn` is
  // woken when the scan can continue.
  bool continue_scan(ConnId conn, const Keyspace& keyspace, Walk& walk);

 private:
  Runtime& runtime_;
  MemoryBudget& memory_;
  ClusterClock& clock_;
  Partitions& partitions_;
  Leaderless& leaderless_;
};

}  // namespace kvorum::node
