// The state behind Raft: every file of this folder implements the part of it that its name says.
#pragma once

#include <fmt/format.h>

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "quorum/quorum.h"
#include "raft/commit_offers.h"
#include "raft/follower_lease.h"
#include "raft/grace.h"
#include "raft/lease.h"
#include "raft/leaseholders.h"
#include "raft/log.h"
#include "raft/progress.h"
#include "raft/raft.h"
#include "raft/read_fanout.h"
#include "raft/read_queue.h"
#include "raft/read_rounds.h"

namespace kvorum::raft {

inline constexpr Duration kLocalReadWindow = 1s;

class Raft::Core {
 public:
  Core(const Options& options, Restored restored, Now now);

  // raft.cc
  void step(const Message& message, Now now);
  void step(const Persisted& persisted, Now now);
  void tick(Now now);
  void store_commit();
  void drain(Output& out, Now now);
  // append.cc
  void step(Loaded loaded, Now now);
  bool propose(EntryType type, SharedBytes payload, NodeId notify, Now now);
  void announce_commit(NodeId follower);
  void note_local_read() { wants_commits_until_ = now_.mono + kLocalReadWindow; }
  // snapshot.cc
  void step(SnapshotChunk chunk, Now now);
  void step(const Compacted& compacted);
  // member.cc
  void step(const Trust& trust);
  // read.cc
  void read_barrier(std::uint64_t tag, Now now);
  void lease_barrier(std::uint64_t tag, Now now);
  bool has_lease(Instant now) const;
  bool try_lease_read(Index applied, Instant now);
  // grant.cc
  bool has_follower_lease(Instant now) const;
  // elect.cc
  void transfer(NodeId target, Now now);
  void stand(Now now);
  bool stand_first(Term inherited, Now now);
  void skip(Term term, Now now);
  void inherit(const Tombstone& promises, Now now);
  void take_over(const Config& config, Term term, Now now);
  void moving(NodeId node, Instant since, Now now);
  void expect_large_write(std::size_t bytes, Now now);

  std::size_t trim_window(std::size_t max_bytes) {
    log_.trim(max_bytes);
    return log_.bytes();
  }
  void set_loading(bool is_loading) { is_loading_ = is_loading; }
  void set_tracing(bool on) { tracing_ = on; }
  void allow_offers(bool is_allowed) { offers_.allow(is_allowed); }
  Role role() const { return role_; }
  Term term() const { return term_; }
  NodeId leader() const { return leader_; }
  const Log& log() const { return log_; }
  Index stored_commit() const { return stored_commit_; }
  WallMs last_stamp() const { return last_stamp_; }
  const Config& config() const { return configs_.back().second; }
  Index config_index() const { return configs_.back().first; }
  bool can_stand() const;
  bool has_committed_vote() const;
  bool may_be_rolled_back() const { return may_be_rolled_back_; }
  Tombstone tombstone() const;
  std::vector<Progress> progress() const;

 private:
  // A batch given to the disk: what is durable once its ticket comes back.
  struct Ticket {
    std::uint64_t number = 0;
    Index last;  // of the log, as far as it was not truncated since
    Term term;
    NodeId vote;
    Index commit;
  };
  struct Transfer {
    NodeId target;
    Instant deadline;
    bool told = false;
  };
  struct Incoming {  // a snapshot that is being received
    NodeId from;
    Term term;
    std::uint64_t stream = 0;
    SnapshotMeta meta;
    std::uint64_t next = 0;
  };
  struct Install {  // a whole snapshot on its way to the disk
    SnapshotMeta meta;
    std::uint64_t ticket = 0;  // 0: not yet drained
  };

  // raft.cc: dispatch and effects.
  bool admit(const Message& message);
  void meet_higher_term(const Message& message);
  void answer_old_term(const Message& message);
  void dispatch(const Message& message);
  Message make(MessageType type, NodeId to) const;
  void send(Message message) { send_now_.push_back(std::move(message)); }
  void send_persisted(Message message) { send_persisted_.push_back(std::move(message)); }
  void trim_log();
  bool is_commit_due(bool writes);
  void drain_persist(Output& out);
  void drain_apply(Output& out);
  Instant wake_at() const;
  template <class... Args>
  void trace(fmt::format_string<Args...> text, Args&&... args) {
    if (tracing_) {
      trace_line(fmt::format(text, std::forward<Args>(args)...));
    }
  }
  void trace_line(const std::string& text);

