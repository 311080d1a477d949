// One ordered partition on this node. It owns its parts, and runs them in order when an input or a
// timer has put it on the ready list (docs/internals/architecture.md, Event loop).
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include "kv/machine/machine.h"
#include "model/entry.h"
#include "node/base/cluster/clock.h"
#include "node/base/cluster/log_clock.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/version_gate.h"
#include "node/base/disk.h"
#include "node/base/outbox.h"
#include "node/base/output.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/replication/ordered/applied_state.h"
#include "node/replication/ordered/applier.h"
#include "node/replication/ordered/checkpoint/checkpointer.h"
#include "node/replication/ordered/checkpoint/snapshot_receiver.h"
#include "node/replication/ordered/checkpoint/state_loader.h"
#include "node/replication/ordered/integrity/integrity.h"
#include "node/replication/ordered/key_events.h"
#include "node/replication/ordered/log_writer.h"
#include "node/replication/ordered/partition_lists.h"
#include "node/replication/ordered/progress.h"
#include "node/replication/ordered/proposer.h"
#include "node/replication/ordered/raft_group.h"
#include "node/replication/ordered/reads/cold_fetcher.h"
#include "node/replication/ordered/reads/read_index.h"
#include "node/replication/ordered/reads/read_prefetcher.h"
#include "node/replication/ordered/reply_turns.h"
#include "node/replication/ordered/write_listener.h"
#include "raft/message.h"
#include "raft/raft.h"
#include "store/store.h"

namespace kvorum::node {

class Partition {
 public:
  // Shared by all partitions, which it outlives.
  struct Deps {
    Runtime& runtime;
    DiskBudget& disk;
    MemoryBudget& memory;
    PartitionLists& lists;
    const Membership& membership;
    ClusterClock& clock;
    const VersionGate& version;
    WriteListener& listener;
    MarkerGate& marker_gate;
    // This node hears the partition's leader, and others do not.
    std::function<void(PartitionId)> on_leader_unreachable;
    SuccessorChoice choose_successor;
    KeyObservers observers = {};
  };

  // Every partition is drained this often, for its checks of intervals and of node-wide limits.
  static constexpr Duration kHousekeepingInterval = 1s;

  enum class IdleAction : std::uint8_t { kReconfigure, kBalance };

  Partition(PartitionId id, const Deps& deps);
  ~Partition() { abandon_work(); }
  // Ends suspended work without reporting it to anybody.
  void abandon_work();
  // `fallback` is the configuration if the store does not have the partition.
  Result<void> open(const store::Store& store, const raft::Config& fallback, Now now,
                    const raft::Tombstone& deleted = {});
  // Before it is dropped: lets its keys be freed in slices.
  void discard_keys();
  // Leaves it an empty machine. It must not be locked.
  std::unique_ptr<kv::Machine> take_machine();
  // Begins to load the child of a split, which was opened without its keys.
  void inherit(const kv::Machine::Record& record, const LogClock& clock,
               std::shared_ptr<HandedState> handed, Output& out);

