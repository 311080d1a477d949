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
//
// Hints and what repairs a key say nothing: they bring single rows.
#include <fmt/format.h>

#include <algorithm>

#include "base/mutant.h"
#include "dynamo/reads.h"
#include "model/error_markers.h"

namespace kvorum::dynamo {

std::uint64_t Partition::cover_of(ReplicaId replica) const {
  if (replica == self->id && claims_own()) {
    return self->clock.counter();
  }
  const auto shown = seen.of(replica);
  const Chain* chain = follows_chains() ? self->peers.chain(replica) : nullptr;
  const auto covered = chain != nullptr && chain->last != 0 && shown >= chain->from
                           ? std::max(shown, chain->upto)
                           : shown;
  const Frontier* frontier = self->frontiers.find(replica);
  return frontier == nullptr ? covered : frontier->extend(config.id, config.generation, covered);
}

Context Partition::cover() const {
  Context all = seen;
  if (claims_own()) {
    all.add({self->id, self->clock.counter()});
  }
  for (const auto& [node, pair] : pairs) {
    if (const auto incarnation = self->peers.incarnation(node)) {
      const ReplicaId replica{node, *incarnation};
      if (const auto counter = cover_of(replica); counter != 0) {
        all.add({replica, counter});
      }
    }
  }
  self->frontiers.extend(config, all);
  return all;
}

// Of other nodes than the partition's replicas a session has seen other partitions, or what has
// moved here (move.cc).
bool Partition::has_seen(const Context& since) const {
  return !lacks_moved() &&
         std::all_of(since.seen().begin(), since.seen().end(), [&](const Context::Seen& wanted) {
           return cover_of(wanted.replica) >= wanted.counter || KVORUM_MUTANT(kForgetSession) ||
                  !needs_cover(wanted.replica.node, move.copied);
         });
}

std::uint64_t Partition::witnesses(NodeId origin) const {
  constexpr std::uint64_t kOdd = 0x9e3779b97f4a7c15;
  std::uint64_t sum = config.placement * kOdd + config.generation.value();
  for (const NodeId node : config.replicas) {
    if (node != origin) {
      const auto incarnation =
          node == self->id.node ? self->id.incarnation : self->peers.incarnation(node);
      sum = (sum ^ (sum >> 32)) * kOdd + incarnation.value_or(Incarnation()).value();
    }
  }
  return sum;
}

// The makers of what its session has seen and none of those who answered has for certain.
template <class Visit>
void Reads::each_lacking(const Partition& partition, const Read& read, const Visit& visit) {
  if (!read.request.since || KVORUM_MUTANT(kForgetSession)) {
    return;
  }
  for (const auto& [replica, counter] : read.request.since->seen()) {
    if (partition.needs_cover(replica.node, read.copied) && read.cover.of(replica) < counter) {
      visit(replica);
    }
  }
}

bool Reads::lacks_seen(const Partition& partition, const Read& read) {
  bool lacks = read.request.since && read.copied < partition.config.complete;
  each_lacking(partition, read, [&lacks](ReplicaId) { lacks = true; });
  return lacks && !(KVORUM_MUTANT(kTrustTwo) && read.answers.size() > 1);
}

// Whom to ask next, if all who were asked have answered, and it was not enough: a maker of what is
// missing, or anybody.
std::optional<NodeId> Reads::first_lacking(const Partition& partition, const Read& read) const {
  if (read.answers.empty() || read.answers.size() < read.asked.size() ||
      !lacks_seen(partition, read)) {
    return std::nullopt;
  }
  std::optional<NodeId> first;
  bool makers = false;
  each_lacking(partition, read, [&](ReplicaId maker) {
    const NodeId node = maker.node;
    const bool can_tell = self_.peers.is_up(node) && !read.has_answered(node);
    if (!first || (can_tell && !makers)) {
      first = node;
      makers = can_tell;
    }
  });
  return first.value_or(partition.config.replicas.front());
}

// Whether the writes that are missing are all in tails of crashed replicas. The other replicas have
// answered, and have lost nothing since those writes, so the read has all that a client was told
// of.
bool Reads::lacks_only_tails(const Partition& partition, const Read& read) const {
  const PartitionConfig& config = partition.config;
  bool is_excused = config.phase == MovePhase::kStable && read.copied >= config.complete;
  each_lacking(partition, read, [&](ReplicaId maker) {
    const Frontier* frontier = self_.frontiers.find(maker);
    const auto is_heard = [&](NodeId node) {
      return read.has_answered(node) || (node == maker.node && !partition.waits_for(node));
    };
    const auto excuses = [&](const Frontier::Tail& tail) {
      return tail.partition == config.id && tail.after <= read.cover.of(maker) &&
             tail.witnesses == partition.witnesses(maker.node);
    };
    const bool has_crashed =
        !partition.waits_for(maker.node) || (maker != self_.id && !self_.peers.is_current(maker));
    is_excused = is_excused && has_crashed && std::ranges::all_of(config.replicas, is_heard) &&
                 frontier != nullptr && frontier->counter >= read.request.since->of(maker) &&
                 std::ranges::any_of(frontier->tails, excuses);
  });
  return is_excused;
}

// All within reach have answered, and do not have what its session has seen.
void Reads::refuse_stale(const Partition& partition, Read& read) {
  std::string makers;
  // Whether nobody is left who may have it: each replica has answered, or was given up.
  const auto& replicas = partition.owners.readable();
  const bool asked_all = std::all_of(replicas.begin(), replicas.end(), [&](NodeId node) {
    return read.has_answered(node) || !partition.waits_for(node);
  });
  auto code = ErrorCode::kStale;
  each_lacking(partition, read, [&](ReplicaId maker) {
    makers += fmt::format("{}{}", makers.empty() ? "" : ", ", maker.node.value());
    const bool present = maker == self_.id || self_.peers.is_current(maker);
    if (present && read.has_answered(maker.node) && partition.config.phase == MovePhase::kStable) {
      code = ErrorCode::kToken;  // who made it would know
    } else if (code == ErrorCode::kStale && asked_all &&
               (!present || !partition.waits_for(maker.node)) &&
               has_all_frontiers(read, {maker, read.request.since->of(maker)})) {
      code = ErrorCode::kLost;
    }
  });
  if (makers.empty()) {
    return finish(
        read, Ended::kRefused,
        {ErrorCode::kStale,
         "no reachable replica has all data from before the last rebalancing; retry later"});
  }
  const auto* why = code == ErrorCode::kToken
                        ? "this session refers to {}{} that do not exist: its token "
                          "is invalid; start a new session (KV.SESSION NEW)"
                    : code == ErrorCode::kLost
                        ? "this session has seen {}{} that were lost when that node "
                          "was killed; start a new session (KV.SESSION NEW)"
                        : "this session has seen {}{} that no reachable replica is "
                          "known to have; retry later, or start a new session (KV.SESSION NEW)";
  finish(read, Ended::kRefused,
         {code, fmt::format(fmt::runtime(why), kMissingWritesMarker, makers)});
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
    if (partition.mine && partition.has_replica(origin.node)) {
      partition.seen.add({origin, partition.cover_of(origin)});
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