  // elect.cc
  bool may_help(const Message& ask) const;
  bool leader_is_alive() const;
  bool has_promised() const { return now_.mono < lease_.promised_until(); }
  Duration grace() const;
  void arm_election_timer();
  Instant next_startup_election() const;
  void on_election_timeout();
  void become_follower(Term term, NodeId leader);
  void become_pre_candidate();
  void become_candidate(bool forced);
  void become_leader();
  void ask_for_votes(MessageType type, Term term, bool forced);
  void count_votes();
  bool admit_leader(const Message& message);
  void heard_leader(NodeId from);
  void on_pre_vote(const Message& message);
  void on_vote(const Message& message);
  void on_vote_reply(const Message& message);
  void on_timeout_now(const Message& message);
  void check_quorum();
  Instant quorum_lost_at() const;
  void advance_transfer();
  bool log_is_as_good(const Message& message) const;

  // append.cc
  Index append_own(EntryType type, SharedBytes payload);
  void on_append(const Message& message);
  void on_append_reply(const Message& message);
  void reject_append(const Message& message);
  bool is_well_formed(const Message& append) const;
  bool contradicts_commit(const Message& message) const;
  void accept_entries(const std::vector<Entry>& entries);
  void acknowledge(Index through) { ack_ = std::max(ack_.value_or(Index()), through); }
  void on_ack(Peer& peer, Index through);
  void on_reject(Peer& peer, const Message& message);
  void on_lost_data(Peer& peer, const Message& message);
  Index agree_at_most(Index index, Term term, Index floor) const;
  void replicate(Peer& peer);
  bool has_entries_for(const Peer& peer) const;
  std::size_t send_entries(Peer& peer, std::size_t max_bytes);
  void ask_for_older(Peer& peer);
  void send_append(Peer& peer, Message message, std::size_t bytes);
  bool is_silent(const Peer& peer) const;
  std::uint64_t move_rate(const Peer& peer) const;
  std::size_t max_append_bytes(const Peer& peer) const;
  void pace_move(Peer& peer, std::size_t bytes);
  void on_peer_heard(Peer& peer);
  void on_retry(Peer& peer);
  void send_again(Peer& peer);
  bool ask_what_came(Peer& peer);
  bool send_empty_append(Peer& peer, Index behind, Index offer = {});
  void arm_retry(Peer& peer);

  // commit.cc
  Index majority_index(NodeId complete = {}) const;
  void advance_commit();
  void notify_on_commit(Index index, Peer& peer);
  void make_offers();
  Index offer_for(const Peer& peer) const;
  void accept_offer();
  void follow_commit(Index index);
  bool awaits_commit(const Peer& peer) const;
  Index sent_commit(const Peer& peer) const;
  void notify_before_ack(Peer& peer);
  Message make_reply(MessageType type, NodeId leader) const;
  void on_heartbeat(const Message& message);
  void on_heartbeat_reply(const Message& message);
  void send_heartbeat(Peer& peer, bool needs_reply);

  // read.cc
  void on_read_index(const Message& message);
  void on_read_index_reply(const Message& message);
  bool knows_commit() const;
  bool open_read_round();
  bool is_asked_to_confirm(const Peer& peer) const;
  void on_round_answered(Peer& peer, std::uint64_t round);
  std::uint64_t confirmed_round(NodeId asker) const;
  void confirm_reads();
  void fail_open_reads();
  void add_read(const ReadQueue::Read& read);
  void answer_read(const ReadQueue::Read& read, Index index, bool by_lease);
  void ask_leader_for_reads();
  void ask_leader(std::uint64_t batch, bool accepts_lease);

  // grant.cc
  bool grant_lease(const Message& question);
  void note_commit_delay(Index allowed, Index stored);
  Index limit_to_leaseholders(Index index, NodeId complete = {}) const;
  bool try_follower_lease(Instant now);
  void renew_lease();
  void on_lease_granted(const Message& answer);

