// Leases at followers: connects FollowerLease and Leaseholders to the messages and to the log.
#include "base/mutant.h"
#include "raft/core.h"

namespace kvorum::raft {

// ---- The leader.

// The asker becomes a leaseholder before the index of its answer is taken, so each entry is either
// covered by that index or waits for the asker. Under an uncommitted configuration, the next leader
// might not know of the asker or of the option.
bool Raft::Core::grant_lease(const Message& question) {
  const Peer* peer = find_peer(question.from);
  const bool is_settled = config_index() <= log_.commit() || KVORUM_MUTANT(kGrantInConfigChange);
  if (peer == nullptr || !config().follower_leases || !knows_commit() || !is_settled ||
      !Leaseholders::keeps_up(peer->match, log_, now_.wall) ||
      leaseholders_.is_suspended(question.from, now_.mono)) {
    return false;
  }
  // Commits do not wait for entries that the asker has already acknowledged. It lacks those if it
  // has restarted from an older copy of its disk.
  const bool has_acknowledged_entries =
      question.log_index >= peer->match && log_.term_at(question.log_index) == question.log_term;
  if (!has_acknowledged_entries && !KVORUM_MUTANT(kGrantToOlderDisk)) {
    return false;
  }
  leaseholders_.add(question.from, now_.mono);
  return true;
}

// The follower `complete` commits only what it has.
Index Raft::Core::limit_to_leaseholders(Index index, NodeId complete) const {
  if (complete ? KVORUM_MUTANT(kOfferPastLeaseholder) : KVORUM_MUTANT(kCommitPastLeaseholder)) {
    return index;
  }
  return leaseholders_.limit(index, [&](NodeId node) {
    const auto peer = peers_.find(node);
    if (peer == peers_.end()) {
      return KVORUM_MUTANT(kRemovalEndsWait) ? index : Index();
    }
    return node == complete ? index : peer->second.match;
  });
}

// A majority has `stored`, and all leaseholders have `allowed`.
void Raft::Core::note_commit_delay(Index allowed, Index stored) {
  const auto lacks_next = [&](NodeId node) {
    const auto peer = peers_.find(node);
    return allowed < stored && peer != peers_.end() && peer->second.match == allowed;
  };
  leaseholders_.set_awaited(leaseholders_.find(lacks_next), allowed, now_.mono);
}

// ---- The follower.

bool Raft::Core::has_follower_lease(Instant now) const {
  return follower_lease_.is_valid(log_, config_index(), now);
}

// Whether the commit index covers every acknowledged write. The leader may have committed any entry
// of this log already.
bool Raft::Core::try_follower_lease(Instant now) {
  if (!config().follower_leases || role_ == Role::kLeader) {
    return false;
  }
  follower_lease_.on_read(now);
  return has_follower_lease(now) &&
         (log_.commit() == log_.last() || KVORUM_MUTANT(kLeaseholderIgnoresLog));
}

void Raft::Core::renew_lease() {
  follower_lease_.on_asked(now_.mono);
  if (leader_ && config().follower_leases) {
    ask_leader(reads_.open_empty_batch(now_.mono + options_.election_timeout), true);
  }
}

// Its reads go to the leader from the arrival of an entry until it hears of the commit.
void Raft::Core::on_lease_granted(const Message& answer) {
  follower_lease_.on_granted(answer, now_.mono);
  note_local_read();
}

}  // namespace kvorum::raft
