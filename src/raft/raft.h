// The ordered core: one Raft group on one node (Ongaro & Ousterhout, USENIX ATC 2014; Ongaro's
// thesis, 2014).
//
// Pure: no clock, thread, lock, socket, file, global or exception. One input per step(); drain()
// once per loop turn collects the turn's effects, so all proposals and reads of a turn travel as
// one batch. Single-threaded; the caller owns everything that it hands in and gets out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "base/time.h"
#include "model/entry.h"
#include "raft/disk_reads.h"
#include "raft/message.h"

namespace kvorum::raft {

struct SnapshotWrite;
class TransferWindows;

// Limits what a follower receives of committed entries while the others commit without it.
class CatchUpPace {
 public:
  virtual ~CatchUpPace() = default;
  // How many bytes, of at most `limit`, it may receive now.
  virtual std::size_t allowance(NodeId follower, std::size_t limit, Instant now) const = 0;
  virtual void on_chunk(NodeId follower, std::size_t bytes, Instant now) = 0;
  // Bytes per second for a learner of a placed group, in addition to that; 0: no limit.
  virtual std::uint64_t move_rate() const { return 0; }
};

struct Options {
  NodeId self;
  std::uint64_t seed = 1;             // of the election jitter
  Duration election_timeout = 300ms;  // drawn anew from [1, 2) times this for each wait
  Duration heartbeat = 50ms;
  // Whether the group can ever have leases (raft/lease.h). It must not change between starts.
  bool leases = false;
  // A new commit index goes to the disk within this time, alone if necessary, and joins entries
  // only near the end of that time. 0: it joins every write, and is never written alone.
  Duration commit_store_delay{};
  std::size_t append_bytes =
      std::size_t{1} << 20;  // one kAppend carries no more than this, but at least one entry
  // Of committed entries, per follower and drain(); the rest follows within a millisecond.
  std::size_t catch_up_bytes = std::size_t{64} << 10;
  CatchUpPace* pace = nullptr;  // of entries in memory; null: none. The caller paces disk reads
  TransferWindows* windows = nullptr;                  // for snapshots; null: one chunk at a time
  std::size_t inflight_bytes = std::size_t{16} << 20;  // per follower, sent and not acknowledged
  std::size_t inflight_messages = 256;                 // per follower
  std::size_t window_bytes = std::size_t{64} << 20;  // applied entries kept in memory for followers
  std::size_t uncommitted_bytes = std::size_t{64} << 20;  // beyond: propose() refuses
  // Receives each new chunk of a snapshot, in order, before it is acknowledged. Returning false
  // rejects the chunk, and the leader restarts the transfer.
  std::function<bool(const SnapshotWrite&)> load_chunk = {};
};

// What a node keeps of a replica that it deletes. A later replica of the group keeps the same
// promises: one vote in each term, and none for a log that ends before this one did.
struct Tombstone {
  Term term;
  NodeId vote;
  Term last_term;
  Index last_index;
};

// What the disk held at start.
struct Restored {
  HardState hard;
  SnapshotMeta base;  // the log begins behind base.index; base.config is the configuration there
  Index first_index;  // oldest entry on disk, base.index + 1 if none: entries [first_index, ...]
                      // can be loaded
  std::vector<Entry>
      entries;          // contiguous, from applied + 1 (or first_index) to the last one on disk
  Term before_entries;  // term of the entry right before entries.front()
  Config config;        // latest configuration at or before `applied`
  Index applied;        // what the state machine already has
  WallMs last_stamp;    // of the newest entry known, applied ones included
  Tombstone deleted;    // of an earlier replica on this node
  bool is_copy = false;  // of a disk, so it may lack later entries
};

enum class Role : std::uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };
const char* to_string(Role role);

struct Persisted {  // every batch up to and including this ticket is on disk
  std::uint64_t ticket = 0;
};
struct Compacted {  // the log on disk now begins at first_index; base is the entry before it
  Index first_index;
  Term before_first;
};
// The disk that answers for a node now, and whether it is the one that the node was registered
// with. That one's votes and acks count, unless the configuration names another. Of this node: if
// it does not count, the node receives, and neither votes nor stands.
struct Trust {
  NodeId peer;
  bool trusted = true;
  Incarnation disk = {};
};