  // snapshot.cc
  void begin_snapshot(Peer& peer);
  void advance_snapshot(Peer& peer, bool is_retry = false);
  void retry_snapshot(Peer& peer);
  void on_snapshot_silence(Peer& peer);
  void on_chunk_rejected(Peer& peer, std::uint64_t chunk);
  void on_snapshot(const Message& message);
  void on_snapshot_reply(const Message& message);
  void install(const SnapshotMeta& meta);

  // member.cc
  bool is_member(NodeId id) const;
  bool is_voter(NodeId id) const;
  Incarnation disk_of(NodeId id) const;
  bool trusts(NodeId id) const;
  bool counts(NodeId id) const;
  quorum::Joint voters() const { return {config().voters, config().outgoing}; }
  bool may_propose_config(ByteView payload) const;
  void note_config(const Entry& entry);
  void drop_configs_from(Index index);
  void prune_configs();
  void refresh_peers();
  Peer* find_peer(NodeId id);

  const Options options_;
  Now now_;
  Prng prng_;
  bool tracing_ = false;

  // Persistent state (Raft paper, figure 2), in memory ahead of the disk.
  Term term_;
  NodeId vote_;
  Log log_;
  WallMs last_stamp_;
  Instant committing_until_ = Instant::min();  // shortly after the last commit as the leader
  Instant wants_commits_until_ = Instant::min();
  std::vector<std::pair<Index, Config>>
      configs_;  // by the index they took effect at; the last one rules

  // What the disk was given, and what it has.
  HardState given_;  // newest one in a drained Output
  Instant store_commit_at_ = Instant::max();  // set only while given_ lacks the commit index
  Index stored_commit_ = given_.commit;
  std::deque<Ticket> tickets_;
  std::uint64_t last_ticket_ = 0;
  Term voted_in_;  // our vote for ourselves in this term is on disk

  // Role.
  Role role_ = Role::kFollower;
  NodeId leader_;
  Instant heard_at_ = Instant::min();    // from the leader
  Instant busy_until_ = Instant::min();  // as leader: until then others may be silent
  Instant moved_at_ = Instant::min();    // a long message of it, or to it
  Grace grace_{options_.election_timeout};
  Instant election_at_ = Instant::max();
  std::optional<Instant> opened_at_;  // until this node votes, or hears a leader
  std::map<NodeId, bool> votes_;
  std::set<NodeId> untrusted_;
  std::map<NodeId, Incarnation> disks_;  // that answer for the nodes now

  // Leader. Peers by id, so that they are always visited in the same order.
  std::map<NodeId, Peer> peers_;
  Instant led_since_;
  Term first_term_;  // for which stand_first() has stood
  Instant heartbeat_at_;
  Index first_own_;  // our term's first entry
  std::optional<Transfer> transfer_;
  std::deque<std::pair<Index, NodeId>> notify_;  // uncommitted entries that followers await, sorted
  std::uint64_t snapshot_stream_ = 0;
  std::map<NodeId, std::size_t>
      chunk_reads_;  // asked of the host and not answered, earlier leaderships included

  ReadQueue reads_{options_, now_};
  ReadRounds rounds_;
  ReadFanout fanout_;
  Lease lease_{options_, now_.mono};
  CommitOffers offers_{term_};
  Leaseholders leaseholders_;
  FollowerLease follower_lease_;

  // Follower.
  std::optional<Index> ack_;            // the turn's acks are cumulative: one goes out
  std::pair<Term, Index> deleted_end_;  // Restored::deleted
  std::optional<Term> refused_term_;    // its leader contradicts what is committed here
  std::optional<Incoming> incoming_;
  std::optional<Install> install_;
  bool is_loading_ = false;
  bool may_be_rolled_back_ = false;

  // The turn's effects.
  std::vector<Message> send_now_;
  std::vector<Message> send_persisted_;
  std::vector<SnapshotWrite> snapshot_writes_;
  std::vector<LoadRequest> loads_;
  std::vector<SnapshotRead> snapshot_reads_;
  std::optional<SnapshotMeta> installed_;
  std::vector<NodeId> unled_;
  NodeId false_leader_;
  std::vector<std::string> trace_;
  std::tuple<Role, NodeId, Term> shown_;  // at the last drain
};

}  // namespace kvorum::raft
