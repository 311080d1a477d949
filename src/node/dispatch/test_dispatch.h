// For tests: the dispatch module and the modules that it uses.
#pragma once

#include <vector>

#include "node/dispatch/module.h"
#include "node/features/advisor/module.h"
#include "node/replication/query/test_query.h"

namespace kvorum::node {

struct DispatchFixture : QueryFixture {
  void send(const std::vector<ByteView>& args) {
    dispatch.dispatcher.dispatch(session, args, now().mono);
  }

  BlockingModule blocking{{runtime, sessions, partitions, cluster, auth, ordered}};
  ClusterPort cluster_port{{runtime, sessions, pipeline, partitions, cluster, ordered.groups}};
  PubSubModule pubsub{
      {runtime, sessions, pipeline, handlers, partitions, cluster, ordered, cluster_port.slots()}};
  EvictionModule eviction{{runtime, partitions, cluster, ordered}};
  AdvisorModule advisor{{runtime, sessions, handlers, partitions, cluster, leaderless}};
  ForwardingModule forwarding{
      {runtime, sessions, pipeline, memory, partitions, cluster, auth.authorizer, ordered.groups}};
  Admission admission{{runtime, sessions, disk, memory, partitions, cluster, ordered.groups,
                       scripts.running, leaderless, eviction}};
  DispatchModule dispatch{{runtime, sessions, pipeline, handlers, admission, partitions, cluster,
                           auth, ordered, scripts, blocking, leaderless, query, pubsub, eviction,
                           advisor.sampler, cluster_port, forwarding}};
};

}  // namespace kvorum::node
