#include "node/replication/leaderless/module.h"

namespace kvorum::node {

LeaderlessModule::LeaderlessModule(const Deps& deps)
    : replica(deps.runtime.options(), deps.cluster.membership, deps.runtime.client_id()),
      fencing({deps.runtime, deps.cluster.membership, deps.cluster.metadata, deps.meta,
               deps.cluster.clock, deps.cluster.registration, replica}),
      tokens(deps.runtime, deps.cluster, replica),
      operations{deps.runtime, deps.sessions, deps.cluster.clock, deps.cluster.keyspaces,
                 replica,      tokens,        deps.scripts,       fencing},
      coordinator({deps.runtime, deps.sessions, deps.pipeline, deps.meta, deps.cluster.clock,
                   deps.cluster.keyspaces, replica}),
      first_write(deps.runtime, deps.cluster, deps.meta, replica) {
  auto& handlers = deps.handlers;
  coordinator.bind(handlers);
}

}  // namespace kvorum::node
