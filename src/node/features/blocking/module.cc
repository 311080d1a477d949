#include "node/features/blocking/module.h"

namespace kvorum::node {

BlockingModule::BlockingModule(const Deps& deps)
    : scheduler(deps.runtime, deps.cluster.membership, deps.cluster.peer_health,
                deps.cluster.queries, deps.partitions),
      readers(deps.partitions),
      watchers(deps.runtime, deps.partitions),
      slices(deps.runtime),
      waiters({deps.runtime, deps.sessions, deps.ordered.groups, deps.auth.authorizer,
               deps.partitions, deps.ordered.quarantine, scheduler, readers, watchers, slices,
               deps.cluster.version}),
      requests{deps.runtime,           deps.sessions,      deps.cluster.metadata,
               deps.cluster.keyspaces, deps.ordered.reads, waiters} {
  deps.ordered.partition_deps.observers.push_back(&scheduler);
  deps.ordered.partition_deps.observers.push_back(&readers);
  deps.ordered.write_replies.set_detached_listener(waiters);
  deps.cluster.query_router.add<WaitUpdate>(scheduler);
  deps.cluster.query_router.add<WaitNotice>(scheduler);
}

}  // namespace kvorum::node
