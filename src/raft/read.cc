// Reads without log entries: ReadIndex (thesis, 6.4), one confirmation round for all reads of a
// turn.
#include <algorithm>

#include "base/mutant.h"
#include "raft/core.h"

namespace kvorum::raft {

void Raft::Core::read_barrier(std::uint64_t tag, Now now) {
  now_ = now;
  reads_.add({options_.self, tag});
}

void Raft::Core::lease_barrier(std::uint64_t tag, Now now) {
  now_ = now;
  if (try_follower_lease(now.mono)) {
    reads_.succeed({tag, log_.commit(), true}, false);
  } else {
    add_read({options_.self, tag, true});
  }
}

void Raft::Core::add_read(const ReadQueue::Read& read) {
  if (read.accepts_lease && has_lease(now_.mono)) {
    offers_.on_lease_read(now_.mono);
    answer_read(read, offers_.read_index(log_), true);
  } else if (read.from != options_.self && knows_commit() &&
             confirmed_round(read.from) > rounds_.last()) {
    answer_read(read, offers_.read_index(log_), false);  // the asker and this node are a majority
  } else {
    reads_.add(read);
  }
}

// ---- The leader.

void Raft::Core::on_read_index(const Message& message) {
  if (role_ == Role::kLeader) {
    if (Peer* peer = KVORUM_MUTANT(kQuestionConfirmsOthers) ? find_peer(message.from) : nullptr) {
      peer->read_round = rounds_.last();
    }
    const bool is_granted = message.sent_at != Instant() && grant_lease(message);
    add_read(
        {message.from, message.tag, message.by_lease, is_granted ? message.sent_at : Instant()});
    return;
  }
  Message reply = make(MessageType::kReadIndexReply, message.from);
  reply.tag = message.tag;
  reply.reject = true;
  send(std::move(reply));
}

// Before an entry of its own term is committed, a leader does not know what is (thesis, 6.4,
// step 1).
bool Raft::Core::knows_commit() const {
  return KVORUM_MUTANT(kReadBeforeOwnEntry) || log_.commit() >= first_own_;
}

// The round begins after every read that it confirms, and after its index was taken: the
// confirmation can only be newer.
bool Raft::Core::open_read_round() {
  if (!reads_.has_waiting() || !knows_commit()) {
    return false;
  }
  const Index index = offers_.read_index(log_);
  rounds_.open(index, reads_.take_waiting());
  fanout_.on_opened(now_.mono);
  trace("opens read round {} at {}", rounds_.last(), index.value());
  return true;
}

// Callers also start a round to announce a commit, so no voter that lacks one is left out.
bool Raft::Core::is_asked_to_confirm(const Peer& peer) const {
  return is_voter(peer.node) && (fanout_.asks_all() || peer.confirms_first ||
                                 peer.commit_told < std::min(peer.match, log_.commit()));
}

void Raft::Core::on_round_answered(Peer& peer, std::uint64_t round) {
  if (round > peer.read_round) {
    peer.confirms_first = round > confirmed_round(options_.self);
    peer.read_round = round;
  }
}

// The newest round that is confirmed for the asker's reads. A question carries its sender's term,
// and was sent after its reads arrived, so for these reads it proves as much as a heartbeat reply.
// It may be older than any other read.
std::uint64_t Raft::Core::confirmed_round(NodeId asker) const {
  constexpr auto kEveryRound = UINT64_MAX;
  if (KVORUM_MUTANT(kAskerIsMajority) && asker != options_.self && is_voter(asker)) {
    return kEveryRound;
  }
  if (KVORUM_MUTANT(kAskerWithoutVote) && asker != options_.self && config().voters.size() <= 3) {
    return kEveryRound;
  }
  return quorum::reached(voters(), [this, asker](NodeId id) -> std::uint64_t {
    if (!counts(id)) {
      return 0;
    }
    const auto peer = peers_.find(id);
    return peer == peers_.end() || id == asker ? kEveryRound : peer->second.read_round;
  });
}

void Raft::Core::confirm_reads() {
  if (rounds_.empty()) {
    return;
  }
  const auto answer = [this](const ReadRounds::Round& round, const ReadQueue::Read& read) {
    trace("read round {} is confirmed at {}", round.number, round.index.value());
    answer_read(read, round.index, false);
  };
  if (rounds_.confirm([this](NodeId asker) { return confirmed_round(asker); }, answer)) {
    fanout_.on_confirmed(!rounds_.empty(), now_.mono);
  }
}

void Raft::Core::fail_open_reads() {
  reads_.fail_own(reads_.take_waiting());
  for (const auto& round : rounds_.take_all()) {
    reads_.fail_own(round.reads);
  }
}

void Raft::Core::answer_read(const ReadQueue::Read& read, Index index, bool by_lease) {
  const bool is_only_offered = index > log_.commit();
  if (read.from == options_.self) {
    reads_.succeed({read.tag, index, by_lease}, is_only_offered);
    return;
  }
  Peer* peer = find_peer(read.from);
  if (peer == nullptr) {
    return;
  }
  Message reply = make(MessageType::kReadIndexReply, read.from);
  reply.tag = read.tag;
  reply.log_index = index;
  reply.offer = is_only_offered ? index : Index();
  reply.by_lease = by_lease;
  reply.sent_at = read.grant;
  reply.commit = std::min(peer->match, log_.commit());
  peer->commit_told = std::max(peer->commit_told, reply.commit);
  notify_on_commit(index, *peer);
  send(std::move(reply));
}

bool Raft::Core::has_lease(Instant now) const {
  if (role_ != Role::kLeader || !lease_.is_enabled() || log_.commit() < first_own_ ||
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
  return lease_.holds(start, now);
}

bool Raft::Core::try_lease_read(Index applied, Instant now) {
  if (!has_lease(now)) {
    return try_follower_lease(now) && applied >= log_.commit();
  }
  offers_.on_lease_read(now);
  return applied >= offers_.read_index(log_);
}

// ---- The follower.

// Sends one message for the reads that accept a lease, and one for the others. Without a leader,
// they wait for one.
void Raft::Core::ask_leader_for_reads() {
  if (!reads_.has_waiting() || !leader_) {
    return;
  }
  for (const bool accepts_lease : {false, true}) {
    if (const auto batch =
            reads_.open_batch(accepts_lease, now_.mono + options_.election_timeout)) {
      ask_leader(*batch, accepts_lease);
    }
  }
}

void Raft::Core::ask_leader(std::uint64_t batch, bool accepts_lease) {
  Message ask = make(MessageType::kReadIndex, leader_);
  ask.tag = batch;
  ask.by_lease = accepts_lease;
  if (accepts_lease && config().follower_leases) {
    ask.sent_at = now_.mono;
    ask.log_index = log_.end().index;
    ask.log_term = log_.end().term;
    follower_lease_.on_asked(now_.mono);
  }
  send(std::move(ask));
}

void Raft::Core::on_read_index_reply(const Message& message) {
  if (reads_.on_reply(message) && !message.reject) {
    follow_commit(message.commit);
    if (message.sent_at != Instant()) {
      on_lease_granted(message);
    }
  }
}

}  // namespace kvorum::raft