struct SnapshotWrite {  // a received chunk. With `last`, install: switch rows and restart the log
                        // behind meta.index
  SnapshotMeta meta;
  std::uint64_t chunk = 0;
  bool last = false;
  Bytes data;
};
struct ReadReady {  // reads with this tag may be served once applied >= index
  std::uint64_t tag = 0;
  Index index;
  bool by_lease = false;  // no majority was asked
};

// The effects of one turn. The caller clears and reuses it. Order of work: hand `persist` to the
// disk under `ticket`; send send_now; hold send_after_persist until the disk reports the ticket;
// then apply, reads, loads. Entries are handed out for apply once a quorum has them, which may be
// before our own disk does.
struct Output {
  // Persist. ticket 0: nothing to write and nothing waits. Tickets rise by one and complete in
  // order. A ticket with nothing to write marks a place in the queue: its messages wait for what
  // was written before.
  std::uint64_t ticket = 0;
  std::optional<HardState> hard_state;
  bool must_sync =
      false;  // term, vote, entries or a snapshot: needs an fsync. A lone commit index does not.
  std::optional<Index> truncate_from;  // drop entries at and after this index first
  std::vector<Entry> append;
  std::vector<SnapshotWrite>
      snapshot_writes;  // never together with `append` when one of them has `last`

  std::vector<Message> send_now;
  // Votes, and acks that claim entries or snapshot chunks, exist only here: the type carries the
  // durability rule.
  std::vector<Message> send_after_persist;

  std::vector<Entry> apply;  // committed, in order, each exactly once
  std::optional<SnapshotMeta>
      installed;  // a whole snapshot is on disk: switch the state machine before `apply`
  std::vector<ReadReady> reads;
  // Tags to ask again for. If the leader was only slow, its answer still comes in `reads`.
  std::vector<std::uint64_t> failed_reads;
  std::vector<LoadRequest> loads;
  std::vector<SnapshotRead> snapshot_reads;
  // Voters that would stand for election while this node hears a leader, and miss links
  // (kMissesNodes): they cannot reach it.
  std::vector<NodeId> unled;
  // A leader that Raft's rules exclude: a second one in a term, or one that lacks committed
  // entries. Some voter's disk must have forgotten what it had promised.
  NodeId false_leader;
  bool role_changed = false;  // role, leader or term is another than at the last drain
  Instant wake_at = Instant::max();
  std::vector<std::string> trace;  // one line per event, only when tracing is on

  void clear();
};

// Follower's progress as its leader sees it, for KV.STATUS.
struct Progress {
  NodeId node;
  Index match;
  Index next;
  const char* state = "";  // "probe", "replicate", "snapshot"
  bool voter = false;
  bool trusted = true;
  bool lost_data =
      false;  // its log ended below what it had acknowledged: not counted until it caught up again
  Instant last_heard;
};

// The next multiple of the interval. All groups of a node send their heartbeats then, so that they
// can travel together.
inline Instant next_heartbeat(Instant now, Duration interval) {
  const auto past = now.time_since_epoch() % interval;
  return now - past + (past < Duration() ? Duration() : interval);
}

class Raft {
 public:
  Raft(const Options& options, Restored restored, Now now);
  ~Raft();
  Raft(const Raft&) = delete;
  Raft& operator=(const Raft&) = delete;

  // Inputs. Messages of an old term, of strangers or for somebody else are dropped (strangers:
  // traced).
  void step(const Message& message, Now now);
  void step(const Persisted& persisted, Now now);
  void step(Loaded loaded, Now now);
  void step(SnapshotChunk chunk, Now now);
  void step(const Compacted& compacted);
  void step(const Trust& trust);
  // Bytes of a long message from, or to, this node move, and have since `since`: it lives, though
  // what else is said waits behind them.
  void moving(NodeId node, Instant since, Now now);
  // The nodes will copy a value of this size, perhaps for another group, and are silent while they
  // do. For some seconds, timeouts are as long as if it were an uncommitted entry.
  void expect_large_write(std::size_t bytes, Now now);
  void tick(Now now);  // call at or after Output::wake_at; harmless at any time

