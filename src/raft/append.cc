// Replication (Raft paper, 5.3): the leader's sending and the follower's accepting of entries.
#include <algorithm>

#include "base/mutant.h"
#include "raft/core.h"

namespace kvorum::raft {

bool Raft::Core::propose(EntryType type, SharedBytes payload, NodeId notify, Now now) {
  now_ = now;
  if (role_ != Role::kLeader || transfer_ ||
      log_.uncommitted_bytes() >= options_.uncommitted_bytes) {
    return false;
  }
  CHECK(payload != nullptr, "an entry needs a payload, be it empty");
  if (type == EntryType::kConfig && !may_propose_config(*payload)) {
    return false;
  }
  const Index index = append_own(type, std::move(payload));
  if (notify && notify != options_.self) {
    notify_.emplace_back(index, notify);
  }
  if (type == EntryType::kConfig) {
    refresh_peers();
  }
  return true;
}

Index Raft::Core::append_own(EntryType type, SharedBytes payload) {
  last_stamp_ = std::max(last_stamp_, now_.wall);
  Entry entry{term_, log_.last().next(), type, last_stamp_, std::move(payload)};
  entry.cache_checksum();
  const Index index = entry.index;
  if (type == EntryType::kConfig) {
    lease_.on_config_changed(now_.mono);
    note_config(entry);
  }
  log_.append(std::move(entry));
  return index;
}

// ---- The follower.

bool Raft::Core::is_well_formed(const Message& append) const {
  Position at{append.log_index, append.log_term};
  Config config;
  for (const Entry& entry : append.entries) {
    if (entry.index != at.index.next() || entry.term < at.term || entry.term > append.term ||
        (entry.type == EntryType::kConfig && !decode(*entry.payload, config))) {
      return false;
    }
    at = {entry.index, entry.term};
  }
  return true;
}

// Compares the last position of the message that is committed here. Of an entry that is no longer
// in memory, only an upper limit of its term is known.
bool Raft::Core::contradicts_commit(const Message& message) const {
  const Index commit = log_.commit();
  Position at{message.snapshot.index, message.snapshot.term};
  if (message.type == MessageType::kAppend) {
    at = {message.log_index, message.log_term};
    if (at.index < commit && !message.entries.empty()) {
      const auto count = std::min<std::uint64_t>(message.entries.size(), commit - at.index);
      at = {at.index + count, message.entries[count - 1].term};
    }
  }
  if (message.type == MessageType::kHeartbeat || at.index > commit) {
    return false;
  }
  const auto held = log_.term_at(at.index);
  return held ? *held != at.term : at.term > log_.base().term;
}

void Raft::Core::on_append(const Message& message) {
  if (!is_well_formed(message)) {
    trace("drops entries of n{} that make no sense", message.from.value());
    return;
  }
  if (install_ && install_->ticket == 0) {
    return;  // a snapshot restarted the log in this turn; entries would need a batch of their own
  }
  const Index end = message.log_index + message.entries.size();
  const Index commit = log_.commit();
  if (end <= commit) {
    acknowledge(commit);  // what is committed is the same everywhere: an old message, or a leader
                          // that knows little
    return;
  }
  if (message.log_index >= commit && log_.term_at(message.log_index) != message.log_term) {
    reject_append(message);
    return;
  }
  accept_entries(message.entries);
  acknowledge(end);
  follow_commit(std::min(message.commit, end));
  if (message.offer) {
    offers_.on_append(message, disk_of(options_.self));
    accept_offer();
  }
  if (grace() > Duration()) {
    arm_election_timer();
  }
}

// Raft paper, 5.3: an entry that conflicts goes, and all behind it; one that is there already
// stays, because this may be an old message and later entries may have been acknowledged.
void Raft::Core::accept_entries(const std::vector<Entry>& entries) {
  for (const Entry& entry : entries) {
    if (entry.index <= log_.commit()) {
      continue;
    }
    if (const auto held = log_.term_at(entry.index)) {
      if (*held == entry.term) {
        continue;
      }
      trace("drops its entries from {}: term {} where the leader has {}", entry.index.value(),
            held->value(), entry.term.value());
      drop_configs_from(entry.index);
      log_.truncate_from(entry.index);
      for (Ticket& ticket : tickets_) {  // what they write behind here is no longer our log
        ticket.last = std::min(ticket.last, entry.index.prev());
      }
    }
    last_stamp_ = entry.stamp;  // lower, if it replaces entries of a leader whose time was ahead
    if (entry.type == EntryType::kConfig) {
      note_config(entry);
    }
    log_.append(entry);
  }
}

// The hint skips what cannot agree: an index past the end, or of a term above the one that the
// leader has there. A rejection claims nothing, so it need not wait for the disk.
void Raft::Core::reject_append(const Message& message) {
  const Index from = std::min(message.log_index, log_.last());
  const Index hint = agree_at_most(from, message.log_term, log_.commit());
  trace("refuses entries behind {} of n{}: they may agree at {}", message.log_index.value(),
        message.from.value(), hint.value());
  Message reply = make(MessageType::kAppendReply, message.from);
  reply.reject = true;
  reply.log_index = message.log_index;
  reply.hint_index = hint;
  reply.hint_term = *log_.term_at(hint);
  send(std::move(reply));
}

// The last index, at most `index` and at least `floor`, whose term is not above `term`, as far as
// the window tells.
Index Raft::Core::agree_at_most(Index index, Term term, Index floor) const {
  while (index > floor) {
    const auto held = log_.term_at(index);
    if (!held || *held <= term) {
      break;
    }
    index = index.prev();
  }
  return index;
}

// ---- The leader.

// A follower that lacks committed entries receives a limited amount in each iteration, so that its
// return does not stall the leader. While entries commit without it, Options::pace applies too. If
// they do not, it may be needed, and gets all that its link carries.
void Raft::Core::replicate(Peer& peer) {
  const bool lags = peer.next <= log_.commit();
  const bool is_in_memory = lags && log_.term_at(peer.next.prev()).has_value();
  if (is_in_memory && !peer.inflight.empty() && options_.windows != nullptr &&
      options_.windows->link_state(peer.node).has_bulk_backlog()) {
    return;
  }
  const bool is_paced = is_in_memory && options_.pace != nullptr && now_.mono < committing_until_;
  auto budget = lags ? options_.catch_up_bytes + 2 * log_.uncommitted_bytes() : SIZE_MAX;
  if (is_paced) {
    budget = options_.pace->allowance(peer.node, budget, now_.mono);
  }
  while (budget > 0 && has_entries_for(peer) && now_.mono >= peer.paused_until) {
    const auto limit = lags ? std::min(budget, max_append_bytes(peer)) : options_.append_bytes;
    const auto sent = send_entries(peer, limit);
    if (is_paced) {
      options_.pace->on_chunk(peer.node, sent, now_.mono);
    }
    budget -= std::min(budget, std::max(limit, sent));
  }
}

std::uint64_t Raft::Core::move_rate(const Peer& peer) const {
  return config().placement != 0 && options_.pace != nullptr && !is_voter(peer.node)
             ? options_.pace->move_rate()
             : 0;
}

std::size_t Raft::Core::max_append_bytes(const Peer& peer) const {
  const auto rate = move_rate(peer);
  return rate == 0 || peer.next > peer.paced_through
             ? options_.append_bytes
             : std::min(options_.append_bytes, rate / 10 + 1);
}

void Raft::Core::pace_move(Peer& peer, std::size_t bytes) {
  if (const auto rate = move_rate(peer); rate != 0) {
    peer.paused_until = std::max(peer.paused_until, now_.mono) +
                        std::chrono::microseconds(bytes * 1'000'000 / rate);
  }
}

// A voter receives its demotion only once that is committed. If it alone had the
// entry, it would neither stand nor vote for the others, who may need its vote (thesis, 4.2.2).
bool Raft::Core::has_entries_for(const Peer& peer) const {
  if (peer.next > log_.last() || !peer.may_send(options_)) {
    return false;
  }
  return config_index() <= log_.commit() || is_voter(peer.node) ||
         !std::ranges::binary_search(configs_.front().second.voters, peer.node);
}

// Returns the bytes sent: none if the entries must be read from the disk first.
std::size_t Raft::Core::send_entries(Peer& peer, std::size_t max_bytes) {
  const Index prev = peer.next.prev();
  const auto term = log_.term_at(prev);
  if (!term) {
    ask_for_older(peer);
    return 0;
  }
  Message message = make(MessageType::kAppend, peer.node);
  message.log_index = prev;
  message.log_term = *term;
  const auto bytes = log_.copy(peer.next, log_.last(), max_bytes, message.entries);
  send_append(peer, std::move(message), bytes);
  return bytes;
}

void Raft::Core::ask_for_older(Peer& peer) {
  const Index prev = peer.next.prev();
  if (peer.next < log_.disk_first()) {
    begin_snapshot(peer);
    return;
  }
  peer.load_prev = prev;
  // Past the start of the entries in memory, which moves on while the disk is read.
  const Index last = std::max(log_.base().index, std::min(log_.applied(), log_.persisted()));
  loads_.push_back({peer.node, prev, last, max_append_bytes(peer)});
}

void Raft::Core::step(Loaded loaded, Now now) {
  now_ = now;
  Peer* peer = find_peer(loaded.to);
  if (peer == nullptr || peer->load_prev != loaded.prev_index) {
    return;  // asked for in an earlier leadership, or no longer needed
  }
  peer->load_prev.reset();
  if (loaded.entries.empty()) {
    begin_snapshot(*peer);
    return;
  }
  CHECK_EQ(loaded.entries.front().index, peer->next);
  CHECK_EQ(loaded.prev_index.next(), peer->next);
  CHECK_LE(loaded.entries.back().index, log_.commit());
  Message message = make(MessageType::kAppend, peer->node);
  message.log_index = loaded.prev_index;
  message.log_term = loaded.prev_term;
  message.entries = std::move(loaded.entries);
  std::size_t bytes = 0;
  for (const Entry& entry : message.entries) {
    bytes += entry.byte_size();
  }
  send_append(*peer, std::move(message), bytes);
}

void Raft::Core::send_append(Peer& peer, Message message, std::size_t bytes) {
  const Index last = message.entries.back().index;
  message.commit = log_.commit();
  message.is_bulk = message.log_index < log_.commit();
  peer.last_sent = {last, message.entries.back().term};
  peer.commit_told = std::max(peer.commit_told, std::min(last, message.commit));
  peer.sent(last, bytes);
  if (message.log_index < peer.paced_through) {
    pace_move(peer, bytes);
  }
  if (peer.retry_at == Instant::max()) {
    arm_retry(peer);
  }
  send(std::move(message));
}

void Raft::Core::on_append_reply(const Message& message) {
  Peer* peer = find_peer(message.from);
  if (peer == nullptr) {
    return;
  }
  if (message.reject) {
    on_reject(*peer, message);
  } else if (message.log_index > log_.last()) {
    trace("drops an ack of n{} for {}, which does not exist", message.from.value(),
          message.log_index.value());
  } else {
    peer->wants_commits = message.wants_commits;
    on_ack(*peer, message.log_index);
  }
}

void Raft::Core::on_ack(Peer& peer, Index through) {
  const bool news = through > peer.match;
  peer.match = std::max(peer.match, through);
  if (peer.lost_below && peer.match >= *peer.lost_below) {
    trace("n{} has caught up to where it was: it counts again", peer.node.value());
    peer.lost_below.reset();
  }
  // A snapshot that it is past already would never be taken; nor is it needed where the log
  // suffices.
  const bool needs_snapshot = peer.snapshot && peer.match < log_.base().index &&
                              peer.match.next() < log_.disk_first() &&
                              !(peer.snapshot->meta && peer.snapshot->meta->index <= peer.match);
  if (peer.state == PeerState::kProbe || (peer.state == PeerState::kSnapshot && !needs_snapshot)) {
    peer.replicate_after_match();
  } else if (peer.state == PeerState::kReplicate) {
    peer.inflight.acknowledged(peer.match);
    peer.next = std::max(peer.next, peer.match.next());
    if (peer.load_prev && *peer.load_prev != peer.next.prev()) {
      peer.load_prev.reset();
    }
  }
  if (news) {
    peer.retry_wait = Duration::zero();
    peer.retry_at = Instant::max();
    if (peer.waits()) {
      arm_retry(peer);
    }
    advance_commit();
  }
}

void Raft::Core::on_reject(Peer& peer, const Message& message) {
  const Index at = message.log_index;
  const bool stale =
      at < peer.match || at > peer.sent_through() || !at ||
      (peer.state == PeerState::kProbe && at != peer.next.prev() && at != peer.sent_through());
  if (peer.state == PeerState::kSnapshot || stale) {
    return;
  }
  if (message.hint_index < peer.match || at == peer.match) {
    // (A rejection that was overtaken by a later ack looks the same. Not to count the voter for a
    // moment does no harm.)
    on_lost_data(peer, message);
    return;
  }
  const Index hint = std::min(message.hint_index, at.prev());
  peer.retry_wait = Duration::zero();
  peer.probe_from(agree_at_most(hint, message.hint_term, peer.match).next());
}

// It had acknowledged more than it holds now. A disk that forgets entries may have forgotten a vote
// as well, so nothing that it says counts until it has them again.
void Raft::Core::on_lost_data(Peer& peer, const Message& message) {
  trace("n{} LOST DATA: it acknowledged {} and now holds {}", peer.node.value(), peer.match.value(),
        message.hint_index.value());
  peer.lost_below = std::max(peer.lost_below.value_or(Index()), peer.match);
  peer.match = Index();
  peer.read_round = 0;
  peer.promised_at = Instant::min();
  peer.commit_told = Index();
  peer.retry_wait = Duration::zero();
  const Index hint = std::min(message.hint_index, log_.last().prev());
  peer.probe_from(agree_at_most(hint, message.hint_term, Index()).next());
}

// ---- What gets lost on the way.

bool Raft::Core::is_silent(const Peer& peer) const {
  return now_.mono - peer.alive_at() >= options_.election_timeout;
}

void Raft::Core::arm_retry(Peer& peer) {
  peer.retry_wait = std::max(peer.retry_wait, options_.election_timeout);
  peer.retry_at = now_.mono + peer.retry_wait;
}

// A peer that is back from silence need not wait for its retry. Neither need one that may have
// opened a new group only after the first leader's first entry.
void Raft::Core::on_peer_heard(Peer& peer) {
  const bool back = is_silent(peer) || (term_ == first_term_ && peer.last_heard == led_since_);
  peer.last_heard = now_.mono;
  if (back && peer.waits()) {
    peer.retry_wait = Duration::zero();
    send_again(peer);
  }
}

// Peers that don't answer at all get heartbeats only; on_peer_heard goes on with them. While a long
// message moves, nothing is known to be lost.
void Raft::Core::on_retry(Peer& peer) {
  peer.retry_at = Instant::max();
  if (peer.snapshot && peer.snapshot->chunks.has_unsent() && !is_silent(peer)) {
    advance_snapshot(peer, true);
  } else if (now_.mono < peer.moved_at + options_.election_timeout &&
             !KVORUM_MUTANT(kSlowAckIsLoss)) {
    arm_retry(peer);
  } else if (!is_silent(peer)) {
    peer.retry_wait = std::min(2 * peer.retry_wait, 8 * options_.election_timeout);
    send_again(peer);
  } else if (peer.snapshot) {
    on_snapshot_silence(peer);
  }
}

void Raft::Core::send_again(Peer& peer) {
  peer.retry_at = Instant::max();
  if (peer.state != PeerState::kSnapshot && ask_what_came(peer)) {
    return;
  }
  if (peer.state == PeerState::kReplicate) {
    trace("sends to n{} again from {}", peer.node.value(), peer.match.next().value());
    peer.probe_from(peer.match.next());
  } else if (peer.state == PeerState::kProbe) {
    peer.probe_sent = false;
  } else {
    retry_snapshot(peer);
  }
}

// An append without entries, behind those that were sent: it is acknowledged as soon as their disk
// is done, or refused, which tells from where to send again. Entries that are only slow are long,
// and would be slower for every copy. False: the position is no longer known here.
bool Raft::Core::ask_what_came(Peer& peer) {
  const Index through = peer.sent_through();
  if (!send_empty_append(peer, through)) {
    return false;
  }
  trace("asks n{} whether it has {}", peer.node.value(), through.value());
  arm_retry(peer);
  return true;
}

bool Raft::Core::send_empty_append(Peer& peer, Index behind, Index offer) {
  const bool is_last_sent =
      peer.last_sent && peer.last_sent->index == behind && !KVORUM_MUTANT(kSlowAckIsLoss);
  const auto term = is_last_sent ? peer.last_sent->term : log_.term_at(behind);
  if (!term) {
    return false;
  }
  Message append = make(MessageType::kAppend, peer.node);
  append.log_index = behind;
  append.log_term = *term;
  append.commit = log_.commit();
  append.offer = offer;
  append.disk = offer ? disk_of(peer.node) : Incarnation();
  send(std::move(append));
  return true;
}

}  // namespace kvorum::raft
