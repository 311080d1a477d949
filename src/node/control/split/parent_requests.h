// At the switch, takes all requests off the parents, which are about to be closed. Those without an
// effect are routed again, and an unfinished write gets -UNKNOWN.
#pragma once

#include <utility>
#include <vector>

#include "model/keyspaces/keyspace.h"
#include "node/base/session/pipeline.h"
#include "node/features/blocking/waiters.h"
#include "node/features/forwarding/module.h"

namespace kvorum::node {

class ParentRequests {
 public:
  struct Deps {
    Sessions& sessions;
    Pipeline& pipeline;
    Partitions& partitions;
    Waiters& waiters;
    ForwardingModule& forwarding;
  };

  explicit ParentRequests(const Deps& deps) : deps_(deps) {}

  // For a keyspace that has just switched. The parents must still have their keys.
  void detach(const Keyspace& keyspace);
  // Once the children are open.
  void send_put_backs(const KeyspaceTable& table);

 private:
  void take_put_backs(Partition& parent);

  Deps deps_;
  // Encoded commands that a parent will never apply, in their order.
  std::vector<std::pair<PartitionId, Bytes>> put_backs_;
};

}  // namespace kvorum::node