  PartitionId id() const { return state_.id; }
  Residence residence() const { return residence_; }
  void set_residence(Residence residence);
  bool is_resident() const { return residence_ == Residence::kResident; }
  // Whether it is being copied here, or is leaving before its copy was finished.
  bool is_incomplete() const { return is_incomplete_; }
  // Whether it is neither incomplete nor waiting to be deleted. Until a group has applied its first
  // placement, each voter has the whole log, even one that a later placement lists as arriving.
  bool follows_log() const {
    return residence_ != Residence::kNone &&
           (!is_incomplete_ || (applied_config().placement == 0 && raft().votes()));
  }
  // Whether new requests may use it.
  bool serves() const { return residence_ != Residence::kNone && !integrity_.quarantined(); }
  const raft::Config& applied_config() const { return state_.config; }
  // Of the keys and values, or of those that a snapshot has brought so far.
  std::uint64_t logical_bytes() const;
  std::uint64_t feed_limit() const;  // MAXBYTES, or 0 without a change feed
  bool has_writes() const { return !proposer_.outbox().empty(); }
  // Whether the disk is reading values for it.
  bool is_fetching() const { return cold_.is_fetching() || integrity_.is_fetching(); }
  const raft::Raft& raft() const { return group_.raft(); }
  const kv::Machine& machine() const { return *state_.machine; }
  // Long work is suspended in the middle of a command: the keys may not be read.
  bool is_locked() const { return machine().is_locked(); }
  // The disk has another state than the memory, or is about to.
  bool is_replacing_state() const { return snapshots_.is_installing() || loader_.has_value(); }
  const LogClock& clock() const { return group_.clock(); }
  // Whether any key or field has a TTL, as of the last drain().
  bool has_deadlines() const { return has_deadlines_; }
  Now log_now(Now now) { return group_.log_now(now); }
  const RaftGroup& group() const { return group_; }
  bool is_evaluating() const { return evaluator_.is_evaluating(); }
  void expect_read(const kv::KeyRef& key) { prefetcher_.add(machine(), key); }
  const Applier& applier() const { return applier_; }
  const Checkpointer& checkpointer() const { return checkpointer_; }
  const Integrity& integrity() const { return integrity_; }
  // For a cursor that was just opened. Null if its checkpoint must not be sent.
  std::shared_ptr<ScanCheck> check_for(const store::RowCursor& cursor) const;
  // Null unless a snapshot or a repair is being loaded from the disk.
  const StateLoader* loader() const { return loader_ ? &*loader_ : nullptr; }
  ReplyTurns& reply_turns() { return reply_turns_; }
  LogWriter& log() { return log_; }
  Progress& progress() { return progress_; }
  const Progress& progress() const { return progress_; }

  // A part that may be given work is reached only through these, which put the partition on the
  // ready list. The reference must not be kept beyond the iteration.
  Outbox& outbox() { return listed(proposer_.outbox()); }
  Proposer& proposer() { return listed(proposer_); }
  ReadIndex& read_index() { return listed(read_index_); }
  ReadIndex& lease_index() { return listed(lease_index_); }  // for reads at the level `lease`
  ColdFetcher& cold() { return listed(cold_); }
  Worker& worker() { return listed(worker_); }
  Evaluator& evaluator() { return listed(evaluator_); }
  // These three cannot tell whether they have work, so the partition is drained in any case.
  raft::Raft& mutable_raft() {
    wake();
    return group_.raft();
  }
  Checkpointer& mutable_checkpointer() {
    wake();
    return checkpointer_;
  }
  Integrity& mutable_integrity() {
    wake();
    return integrity_;
  }

  // Whether this node has a lease, and has applied every acknowledged write.
  bool can_read_by_lease(Instant now) {
    return group_.raft().try_lease_read(machine().applied(), now);
  }
  // Committed entries that are not applied, as far as this node knows.
  std::uint64_t lag() const { return group_.known_commit().value() - machine().applied().value(); }
  // It lacks so much of the log, or of a snapshot, that clients should use another node.
  bool is_catching_up() const { return group_.is_catching_up() || is_replacing_state(); }
  // The timeout of a committed write counts from the last progress in applying. Returns that time
  // if the owner's first write is committed and has not timed out by this rule.
  std::optional<Instant> progress_of(ConnId owner);
  // Starts a checkpoint of everything applied so far, without waiting for the interval.
  void request_checkpoint();
  bool prepare_backup() { return checkpointer_.prepare_backup(); }
  // Runs the action when the current task has ended, before the next evaluation starts. A periodic
  // check would miss that moment. Replaces a waiting action of the same kind.
  void when_idle(IdleAction kind, std::function<void()> action) {
    listed(idle_actions_)[kind] = std::move(action);
  }
  // Proposes the marker if this node leads the partition.
  void log_marker(const BackupMarker& marker);
  // Whether exactly the entries before that marker are applied.
  bool waits_at_marker(std::uint64_t id) const;
  // For KV.FAULT CORRUPT.
  bool corrupt(ByteView key, bool silently) {
    wake();
    return !is_locked() && state_.machine->corrupt(key, silently);
  }

  void step(const raft::Message& message, Now now);
  void step(LoadDone done, Now now) {
    mutable_raft().step(std::move(done.loaded), group_.log_now(now));
  }
  void step(SnapshotDone done, Now now);
  void step(CursorDone done);
  void fetched(FetchDone done);
  void ingested(const IngestDone& done);
  void moving(NodeId peer, Instant since, Now now);
  void expect_large_write(std::size_t bytes, Now now) {
    group_.raft().expect_large_write(bytes, group_.log_now(now));
  }
  void persisted(std::uint64_t ticket, Now now);
  // The follower hears of a new commit index in the next drain(), without waiting for a heartbeat.
  void announce_commit(NodeId follower) { group_.raft().announce_commit(follower); }
  void note_local_read() { group_.raft().note_local_read(); }

