#include "node/dispatch/router.h"

#include <fmt/format.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "base/checksum.h"
#include "commands/arguments.h"
#include "kv/machine/evaluation/effects.h"
#include "model/cluster/meta.h"
#include "model/keys.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/level.h"
#include "model/transaction.h"
#include "node/base/session/walk.h"
#include "node/dispatch/import_guard.h"
#include "node/features/blocking/commands.h"
#include "node/replication/query/listing.h"
#include "node/replication/scripts/no_cluster.h"

namespace kvorum::node {
namespace {

// Whether it becomes an ordinary read or write in the partition of its keys.
bool has_plain_route(const Command& command) {
  constexpr auto kSpecial =
      cmd::kBlocking | cmd::kRunsScript | cmd::kUndeclaredKeys | cmd::kAllPartitions;
  const auto& spec = cmd::spec_of(command);
  if (command.args.empty() || (spec.flags & kSpecial) != 0) {
    return false;
  }
  return cmd::is_call(command.op) ||
         (spec.handler == Handler::kData && !spec.has(cmd::kNoMulti) && spec.keys[0].position == 1);
}

// If not, this node has all partitions, so choose_destination() keeps every command local or
// refuses it. FLUSHALL is the exception, because it also concerns other keyspaces.
bool has_other_routes(const Session& session, const Keyspace& keyspace) {
  return keyspace.is_placed() || keyspace.partition_scope || session.door == Door::kCluster ||
         KVORUM_MUTANT(kDividedWithoutScope);
}

// For a command whose destination is a lane. Only a remote lane can follow a replica that moves, or
// pass a receipt to another protocol. A pipeline that has needed one keeps to them, because each
// change of type costs a round trip.
bool takes_local_lane(const Session& session, const Keyspace& keyspace, const Command& command,
                      const Terms& terms) {
  return !keyspace.is_placed() && session.door != Door::kCluster && has_plain_route(command) &&
         !terms.with_receipt &&
         ForwardedRequest::suits_local_lane(session, terms, !is_write(command.op)) &&
         !ForwardedRequest::follows_remote_lane(session);
}

RequestPtr in_local_lane(RequestPtr&& routed) {
  routed->takes_local_lane = true;
  return std::move(routed);
}

// The code's default text must stay as it is, because a script can store it.
[[gnu::cold]] std::unexpected<Error> cross_slot(bool scope_would_help = false,
                                                bool is_exec = false) {
  return fail(ErrorCode::kCrossSlot,
              "Keys in request don't hash to the same partition; give them one hash tag, as in "
              "{{user1}}:a and {{user1}}:b{}",
              scope_would_help ? fmt::format(", or set scope={} on the keyspace, which makes the "
                                             "command atomic only per partition",
                                             is_exec ? "partition" : "transaction")
                               : "");
}

bool flushes_all_databases(const Command& command) {
  return command.op == Op::kFlush && command.number != 0;
}

Result<void> adapt_to_cluster_port(const Router::Deps& deps, Command& command) {
  if (command.op == Op::kFlush) {
    command.number = 0;  // the port has one database, so FLUSHALL is FLUSHDB
  }
  return check_no_cluster_flag(command, deps.scripts.cache,
                               deps.ordered_writes.partitions.machine().scripts());
}

// To the XREAD of an HTTP watch (node/features/blocking/feed_watch.h).
void add_watched_prefix(const Router::Deps& deps, const Session& session, Command& command) {
  constexpr FeatureVersion kWatchedPrefixesSince(22);
  if (command.op != Op::kAsk || static_cast<Call>(command.number) != Call::xread ||
      !deps.forwarded.cluster.version.allows(kWatchedPrefixesSince)) {
    return;
  }
  if (const auto prefix = deps.blocking.sessions.connections().watched_prefix(session.id)) {
    command.flags |= kWatchesPrefix;
    command.args.insert(command.args.begin(), {ByteView("PREFIX"), *prefix});
  }
}

bool inspects_replicas(Op op) { return op == Op::kDump || op == Op::kDigest; }

}  // namespace

[[gnu::always_inline]] inline Result<void> Router::admit(const Session& session,
                                                         const Command& command) const {
  constexpr auto kStage = AdmissionStage::kReplica;
  if (is_write(command.op) && deps_.admission.may_limit<kStage>(&command)) [[unlikely]] {
    auto verdict =
        deps_.admission.decide({.stage = kStage, .session = session, .command = &command});
    if (!verdict.proceeds()) {
      return std::unexpected(std::move(verdict.error));
    }
  }
  return {};
}

Result<RequestPtr> Router::route(const Session& session, Command& command,
                                 const Wrappers& around) const {
  if (command.op == Op::kKillScript) {
    return std::make_unique<ScriptKill>(deps_.scripts.kills);
  }
  if (command.op == Op::kLibraries && session.queue.empty() && !around.receipt &&
      static_cast<LibraryReport>(command.number) == LibraryReport::kStats) {
    if (auto report = report_running_function(deps_.scripts.kills, session.keyspace)) {
      return report;
    }
  }
  const auto* keyspace = deps_.keyspaces.of(session);
  if (keyspace == nullptr) {
    return std::unexpected(deps_.keyspaces.missing());
  }
  if (session.door == Door::kCluster) {
    if (auto adapted = adapt_to_cluster_port(deps_, command); !adapted) {
      return std::unexpected(std::move(adapted.error()));
    }
  }
  if (auto open = check_imports(session, command, *keyspace, deps_.keyspaces.table()); !open) {
    return std::unexpected(std::move(open.error()));
  }
  Route route;
  if (!keyspace->leaderless() &&
      (has_other_routes(session, *keyspace) || flushes_all_databases(command))) {
    if (auto chosen = choose(session, *keyspace, command, route); !chosen) {
      return std::unexpected(std::move(chosen.error()));
    }
    if (route.destination == Destination::kDivided && inspects_replicas(command.op)) {
      if (auto kept = keep_inspection_local(*keyspace, around, route); !kept) {
        return std::unexpected(std::move(kept.error()));
      }
    } else if (route.destination == Destination::kNowhere) {
      return deps_.port.make_empty_result(command.op, around.receipt);
    }
  }
  if (const auto& group0 = deps_.ordered_writes.partitions.group0(); !group0.serves()) {
    return std::unexpected(Quarantine::refusal(group0));
  }
  const bool write = is_write(command.op);
  Terms terms;
  terms.with_receipt = around.receipt;
  std::unique_ptr<KeyLevels> mixed;
  if (auto chosen =
          is_listing(command.op) && keyspace->leaderless()
              ? deps_.levels.choose_for_listing(session, *keyspace, command, around.level, terms)
              : deps_.levels.choose(session, *keyspace, command, around.level, terms, mixed);
      !chosen) {
    deps_.levels.count_refusal(class_of(terms.asked.value_or(Level{}), write));
    return std::unexpected(std::move(chosen.error()));
  }
  if (keyspace->leaderless()) {
    if (auto admitted = admit(session, command); !admitted) {
      return std::unexpected(std::move(admitted.error()));
    }
    return route_leaderless(session, *keyspace, command, terms, around, std::move(mixed));
  }
  if (around.context) {
    return fail(ErrorCode::kGeneric, "KV.CONTEXT is for leaderless keyspaces");
  }
  if (keyspace->partitions > 1 &&
      !(session.door == Door::kCluster && KVORUM_MUTANT(kPinnedScript)) &&
      (is_script(command) || is_transaction(command.op) || is_once(command.op)) &&
      is_keyless_script(command)) {
    command.flags |= kMayRedirect;
  }
  add_watched_prefix(deps_, session, command);
  return make(session, *keyspace, command, terms, route);
}

Result<RequestPtr> Router::make(const Session& session, const Keyspace& keyspace,
                                const Command& command, Terms& terms, const Route& route) const {
  if (keyspace.split) [[unlikely]] {
    count_for_split(session, keyspace, command);
  }
  if (route.destination == Destination::kCrossSlot) {
    return cross_slot(session.door != Door::kCluster && route.extent == Extent::kDivisible,
                      is_transaction(command.op));
  }
  terms.partition = route.partition;
  terms.met = command.op == Op::kWatch ? Level{} : terms.met;
  if (route.destination == Destination::kLane &&
      takes_local_lane(session, keyspace, command, terms)) {
    return make_local(session, keyspace, command, terms, route.only).transform(in_local_lane);
  }
  return route.destination == Destination::kLocal
             ? make_local(session, keyspace, command, terms, route.only)
             : make_forwarded(keyspace, command, terms, route.extent, route.only);
}

Result<void> Router::check_queued(Session& session, Command& command) const {
  const auto& keyspace = *deps_.keyspaces.of(session);
  if (session.door != Door::kCluster || keyspace.leaderless() || !slot_of_any_key(command)) {
    return {};
  }
  Route route;
  auto chosen = choose(session, keyspace, command, route);
  if (!chosen) {
    session.transaction.redirect = std::make_unique<Error>(chosen.error());
  }
  return route.destination == Destination::kCrossSlot ? cross_slot() : chosen;
}

RequestPtr Router::route_plain(const Session& session, const Command& command) const {
  const auto* keyspace = deps_.keyspaces.of(session);
  if (keyspace == nullptr || keyspace->leaderless() || is_closed_by_import(session, *keyspace)) {
    return nullptr;
  }
  Terms terms;
  terms.partition = keyspace->partitions == 1 ? keyspace->first_partition
                                              : keyspace->partition_of(slot_of(command.args[0]));
  return deps_.levels.choose_plain(session, *keyspace, command.args[0], is_write(command.op), terms)
             ? make_plain(session, *keyspace, command, terms)
             : nullptr;
}

bool Router::choose_for_any_keys(const Session& session, const Command& command,
                                 Terms& terms) const {
  const auto* keyspace = has_plain_route(command) ? deps_.keyspaces.of(session) : nullptr;
  if (keyspace == nullptr || keyspace->leaderless() || keyspace->partitions > 1 ||
      !keyspace->prefixes.empty() || keyspace->split || is_closed_by_import(session, *keyspace)) {
    return false;
  }
  terms.partition = keyspace->first_partition;
  return deps_.levels.choose_plain(session, *keyspace, {}, is_write(command.op), terms);
}

RequestPtr Router::route_with(const Terms& terms, const Session& session,
                              const Command& command) const {
  return make_plain(session, *deps_.keyspaces.of(session), command, terms);
}

inline RequestPtr Router::make_plain(const Session& session, const Keyspace& keyspace,
                                     const Command& command, const Terms& terms) const {
  const bool write = is_write(command.op);
  const auto& partitions = deps_.ordered_writes.partitions;
  if (partitions.group0().integrity().quarantined()) {
    return nullptr;
  }
  bool in_lane = false;
  if (has_other_routes(session, keyspace)) [[unlikely]] {
    const auto to = choose_destination(facts_of(session, keyspace, command, terms.partition));
    in_lane = to == Destination::kLane && takes_local_lane(session, keyspace, command, terms);
    if (to != Destination::kLocal && !in_lane) {
      return to == Destination::kLane
                 ? make_forwarded(keyspace, command, terms, Extent::kOnePartition).value_or(nullptr)
                 : nullptr;
    }
  }
  auto* const target = partitions.find(terms.partition);
  if (target == nullptr || !target->serves() || (write && !admit(session, command))) {
    return nullptr;
  }
  auto made = write ? make_pooled<OrderedWrite>(pool(), deps_.ordered_writes, terms, *target)
                    : make_pooled<OrderedRead>(pool(), deps_.ordered_reads, terms, *target);
  made->takes_local_lane = in_lane;
  return made;
}

Result<RequestPtr> Router::make_forwarded(const Keyspace& keyspace, const Command& command,
                                          const Terms& terms, Extent extent,
                                          std::span<const PartitionId> only) const {
  using Form = ForwardedRequest::Form;
  auto form = extent == Extent::kAllPartitions ? Form::kEverywhere
              : extent >= Extent::kDivisible   ? Form::kByKeys
                                               : Form::kSingle;
  if (extent == Extent::kBlocking) {
    const auto parsed = parse_blocking_command(command);
    if (!parsed) {
      return std::unexpected(parsed.error());
    }
    form = *parsed != nullptr ? Form::kBlocking : form;
  }
  auto made =
      make_pooled<ForwardedRequest>(pool(), deps_.forwarded, terms, keyspace, command.op, form);
  if (form == Form::kEverywhere && !only.empty()) {
    static_cast<ForwardedRequest&>(*made).restrict_to(only);
  }
  return made;
}

// Cluster clients send each change to every master, and all masters share one catalog.
RequestPtr Router::make_script_change(const Session& session, const Command& command,
                                      const Terms& terms) const {
  return std::make_unique<ScriptChange>(deps_.scripts.changes, terms, command,
                                        session.door == Door::kCluster);
}

Result<RequestPtr> Router::make_local(const Session& session, const Keyspace& keyspace,
                                      const Command& command, Terms& terms,
                                      std::span<const PartitionId> only) const {
  if (auto admitted = admit(session, command); !admitted) {
    return std::unexpected(std::move(admitted.error()));
  }
  if (command.op == Op::kWatch) {
    const auto spread = spread_of(keyspace, command).value_or(KeySpread());
    const PartitionId of_keys[] = {keyspace.partition_of(spread.slot.value_or(Slot()))};
    return deps_.quarantine.replicas(keyspace, spread.crosses ? only : std::span(of_keys))
        .transform([&](PartitionScope&& covered) -> RequestPtr {
          terms.partition = covered.all().front()->id();
          return std::make_unique<WatchRequest>(deps_.ordered_reads, terms, std::move(covered));
        });
  }
  terms.partition = only.empty() ? keyspace.first_partition : only.front();
  if (keyspace.partitions > 1 || command.op == Op::kScan) {
    const auto spread = spread_of(keyspace, command);
    if (!spread || spread->crosses) {
      return spread ? cross_slot(is_divisible(keyspace, command), is_transaction(command.op))
                    : std::unexpected(spread.error());
    }
    terms.partition = spread->slot ? keyspace.partition_of(*spread->slot) : terms.partition;
  }
  const bool all_databases = flushes_all_databases(command);
  const bool everywhere =
      covers_everything(command.op) &&
      (keyspace.partitions > 1 || is_walk(command.op) || command.op == Op::kRange || all_databases);
  if (command.op == Op::kSearch) {
    return std::make_unique<ScatterRead>(deps_.scatter_reads, terms);
  }
  const auto target = deps_.quarantine.replica(terms.partition);
  auto covered = everywhere ? deps_.quarantine.replicas(keyspace, only) : PartitionScope();
  if (changes_scripts(command.op) && (keyspace.is_placed() || (target && covered))) {
    return make_script_change(session, command, terms);
  }
  if (!target && may_block(command)) {
    return BlockingRequest::refuse(deps_.blocking, session, terms, command, target.error());
  }
  if (!target || !covered) {
    return std::unexpected(target ? covered.error() : target.error());
  }
  if (may_block(command)) {
    auto request = BlockingRequest::make(deps_.blocking, terms, **target, command);
    if (!request || *request != nullptr) {
      return request;
    }
  }
  if (!is_write(command.op)) {
    return make_pooled<OrderedRead>(pool(), deps_.ordered_reads, terms, **target,
                                    std::move(*covered));
  }

  using Scope = OrderedWrite::Scope;
  const auto scope = all_databases ? Scope::kAllDatabases
                     : everywhere  ? Scope::kKeyspace
                                   : Scope::kPartition;
  return make_pooled<OrderedWrite>(pool(), deps_.ordered_writes, terms, **target, scope,
                                   std::move(*covered));
}

}  // namespace kvorum::node
