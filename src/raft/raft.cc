// The outer shell, then what happens to every input and at every drain.
#include "raft/raft.h"

#include <algorithm>

#include "base/mutant.h"
#include "raft/core.h"

namespace kvorum::raft {

const char* to_string(Role role) {
  switch (role) {
    case Role::kFollower:
      return "follower";
    case Role::kPreCandidate:
      return "pre-candidate";
    case Role::kCandidate:
      return "candidate";
    case Role::kLeader:
      return "leader";
  }
  return "?";
}

void Output::clear() {
  ticket = 0;
  hard_state.reset();
  must_sync = false;
  truncate_from.reset();
  append.clear();
  snapshot_writes.clear();
  send_now.clear();
  send_after_persist.clear();
  apply.clear();
  installed.reset();
  reads.clear();
  failed_reads.clear();
  unled.clear();
  loads.clear();
  snapshot_reads.clear();
  false_leader = NodeId();
  role_changed = false;
  wake_at = Instant::max();
  trace.clear();
}

Raft::Raft(const Options& options, Restored restored, Now now)
    : core_(std::make_unique<Core>(options, std::move(restored), now)) {}
Raft::~Raft() = default;
void Raft::step(const Message& message, Now now) { core_->step(message, now); }
void Raft::step(const Persisted& persisted, Now now) { core_->step(persisted, now); }
void Raft::step(Loaded loaded, Now now) { core_->step(std::move(loaded), now); }
void Raft::step(SnapshotChunk chunk, Now now) { core_->step(std::move(chunk), now); }
void Raft::step(const Compacted& compacted) { core_->step(compacted); }
void Raft::step(const Trust& trust) { core_->step(trust); }
void Raft::moving(NodeId node, Instant since, Now now) { core_->moving(node, since, now); }
void Raft::expect_large_write(std::size_t bytes, Now now) { core_->expect_large_write(bytes, now); }
void Raft::tick(Now now) { core_->tick(now); }
void Raft::announce_commit(NodeId follower) { core_->announce_commit(follower); }
void Raft::note_local_read() { core_->note_local_read(); }
bool Raft::propose(EntryType type, SharedBytes payload, NodeId notify, Now now) {
  return core_->propose(type, std::move(payload), notify, now);
}
void Raft::read_barrier(std::uint64_t tag, Now now) { core_->read_barrier(tag, now); }
void Raft::lease_barrier(std::uint64_t tag, Now now) { core_->lease_barrier(tag, now); }
bool Raft::has_lease(Instant now) const { return core_->has_lease(now); }
bool Raft::has_follower_lease(Instant now) const { return core_->has_follower_lease(now); }
bool Raft::try_lease_read(Index applied, Instant now) {
  return core_->try_lease_read(applied, now);
}
void Raft::allow_offers(bool is_allowed) { core_->allow_offers(is_allowed); }
void Raft::transfer(NodeId target, Now now) { core_->transfer(target, now); }
void Raft::set_loading(bool is_loading) { core_->set_loading(is_loading); }
void Raft::stand(Now now) { core_->stand(now); }
bool Raft::stand_first(Term inherited, Now now) { return core_->stand_first(inherited, now); }
void Raft::skip(Term term, Now now) { core_->skip(term, now); }
void Raft::inherit(const Tombstone& promises, Now now) { core_->inherit(promises, now); }
void Raft::take_over(const Config& config, Term term, Now now) {
  core_->take_over(config, term, now);
}
void Raft::store_commit() { core_->store_commit(); }
void Raft::drain(Output& out, Now now) { core_->drain(out, now); }
std::size_t Raft::trim_window(std::size_t max_bytes) { return core_->trim_window(max_bytes); }
std::optional<Loaded> Raft::read_cached(const LoadRequest& request) const {
  const auto& log = core_->log();
  const auto term = log.term_at(request.prev_index);
  if (!term) {
    return std::nullopt;
  }
  Loaded loaded{request.to, request.prev_index, *term, {}};
  log.copy(request.prev_index.next(), std::min(request.last_index, log.commit()), request.max_bytes,
           loaded.entries);
  return loaded;
}
void Raft::set_tracing(bool on) { core_->set_tracing(on); }
Role Raft::role() const { return core_->role(); }
Term Raft::term() const { return core_->term(); }
NodeId Raft::leader() const { return core_->leader(); }
Index Raft::commit() const { return core_->log().commit(); }
Index Raft::stored_commit() const { return core_->stored_commit(); }
Index Raft::first_index() const { return core_->log().disk_first(); }
Index Raft::last_index() const { return core_->log().last(); }
Index Raft::persisted() const { return core_->log().persisted(); }
Term Raft::last_term() const { return core_->log().end().term; }
Tombstone Raft::tombstone() const { return core_->tombstone(); }
Index Raft::applied() const { return core_->log().applied(); }
WallMs Raft::last_stamp() const { return core_->last_stamp(); }
const Config& Raft::config() const { return core_->config(); }
Index Raft::config_index() const { return core_->config_index(); }
bool Raft::votes() const { return core_->can_stand(); }
bool Raft::has_committed_vote() const { return core_->has_committed_vote(); }
bool Raft::may_be_rolled_back() const { return core_->may_be_rolled_back(); }
std::vector<Progress> Raft::progress() const { return core_->progress(); }

namespace {

bool is_from_leader(MessageType type) {
  return type == MessageType::kAppend || type == MessageType::kHeartbeat ||
         type == MessageType::kSnapshot;
}

// Entries may begin before `applied`; without any, the log ends at `applied`.
Position base_of(const Restored& restored) {
  return {restored.entries.empty() ? restored.applied : restored.entries.front().index.prev(),
          restored.before_entries};
}

}  // namespace

Raft::Core::Core(const Options& options, Restored restored, Now now)
    : options_(options),
      now_(now),
      prng_(options.seed),
      term_(restored.hard.term),
      vote_(restored.hard.vote),
      log_(base_of(restored), restored.entries, restored.first_index,
           std::max(restored.hard.commit, restored.applied), restored.applied),
      last_stamp_(restored.last_stamp),
      given_(restored.hard),
      may_be_rolled_back_(restored.is_copy) {
  const auto& deleted = restored.deleted;
  if (std::pair(deleted.term, deleted.vote) > std::pair(term_, vote_)) {
    given_.term = term_ = deleted.term;
    given_.vote = vote_ = KVORUM_MUTANT(kForgottenVote) ? NodeId() : deleted.vote;
  }
  offers_ = CommitOffers(term_);
  if (!KVORUM_MUTANT(kForgottenPosition)) {
    deleted_end_ = {deleted.last_term, deleted.last_index};
  }
  CHECK(options_.self, "a node needs an id");
  CHECK_GT(options_.election_timeout, options_.heartbeat);
  CHECK_GE(restored.applied, restored.base.index);
  CHECK_GE(term_, log_.end().term);
  configs_.emplace_back(restored.applied, std::move(restored.config));
  for (const Entry& entry : restored.entries) {
    last_stamp_ = std::max(last_stamp_, entry.stamp);
    if (entry.type == EntryType::kConfig && entry.index > restored.applied) {
      note_config(entry);
    }
  }
  shown_ = {role_, leader_, term_};
  opened_at_ = now.mono;
  arm_election_timer();
}

Message Raft::Core::make(MessageType type, NodeId to) const {
  Message message;
  message.type = type;
  message.from = options_.self;
  message.to = to;
  message.term = term_;
  return message;
}

void Raft::Core::trace_line(const std::string& text) {
  trace_.push_back(
      fmt::format("n{} t{} {}: {}", options_.self.value(), term_.value(), to_string(role_), text));
}

void Raft::Core::step(const Message& message, Now now) {
  now_ = now;
  if (admit(message)) {
    dispatch(message);
  }
}

// Raft paper, 5.1: a higher term is adopted, a lower one is refused. Thesis, 4.2.3 and 9.6: but for
// those who only ask what would be, and for those who disturb a leader that lives.
bool Raft::Core::admit(const Message& message) {
  if (message.to != options_.self || message.from == options_.self) {
    trace("drops a message from n{} to n{}", message.from.value(), message.to.value());
    return false;
  }
  // A leader proves itself by its term; its configuration may be ahead of ours (Raft paper, section
  // 6). So may that of a candidate that was promoted, which names its disk.
  const bool asks = message.type == MessageType::kVote || message.type == MessageType::kPreVote;
  if (!is_member(message.from) && !is_from_leader(message.type) && !(asks && message.disk)) {
    trace("drops a message from the stranger n{}", message.from.value());
    return false;
  }
  if (asks) {
    if (!message.force && leader_is_alive()) {
      trace("ignores n{}, which would stand for term {}: the leader lives", message.from.value(),
            message.term.value());
      if (role_ == Role::kFollower && message.from != leader_ && message.round == kMissesNodes) {
        unled_.push_back(message.from);
      }
      return false;
    }
    if (!message.force && has_promised()) {
      trace("ignores n{}: a leader may still have a lease", message.from.value());
      return false;
    }
    if (!trusts(message.from) && !message.disk && !KVORUM_MUTANT(kVoteWithoutDisk)) {
      trace("refuses n{}, which is not trusted", message.from.value());
      return false;
    }
  }
  if (message.term < term_) {
    answer_old_term(message);
    return false;
  }
  if (message.term > term_) {
    meet_higher_term(message);
  }
  return !is_from_leader(message.type) || admit_leader(message);
}

void Raft::Core::meet_higher_term(const Message& message) {
  const bool only_asked = message.type == MessageType::kPreVote ||
                          (message.type == MessageType::kPreVoteReply && !message.reject);
  if (!only_asked) {
    trace("meets term {} of n{}", message.term.value(), message.from.value());
    become_follower(message.term, is_from_leader(message.type) ? message.from : NodeId());
  }
}

// A leader or candidate of an old term must learn that it is one: it may be unable to hear of it
// otherwise, for instance when this node came back with a higher term and everyone else refuses its
// votes.
void Raft::Core::answer_old_term(const Message& message) {
  Message reply;
  if (is_from_leader(message.type)) {
    reply = make(MessageType::kHeartbeatReply, message.from);
  } else if (message.type == MessageType::kPreVote) {
    reply = make(MessageType::kPreVoteReply, message.from);
  } else if (message.type == MessageType::kVote) {
    reply = make(MessageType::kVoteReply, message.from);
    reply.reject = true;
    send_persisted(std::move(reply));
    return;
  } else {
    return;
  }
  reply.reject = true;
  send(std::move(reply));
}

void Raft::Core::dispatch(const Message& message) {
  if (is_from_leader(message.type)) {
    heard_leader(message.from);
  }
  if (Peer* peer = find_peer(message.from); peer != nullptr && message.term == term_) {
    on_peer_heard(*peer);
  }
  switch (message.type) {
    case MessageType::kPreVote:
      return on_pre_vote(message);
    case MessageType::kVote:
      return on_vote(message);
    case MessageType::kPreVoteReply:
    case MessageType::kVoteReply:
      return on_vote_reply(message);
    case MessageType::kAppend:
      return on_append(message);
    case MessageType::kAppendReply:
      return on_append_reply(message);
    case MessageType::kHeartbeat:
      return on_heartbeat(message);
    case MessageType::kHeartbeatReply:
      return on_heartbeat_reply(message);
    case MessageType::kReadIndex:
      return on_read_index(message);
    case MessageType::kReadIndexReply:
      return on_read_index_reply(message);
    case MessageType::kSnapshot:
      return on_snapshot(message);
    case MessageType::kSnapshotReply:
      return on_snapshot_reply(message);
    case MessageType::kTimeoutNow:
      return on_timeout_now(message);
  }
  trace("drops a message of unknown type {}", static_cast<int>(message.type));
}

void Raft::Core::step(const Persisted& persisted, Now now) {
  now_ = now;
  CHECK_LE(persisted.ticket, last_ticket_);
  Ticket done;
  while (!tickets_.empty() && tickets_.front().number <= persisted.ticket) {
    done = tickets_.front();
    tickets_.pop_front();
  }
  if (done.number == 0) {
    return;  // known already
  }
  log_.persisted_to(done.last);
  stored_commit_ = done.commit;
  if (install_ && install_->ticket != 0 && install_->ticket <= done.number) {
    trace("installed the snapshot at {}", install_->meta.index.value());
    log_.applied_to(install_->meta.index);
    installed_ = std::move(install_->meta);
    install_.reset();
  }
  if (done.vote == options_.self) {
    voted_in_ = std::max(voted_in_, done.term);
    count_votes();
  }
  advance_commit();
  if (offers_.has_open_offer(log_)) {
    accept_offer();
  }
}

void Raft::Core::tick(Now now) {
  now_ = now;
  reads_.expire(now.mono);
  if (role_ != Role::kLeader) {
    if (now.mono >= election_at_) {
      on_election_timeout();
    }
    if (now.mono >= follower_lease_.renew_at()) {
      renew_lease();
    }
    return;
  }
  check_quorum();
  if (role_ != Role::kLeader) {
    return;
  }
  if (leaseholders_.expire(now.mono)) {
    advance_commit();
  }
  if (transfer_ && now.mono >= transfer_->deadline) {
    trace("gives up handing over to n{}", transfer_->target.value());
    transfer_.reset();
  }
  for (auto& [id, peer] : peers_) {
    if (now.mono >= peer.retry_at) {
      on_retry(peer);
    }
  }
}

void Raft::Core::drain(Output& out, Now now) {
  now_ = now;
  if (role_ == Role::kLeader) {
    const bool opened = open_read_round();
    confirm_reads();
    const bool round = fanout_.expire(now.mono) || opened;
    for (auto& [id, peer] : peers_) {
      replicate(peer);
      if (peer.notify > std::max(peer.commit_told, peer.match)) {
        notify_before_ack(peer);
      }
      const bool needs_reply = (round && is_asked_to_confirm(peer)) || now.mono >= heartbeat_at_;
      if (needs_reply || awaits_commit(peer)) {
        send_heartbeat(peer, needs_reply);
      }
    }
    if (!notify_.empty() && offers_.may_offer(log_, now.mono)) {
      make_offers();
    }
    if (now.mono >= heartbeat_at_) {
      heartbeat_at_ = next_heartbeat(now.mono, options_.heartbeat);
    }
    advance_transfer();
  } else {
    ask_leader_for_reads();
  }
  if (ack_) {
    Message reply = make_reply(MessageType::kAppendReply, leader_);
    reply.log_index = *std::exchange(ack_, std::nullopt);
    send_persisted(std::move(reply));
  }
  drain_persist(out);
  out.send_now.swap(send_now_);
  if (may_be_rolled_back_ && leader_ && log_.term_at(log_.commit()) == term_) {
    may_be_rolled_back_ = false;
  }
  reads_.release_held(log_.commit());
  reads_.drain(out);
  out.unled.swap(unled_);
  out.false_leader = std::exchange(false_leader_, NodeId());
  out.loads.swap(loads_);
  out.snapshot_reads.swap(snapshot_reads_);
  drain_apply(out);
  trim_log();
  const auto shown = std::tuple(role_, leader_, term_);
  out.role_changed = std::exchange(shown_, shown) != shown;
  out.wake_at = wake_at();
  out.trace.swap(trace_);
}

// A leader frees early what all followers have, so that new entries reuse memory that is mapped.
void Raft::Core::trim_log() {
  constexpr std::size_t kReplicatedBytes = std::size_t{2} << 20;
  log_.trim(options_.window_bytes);
  if (role_ == Role::kLeader && log_.bytes() > kReplicatedBytes) {
    auto replicated = log_.last();
    for (const auto& [node, peer] : peers_) {
      replicated = std::min(replicated, peer.match);
    }
    log_.trim(kReplicatedBytes, replicated);
  }
}

void Raft::Core::store_commit() {
  if (log_.commit() != given_.commit) {
    store_commit_at_ = now_.mono;
  }
}

// For a commit index that the disk was not given. `writes`: there is a batch in any case.
bool Raft::Core::is_commit_due(bool writes) {
  const auto step = options_.commit_store_delay / 2;
  if (step == Duration()) {
    return writes || now_.mono >= store_commit_at_;
  }
  if (store_commit_at_ == Instant::max()) {
    // At a multiple of the step, so that the groups of a node share one write.
    store_commit_at_ = next_heartbeat(now_.mono + step, step);
  }
  // After a restart, at most the last configuration may seem uncommitted.
  return now_.mono >= store_commit_at_ ||
         (writes && (now_.mono + step >= store_commit_at_ || config_index() > given_.commit));
}

// One batch for the disk.
void Raft::Core::drain_persist(Output& out) {
  const HardState hard{term_, vote_, log_.commit()};
  const bool voted = hard.term != given_.term || hard.vote != given_.vote;
  const bool writes = voted || log_.dirty() || !snapshot_writes_.empty();
  const bool stores_hard = voted || (hard != given_ && is_commit_due(writes));
  if (!writes && !stores_hard && send_persisted_.empty()) {
    return;
  }
  out.ticket = ++last_ticket_;
  if (stores_hard) {
    out.hard_state = given_ = hard;
    store_commit_at_ = Instant::max();
  }
  out.must_sync = voted || log_.dirty();
  out.truncate_from = log_.pending_truncate();
  log_.copy_pending(out.append);
  log_.handed_over();
  out.snapshot_writes.swap(snapshot_writes_);
  out.send_after_persist.swap(send_persisted_);
  tickets_.push_back({last_ticket_, log_.last(), term_, vote_, given_.commit});
  if (install_ && install_->ticket == 0) {
    install_->ticket = last_ticket_;
    out.must_sync = true;
  }
}

void Raft::Core::drain_apply(Output& out) {
  out.installed.swap(installed_);
  const bool dirty = KVORUM_MUTANT(kDirtyRead) && role_ == Role::kLeader;
  const Index last = dirty ? log_.last() : log_.commit();
  if (install_ || log_.applied() >= last) {
    return;  // behind the snapshot there is nothing to apply before it is there
  }
  log_.copy(log_.applied().next(), last, std::size_t(-1), out.apply);
  log_.applied_to(last);
  prune_configs();
}

Instant Raft::Core::wake_at() const {
  Instant at = std::min(reads_.deadline(), store_commit_at_);
  if (role_ != Role::kLeader) {
    // The first renewal is due at Instant::min(), from which the host cannot subtract its clock.
    return std::min({at, election_at_, std::max(follower_lease_.renew_at(), now_.mono)});
  }
  at = std::min({at, peers_.empty() ? Instant::max() : heartbeat_at_, quorum_lost_at(),
                 fanout_.deadline(), leaseholders_.deadline()});
  if (transfer_) {
    at = std::min(at, transfer_->deadline);
  }
  for (const auto& [id, peer] : peers_) {
    at = std::min(at, peer.retry_at);
    if (has_entries_for(peer)) {
      at = std::min(at, std::max<Instant>(now_.mono + 1ms, peer.paused_until));
    }
  }
  return at;
}

}  // namespace kvorum::raft
