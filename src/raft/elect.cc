// Elections: time-outs, pre-vote, votes, check-quorum and the transfer of leadership.
#include <algorithm>

#include "base/mutant.h"
#include "raft/core.h"
#include "raft/lease.h"

namespace kvorum::raft {

bool Raft::Core::can_stand() const {
  return is_voter(options_.self) && counts(options_.self) &&
         std::pair(log_.end().term, log_.end().index) >= deleted_end_;
}

Tombstone Raft::Core::tombstone() const {
  const auto end = std::max(deleted_end_, std::pair(log_.end().term, log_.end().index));
  return {term_, vote_, end.first, end.second};
}

// Thesis, 4.1: the candidate's configuration decides whose vote counts, ours may be an older one.
bool Raft::Core::may_help(const Message& ask) const {
  const auto own = disks_.find(options_.self);
  const bool counted = own != disks_.end() && own->second && own->second.value() == ask.tag;
  return (can_stand() || counted) && (is_voter(ask.from) || ask.disk);
}

Duration Raft::Core::grace() const {
  return std::max(grace_.for_bytes(log_.uncommitted_bytes()), grace_.for_large_writes(now_.mono));
}

// This does not restart the election timer, so that large writes cannot keep a dead leader.
void Raft::Core::expect_large_write(std::size_t bytes, Now now) {
  now_ = now;
  grace_.announce(bytes, now.mono);
  if (leader_ && election_at_ != Instant::max()) {
    election_at_ += grace_.extend_timer(grace());
  }
}

// Thesis, 4.2.3: within the least election time-out of hearing from a leader nobody helps to
// replace it.
bool Raft::Core::leader_is_alive() const {
  const auto alive_at = std::max(heard_at_, moved_at_);
  return role_ == Role::kLeader ||
         (leader_ && now_.mono < alive_at + options_.election_timeout + grace());
}

// The timeout is random, so that split votes are rare (Raft paper, 5.2). It never ends within a
// promise to a leader.
void Raft::Core::arm_election_timer() {
  const auto spread = static_cast<std::uint64_t>(options_.election_timeout.count());
  const auto extension = grace();
  grace_.start_timer(extension);
  election_at_ =
      std::max(now_.mono + extension + options_.election_timeout, lease_.promised_until()) +
      Duration(static_cast<Duration::rep>(prng_.below(spread)));
  election_at_ = std::min(election_at_, next_startup_election());
}

// A long election timeout protects a leader behind slow links, and would only delay the first one.
// So the voters of a group that has just started take turns at a pre-vote, which disturbs no leader
// (thesis, 9.6). Turns avoid a split vote, which would cost a whole timeout.
Instant Raft::Core::next_startup_election() const {
  constexpr Duration kTurn = 500ms;
  static_assert(kTurn > kLeasePromise);
  const auto& all = config().voters;
  const auto own = std::ranges::find(all, options_.self);
  if (!opened_at_ || own == all.end() || options_.election_timeout <= 2 * kTurn) {
    return Instant::max();
  }
  const auto first = *opened_at_ + kTurn * (own - all.begin() + 1);
  const auto round = kTurn * std::ssize(all);
  return now_.mono < first ? first : first + round * ((now_.mono - first) / round + 1);
}

void Raft::Core::on_election_timeout() {
  if (can_stand() && !is_loading_ && !(KVORUM_MUTANT(kNoFailover) && leader_)) {
    become_pre_candidate();
    return;
  }
  trace("hears no leader");
  become_follower(term_, NodeId());
  if (is_loading_) {
    return arm_election_timer();
  }
  election_at_ = Instant::max();  // until a leader speaks up there is nothing to wait for
}

void Raft::Core::become_follower(Term term, NodeId leader) {
  CHECK_GE(term, term_);
  const bool led = role_ == Role::kLeader;
  const bool waited = role_ != Role::kFollower;
  if (led) {
    trace("steps down");
    fail_open_reads();
    fanout_ = {};
    peers_.clear();
    leaseholders_.on_stepped_down();
    transfer_.reset();
    notify_.clear();
  }
  if (term > term_ || leader != leader_) {
    reads_.on_leader_changed();
  }
  if (term > term_) {
    term_ = term;
    vote_ = NodeId();
    offers_.on_term_changed(term);
    follower_lease_.on_term_changed(term, log_);
    // What these entries were is the old leader's story; the new one may replace them in this very
    // turn.
    ack_.reset();
  }
  role_ = Role::kFollower;
  leader_ = leader;
  votes_.clear();
  if (waited) {
    arm_election_timer();
  }
}

// Thesis, 9.6: asks first, under the next term, and changes nothing yet.
void Raft::Core::become_pre_candidate() {
  become_follower(term_, NodeId());
  role_ = Role::kPreCandidate;
  arm_election_timer();
  trace("asks who would vote for it in term {}", term_.next().value());
  votes_[options_.self] = true;
  ask_for_votes(MessageType::kPreVote, term_.next(), false);
  count_votes();
}

// Raft paper, 5.2. The vote for itself counts, and the others are asked, once it is on disk.
void Raft::Core::become_candidate(bool forced) {
  become_follower(term_.next(), NodeId());
  role_ = Role::kCandidate;
  vote_ = options_.self;
  opened_at_.reset();
  arm_election_timer();
  trace("stands for election");
  ask_for_votes(MessageType::kVote, term_, forced);
}

void Raft::Core::ask_for_votes(MessageType type, Term term, bool forced) {
  std::set<NodeId> asked(config().voters.begin(), config().voters.end());
  asked.insert(config().outgoing.begin(), config().outgoing.end());
  asked.erase(options_.self);
  for (const NodeId id : asked) {
    Message ask = make(type, id);
    ask.term = term;
    ask.log_index = log_.end().index;
    ask.log_term = log_.end().term;
    ask.force = forced;
    ask.tag = config().disk(id).value();
    ask.disk = config().disk(options_.self);
    if (type == MessageType::kVote) {
      send_persisted(std::move(ask));
    } else {
      send(std::move(ask));
    }
  }
}

void Raft::Core::count_votes() {
  if (role_ == Role::kCandidate && voted_in_ == term_) {
    votes_[options_.self] = true;
  } else if (role_ != Role::kPreCandidate && role_ != Role::kCandidate) {
    return;
  }
  const auto verdict = quorum::tally(voters(), [this](NodeId id) -> std::optional<bool> {
    const auto vote = votes_.find(id);
    return vote != votes_.end() && counts(id) ? std::optional(vote->second) : std::nullopt;
  });
  if (verdict == quorum::Verdict::kLost) {
    trace("is refused by a majority");
    become_follower(term_, NodeId());
  } else if (verdict == quorum::Verdict::kWon) {
    if (role_ == Role::kPreCandidate) {
      become_candidate(false);
    } else {
      become_leader();
    }
  }
}

void Raft::Core::become_leader() {
  CHECK(role_ == Role::kCandidate, "only a candidate becomes leader");
  role_ = Role::kLeader;
  leader_ = options_.self;
  votes_.clear();
  incoming_.reset();
  led_since_ = now_.mono;
  lease_.on_elected();
  leaseholders_.on_elected(configs_, options_.self, now_.mono);
  heartbeat_at_ = now_.mono + options_.heartbeat;  // the first entry goes out at once
  // Raft paper, section 8: entries of earlier terms commit with the first one of this term, and so
  // do reads begin. A configuration in that place marks a possible loss, as in take_over().
  first_own_ = may_be_rolled_back_ ? append_own(EntryType::kConfig, share(encode(config())))
                                   : append_own(EntryType::kEmpty, share({}));
  peers_.clear();
  refresh_peers();
  trace("leads from {}", first_own_.value());
}

// Both cases need a voter whose disk went back in time. A new term deposes two leaders. One that
// lacks committed entries is ignored, so this node keeps them and does not count for it.
bool Raft::Core::admit_leader(const Message& message) {
  if (refused_term_ == term_) {
    return false;
  }
  if (leader_ && leader_ != message.from) {
    trace("meets a second leader, n{}", message.from.value());
    become_follower(term_.next(), NodeId());
  } else if (contradicts_commit(message)) {
    trace("refuses n{}, which lacks committed entries", message.from.value());
    refused_term_ = term_;
    ack_.reset();
    become_follower(term_, NodeId());
  } else {
    return true;
  }
  false_leader_ = message.from;
  return false;
}

void Raft::Core::heard_leader(NodeId from) {
  if (role_ != Role::kFollower || leader_ != from) {
    become_follower(term_, from);
    trace("follows n{}", from.value());
  }
  heard_at_ = now_.mono;
  opened_at_.reset();
  arm_election_timer();
}

// For the length of one message: behind it comes what a node that still leads, or follows, has to
// say. So bytes alone keep nobody in office.
void Raft::Core::moving(NodeId node, Instant since, Now now) {
  now_ = now;
  if (role_ != Role::kLeader && leader_ == node && since < heard_at_ + options_.election_timeout) {
    moved_at_ = now.mono;
    arm_election_timer();
  }
  Peer* peer = find_peer(node);
  if (peer != nullptr && since < peer->last_heard + options_.election_timeout) {
    peer->moved_at = now.mono;
  }
}

// Raft paper, 5.4.1.
bool Raft::Core::log_is_as_good(const Message& message) const {
  const auto own = tombstone();
  return KVORUM_MUTANT(kVoteBlindly) ||
         std::pair(message.log_term, message.log_index) >= std::pair(own.last_term, own.last_index);
}

void Raft::Core::on_pre_vote(const Message& message) {
  // In this very term we may have voted already; in a higher one certainly not.
  const bool free = message.term > term_ || !vote_ || vote_ == message.from;
  const bool grant = may_help(message) && free && log_is_as_good(message);
  trace("{} n{} for term {}", grant ? "would vote for" : "would not vote for", message.from.value(),
        message.term.value());
  Message reply = make(MessageType::kPreVoteReply, message.from);
  reply.term = grant ? message.term : term_;
  reply.reject = !grant;
  send(std::move(reply));
}

// Raft paper, 5.2 and 5.4.1: one vote per term, first come, and only for a log at least as good.
void Raft::Core::on_vote(const Message& message) {
  const bool free = KVORUM_MUTANT(kVoteTwice) || (vote_ ? vote_ == message.from : !leader_);
  const bool grant = may_help(message) && free && log_is_as_good(message);
  trace("{} n{}", grant ? "votes for" : "does not vote for", message.from.value());
  if (grant) {
    vote_ = message.from;
    opened_at_.reset();
    arm_election_timer();
  }
  Message reply = make(MessageType::kVoteReply, message.from);
  reply.reject = !grant;
  send_persisted(std::move(reply));
}

void Raft::Core::on_vote_reply(const Message& message) {
  const bool pre = message.type == MessageType::kPreVoteReply;
  if (role_ != (pre ? Role::kPreCandidate : Role::kCandidate) ||
      (!message.reject && message.term != (pre ? term_.next() : term_))) {
    return;
  }
  votes_.emplace(message.from, !message.reject);
  count_votes();
}

// Thesis, 3.10: the leader asked for it, so nobody needs to be spared and no pre-vote is held.
void Raft::Core::on_timeout_now(const Message& message) {
  if (role_ == Role::kFollower && leader_ == message.from && can_stand() && !is_loading_) {
    trace("is asked to take over by n{}", message.from.value());
    become_candidate(true);
  }
}

// Thesis, 6.2: a leader that a quorum has not answered for an election time-out steps down, so that
// its clients look elsewhere.
void Raft::Core::check_quorum() {
  if (now_.mono >= quorum_lost_at()) {
    trace("has not heard a quorum");
    become_follower(term_, NodeId());
  }
}

Instant Raft::Core::quorum_lost_at() const {
  const auto timeout = options_.election_timeout + grace_.for_large_writes(now_.mono);
  const auto heard = quorum::reached(voters(), [this, timeout](NodeId id) {
    if (!counts(id)) {
      return led_since_;
    }
    const auto peer = peers_.find(id);
    return peer == peers_.end() ? Instant::max() - timeout : peer->second.alive_at();
  });
  return std::max(heard + timeout, busy_until_);
}

void Raft::Core::stand(Now now) {
  now_ = now;
  if (role_ == Role::kFollower && !leader_ && can_stand() && !is_loading_ && !has_promised()) {
    become_pre_candidate();
  }
}

bool Raft::Core::stand_first(Term inherited, Now now) {
  now_ = now;
  if (term_ == inherited && can_stand() && !is_loading_) {
    become_candidate(true);
    first_term_ = term_;
  } else if (role_ == Role::kCandidate && term_ == inherited.next()) {
    ask_for_votes(MessageType::kVote, term_, true);
  }
  return term_ == inherited ? can_stand() : role_ == Role::kCandidate && term_ == inherited.next();
}

void Raft::Core::skip(Term term, Now now) {
  now_ = now;
  if (term >= term_) {
    become_follower(term.next(), NodeId());
  }
}

// Unlike skip(), it does not depose the leader of that term.
void Raft::Core::inherit(const Tombstone& promises, Now now) {
  now_ = now;
  if (promises.term > term_) {
    become_follower(promises.term, NodeId());
  }
  if (term_ && promises.term == term_ && !vote_) {
    vote_ = options_.self;
  }
  deleted_end_ = std::max(deleted_end_, std::pair(promises.last_term, promises.last_index));
  if ((role_ == Role::kPreCandidate || role_ == Role::kCandidate) && !can_stand()) {
    become_follower(term_, NodeId());
  }
}

void Raft::Core::transfer(NodeId target, Now now) {
  now_ = now;
  if (role_ != Role::kLeader || transfer_) {
    return;
  }
  const Peer* best = nullptr;
  for (const auto& [id, peer] : peers_) {
    const bool fits = is_voter(id) && counts(id) && (!target || id == target);
    if (fits && (best == nullptr || peer.match > best->match)) {
      best = &peer;
    }
  }
  if (best == nullptr) {
    trace("has nobody to hand over to");
    return;
  }
  trace("hands over to n{}", best->node.value());
  transfer_ = Transfer{best->node, now.mono + options_.election_timeout};
}

// Thesis, 3.10: once the target's log is complete (no proposal is taken meanwhile) it is told to
// stand at once.
void Raft::Core::advance_transfer() {
  if (!transfer_ || transfer_->told) {
    return;
  }
  const Peer* peer = find_peer(transfer_->target);
  if (peer == nullptr) {
    transfer_.reset();
  } else if (peer->match == log_.last()) {
    transfer_->told = true;
    // A new entry within the next round trip would cost the target its votes.
    transfer_->deadline = now_.mono + options_.election_timeout;
    lease_.on_transfer();
    send(make(MessageType::kTimeoutNow, peer->node));
  }
}

}  // namespace kvorum::raft
