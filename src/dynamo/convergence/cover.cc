// What a replica has without a gap: its cover. Per partition and maker, a counter up to which it
// has seen every version.
//
//  - Of its own: all.
//  - A finished round of anti-entropy: what the other side covered when the round began. Only so
//    does one replica vouch for what another one made.
//  - Rows that leave their maker at once. The messages of a link have rising numbers, each tells
//    the one before it, and the last one of a turn says that all that was made up to it has left.
//    So the receiver has what was made between the messages of a chain without a gap, and before
//    it, if a round has shown that. Whatever is lost, wherever, breaks the chain by itself: a row
//    that could not be sent takes a number, too.
//  - The maker's frontier, if it lists no later write in the partition (frontier.h).
//  - Of an intact replica that the partition has left: all (move.cc).
//
// Hints and what repairs a key say nothing: they bring single rows.
#include "dynamo/convergence/cover.h"

#include <algorithm>

#include "base/mutant.h"
#include "dynamo/convergence/history.h"
#include "dynamo/partitions.h"

namespace kvorum::dynamo {

std::uint64_t Cover::of(ReplicaId replica) const {
  if (replica == partition_->self->id && partition_->move.claims_own()) {
    return partition_->self->clock.counter();
  }
  const auto shown = proven_.of(replica);
  const bool has_left = partition_->has_left(replica.node);
  const Chain* chain = partition_->move.follows_chains() && !has_left
                           ? partition_->self->peers.chain(replica)
                           : nullptr;
  const auto covered = chain != nullptr && chain->last != 0 && shown >= chain->from
                           ? std::max(shown, chain->upto)
                           : shown;
  const Frontier* frontier = partition_->self->frontiers.find(replica);
  if (frontier != nullptr && has_left && !partition_->lacks_moved() &&
      partition_->move.is_intact(replica)) {
    return std::max(covered, frontier->counter);
  }
  return frontier == nullptr
             ? covered
             : frontier->extend(partition_->config.id, partition_->config.generation, covered);
}

void Cover::load(const CutWrite& saved) {
  // Of a former owner, `known` includes single records (MoveProgress::add_foreign()).
  Context known = saved.known;
  known.leave_out([this](const Context::Seen& seen) {
    return has_node(partition_->config.former, seen.replica.node);
  });
  add_all(known, proven_);
  const auto history = saved.cover.of(kHistory);
  if (history != 0) {
    remove_history(proven_);  // assumed before the load
  }
  add(saved.cover);
  if (history == kNoHistory) {
    remove_history(proven_);
  }
}

void Cover::set_whole_history() { proven_.add({kHistory, kWholeHistory}); }

void Cover::begin_history_if_lost() {
  Partition& partition = *partition_;
  const auto is_copied = [&](const auto& item) {
    return item.second.finished || !partition.waits_for(item.first);
  };
  if (partition.mine && proven_.of(kHistory) == 0 &&
      partition.self->clock_source == ClockSource::kLeader &&
      std::ranges::all_of(partition.pairs, is_copied)) {
    proven_.add(history_since(partition.self->now.wall));
    partition.store_cut();
  }
}

Context Cover::all() const {
  Context all = proven_;
  if (partition_->move.claims_own()) {
    all.add({partition_->self->id, partition_->self->clock.counter()});
  }
  const auto add_current = [&](NodeId node) {
    if (const auto incarnation = partition_->self->peers.incarnation(node)) {
      const ReplicaId replica{node, *incarnation};
      if (const auto counter = of(replica); counter != 0) {
        all.add({replica, counter});
      }
    }
  };
  for (const auto& [node, pair] : partition_->pairs) {
    add_current(node);
  }
  std::ranges::for_each(partition_->config.former, add_current);
  partition_->self->frontiers.extend(partition_->config, all);
  return all;
}

bool Cover::includes(const Context& since) const {
  return !partition_->lacks_moved() &&
         std::all_of(since.seen().begin(), since.seen().end(), [&](const Context::Seen& wanted) {
           return of(wanted.replica) >= wanted.counter || KVORUM_MUTANT(kForgetSession) ||
                  !partition_->move.needs_cover(wanted.replica, partition_->move.copied());
         });
}

// In the order in which they leave: the rows that are queued for a node all do, before any answer.
void Outbox::number_rows() {
  auto& clock = self_.clock;
  for (Message& message : now_) {
    if (message.place.number == 0) {
      continue;
    }
    Receiver& receiver = receivers_[message.to];
    receiver.rows = std::max(receiver.rows, clock.earlier());
    message.place = {receiver.rows, receiver.rows, clock.counter()};
    if (message.type != MessageType::kRows) {
      continue;
    }
    const bool first = receiver.last_rows == nullptr;
    if ((first && clock.counter() == receiver.rows) || (self_.flushed && !self_.flushing)) {
      message.place = {};  // nothing in it is new
      continue;
    }
    receiver.rows = first ? clock.counter() : clock.number_message();
    receiver.last_rows = &message;
    message.place.number = receiver.rows;
    message.place.upto = 0;
  }
  for (auto& [node, receiver] : receivers_) {
    if (Message* last = std::exchange(receiver.last_rows, nullptr)) {
      last->place.upto = last->place.number;  // it is the last one
    }
  }
}

void Outbox::skip_rows(NodeId to) { receivers_[to].rows = self_.clock.counter(); }

// Every partition keeps what the origin's chain and frontier have shown so far.
void Partitions::keep_covers(ReplicaId origin) {
  for (auto& [id, partition] : *this) {
    if (partition.mine && (partition.has_replica(origin.node) || partition.has_left(origin.node))) {
      partition.cover.keep(origin);
    }
  }
}

void Partitions::end_chain(NodeId from) {
  const auto incarnation = self_.peers.incarnation(from);
  if (incarnation && self_.peers[from].chain.last != 0) {
    keep_covers({from, *incarnation});
  }
}

// Its rows are merged.
void Partitions::follow(const Message& message) {
  const Place& place = message.place;
  if (place.number == 0 || !self_.peers.is_current({message.from, message.incarnation})) {
    return;
  }
  Chain& chain = self_.peers[message.from].chain;
  const bool brings_rows = place.previous != place.number;
  if (place.number < chain.last || (place.number == chain.last && brings_rows)) {
    return;  // it came late, or again
  }
  const bool notices =
      !KVORUM_MUTANT(kMissNothing) && (!KVORUM_MUTANT(kMissQuietly) || chain.last == 0);
  if (place.previous != chain.last && notices) {
    end_chain(message.from);
    chain.from = chain.upto = place.previous;
  }
  chain.last = place.number;
  chain.upto = std::max(chain.upto, place.upto);
}

}  // namespace kvorum::dynamo
