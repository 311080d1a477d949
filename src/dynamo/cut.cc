// The stable cut: what every replica has seen, and so what may be forgotten (core.h).
#include <algorithm>
#include <utility>

#include "dynamo/partitions.h"

namespace kvorum::dynamo {

bool Partition::is_fenced(ReplicaId replica) const {
  const auto& fenced = config.fenced;
  return std::find(fenced.begin(), fenced.end(), replica) != fenced.end();
}

// Whether the cut needs this node's word. One that we have not met since our start is fenced if any
// incarnation of it is: group 0 takes that back when another one is registered.
bool Partition::waits_for(NodeId node) const {
  if (has_node(config.skipped, node) && !self->peers.is_up(node)) {
    return false;
  }
  if (const auto incarnation = self->peers.incarnation(node)) {
    return !is_fenced({node, *incarnation});
  }
  const auto& fenced = config.fenced;
  return std::none_of(fenced.begin(), fenced.end(),
                      [&](const ReplicaId& replica) { return replica.node == node; });
}

void Partition::note_actors(const Context& context) {
  bool added = false;
  for (const auto& [replica, counter] : context.seen()) {
    if (!has_replica(replica.node)) {
      // It makes no versions here (causal.cc), or no more (move.cc).
      lacks_moved() ? move.foreign.add({replica, counter}) : add_known({replica, counter});
      continue;
    }
    const auto at = std::lower_bound(
        actors.begin(), actors.end(), replica,
        [](const Actor& actor, const ReplicaId& other) { return actor.replica < other; });
    if ((at == actors.end() || at->replica != replica) && actors.size() < kActors) {
      actors.insert(at, {replica, self->now.mono, std::nullopt});
      added = true;
    }
  }
  if (added) {
    judge_actors();
  }
}

// Who makes no more dots: our own earlier incarnations, and fenced ones.
void Partition::judge_actors() {
  for (Actor& actor : actors) {
    const NodeId node = actor.replica.node;
    const bool gone =
        (node == self->id.node && actor.replica != self->id) || is_fenced(actor.replica);
    if (gone && !actor.gone) {
      actor.gone = self->now.mono;
      ready->actors_changed.add();
    }
  }
}

// A node was seen to be this one, later than what we have noted of others that it was: those were
// earlier. Not so what is noted after; the next incarnation's rows may come before its handshake.
void Partition::replace_actors(ReplicaId present, Instant before) {
  for (Actor& actor : actors) {
    if (actor.replica.node == present.node && actor.replica != present && actor.noted < before &&
        !actor.gone) {
      actor.gone = self->now.mono;
      ready->actors_changed.add();
    }
  }
}

// Of a replica that is gone there are perhaps dots that nobody has, so no `known` would ever get to
// its last one. When a round with each of the others has begun after its last rows have arrived and
// the last stand-in's hint must have expired (and it may be late by an eighth), all that is left of
// it is here.
void Partition::close_actors() {
  const Duration hints = self->options.hint_life + self->options.hint_life / 4;
  const Duration patience = config.everywhere ? std::min(hints, kOnTheWay) : hints;
  for (const Actor& actor : actors) {
    if (!actor.gone || *actor.gone + patience > self->now.mono ||
        known.of(actor.replica) == kClosed) {
      continue;
    }
    const bool all = std::all_of(pairs.begin(), pairs.end(), [&](const auto& item) {
      const auto& [node, pair] = item;
      return !waits_for(node) || (pair.finished && *pair.finished >= *actor.gone + patience);
    });
    if (all) {
      add_known({actor.replica, kClosed});
    }
  }
}

void Partition::judge_refilled() {
  bool alone = true;
  bool any = false;
  bool all = true;
  for (const auto& [node, pair] : pairs) {
    if (owners.in_a_quorum(node)) {
      alone = false;
      any = any || pair.finished;
      all = all && (pair.finished || !self->peers.is_up(node));
    }
  }
  refilled = refilled || alone || (any && all);
}

// For which reads our rows count, where R + W > N is promised (core.h).
void Partition::judge_sure() {
  if (sure_of == kAnyRead) {
    return;
  }
  const bool all = std::all_of(pairs.begin(), pairs.end(), [&](const auto& item) {
    return item.second.sure_of || !waits_for(item.first) || !owners.in_a_quorum(item.first);
  });
  if (all) {
    sure_of = kAnyRead;
    refilled = true;
    store_cut();
    return;
  }
  const auto may_be_sure_of = [&](int r) {
    return owners.every_quorum([&](const Owners::Set& set) {
      return r <= std::count_if(pairs.begin(), pairs.end(), [&](const auto& item) {
               return has_node(set, item.first) && item.second.sure_of && *item.second.sure_of >= r;
             });
    });
  };
  while (may_be_sure_of(sure_of + 1)) {
    ++sure_of;
  }
}

// What another replica says that it knows, and what it knows of the cut.
void Partition::hear(const Message& message) {
  const bool replica = pairs.contains(message.from);
  if (!replica || !self->peers.is_current({message.from, message.incarnation})) {
    return;  // an earlier incarnation's word says nothing of what this one has
  }
  self->frontiers.unconfirmed().confirm_up_to(config.id, message.known.of(self->id));
  note_actors(message.known);
  stable.hear(message.from, message.known, message.cut, told);
  raise_cut();
}

void Partition::add_known(const Dot& dot) {
  known.add(dot);
  ready->known_changed.add();
}

void Partition::learn(const Context& theirs) {
  for (const auto& [replica, counter] : theirs.seen()) {
    if (replica != self->id) {
      add_known({replica, counter});
    }
  }
  mark_known();
}

// What we know is to be told: to the disk first, for all partitions together, as that is a sync.
void Partition::mark_known() {
  if (config.causal && claims_own()) {  // contexts name what we made in other partitions
    add_known({self->id, self->clock.last_dot()});
  }
  if (known != told) {
    self->disk.tell_known();
  }
}

void Partition::raise_cut() {
  ready->actors_changed.add();
  Nodes others;
  for (const auto& [node, pair] : pairs) {
    if (waits_for(node)) {
      others.push_back(node);
    }
  }
  if (stable.raise(told, known, {others.data(), others.size()}) && kind().collects_garbage()) {
    scan_again = true;  // the counters of a closed replica can be folded
    plan_scan(self->options.sync_interval);
  }
}

// Not while rows may be missing here, nor while somebody's last dots may be anywhere.
bool Partition::may_drop() const {
  return !is_refilling() && actors.size() < kActors &&
         std::all_of(actors.begin(), actors.end(), [&](const Actor& actor) {
           return !actor.gone || stable.cut().of(actor.replica) == kClosed;
         });
}

void Partition::plan_scan(Duration wait) {
  if (const Instant at = self->now.mono + wait; at < scan_at) {
    cancel_scan();
    scan_at = at;
    self->schedule.scans.emplace(at, config.id);
  }
}

void Partition::cancel_scan() {
  self->schedule.scans.erase({std::exchange(scan_at, Instant::max()), config.id});
}

std::vector<std::pair<PartitionId, Bytes>> Partitions::scan() {
  std::vector<PartitionId> due;
  for (const auto& [at, id] : self_.schedule.scans) {
    if (at > self_.now.mono) {
      break;
    }
    due.push_back(id);
  }
  self_.stats.visits += due.size();
  std::vector<std::pair<PartitionId, Bytes>> garbage;
  for (const PartitionId id : due) {
    find(id)->scan(garbage);
  }
  return garbage;
}

// Takes one step of the scan, and drops the records in it that no replica needs any more.
void Partition::scan(std::vector<std::pair<PartitionId, Bytes>>& garbage) {
  if (pairs.empty()) {  // the only replica: no round will ever do this
    close_actors();
    mark_known();
    raise_cut();
  }
  std::vector<std::string> gone;
  const bool may = may_drop();
  const auto examine = [&](ByteView key, const Row& row) {
    using Upkeep = RecordKind::Upkeep;
    const auto upkeep = kind().examine(*this, key, row);
    if (upkeep == Upkeep::kDrop) {
      gone.emplace_back(key);
    } else if (upkeep == Upkeep::kCollect) {
      garbage.emplace_back(config.id, key);
      scans_in_vain = 0;
    }
    scan_again |= upkeep == Upkeep::kLater || upkeep == Upkeep::kCollect;
  };
  // The step grows with the load, so that the scan is faster than clients can add to its work.
  const auto scale = 1 + 4 * std::exchange(scan_debt, 0) / kScanSlice.rows;
  const Table::Slice slice{kScanSlice.rows * scale, kScanSlice.bytes * scale, kScanSlice.leaves};
  const bool done =
      !may || table.each_droppable(scan_next, slice, kind().collects_garbage(), examine);
  for (const std::string& key : gone) {
    drop(key);
  }
  if (!done) {
    return;  // the rest in the next turns
  }
  // The longer nothing could be dropped, the seldomer it is tried.
  const bool again = std::exchange(scan_again, false) || !may;
  scan_next = 0;
  cancel_scan();
  if (again) {
    plan_scan(self->options.sync_idle_interval * (1 << scans_in_vain));
    scans_in_vain = std::min(scans_in_vain + 1, 4);
  }
}

}  // namespace kvorum::dynamo
