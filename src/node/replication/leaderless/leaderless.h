// The node's leaderless half: partitions of dynamo/ as the table of keyspaces wants them, what of
// them is on disk, and the requests of clients that are under way.
//
// On disk: a record with the replica's incarnation and the bounds, a copy of the table of keyspaces
// (group 0's own may lag behind what the rows need), a record per partition with its cut, and rows.
#pragma once

#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "dynamo/core.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/level.h"
#include "model/reply.h"
#include "node/base/cluster/membership.h"
#include "node/base/disk.h"
#include "node/base/options.h"
#include "node/base/resources/memory_budget.h"
#include "node/replication/leaderless/core_requests.h"
#include "node/replication/leaderless/fetch_memory.h"
#include "node/replication/leaderless/held_messages.h"
#include "node/replication/leaderless/journal.h"
#include "node/replication/leaderless/merge_interpreter.h"
#include "node/replication/leaderless/replica_record.h"
#include "store/store.h"

namespace kvorum::node {

struct Output;

// Whether a leaderless keyspace without conflict=merge serves the command. If not, why: kRefused.
Result<void> check_leaderless(const Command& command);

// Whether any keyspace has one.
bool has_transition(const KeyspaceTable& table);

// Effects of the core that wait for the disk.
struct LeaderlessFlight {
  std::uint64_t ticket = 0;       // the node's
  std::uint64_t core_ticket = 0;  // 0: none
  std::uint64_t table = 0;        // the version of the one that it syncs
  std::vector<dynamo::Message> messages;
  std::vector<std::pair<PartitionId, dynamo::KeyPrint>> put;  // rows that it writes
  std::size_t bytes = 0;  // of rows and log entries, including those of earlier batches
  bool last = false;      // of an orderly stop
  bool fresh = false;     // of starting over
};

class Leaderless final : public MemoryUser {
 public:
  // `life` names this start of the node, as no other.
  Leaderless(const Options& options, const Membership& membership, ClientId life);
  // Reads what the disk holds.
  Result<void> open(const store::Store& store, Now now);

  const KeyspaceTable& table() const { return table_; }
  // A newer table: opens, changes and drops partitions.
  void configure(const KeyspaceTable& table, Now now);
  // Whether a crash cannot bring back an older placement than that table's.
  bool has_stored_placements() const { return synced_table_ >= placed_in_; }
  // The same for the generation of a flushed keyspace.
  bool has_stored_flushes() const { return synced_table_ >= flushed_in_; }
  // A crash cannot bring back an older table than this version. Every table with a transition is
  // synced, whatever the type of its keyspace.
  std::uint64_t synced_table() const { return synced_table_; }
  // Starts the reconciliation in all partitions of the keyspace, unless it has started already.
  void reconcile(const Keyspace& keyspace, dynamo::Reconciliation reconciliation, Now now);
  // Replicas of other nodes that are not waited for, nor listened to.
  void fence(std::vector<ReplicaId> fenced, Now now);
  void set_registered(std::vector<ReplicaId> all) { core_->set_registered(std::move(all)); }
  // This replica was fenced, or its rows are those of the one that was: drops all of them, here and
  // on disk, and goes on as another one, which knows no peer yet. Requests under way end.
  void start_over(Incarnation fenced, Now now);
  // After whose fence it last did so: once is enough.
  Incarnation started_over_from() const { return record_.started_over_from; }
  // Group 0 is heard of, and this replica not fenced: the disk is told now and then.
  void heard(Now now);
  std::optional<WallMs> heard_at() const { return record_.heard_at; }  // empty: in no life
  // This replica is registered with group 0, as the node's first one or not: from now on it knows
  // of keyspaces when they begin.
  void attend(bool first) { core_->attend(first && record_.first_life); }
  // Takes no part, until it is heard of.
  void pause() { paused_ = true; }
  bool may_start_over() const { return !stopping_; }
  // Not while a crash could bring the dropped rows back.
  bool may_register() const { return !dropping_ && !stopping_; }
  Incarnation replica() const { return record_.self.incarnation; }
  // Whether it has issued counters that continue those of the previous run.
  bool has_continued_counters() const { return record_.in_order && core_->last_written(); }
  const dynamo::Core& core() const { return *core_; }
  dynamo::Table* mutable_table(PartitionId id) { return core_->table(id); }  // for its key index
  CoreRequests& requests() { return requests_; }
  // That of group 0, for absolute times in commands.
  void set_clock_offset(ClockOffset offset) {
    requests_.set_clock_offset(offset);
    interpreter_.set_clock_offset(offset);
  }

