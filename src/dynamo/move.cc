// What a replica has of the data that other nodes held before a move (model/placement.h).
//
// A replica has *copied* a placement when, since it learned of it, it has finished a round with
// every other holder, or with one that had copied it. A phase ends when all holders have that on
// disk, and Placement::complete names the last one that ended so.
//
// A replica that has copied that one has every version that former owners made here. So it needs no
// cover of them for a session, and can tell the stable cut that it has seen whatever a context
// names of them. One that has not, because it is new or lost its disk, is refilling.
//
// A partition may return to a former owner that still has its replica id. That node claims none of
// its earlier dots until it has copied, or it would take them for old news when they come back.
#include <algorithm>

#include "base/mutant.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {

bool Partition::claims_own() const { return coordinates || !lacks_moved(); }

// A new replica was not sent all that a chain vouches for, and an old one soon will not be.
bool Partition::follows_chains() const {
  return config.phase < MovePhase::kSwitch ? coordinates : owners.stays(self->id.node);
}

bool Partition::needs_cover(NodeId maker, std::uint64_t copied) const {
  const bool drained = config.phase == MovePhase::kDrain && copied >= config.placement;
  return has_node(drained ? owners.coordinators() : owners.makers(), maker);
}

bool Partition::is_source(NodeId node) const {
  return has_node(owners.readable(), node) && !has_node(config.skipped, node);
}

// Without a move there is nothing to copy, unless this replica has lost its disk since the last.
bool Partition::owes_round(NodeId node, const Pair& pair) const {
  const bool needed = config.phase == MovePhase::kStable ? lacks_moved() && waits_for(node)
                                                         : move.copied < config.placement;
  return needed && is_source(node) && pair.placement < config.placement;
}

void Partition::judge_copied(std::uint64_t shown) {
  const bool owes = std::ranges::any_of(
      pairs, [this](const auto& item) { return owes_round(item.first, item.second); });
  const bool due = config.phase != MovePhase::kStable || lacks_moved();
  const auto copied = std::max(std::min(shown, config.placement),
                               due && (!owes || KVORUM_MUTANT(kLeaveEarly)) ? config.placement : 0);
  if (copied > move.copied) {
    move.copied = copied;
    store_cut();
    self->disk.write_now();
    if (claims_own()) {
      add_known({self->id, self->clock.counter()});
    }
  }
  adopt_foreign();
}

void Partition::adopt_foreign() {
  if (!move.foreign.empty() && !lacks_moved()) {
    known.merge(move.foreign);
    ready->known_changed.add();
    move.foreign.clear();
  }
}

void Partition::forget_former_owners() {
  std::erase_if(actors, [this](const Actor& actor) { return !has_replica(actor.replica.node); });
  stable.keep_only({owners.all().data(), owners.all().size()});
}

}  // namespace kvorum::dynamo
