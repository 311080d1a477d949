#include "dynamo/records/actors.h"

#include <algorithm>

#include "base/check.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {

void Actors::note(const Context& context) {
  Partition& partition = *partition_;
  bool added = false;
  for (const auto& [replica, counter] : context.seen()) {
    if (!partition.has_replica(replica.node)) {
      partition.move.add_foreign({replica, counter});
      continue;
    }
    const auto at = std::lower_bound(
        actors_.begin(), actors_.end(), replica,
        [](const Actor& actor, const ReplicaId& other) { return actor.replica < other; });
    if ((at == actors_.end() || at->replica != replica) && actors_.size() < kActors) {
      actors_.insert(at, {replica, partition.self->now.mono, std::nullopt});
      added = true;
    }
  }
  if (added) {
    mark_gone();
  }
}

void Actors::set_gone(Actor& actor) {
  CHECK(!actor.gone, "an actor is marked as gone twice");
  actor.gone = partition_->self->now.mono;
  partition_->ready.actors_changed.add();
}

void Actors::mark_gone() {
  const ReplicaId own = partition_->self->id;
  for (Actor& actor : actors_) {
    const bool is_earlier = actor.replica.node == own.node && actor.replica != own;
    if (!actor.gone && (is_earlier || partition_->is_fenced(actor.replica))) {
      set_gone(actor);
    }
  }
}

void Actors::mark_replaced(ReplicaId present, Instant before) {
  for (Actor& actor : actors_) {
    if (actor.replica.node == present.node && actor.replica != present && actor.noted < before &&
        !actor.gone) {
      set_gone(actor);
    }
  }
}

// Some writes of a gone replica may be lost, so CutTracker::known() would never reach its last one.
// All that survive are here after a round with each other replica, if the rounds began after its
// last records had arrived and its last hint had expired. A hint may expire an eighth late.
void Actors::close_gone() {
  Partition& partition = *partition_;
  const Self& self = *partition.self;
  const Duration hints = self.options.hint_life + self.options.hint_life / 4;
  const Duration wait = partition.config.everywhere ? std::min(hints, kOnTheWay) : hints;
  for (const Actor& actor : actors_) {
    if (!actor.gone || *actor.gone + wait > self.now.mono ||
        partition.stable.known().of(actor.replica) == kClosed) {
      continue;
    }
    const bool all = std::ranges::all_of(partition.pairs, [&](const auto& item) {
      const auto& [node, pair] = item;
      return !partition.waits_for(node) || (pair.finished && *pair.finished >= *actor.gone + wait);
    });
    if (all) {
      partition.stable.add_known({actor.replica, kClosed});
    }
  }
}

void Actors::remove_former_owners() {
  std::erase_if(
      actors_, [this](const Actor& actor) { return !partition_->has_replica(actor.replica.node); });
}

bool Actors::is_closed(const Actor& actor) const {
  return partition_->stable.cut().of(actor.replica) == kClosed;
}

bool Actors::are_settled() const {
  return actors_.size() < kActors &&
         std::ranges::all_of(
             actors_, [this](const Actor& actor) { return !actor.gone || is_closed(actor); });
}

Context Actors::open() const {
  Context open;
  for (const Actor& actor : actors_) {
    if (!is_closed(actor)) {
      open.add({actor.replica, 1});
    }
  }
  return open;
}

std::vector<GoneActor> Actors::gone() const {
  std::vector<GoneActor> gone;
  for (const Actor& actor : actors_) {
    if (actor.gone) {
      gone.push_back({actor.replica, is_closed(actor)});
    }
  }
  return gone;
}

}  // namespace kvorum::dynamo