  // Leader: appends an entry of this type in this turn. False, and nothing happened, when not the
  // leader, while a transfer runs, or when uncommitted bytes are over their bound. stamp =
  // max(now.wall, last stamp). `notify`: a follower that waits for this entry's commit and is told
  // at once (0: nobody).
  bool propose(EntryType type, SharedBytes payload, NodeId notify, Now now);
  // Leader: sends the current commit index to this follower without waiting for a heartbeat.
  void announce_commit(NodeId follower);
  // A read was served without a barrier. For a second, a follower then asks for each commit at
  // once.
  void note_local_read();

  // A barrier for every read the caller holds under `tag`: comes back in Output::reads or
  // failed_reads. At a follower it asks the leader. Never before the leader committed an entry of
  // its own term; never with a confirmation that began before this call (thesis, 6.4).
  void read_barrier(std::uint64_t tag, Now now);
  // The same, but a leader that has a lease answers without a round. With Config::follower_leases,
  // a follower asks for a lease of its own, and then answers by itself if its log is committed.
  void lease_barrier(std::uint64_t tag, Now now);
  // Whether this node leads and no other can. `now` must have been read after the request arrived.
  bool has_lease(Instant now) const;
  // Whether no entry can be committed before this node has it.
  bool has_follower_lease(Instant now) const;
  // For a read without a barrier: whether it has either lease, and `applied` covers every
  // acknowledged write.
  bool try_lease_read(Index applied, Instant now);
  // Whether the leader may make commit offers (raft/commit_offers.h). It makes
  // none to a follower whose disk or round trip it does not know.
  void allow_offers(bool is_allowed);

  // While the host loads its state machine, this node votes and accepts entries. It does not stand
  // for election, and ignores snapshots.
  void set_loading(bool is_loading);
  // Stands for election now, if nobody leads and it may.
  void stand(Now now);
  // For a group that begins with another's state: stands for the term after that state's, without a
  // pre-vote and despite promises, because the group has had no leader. Call it again to repeat the
  // requests. Returns false once that election is over.
  bool stand_first(Term inherited, Now now);
  // Votes in no term up to this one: a disk that was lost may have held such a vote.
  void skip(Term term, Now now);
  // Keeps the promises that a lost state of this disk may have made: no vote in a term up to that
  // one, and none for a log that ends before that one. Repeating it changes nothing.
  void inherit(const Tombstone& promises, Now now);

  // After the loss of a majority: appends a configuration in which this node alone votes, and
  // stands for election. Safe only if no other node uses, or will ever use, a term from `term` on
  // for another leader. Entries that only the lost nodes had are gone.
  void take_over(const Config& config, Term term, Now now);

  // Leader: hand over to a voter, or to the most up-to-date one (target 0). Gives up if catching
  // up or standing takes it an election time-out.
  void transfer(NodeId target, Now now);

  // The next drain() stores the commit index, if the disk was not given it yet.
  void store_commit();
  void drain(Output& out, Now now);
  // Keeps fewer applied entries in memory than Options::window_bytes allows. Returns the bytes of
  // all entries that remain there.
  std::size_t trim_window(std::size_t max_bytes);
  // Committed entries from memory. Empty if the first one is not there.
  std::optional<Loaded> read_cached(const LoadRequest& request) const;

  void set_tracing(bool on);

  Role role() const;
  Term term() const;
  NodeId leader() const;  // 0: none known
  Index commit() const;
  Index stored_commit() const;  // the disk has written it, though perhaps not synced it
  Index first_index() const;    // a follower that lacks an earlier entry needs a snapshot
  Index last_index() const;
  Index persisted() const;  // the log is on this node's disk up to here
  Term last_term() const;
  Tombstone tombstone() const;
  Index applied() const;      // handed out through Output::apply
  WallMs last_stamp() const;  // the highest in the log
  const Config& config() const;
  Index config_index() const;              // from where on it rules
  bool votes() const;                      // this node, as far as it knows
  // Of Restored::is_copy: the whole group may have lost entries, until a leader commits its own.
  bool may_be_rolled_back() const;
  bool has_committed_vote() const;         // no change that is still open affects its vote
  std::vector<Progress> progress() const;  // empty unless leader

 private:
  class Core;
  std::unique_ptr<Core> core_;
};

}  // namespace kvorum::raft
