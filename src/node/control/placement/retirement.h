// Takes clients off the replicas that leave this node, and deletes those that group 0 has released.
#pragma once

#include <map>
#include <vector>

#include "node/base/session/pipeline.h"
#include "node/features/cluster_port/cluster_port.h"
#include "node/features/pubsub/relayed_logs.h"
#include "node/replication/ordered/checkpoint/transfer_queue.h"
#include "node/replication/ordered/lifecycle.h"

namespace kvorum::node {

class Retirement {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    Partitions& partitions;
    PartitionLifecycle& lifecycle;
    TransferQueue& transfers;
    const ClusterPort& port;
    RelayedLogs& relayed;
  };

  explicit Retirement(const Deps& deps) : deps_(deps) {}

  // After all partitions have added to the batch.
  void advance(const Keyspace& keyspace, store::Batch& batch);
  // Whether group 0 should wait before it releases the replica.
  bool is_draining(const Partition& partition) const;

 private:
  void redirect_blocked() const;
  void reroute_queued() const;
  // Returns whether no request uses the replica. Clients that keep it for too long are
  // disconnected.
  bool release_requests(PartitionId id) const;
  bool is_overdue(PartitionId id) const;

  Deps deps_;
  // Since when each replica has been without new requests, and in its present state.
  std::map<PartitionId, std::pair<Residence, Instant>> retiring_;
};

}  // namespace kvorum::node
