// What a replica has of the data that other nodes held before a move (model/keyspaces/placement.h).
//
// A replica has *copied* a placement when, since it learned of it, it has finished a round with
// every other holder, or with one that had copied it. A phase ends when all holders have that on
// disk, and Placement::complete names the last one that ended so.
//
// A replica that has copied that one has every surviving version that former owners made here. So
// it can tell the stable cut that it has seen whatever a context names of them. One that has not,
// because it is new or lost its disk, is refilling.
//
// A move cannot copy what a former owner had lost, so sessions still need a cover of its writes,
// which rounds pass on to each new replica. Only an *intact* replica needs none: the one that is
// registered for its node, and that we have met. A node ends no phase before it has registered, so
// that replica has handed over all its writes, or began after the move.
//
// A partition may return to a former owner that still has its replica id. That node claims none of
// its earlier dots until it has copied, or it would take them for old news when they come back.
#include "dynamo/convergence/move.h"

#include <algorithm>

#include "base/mutant.h"
#include "dynamo/convergence/history.h"
#include "dynamo/partition.h"

namespace kvorum::dynamo {

bool MoveProgress::claims_own() const {
  return partition_->coordinates || !partition_->lacks_moved();
}

// A new replica was not sent all that a chain vouches for, and an old one soon will not be.
bool MoveProgress::follows_chains() const {
  return partition_->config.phase < MovePhase::kSwitch
             ? partition_->coordinates
             : partition_->owners.stays(partition_->self->id.node);
}

bool MoveProgress::expects_writes(NodeId maker, std::uint64_t copied) const {
  const PartitionConfig& config = partition_->config;
  const bool drained = config.phase == MovePhase::kDrain && copied >= config.placement;
  return has_node(drained ? partition_->owners.coordinators() : partition_->owners.makers(), maker);
}

bool MoveProgress::needs_cover(ReplicaId maker, std::uint64_t copied) const {
  return maker == kHistory || expects_writes(maker.node, copied) ||
         (has_node(partition_->config.former, maker.node) && !is_intact(maker) &&
          !KVORUM_MUTANT(kForgetFormerOwners));
}

bool MoveProgress::is_intact(ReplicaId maker) const {
  const Self& self = *partition_->self;
  const bool is_registered = std::ranges::find(self.registered, maker) != self.registered.end();
  const bool is_met = maker == self.id || self.peers.is_current(maker);
  return (is_registered || KVORUM_MUTANT(kTrustUnregistered)) &&
         (is_met || KVORUM_MUTANT(kTrustReplaced));
}

bool MoveProgress::is_source(NodeId node) const {
  return has_node(partition_->owners.readable(), node) &&
         !has_node(partition_->config.skipped, node);
}

// Without a move there is nothing to copy, unless this replica has lost its disk since the last.
bool MoveProgress::owes_round(NodeId node, const Pair& pair) const {
  const PartitionConfig& config = partition_->config;
  const bool needed = config.phase == MovePhase::kStable
                          ? partition_->lacks_moved() && partition_->waits_for(node)
                          : copied_ < config.placement;
  return needed && is_source(node) && pair.placement < config.placement;
}

void MoveProgress::update(std::uint64_t shown) {
  const PartitionConfig& config = partition_->config;
  const bool owes = std::ranges::any_of(
      partition_->pairs, [this](const auto& item) { return owes_round(item.first, item.second); });
  const bool due = config.phase != MovePhase::kStable || partition_->lacks_moved();
  const auto copied = std::max(std::min(shown, config.placement),
                               due && (!owes || KVORUM_MUTANT(kLeaveEarly)) ? config.placement : 0);
  if (copied > copied_) {
    copied_ = copied;
    partition_->store_cut();
    partition_->self->disk.write_now();
    if (claims_own()) {
      partition_->stable.add_known({partition_->self->id, partition_->self->clock.counter()});
    }
  }
  if (!foreign_.empty() && !partition_->lacks_moved()) {
    partition_->stable.add_known(foreign_);
    foreign_.clear();
  }
}

void MoveProgress::load(std::uint64_t copied) { copied_ = std::max(copied_, copied); }

void MoveProgress::add_foreign(const Dot& dot) {
  if (partition_->lacks_moved()) {
    foreign_.add(dot);
  } else {
    partition_->stable.add_known(dot);
  }
}

}  // namespace kvorum::dynamo
