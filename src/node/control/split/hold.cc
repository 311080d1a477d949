#include "node/control/split/hold.h"

#include <algorithm>
#include <array>
#include <functional>
#include <set>
#include <utility>

#include "base/ascii.h"
#include "base/mutant.h"
#include "commands/command_table.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/keyspace_change.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

bool is_in_holding_phase(const Keyspace& keyspace) {
  return keyspace.split && keyspace.split->holds_commands();
}

// Whether the command uses the partitions of its connection's keyspace.
bool needs_partitions(const Session& session, const CommandSpec& spec, const CommandSpec& row) {
  if (spec.has(cmd::kPubSub) && session.queue.empty()) {
    return false;  // a message enters a log only behind other requests
  }
  if (spec.group == Group::kScript && row.name.ends_with("|kill")) {
    return false;  // the hold may be waiting for that script
  }
  using enum Handler;
  return std::ranges::contains(std::array{kData, kExec, kWatch, kKvOnce, kKvFeed}, spec.handler);
}

// A local pop is in its partition's outbox, or Waiters holds it.
bool may_still_write(const Pending& pending) {
  const auto& request = *pending.request;
  return request.is_forwarded() ? static_cast<const ForwardedRequest&>(request).has_open_write()
                                : !request.is_blocking() && !pending.is_answered();
}

bool is_forwarded_read(const Pending& pending) {
  return pending.request->is_forwarded() && pending.request->access == Request::Access::kRead;
}

bool has_unrepeatable_read(const Session& session) {
  for (std::size_t i = 0; i < session.started; ++i) {
    const auto& request = *session.queue[i].request;
    if (request.is_forwarded() &&
        static_cast<const ForwardedRequest&>(request).is_unrepeatable_read(i + 1 <
                                                                           session.started)) {
      return true;
    }
  }
  return false;
}

}  // namespace

SplitHold::SplitHold(const Deps& deps)
    : deps_(deps),
      parents_({deps.sessions, deps.pipeline, deps.partitions, deps.waiters, deps.forwarding}),
      gate_(
          deps.runtime, [this] { return !holds_.empty(); },
          Error{ErrorCode::kTimeout,
                "the command waited too long for a split to finish; nothing was done"}) {
  deps.evictor.hold_while(std::bind_front(&SplitHold::holds, this));
  deps.waiters.hold_while(std::bind_front(&SplitHold::holds, this));
}

void SplitHold::on_metadata() {
  is_active_ = true;  // until advance() finds nothing to hold
  // A snapshot of group 0 can bring the switch without the phases before it.
  for (const auto* const keyspace : deps_.metadata.switched()) {
    openings_[keyspace->id] = {deps_.runtime.now().mono + deps_.runtime.options().request_timeout};
    begin(*keyspace);
    parents_.detach(*keyspace);
    holds_[keyspace->id] = hold_queued(keyspace->id);
  }
}

void SplitHold::advance() {
  const auto& table = deps_.metadata.keyspaces();
  const auto now = deps_.runtime.now().mono;
  parents_.send_put_backs(table);
  std::erase_if(openings_, [&](const auto& entry) {
    const auto* const keyspace = table.find(entry.first);
    return keyspace == nullptr || !awaits_leaders(*keyspace, openings_.at(entry.first));
  });
  auto next = Instant::max();
  std::set<KeyspaceId> held;
  for (const auto& [id, opening] : openings_) {
    held.insert(id);
    next = std::min(next, opening.deadline);
  }
  const bool has_holding_phase = std::ranges::any_of(table.keyspaces, is_in_holding_phase);
  if (!has_holding_phase || deps_.partitions.group0().raft().leader()) {
    leaderless_since_.reset();
  } else if (!leaderless_since_) {
    leaderless_since_ = now;
  }
  const Instant ends_at =
      leaderless_since_ ? Instant(*leaderless_since_ + kLeaderlessTimeout) : Instant::max();
  for (const auto& keyspace : table.keyspaces) {
    if (is_in_holding_phase(keyspace) && now < ends_at) {
      begin(keyspace);
      held.insert(keyspace.id);
      next = std::min(next, ends_at);
    }
  }
  for (auto at = holds_.begin(); at != holds_.end();) {
    if (const auto id = (at++)->first; !held.contains(id)) {
      end(id);
    }
  }
  timeout_.set(next);
  is_active_ = has_holding_phase || !holds_.empty();
}

bool SplitHold::awaits_leaders(const Keyspace& keyspace, Opening& opening) {
  std::size_t led = 0;
  bool lacks_leader = false;
  for (const auto id : partitions_of(keyspace)) {
    const auto leader = deps_.groups.leadership(id).leader;
    led += leader == deps_.runtime.self() ? 1U : 0U;
    lacks_leader = lacks_leader || !leader;
  }
  if (std::exchange(opening.led, led) != led) {
    deps_.placement.tick();
  }
  return lacks_leader && deps_.runtime.now().mono < opening.deadline;
}