  // Has the partition drained in this iteration, or in one that follows at once.
  void wake() { listed(woken_) = true; }
  // Whether it has to be drained in the next round of this iteration.
  bool needs_drain() const {
    return woken_ || proposer_.needs_drain() || read_index_.is_round_due() ||
           lease_index_.is_round_due() || (paused_ && !applier_.is_paused()) ||
           evaluator_.needs_drain(integrity_.quarantined());
  }
  // Whether it has work that is done once in each iteration.
  bool needs_slice() const;
  void drain(Output& out, store::Batch& batch, Now now);
  // Sets the time of the next drain. Returns whether the partition stays on the ready list.
  bool end_iteration();
  // For invariant checks: false if it has work or has changed, and is not on the ready list.
  bool is_scheduled() const { return ready_.is_listed() || (is_idle() && unrecorded_bytes() == 0); }

  std::size_t memory_bytes() const;
  std::size_t key_bytes() const { return loader_ ? loader_->key_bytes() : machine().key_bytes(); }
  // The change of memory_bytes(), modulo 2^64, that PartitionLists::memory lacks.
  std::size_t unrecorded_bytes() const { return memory_bytes() - recorded_.bytes(); }
  void fetch(Output& out);
  void mark_evictable() { evictable_.add(); }
  // A value may leave memory once its checkpoint is written, unless an entry is waiting for values.
  // Returns whether more could be evicted.
  bool evict(std::size_t rows);

 private:
  template <class Part>
  Part& listed(Part& part) {
    ready_.add();
    return part;
  }
  // For the timers of the partition and its parts.
  Timer::Callback on_timer();
  // Whether nothing is in progress, so that only an input or a timer can make work.
  bool is_idle() const;
  bool has_key_due_by(Instant time) const;
  // Keys expire by log time, which only an entry advances.
  void propose_expiry(Now now);
  bool accepts_entries() const;
  // From a finished snapshot or repair.
  void install_new_state(Output& out, store::Batch& batch);
  void begin_load(CopiedCheckpoint checkpoint, std::deque<Entry> backlog, Output& out,
                  std::shared_ptr<HandedState> handed = nullptr);
  void finish_load();
  void propose(Output& out, Now now);
  void propose_marker(Now now);
  void restore_fetched();
  void note_markers();
  void apply();
  void rewrite(store::Batch& batch, Now now);
  void checkpoint(Output& out, store::Batch& batch, Now now);
  void check_integrity(Output& out, store::Batch& batch, Now now);

  const Deps& deps_;
  ReadyList<Partition>::Entry ready_;
  ReadyList<Partition>::Entry evictable_;
  SharedTotal::Part recorded_;
  Timer raft_timer_;
  Timer poll_;   // stands in for heartbeats, which a group of one node does not have
  Timer pause_;  // ends the wait at a backup marker
  AppliedState state_;
  RaftGroup group_;
  Proposer proposer_;
  ReadIndex read_index_;
  ReadIndex lease_index_;
  ReadPrefetcher prefetcher_;
  ColdFetcher cold_;
  Worker worker_;
  ReplyTurns reply_turns_;
  Progress progress_;
  Evaluator evaluator_;
  KeyEvents events_;
  Applier applier_;
  Checkpointer checkpointer_;
  SnapshotReceiver snapshots_;
  Integrity integrity_;
  LogWriter log_;
  std::optional<StateLoader> loader_;
  std::optional<FetchDone> scanned_;    // waits for the lock
  raft::Output effects_;                // reused by each drain()
  std::optional<BackupMarker> marker_;  // waits for the end of an evaluation
  std::map<IdleAction, std::function<void()>> idle_actions_;
  bool paused_ = false;  // at a marker, as of the last drain()
  bool woken_ = false;
  bool has_deadlines_ = false;
  Residence residence_ = Residence::kResident;
  bool is_incomplete_ = false;
  bool resumes_ = false;   // is drained in the next iteration, whenever that comes
  bool has_more_ = false;  // the last drain() stopped at its limit of work
};

}  // namespace kvorum::node
