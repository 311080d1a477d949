// What is committed (Raft paper, 5.3 and 5.4.2), and how followers hear of it.
#include <algorithm>

#include "base/mutant.h"
#include "raft/core.h"
#include "raft/transfer_windows.h"

namespace kvorum::raft {

// What the disks of a majority have, if the follower `complete` had the whole log. The leader sends
// entries before it has synced them.
Index Raft::Core::majority_index(NodeId complete) const {
  return quorum::reached(voters(), [this, complete](NodeId id) {
    if (!counts(id)) {
      return Index();
    }
    const auto peer = peers_.find(id);
    if (peer == peers_.end()) {
      return KVORUM_MUTANT(kOfferBeforeLeaderSync) && complete ? log_.last() : log_.persisted();
    }
    return id == complete ? log_.last() : peer->second.match;
  });
}

// Raft paper, 5.4.2: only an entry of the leader's own term commits by counting; those before it
// commit with it.
void Raft::Core::advance_commit() {
  if (role_ != Role::kLeader) {
    return;
  }
  const Index stored = KVORUM_MUTANT(kCommitAlone) ? log_.persisted() : majority_index();
  const Index at = limit_to_leaseholders(stored);
  note_commit_delay(at, stored);
  const bool own_term = KVORUM_MUTANT(kCommitOldTerm) || log_.term_at(at) == term_;
  if (at <= log_.commit() || !own_term) {
    return;
  }
  // First this node applies it, then the others.
  busy_until_ = now_.mono + 2 * grace_.for_bytes(log_.uncommitted_bytes());
  log_.commit_to(at);
  committing_until_ = now_.mono + options_.heartbeat / 2;
  trace("commits {}", at.value());
  while (!notify_.empty() && notify_.front().first <= at) {
    if (Peer* peer = find_peer(notify_.front().second)) {
      peer->notify = notify_.front().first;
    }
    notify_.pop_front();
  }
}

// The follower must not wait for the next heartbeat to apply that far.
void Raft::Core::notify_on_commit(Index index, Peer& peer) {
  if (index <= log_.commit()) {
    peer.notify = std::max(peer.notify, index);
    return;
  }
  const std::pair awaited(index, peer.node);
  if (const auto at = std::ranges::lower_bound(notify_, awaited);
      at == notify_.end() || *at != awaited) {
    notify_.insert(at, awaited);
  }
}

// An offer travels in an append, behind its entries. A heartbeat could overtake the long reply of a
// script, which must arrive before its entry is applied.
void Raft::Core::make_offers() {
  for (auto& [id, peer] : peers_) {
    if (const Index offer = offer_for(peer); offer && send_empty_append(peer, offer, offer)) {
      trace("offers {} to n{}", offer.value(), id.value());
      offers_.on_offered(offer, log_);
      peer.offered = offer;
    }
  }
}

// The last entry that the follower waits for and would commit; 0 if that is nothing new. More would
// only delay reads.
Index Raft::Core::offer_for(const Peer& peer) const {
  const bool is_distant = options_.windows != nullptr &&
                          options_.windows->round_trip(peer.node) >= CommitOffers::kMinRoundTrip;
  if (peer.state != PeerState::kReplicate || !is_distant || !disk_of(peer.node)) {
    return {};
  }
  const Index limit =
      limit_to_leaseholders(std::min(majority_index(peer.node), peer.sent_through()), peer.node);
  const auto last = std::find_if(notify_.rbegin(), notify_.rend(), [&](const auto& awaited) {
    return awaited.first <= peer.offered || (awaited.first <= limit && awaited.second == peer.node);
  });
  return last != notify_.rend() && last->first > peer.offered ? last->first : Index();
}

void Raft::Core::accept_offer() {
  if (const Index index = offers_.committable(log_, term_); index > log_.commit()) {
    log_.commit_to(index);
    trace("commits {} by an offer", index.value());
  }
}

void Raft::Core::follow_commit(Index index) {
  if (index > log_.last()) {
    trace("LOST DATA: the leader knows entries through {} here, the log ends at {}", index.value(),
          log_.last().value());
  } else if (index > log_.commit()) {
    log_.commit_to(index);
    trace("learns that {} is committed", index.value());
  }
}

// Under load, the next entries have already told it.
bool Raft::Core::awaits_commit(const Peer& peer) const {
  const Index available = std::min(peer.match, log_.commit());
  return available > peer.commit_told &&
         (peer.wants_commits || (peer.notify > peer.commit_told && available >= peer.notify));
}

// The last committed entry that the follower has once everything that was sent has arrived.
Index Raft::Core::sent_commit(const Peer& peer) const {
  return std::min(peer.state == PeerState::kReplicate ? peer.sent_through() : peer.match,
                  log_.commit());
}

// A nearer majority has committed what this follower waits for. Unlike a heartbeat, an append makes
// it check its log, so its own acknowledgement is not needed first.
void Raft::Core::notify_before_ack(Peer& peer) {
  const Index through = sent_commit(peer);
  if (through >= peer.notify && !KVORUM_MUTANT(kCommitAfterAck) &&
      send_empty_append(peer, through)) {
    peer.commit_told = through;
  }
}

Message Raft::Core::make_reply(MessageType type, NodeId leader) const {
  Message reply = make(type, leader);
  reply.wants_commits = now_.mono < wants_commits_until_;
  return reply;
}

// A heartbeat says nothing about the log, so its commit index stays within what the follower
// acknowledged.
void Raft::Core::send_heartbeat(Peer& peer, bool needs_reply) {
  Message beat = make(MessageType::kHeartbeat, peer.node);
  beat.commit =
      KVORUM_MUTANT(kHeartbeatPastMatch) ? log_.commit() : std::min(peer.match, log_.commit());
  beat.round = rounds_.last();
  beat.sent_at = lease_.is_enabled() && needs_reply ? now_.mono : Instant();
  peer.commit_told = std::max(peer.commit_told, beat.commit);
  send(std::move(beat));
}

void Raft::Core::on_heartbeat(const Message& message) {
  follow_commit(message.commit);
  Message reply = make_reply(MessageType::kHeartbeatReply, message.from);
  reply.round = message.round;
  lease_.promise(message, reply, now_.mono);
  if (message.commit > log_.last()) {
    reply.reject = true;
    reply.hint_index = log_.end().index;
    reply.hint_term = log_.end().term;
  }
  const bool only_announces_commit = lease_.is_enabled() && message.sent_at == Instant();
  if (reply.reject || !only_announces_commit) {
    send(std::move(reply));
  }
}

void Raft::Core::on_heartbeat_reply(const Message& message) {
  Peer* peer = find_peer(message.from);
  if (peer == nullptr) {
    return;
  }
  if (message.reject) {
    on_lost_data(*peer, message);
  } else {
    peer->wants_commits = message.wants_commits;
    on_round_answered(*peer, std::min(message.round, rounds_.last()));
    peer->promised_at = std::max(peer->promised_at, Lease::start_of_promise(message, now_.mono));
  }
}

void Raft::Core::announce_commit(NodeId follower) {
  if (Peer* peer = role_ == Role::kLeader ? find_peer(follower) : nullptr) {
    peer->notify = std::max(peer->notify, sent_commit(*peer));
  }
}

}  // namespace kvorum::raft