void SplitHold::begin(const Keyspace& keyspace) {
  if (!holds_.contains(keyspace.id)) {
    holds_[keyspace.id] = hold_queued(keyspace.id);
    deps_.pause.set_hold(std::bind_front(&SplitHold::admit, this));
  }
}

void SplitHold::end(KeyspaceId id) {
  const auto connections = std::move(holds_.extract(id).mapped());
  if (holds_.empty()) {
    deps_.pause.set_hold({});
  }
  // All at once, so that the requests of a pipeline overlap again.
  for (const auto conn : connections) {
    if (auto* const session = deps_.sessions.find(conn)) {
      deps_.pipeline.route_unrouted(*session);
    }
  }
  deps_.waiters.resume_held();
  gate_.wake_all();
}

bool SplitHold::holds(PartitionId id) const {
  return std::ranges::any_of(holds_, [&](const auto& entry) {
    const auto* const keyspace = deps_.metadata.keyspaces().find(entry.first);
    return keyspace != nullptr && (keyspace->has(id) || keyspace->had(id));
  });
}

RequestPtr SplitHold::admit(const Session& session, const Invocation& call) {
  if (session.login.user == nullptr || session.door == Door::kSentinel ||
      KVORUM_MUTANT(kSplitHoldsNothing)) {
    return nullptr;
  }
  const auto [args, spec] = call.innermost();
  const auto* const row = spec != nullptr ? &row_of(*spec, args) : nullptr;
  // The slot map has no entry for a child without a leader.
  const bool uses_own = (session.door == Door::kCluster && same_word(args[0], "CLUSTER")) ||
                        (row != nullptr && needs_partitions(session, *spec, *row));
  for (const auto& [id, connections] : holds_) {
    if ((uses_own && session.keyspace == id) || (row != nullptr && spans(session, *row, id))) {
      return gate_.hold(call.args(), {}, [this, id] { return holds_.contains(id); });
    }
  }
  return nullptr;
}

bool SplitHold::spans(const Session& session, const CommandSpec& row, KeyspaceId id) const {
  if (row.op != Op::kFlush) {
    return changes_scripts(row.op) || row.name == "function|restore";
  }
  const auto* const selected = deps_.metadata.keyspaces().find(session.keyspace);
  const auto* const held = deps_.metadata.keyspaces().find(id);
  return row.preset_number != 0 && selected != nullptr && held != nullptr &&
         flushes_all(*selected, *held);
}

bool SplitHold::is_write_to(KeyspaceId id, const Session& session, const Pending& pending) const {
  const auto& request = *pending.request;
  return request.access == Request::Access::kWrite &&
         ((session.keyspace == id && request.kind != Request::Kind::kMetadataChange) ||
          (pending.row != nullptr && spans(session, *pending.row, id)));
}

std::vector<ConnId> SplitHold::hold_queued(KeyspaceId id) {
  std::vector<ConnId> connections;
  for (auto* const session :
       deps_.sessions.select([](const Session& one) { return !one.queue.empty(); })) {
    const auto is_held = [&](const Pending& pending) {
      return pending.request->kind == Request::Kind::kUnrouted || is_forwarded_read(pending)
                 ? session->keyspace == id
                 : is_write_to(id, *session, pending);
    };
    if (std::any_of(session->queue.begin(), session->queue.end(), is_held)) {
      connections.push_back(session->id);
      if (!KVORUM_MUTANT(kSplitHoldsNothing)) {
        gate_.insert_barrier(*session, is_held);
      }
    }
  }
  return connections;
}

bool SplitHold::has_finished_writes(const Keyspace& keyspace) const {
  const auto hold = holds_.find(keyspace.id);
  if (hold == holds_.end() || KVORUM_MUTANT(kSplitSkipsDrain)) {
    return hold != holds_.end();
  }
  const auto has_writes = [&keyspace](const Partition& partition) {
    return keyspace.has(partition.id()) && partition.has_writes();
  };
  const auto is_busy = [&](ConnId conn) {
    const auto* const session = deps_.sessions.find(conn);
    if (session == nullptr) {
      return false;
    }
    if (session->keyspace == keyspace.id && has_unrepeatable_read(*session)) {
      return true;
    }
    const auto& queue = session->queue;
    return std::any_of(
        queue.begin(), std::find_if(queue.begin(), queue.end(), CommandGate::is_barrier),
        [&](const Pending& pending) {
          return is_write_to(keyspace.id, *session, pending) && may_still_write(pending);
        });
  };
  return !deps_.partitions.any(has_writes) && std::ranges::none_of(hold->second, is_busy);
}

}  // namespace kvorum::node
