// Carries out the steps of a transition on this node, and confirms them to the node that asked.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/module.h"
#include "node/control/transitions/message.h"
#include "node/replication/leaderless/leaderless.h"

namespace kvorum::node {

class TransitionParticipant {
 public:
  TransitionParticipant(ClusterModule& cluster, Leaderless& leaderless)
      : cluster_(cluster), leaderless_(leaderless) {}

  // Replaces an earlier request for the same keyspace.
  void on_request(const TransitionEnvelope& request);

  bool is_idle() const { return tasks_.empty(); }
  // Appends the confirmations to send.
  void advance(std::vector<TransitionEnvelope>& out);

 private:
  struct Task {
    TransitionEnvelope request;
    std::optional<Instant> started;  // when the table was first seen to be synced
  };

  bool is_complete(Task& task, const Keyspace& keyspace);

  ClusterModule& cluster_;
  Leaderless& leaderless_;
  std::map<PartitionId, Task> tasks_;  // by the keyspace's first partition
};

}  // namespace kvorum::node
