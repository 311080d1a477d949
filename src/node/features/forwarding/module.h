// Builds the parts of forwarding/ (docs/internals/forwarding.md).
#pragma once

#include "node/base/auth/module.h"
#include "node/features/forwarding/forwarded_request.h"
#include "node/features/forwarding/hosted_lane.h"

namespace kvorum::node {

class ForwardingModule {
 public:
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    const MemoryBudget& memory;
    const Partitions& partitions;
    ClusterModule& cluster;
    Authorizer& authorizer;
    const GroupDirectory& groups;
  };

  explicit ForwardingModule(const Deps& deps);
  ForwardingModule(const ForwardingModule&) = delete;  // its parts refer to one another

  void on_disconnect(ConnId conn) {
    local.on_disconnect(conn);
    remote.on_disconnect(conn);
  }
  // Every 100 ms.
  void tick();
  // After the sessions have advanced. Returns whether that made more work.
  bool drain() {
    if (links.empty() && hosted.empty()) {
      return false;
    }
    hosted.drain();
    return links.drain();
  }

  LaneLinks links;
  HostSelector hosts;
  LaneTable<LocalLane> local;
  LaneTable<RemoteLane> remote;
  HostedLanes hosted;
  ForwardedRequest::Deps requests;
};

}  // namespace kvorum::node