  void peer(NodeId node, bool up, Incarnation replica, Now now) {
    handshakes_ += up ? 1 : 0;
    core_->peer(node, up, replica, now);
  }
  // While this count and the table stay the same, so does the epoch of every partition.
  std::uint32_t handshakes() const { return handshakes_; }
  void set_ranking(const PeerRanking& ranking) { core_->set_ranking(ranking); }
  void set_move_slowdown(int factor) { core_->set_move_slowdown(factor); }
  void moving(NodeId peer, Instant since, Now now) { core_->moving(peer, since, now); }
  void set_clock(dynamo::ClockSource source, std::int64_t error_ms, Now now) {
    core_->set_clock_error(error_ms);
    core_->set_clock_source(source, now);
  }
  void note_read(const dynamo::Row& row, bool causal, WallMs now, dynamo::Token& token) {
    core_->note_read(row, causal, now, token);
  }
  void step(dynamo::Message message, Now now);
  void tick(Now now) { core_->tick(now); }
  // Effects; whose requests are done is appended to `done`.
  void drain(Output& out, store::Batch& batch, std::vector<std::pair<ConnId, std::uint64_t>>& done,
             Now now);
  bool waits_for_disk() const { return pending_.has_value(); }
  // Whether so much waits for the disk that clients must not add more.
  [[gnu::always_inline]] bool is_disk_behind() const {
    return unwritten_bytes_ > plan_.writing_bytes || (unwritten_bytes_ > 0 && is_overrun());
  }
  void set_disk_state(dynamo::DiskState state) {
    is_disk_stalled_ = state == dynamo::DiskState::kStalled;
    core_->set_disk_state(state);
  }
  bool is_disk_stalled() const { return is_disk_stalled_; }
  void ticketed(std::uint64_t ticket);
  void persisted(std::uint64_t ticket, Now now);
  // When the core needs its next tick(), as of the last drain().
  Instant tick_at() const { return turn_.wake_at; }

  // Rows colder than memory. Whether that key's value is here; if not, it is fetched, and `conn`
  // woken when it is there.
  bool fetch_values(PartitionId partition, ByteView key, ConnId conn);
  bool fetch_values(PartitionId id, ByteView key) { return core_->fetch_values(id, key); }
  void fetch(WorkMemory& memory, Output& out) override;
  // Rows that the disk had; who waits for one is appended to `woken`. False: damage.
  bool fetched(const FetchDone& done, Now now, std::vector<ConnId>& woken);
  // Looks at so many rows of each partition for values that may leave memory. What only the journal
  // has cannot, so its checkpoint is hurried. True: there is more to do.
  bool evict(std::size_t rows) override;
  std::size_t memory_bytes() const override {
    return core_->memory_bytes() + core_->hint_and_conflict_bytes();
  }
  std::size_t key_bytes() const override { return core_->key_bytes(); }
  std::size_t unwritten_bytes() const override {
    return unwritten_bytes_ + held_.bytes() + core_->parked_bytes();
  }
  std::size_t partitions() const override { return core_->partitions(); }

  // An orderly stop: it refuses new writes, finishes its requests, and then syncs everything.
  // Nothing is served afterwards.
  void stop(Now now);
  // The same, but open requests fail.
  void stop_at_once();
  bool stopped() const { return !stopping_ || stopped_; }

 private:
  void create_core(ClientId life, bool starts_over, Now now);
  Result<void> load_rows(const store::Store& store, const Keyspace& keyspace);
  void configure(const Keyspace& keyspace, Now now);
  void drain_core(std::vector<std::pair<ConnId, std::uint64_t>>& done, Now now);
  void write(store::Batch& batch);
  void prepare_hurry();
  void hurry(store::Batch& batch);
  bool writes_rows() const;
  // Whether values wait for a checkpoint before they can be evicted, and far too many do.
  bool is_overrun() const;
  void deliver(dynamo::Message message, Now now);
  void each_partition(const std::function<void(PartitionId partition)>& visit) const;
  void put_record(store::Batch& batch) const { record_.write(flushed_ ? options_.boot : 0, batch); }
  bool write_start(store::Batch& batch);

  const Options& options_;
  const Membership& membership_;
  ReplicaRecord record_;
  MergeInterpreter interpreter_{options_.kv};
  std::unique_ptr<dynamo::Core> core_;
  dynamo::Output turn_;
  KeyspaceTable table_;
  bool table_dirty_ = false;
  std::uint32_t handshakes_ = 0;
  std::uint64_t placed_in_ = 0;   // the version that last changed a placement
  std::uint64_t flushed_in_ = 0;  // ... and a generation
  std::uint64_t synced_table_ = 0;
  // By the keyspace's first partition.
  std::map<PartitionId, dynamo::Reconciliation> reconciliations_;
  struct Dropped {  // to be taken off the disk
    PartitionId partition;
    Generation generation;
    bool whole = false;  // the partition, not only its rows
    bool moved = false;  // to other nodes
  };
  std::vector<Dropped> dropped_;
  const MemoryPlan plan_ = plan_memory(options_.memory_budget);
  Journal journal_;
  std::size_t unwritten_bytes_ = 0;  // of the flights
  HeldMessages held_{2 * plan_.writing_bytes, options_.request_timeout};
  CoreRequests requests_{core_};

  std::vector<ReplicaId> fenced_;
  Instant record_at_;  // when record_.heard_at is to be written
  bool record_due_ = false;
  bool is_disk_stalled_ = false;
  bool paused_ = false;
  bool start_dirty_ = false;  // the disk is to be told of starting over
  bool dropping_ = false;     // ... and has not said that it was

  FetchMemory fetch_memory_;
  std::vector<ConnId> value_waiters_;    // to be woken by any fetch
  std::vector<PartitionId> in_a_hurry_;  // whose rows are to be put on the disk early
  std::size_t hurried_rows_ = 0;         // of each of them

  std::optional<LeaderlessFlight> pending_;
  std::deque<LeaderlessFlight> flights_;
  std::vector<dynamo::Message> persisted_sends_;
  bool stopping_ = false;
  Instant serves_until_ = Instant::max();  // requests that are still open fail then
  bool flushed_ = false;                   // the last batch is made
  bool stopped_ = false;
};

}  // namespace kvorum::node
