#include "node/replication/ordered/module.h"

#include <functional>
#include <memory>

#include "commands/arguments.h"
#include "commands/commands.h"
#include "model/reply.h"
#include "node/base/session/request.h"
#include "node/base/session/session.h"
#include "node/replication/ordered/integrity/repair_command.h"

namespace kvorum::node {

OrderedModule::OrderedModule(const Deps& deps)
    : groups(deps.runtime, deps.cluster.membership, deps.cluster.metadata, deps.cluster.health,
             deps.partitions),
      quarantine(deps.partitions),
      script_directory(deps.partitions, deps.cluster.metadata),
      watches(deps.cluster.keyspaces),
      keyspace_reader(deps.runtime),
      reads{deps.runtime,           deps.sessions,        deps.memory,     groups,
            deps.cluster.keyspaces, deps.auth.authorizer, deps.partitions, watches,
            keyspace_reader},
      writes{deps.runtime, deps.sessions,          deps.cluster.metadata,
             groups,       deps.cluster.keyspaces, deps.partitions},
      write_replies({deps.runtime, deps.sessions, deps.pipeline, deps.cluster.metadata,
                     deps.auth.authorizer}),
      reconfigurer({deps.runtime, deps.cluster.membership, deps.cluster.metadata, deps.partitions,
                    groups, deps.cluster.peer_health,
                    std::bind_front(&LeaderBalancer::choose_successor, &balancer)}),
      balancer({deps.runtime, deps.cluster.membership, deps.cluster.metadata, deps.partitions,
                reconfigurer, groups, deps.cluster.peer_health, deps.disk}),
      leadership({deps.runtime, deps.cluster.membership, deps.cluster.metadata,
                  deps.cluster.queries, deps.cluster.keyspaces, deps.partitions, quarantine,
                  balancer, groups}),
      voter_recovery({deps.runtime, deps.cluster.membership, deps.cluster.metadata, deps.meta,
                      deps.partitions}),
      marker_gate(deps.runtime, deps.cluster.metadata),
      partition_deps{deps.runtime,
                     deps.disk,
                     deps.memory,
                     deps.partitions.lists(),
                     deps.cluster.membership,
                     deps.cluster.clock,
                     deps.cluster.version,
                     write_replies,
                     marker_gate,
                     [this](PartitionId id) { leadership.on_leader_unreachable(id); },
                     std::bind_front(&LeaderBalancer::choose_successor, &balancer)},
      lifecycle({deps.runtime, deps.sessions, deps.pipeline, deps.cluster.membership,
                 deps.cluster.metadata, deps.cluster.bootstrap, deps.partitions, groups,
                 partition_deps}),
      final_commits(deps.partitions) {
  deps.cluster.query_router.add(
      PeerOp::kProgress,
      QueryRouter::Handler(std::bind_front(&Partitions::on_progress, &deps.partitions)));
  deps.cluster.keyspaces.set_leader_lookup(
      [this](PartitionId id) { return groups.leadership(id).leader; });
  auto& handlers = deps.handlers;
  for (const auto handler : {Handler::kKvRepair, Handler::kKvFault}) {
    handlers.on_reply(
        handler, [this, &partitions = deps.partitions](Session&, Args args, ReplyWriter& reply) {
          integrity_command(args, partitions, groups, reply);
        });
  }
  handlers.on_request(
      Handler::kKvLead,
      [this, &sessions = deps.sessions, &queries = deps.cluster.queries](Args) -> RequestPtr {
        return std::make_unique<LeadRequest>(sessions, queries, leadership);
      });
}

}  // namespace kvorum::node
