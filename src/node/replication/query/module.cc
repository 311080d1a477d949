#include "node/replication/query/module.h"

namespace kvorum::node {

QueryModule::QueryModule(const Deps& deps)
    : reader(deps.runtime, deps.memory, deps.cluster.clock, deps.partitions,
             deps.leaderless.replica),
      indexer({deps.runtime, deps.memory, deps.cluster.metadata, deps.cluster.clock,
               deps.partitions, deps.leaderless.replica}),
      scatter_reads{deps.runtime,
                    deps.sessions,
                    deps.memory,
                    deps.cluster.membership,
                    deps.cluster.peer_health,
                    deps.cluster.queries,
                    deps.cluster.keyspaces,
                    deps.leaderless.tokens,
                    reader,
                    deps.leaderless.fencing,
                    deps.ordered.groups,
                    indexer},
      server({deps.runtime, deps.memory, deps.cluster.metadata, deps.cluster.queries,
              deps.cluster.keyspaces, deps.auth.users, deps.partitions, deps.ordered.leadership,
              deps.leaderless.fencing, reader, indexer}) {
  deps.memory.add(indexer);
  deps.ordered.keyspace_reader.set_range_reader(indexer);
}

}  // namespace kvorum::node
