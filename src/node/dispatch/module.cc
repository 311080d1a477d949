#include "node/dispatch/module.h"

#include <functional>

#include "node/dispatch/basic_commands.h"

namespace kvorum::node {
namespace {

void bind_quit(Handlers& handlers, Sessions& sessions, Pipeline& pipeline) {
  handlers.on_reply(Handler::kQuit, [&](Session& session, Args, ReplyWriter& reply) {
    reply.status("OK");
    pipeline.close_with(session, {ErrorCode::kGeneric, "the connection has sent QUIT"});
    sessions.connections().close_after_replies(session.id);
  });
}

}  // namespace

DispatchModule::DispatchModule(const Deps& deps)
    : levels(deps.runtime, deps.cluster.metadata),
      router({deps.admission, deps.cluster.keyspaces, deps.ordered.quarantine, deps.ordered.reads,
              deps.ordered.writes, deps.scripts, deps.blocking.requests, deps.leaderless.fencing,
              deps.leaderless.operations, deps.query.scatter_reads, levels,
              deps.forwarding.requests, deps.cluster_port}),
      builder(deps.runtime, deps.cluster.version, deps.cluster.keyspaces, deps.auth.authorizer,
              deps.cluster.value_limit, deps.scripts.sharing),
      transactions(deps.cluster.keyspaces, router, builder,
                   {deps.sessions, deps.handlers, deps.auth.authorizer}),
      once(deps.runtime, builder, transactions),
      once_refusals(
          {deps.sessions, deps.cluster.keyspaces, deps.auth.users, router, deps.partitions}),
      feeds(deps.cluster.keyspaces, deps.eviction.limit, deps.auth.authorizer),
      replica({deps.admission, router, once_refusals, deps.eviction, deps.pubsub.hooks,
               deps.scripts.sharing, deps.sampler}),
      monitor(deps.runtime, deps.sessions, deps.cluster, deps.ordered.groups),
      batch(deps.runtime, deps.cluster.version, deps.cluster.value_limit),
      metadata_wait(deps.runtime, deps.cluster, deps.partitions, deps.scripts.sharing),
      dispatcher({deps.sessions,
                  deps.pipeline,
                  deps.handlers,
                  deps.cluster.keyspaces,
                  deps.pubsub.hooks,
                  deps.auth.quotas,
                  deps.auth.authorizer,
                  deps.leaderless.coordinator,
                  router,
                  replica,
                  deps.cluster_port,
                  deps.forwarding.requests,
                  builder,
                  transactions,
                  once,
                  once_refusals,
                  feeds,
                  deps.admission,
                  monitor,
                  deps.sampler,
                  batch,
                  metadata_wait,
                  deps.leaderless.first_write}),
      consistency_commands({deps.runtime, deps.cluster, deps.cluster.keyspaces,
                            deps.cluster.metadata, deps.partitions, deps.ordered.groups,
                            deps.leaderless.tokens, levels}),
      replica_waits(
          {deps.runtime, deps.sessions, deps.cluster, deps.partitions, deps.leaderless.replica}),
      client_commands(deps.runtime, deps.sessions, deps.auth.users, deps.auth.logins,
                      deps.admission.pause, deps.cluster.keyspaces) {
  auto& handlers = deps.handlers;
  deps.pipeline.on_readmit(std::bind_front(&Dispatcher::readmit, &dispatcher));
  deps.pipeline.on_redirect(std::bind_front(&ReplicaAdmission::readmit, &replica));
  deps.forwarding.hosted.set_admission(replica);
  deps.cluster.query_router.add(PeerOp::kMonitor, monitor);
  consistency_commands.bind(handlers);
  replica_waits.bind(handlers);
  client_commands.bind(handlers);
  handlers.on_reply(Handler::kMonitor, [this](Session& session, Args, ReplyWriter& reply) {
    monitor.subscribe(session);
    reply.status("OK");
  });
  handlers.on_reply(Handler::kKvFeed, std::bind_front(&FeedCommands::reply_names, &feeds));
  bind_quit(handlers, deps.sessions, deps.pipeline);
  bind_basic_commands(handlers, deps.cluster.clock, deps.runtime.options());
}

}  // namespace kvorum::node
