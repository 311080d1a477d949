// Gathers the facts from which choose_destination() decides where an ordered command runs.
#include <algorithm>
#include <utility>
#include <vector>

#include "kv/commands/opcodes.h"
#include "model/keyspaces/partitions.h"
#include "model/transaction.h"
#include "node/dispatch/router.h"
#include "node/features/blocking/commands.h"

namespace kvorum::node {
namespace {

// Of a command with keys in several partitions.
Extent extent_across(const Keyspace& keyspace, const Command& command) {
  return command.op == Op::kWatch          ? Extent::kWatched
         : is_divisible(keyspace, command) ? Extent::kDivisible
                                           : Extent::kIndivisible;
}

Crossing crossing_in(const Keyspace& layout, const Session& session, const Command& command) {
  if (kv::any_command(command, [&](const Command& part) { return sorts_across(layout, part); })) {
    return Crossing::kRefused;
  }
  if (!spread_of(layout, command).value_or(KeySpread()).crosses) {
    return command.op == Op::kFlush && layout.partitions > 1 ? Crossing::kDivided : Crossing::kNone;
  }
  const auto destination = choose_destination({.extent = extent_across(layout, command),
                                               .has_partition_scope = layout.partition_scope,
                                               .on_cluster_port = session.door == Door::kCluster});
  return destination == Destination::kCrossSlot ? Crossing::kRefused
         : destination == Destination::kDivided ? Crossing::kDivided
                                                : Crossing::kNone;
}

}  // namespace

void Router::count_for_split(const Session& session, const Keyspace& keyspace,
                             const Command& command) const {
  const auto* const after = split_counter_->planned_layout(keyspace.first_partition);
  const auto crossing = after != nullptr ? crossing_in(*after, session, command) : Crossing::kNone;
  if (crossing != Crossing::kNone && crossing > crossing_in(keyspace, session, command)) {
    split_counter_->count(keyspace.first_partition, crossing, command);
  }
}

bool Router::has_replica(const Keyspace& keyspace, PartitionId id) const {
  return !keyspace.is_placed() || takes_requests(deps_.ordered_writes.partitions.find(id));
}

RouteFacts Router::facts_of(const Session& session, const Keyspace& keyspace,
                            const Command& command, PartitionId id) const {
  RouteFacts facts{.extent = may_block(command) ? Extent::kBlocking : Extent::kOnePartition,
                   .is_placed = keyspace.is_placed(),
                   .has_partition_scope = keyspace.partition_scope,
                   .on_cluster_port = session.door == Door::kCluster,
                   .has_keys = true};
  if (facts.on_cluster_port) {
    const auto owner = deps_.port.slots().owner(id);
    facts.has_other_owner = owner && owner != deps_.forwarded.runtime.self();
    facts.reads_replica = session.client.reads_replicas && !is_write(command.op);
    if (facts.reads_replica) {
      facts.has_replica = deps_.port.slots().has_replica(id);
      facts.may_forward = !facts.has_replica && deps_.port.may_forward(session, command.op, id);
    }
  } else {
    facts.has_replica = has_replica(keyspace, id);
    // A write outside a lane would make the rest of its pipeline wait for its commit. A first read
    // stays outside, because the reads behind it then overlap without lanes.
    facts.is_pipelined =
        keyspace.partition_scope && keyspace.partitions > 1 && !session.pubsub.tracking.on &&
        (!session.queue.empty() ||
         (is_write(command.op) && deps_.forwarded.sessions.has_more_input(session)));
  }
  return facts;
}

Result<void> Router::choose(const Session& session, const Keyspace& keyspace, Command& command,
                            Route& route) const {
  const auto spread = spread_of(keyspace, command);
  if (!spread) {
    return std::unexpected(spread.error());
  }
  const auto slot = spread->slot.value_or(Slot());
  route.partition = keyspace.partition_of(slot);
  auto facts = facts_of(session, keyspace, command, route.partition);
  facts.has_keys = spread->slot && command.op != Op::kScan;
  if (spread->crosses) {
    facts.extent = extent_across(keyspace, command);
  } else if (command.op == Op::kWatch && (facts.is_placed || facts.has_partition_scope)) {
    route.only = {route.partition};
  } else if (!facts.has_keys || command.op == Op::kSearch) {
    if (auto widened = widen(session, keyspace, command, facts, route); !widened) {
      return widened;
    }
  }
  route.extent = facts.extent;
  route.destination = choose_destination(facts);
  return route.destination == Destination::kRedirect ? deps_.port.check_owner(session, slot)
                                                     : Result<void>();
}

Result<void> Router::keep_inspection_local(const Keyspace& keyspace, const Wrappers& around,
                                           Route& route) const {
  std::vector<PartitionId> own;
  for (const auto id : partitions_of(keyspace)) {
    const auto* const replica = deps_.ordered_writes.partitions.find(id);
    if (replica != nullptr && replica->integrity().quarantined()) {
      return std::unexpected(Quarantine::refusal(*replica));
    }
    if (takes_requests(replica)) {
      own.push_back(id);
    }
  }
  if (!own.empty() && around.asks_for_own_replicas()) {
    route.destination = Destination::kLocal;
    route.only = std::move(own);
  }
  return {};
}

Result<void> Router::widen(const Session& session, const Keyspace& keyspace, Command& command,
                           RouteFacts& facts, Route& route) const {
  const auto op = command.op;
  const bool needs_no_replica = op == Op::kSearch || changes_scripts(op);
  facts.extent = needs_no_replica        ? Extent::kThisNode
                 : covers_everything(op) ? Extent::kAllPartitions
                                         : facts.extent;
  facts.on_cluster_port &= op != Op::kFeedInfo && op != Op::kRange;  // any node covers all slots
  if (facts.on_cluster_port && !facts.has_keys) {
    facts.is_sent_to_every_master = ClusterPort::is_sent_to_every_master(op);
    return deps_.port.own_partitions(session, command)
        .transform([&](std::vector<PartitionId>&& own) {
          facts.has_replica = !own.empty() || !deps_.port.slots().is_sharded();
          facts.may_forward = facts.is_sent_to_every_master && !deps_.port.has_replicas(own);
          route.partition = facts.may_forward ? own.front() : route.partition;
          // Only running a script shows which slot a redirect would have to name. Tracking needs no
          // replica here, because it covers only declared keys.
          facts.may_forward |= is_script(command) || is_transaction(op);
          route.only = std::move(own);
        });
  }
  if (needs_no_replica || !covers_everything(op)) {
    return {};
  }
  const auto& metadata = deps_.forwarded.cluster.metadata;
  facts.has_replica = std::ranges::all_of(
      covered_partitions(metadata.keyspaces(), keyspace, command),
      [&](PartitionId id) { return has_replica(*metadata.keyspace_of(id), id); });
  return {};
}

}  // namespace kvorum::node
