// Decides which data commands run in remote lanes: those for partitions that this node lacks, and
// with scope=partition those that are divided or pipelined.
#pragma once

#include <vector>

#include "base/mutant.h"
#include "node/forwarding/forwarded_request.h"

namespace kvorum::node {

class ForwardRouter {
 public:
  ForwardRouter(const ForwardedRequest::Deps& requests, const Partitions& partitions)
      : requests_(requests), partitions_(partitions) {}

  // If not, all commands but FLUSHALL use this node's replicas.
  static bool applies(const Session& session, const Keyspace& keyspace) {
    return (keyspace.is_placed() || divides(keyspace)) && session.door != Door::kCluster;
  }

  // For a command of one partition. In a lane, it does not wait for the requests of other
  // partitions.
  bool uses_lane(const Session& session, const Keyspace& keyspace, PartitionId id) const {
    return !is_local(keyspace, id) || (keyspace.partition_scope && keyspace.partitions > 1 &&
                                       !session.queue.empty() && !session.pubsub.tracking.on);
  }

  // These return null if the command runs in this node's replicas. The first may limit it to
  // `only`.
  Result<RequestPtr> route(const Session& session, const Keyspace& keyspace, const Command& command,
                           Terms& terms, std::vector<PartitionId>& only) const;
  // For a command of the partition in `terms`.
  Result<RequestPtr> route_in(const Session& session, const Keyspace& keyspace,
                              const Command& command, const Terms& terms) const;

 private:
  static bool divides(const Keyspace& keyspace) {
    return keyspace.partition_scope || KVORUM_MUTANT(kDividedWithoutScope);
  }
  bool is_local(const Keyspace& keyspace, PartitionId id) const {
    return !keyspace.is_placed() || takes_requests(partitions_.find(id));
  }
  Result<RequestPtr> route_everywhere(const Keyspace& keyspace, const Command& command,
                                      const Terms& terms, std::vector<PartitionId>& only) const;
  Result<RequestPtr> make(const Keyspace& keyspace, const Command& command, const Terms& terms,
                          ForwardedRequest::Form form) const;

  const ForwardedRequest::Deps& requests_;
  const Partitions& partitions_;
};

}  // namespace kvorum::node
