// Leader leases (thesis, 6.4.1): while a majority has promised not to elect another leader, this
// one knows the commit index without asking.
#include "raft/lease.h"

#include <algorithm>

#include "base/mutant.h"
#include "raft/core.h"

namespace kvorum::raft {

// ---- The voter.

// Promises are not stored, so a node assumes that it made one just before it started.
void Raft::Core::assume_promise() {
  if (options_.leases && !KVORUM_MUTANT(kVoteAfterRestart)) {
    promised_until_ = now_.mono + kLeasePromise;
  }
}

// A node with a short election timeout promises nothing, because that would delay its failover.
void Raft::Core::promise_lease(const Message& heartbeat, Message& reply) {
  if (heartbeat.sent_at != Instant() && options_.leases &&
      options_.election_timeout >= kLeasePromise) {
    promised_until_ = now_.mono + kLeasePromise;
    reply.sent_at = heartbeat.sent_at;
  }
}

// ---- The leader.

void Raft::Core::on_lease_promise(Peer& peer, const Message& reply) {
  if (reply.sent_at != Instant() && reply.sent_at <= now_.mono) {
    const auto start = KVORUM_MUTANT(kLeaseFromReply) ? now_.mono : reply.sent_at;
    peer.promised_at = std::max(peer.promised_at, start);
  }
}

// The target may stand at any later time in this term, and its forced votes override all promises.
void Raft::Core::give_up_lease() {
  if (!KVORUM_MUTANT(kLeaseInTransfer)) {
    lease_after_ = Instant::max();
  }
}

// Only heartbeats that are sent from now on start the next lease.
void Raft::Core::end_lease() { lease_after_ = std::max(lease_after_, now_.mono); }

bool Raft::Core::has_lease(Instant now) const {
  if (role_ != Role::kLeader || !leases_enabled_ || log_.commit() < first_own_ ||
      log_.commit() < config_index()) {
    return false;
  }
  const auto start = quorum::reached(voters(), [this](NodeId id) {
    if (!counts(id)) {
      return Instant::min();
    }
    // The leader itself votes only after it has stepped down.
    const auto peer = peers_.find(id);
    return peer == peers_.end() ? Instant::max() : peer->second.promised_at;
  });
  return start > lease_after_ && start > now - kLeaseDuration;
}

}  // namespace kvorum::raft
