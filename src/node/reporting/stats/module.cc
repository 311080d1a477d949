#include "node/reporting/stats/module.h"

#include <algorithm>
#include <functional>
#include <memory>

#include "base/ascii.h"
#include "base/fiber.h"
#include "base/work.h"
#include "commands/arguments.h"
#include "commands/commands.h"
#include "commands/database_rights.h"
#include "commands/rights.h"
#include "health/health_text.h"
#include "health/status_reply.h"
#include "model/reply.h"
#include "node/base/session/session.h"
#include "node/base/version.h"
#include "node/reporting/stats/info_request.h"
#include "node/reporting/stats/node_settings.h"
#include "node/reporting/stats/permissions.h"

namespace kvorum::node {
namespace {

// A report visits every partition, and HTTP renders it while it is written. It counts as a whole
// slice, so the next request of its connection waits for the next event-loop iteration.
void write_long_report(ReplyWriter& reply, StatusReply report) {
  const Fiber::NoYield no_yield;
  work::charge(Fiber::kSliceNs);
  write_report(reply, std::move(report));
}

void bind_slow_log(Handlers& handlers, SlowLog& log, const Metadata& metadata) {
  for (const auto handler : {Handler::kSlowLog, Handler::kLatency}) {
    handlers.on_reply(handler, [&log, &metadata](Session& session, Args args, ReplyWriter& reply) {
      log.answer(args, reply, [&](const CommandSpec& request, KeyspaceId keyspace) {
        const auto* user = session.login.user;
        return user != nullptr &&
               may_see_request(*user, args, request, {metadata.keyspaces(), keyspace});
      });
    });
  }
}

bool may_read_slow_log(const access::User* user) {
  static constexpr ByteView kRequest[] = {"SLOWLOG", "GET"};
  const auto place = catalog_place(*find_command(kRequest[0]), kRequest);
  return user != nullptr && std::ranges::any_of(user->selectors, [place](const auto& selector) {
           return selector.may_run(place, kRequest);
         });
}

void define_settings(const StatsModule::Deps& deps) {
  define_node_settings(deps.cluster.settings,
                       {deps.runtime.options(), deps.cluster.metadata, deps.sessions,
                        deps.statistics.slow_log().settings, deps.admission.busy.threshold_ms(),
                        deps.pubsub.tracking.max_keys()});
}

std::vector<Level> levels_of_users(const StatsModule::Deps& deps, const Keyspace& keyspace) {
  const auto has_access = [&keyspace](const access::Selector& selector) {
    return selector.databases.all || selector.databases.contains(database_of(keyspace));
  };
  std::vector<Level> levels;
  for (const auto& [name, user] : deps.auth.users.current().all) {
    if (user.on && user.level && std::ranges::count(levels, *user.level) == 0 &&
        std::ranges::any_of(user.selectors, has_access)) {
      levels.push_back(*user.level);
    }
  }
  return levels;
}

}  // namespace

StatsModule::StatsModule(const Deps& deps)
    : readiness({deps.runtime, deps.disk, deps.cluster.membership, deps.cluster.metadata,
                 deps.auth.users, deps.partitions, deps.leaderless.fencing, deps.leaderless.replica,
                 deps.dispatch.levels, deps.staleness, deps.ordered.groups,
                 deps.cluster.peer_health, deps.cluster.bootstrap}),
      catch_ups({deps.runtime, deps.cluster.membership, deps.cluster.metadata, deps.partitions,
                 deps.leaderless.replica}),
      vitals({deps.runtime, deps.sessions, deps.cluster, readiness, deps.statistics.slow_log(),
              catch_ups, deps.admission.workers}),
      health({deps.runtime, deps.cluster, deps.partitions, deps.ordered.groups,
              deps.leaderless.replica, deps.members.observer, deps.eviction.limit,
              deps.admission.key_limit.monitor(), deps.admission.workers, deps.staleness,
              std::bind_front(levels_of_users, deps),
              [this] { return status.configuration_notes(); }}),
      topology({deps.runtime, deps.disk, deps.memory, deps.sessions.memory(), deps.cluster,
                deps.partitions, deps.ordered.voter_recovery, deps.leaderless, deps.staleness,
                deps.statistics, readiness, deps.ordered.groups, deps.admission.workers}),
      saves(deps.runtime, deps.sessions, deps.partitions),
      info({deps.runtime,
            deps.sessions,
            deps.disk.queue(),
            deps.memory,
            deps.cluster.membership,
            deps.cluster.metadata,
            deps.cluster.clock,
            deps.auth.users,
            deps.auth.peers,
            deps.auth.quotas,
            deps.auth.logins,
            deps.partitions,
            deps.ordered.voter_recovery,
            deps.leaderless.replica,
            deps.statistics,
            deps.dispatch.levels,
            deps.admission.key_limit.monitor(),
            deps.admission.workers,
            readiness,
            deps.pubsub,
            deps.eviction,
            topology,
            deps.staleness,
            saves,
            deps.cluster.version,
            deps.slots,
            deps.ordered.groups,
            health}),
      status({deps.runtime, deps.disk, deps.memory, deps.cluster.membership, deps.cluster.metadata,
              deps.cluster.clock, health, deps.cluster.version, deps.auth, deps.partitions,
              deps.ordered.voter_recovery, deps.leaderless.replica, deps.leaderless.fencing,
              deps.members.command, deps.sessions, deps.ordered.groups, deps.members.copy}),
      config(deps.cluster.settings),
      script_commands(deps.cluster.metadata, info, saves, deps.statistics.commands(),
                      deps.dispatch.monitor) {
  define_settings(deps);
  deps.staleness.summarize_with([this] {
    health.observe();
    return topology.summarize() + vitals.encode();
  });
  deps.members.stop.set_sources({[this] { return readiness.redundancy(); },
                                 [&disk = deps.disk] { return disk.is_low(); },
                                 std::bind_front(levels_of_users, deps)});
  bind(deps);
}

void StatsModule::bind(const Deps& deps) {
  auto& handlers = deps.handlers;
  saves.bind(handlers);
  handlers.on_reply(
      Handler::kInfo, [this, &auth = deps.auth](Session& session, Args args, ReplyWriter& reply) {
        if (asks_for_permissions(args) && session.login.user != nullptr) {
          return write_report(reply, {report_permissions(*session.login.user, auth)});
        }
        auto report = info.collect(args.subspan(1), session.keyspace,
                                   session.door == Door::kCluster ? &session : nullptr);
        for (auto& section : report.sections) {
          if (section.title == status::kEventsTitle) {
            section.fields.emplace_back(status::kSlowLogAccessField,
                                        may_read_slow_log(session.login.user));
          }
        }
        write_long_report(reply, {std::move(report)});
      });
  handlers.on_request(Handler::kInfo, [deps](Args args) -> RequestPtr {
    if (deps.ordered.groups.all().empty() || !Info::includes_keyspaces(args.subspan(1))) {
      return nullptr;
    }
    return std::make_unique<InfoRequest>(deps.runtime, deps.cluster, deps.ordered.groups,
                                         deps.handlers.make_immediate(Handler::kInfo, args));
  });
  handlers.on_reply(Handler::kMemoryReport, [this](Session&, Args args, ReplyWriter& reply) {
    reply_memory_report(args[1], info.memory_figures(), reply);
  });
  handlers.on_reply(Handler::kKvStatus, [this](Session&, Args, ReplyWriter& reply) {
    write_long_report(reply, {status.collect()});
  });
  handlers.on_reply(Handler::kKvReady, [this](Session&, Args, ReplyWriter& reply) {
    write_report(reply, {readiness.collect()});
  });
  handlers.on_reply(Handler::kConfig, [this](Session& session, Args args, ReplyWriter& reply) {
    if (args.size() != 2 || !same_word(args[1], "RESETSTAT")) {
      return config.run(args, session.door == Door::kCluster, reply);
    }
    info.reset_statistics();
    reply.status("OK");
  });
  handlers.on_request(
      Handler::kConfig, [this, &users = deps.auth.users](Args args) -> Result<RequestPtr> {
        if (args.size() > 1 && same_word(args[1], "SET") && !users.directory().is_known()) {
          return std::unexpected(users_unknown());
        }
        return config.make_request(args);
      });
  bind_slow_log(handlers, deps.statistics.slow_log(), deps.cluster.metadata);
}

}  // namespace kvorum::node
