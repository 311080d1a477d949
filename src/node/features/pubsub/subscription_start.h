// Finds the point in each log at which a subscription begins, by one ReadIndex round per partition.
// Until this node has applied a log up to that point, a message from it may be older than the
// subscription.
#pragma once

#include <cstdint>
#include <map>

#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class SubscriptionStart {
 public:
  // Starts the rounds. The connection is woken whenever one is confirmed.
  SubscriptionStart(Partitions& partitions, ConnId conn, Instant now);

  // A node that lags in group 0 learns of further partitions. This starts their rounds.
  void update(Instant now);
  bool is_reached(PartitionId id) const;
  bool is_reached() const;
  // Whether the entry that the replica is applying was not acknowledged before the subscription.
  bool precedes(PartitionId id, Index index) const;
  // Whether a partition that has a leader is still behind.
  bool is_catching_up() const;

 private:
  void start_rounds(Instant now);

  Partitions* partitions_;
  ConnId conn_;
  std::map<PartitionId, std::uint64_t> rounds_;
  bool has_all_partitions_ = false;
  bool is_reached_ = false;  // as of the last update(), for the commands that share it
};

}  // namespace kvorum::node
