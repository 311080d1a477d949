// Keeps one replica of a partition equal to the others: check entries, alarms, quarantine and
// repair (docs/internals/repair.md, "Digest check and repair").
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "health/node_status.h"
#include "node/base/cluster/membership.h"
#include "node/base/resources/disk_budget.h"
#include "node/replication/ordered/integrity/background_scan.h"
#include "node/replication/ordered/integrity/check_proposer.h"
#include "node/replication/ordered/integrity/digest_tally.h"
#include "node/replication/ordered/integrity/repair_source.h"
#include "node/replication/ordered/integrity/repair_target.h"
#include "node/replication/ordered/integrity/replica_health.h"

namespace kvorum::node {

inline constexpr ByteView kAlarmPrefix = "ALARM: ";  // of log lines

class Integrity {
 public:
  struct Deps {
    Runtime& runtime;
    DiskBudget& disk;
    const Membership& membership;
    const SuccessorChoice& choose_successor;
  };

  Integrity(PartitionId partition, const Deps& deps);
  Result<void> open(const store::Store& store, Instant now);

  // A quarantined replica applies nothing and serves no client.
  bool quarantined() const { return quarantined_; }
  bool has_alarm() const { return quarantined_ || damaged_ || no_majority_; }
  ReplicaHealth health() const;
  // After damage in memory, the digest may be what is wrong. After damage on disk, it is right.
  bool doubts_digest() const { return quarantined_ || (damaged_ && !damaged_on_disk_); }
  bool is_fetching() const { return scan_.is_fetching(); }
  // The replica is deleted in this batch, so a later one must not start in quarantine.
  void on_deleted(store::Batch& batch);
  // While a peer waits for a checkpoint at a check entry, no other checkpoint may get in its way.
  bool may_checkpoint(Index applied) const {
    return !switching_ && (applied == checked_ || !source_.needs_checkpoint());
  }
  bool accepts_entries() const { return !target_ || !target_->is_full(); }
  std::size_t memory_bytes() const { return target_ ? target_->memory_bytes() : 0; }
  void fill_status(status::Partition& line) const;
  std::uint64_t repairs() const { return repairs_; }
  BackgroundScan& scan() { return scan_; }
  const BackgroundScan& scan() const { return scan_; }

  // Operator commands.
  Result<void> keep_this_replica();
  Result<void> discard_copy();
  // A recovery continues from the data of `source`, one of `replicas`, whose longest log ends at
  // `log_end`. If that is this replica, its quarantine ends.
  void continue_from(NodeId source, const std::vector<NodeId>& replicas, Index log_end);

  void on_message(IntegrityMessage message, Instant now);
  void on_chunk_read(raft::SnapshotChunk chunk) { source_.on_read(std::move(chunk)); }
  // A long message from that node is making progress.
  void on_transfer(NodeId node, Instant now) { target_ ? target_->on_transfer(node, now) : void(); }
  void on_fetched(const kv::Machine& machine, const FetchDone& done);
  // True: take a checkpoint before applying the next entry.
  bool on_applied(const Entry& entry, const kv::Machine& machine, Instant now);
  // The digests in an evaluated entry are not this replica's: a check finds out who is wrong.
  void on_effects_differ(Index index);
  void on_checkpoint_written(Index index);
  // `batch` replaces the state with a Raft snapshot, which makes a repair unnecessary.
  void on_snapshot_written(store::Batch& batch);
  // A snapshot or a repair has replaced the state in memory.
  void on_state_replaced();

  // The steps of an event-loop iteration, in order.
  //
  // Before Raft is drained: proposes checks and gives up leadership. `now.wall` is log time.
  void lead(raft::Raft& raft, Now now) { proposer_.lead(raft, quarantined_, now); }
  // The state to install, once a repair is durable.
  std::optional<RepairTarget::Repaired> take_repaired();
  // The part of drain() that needs no keys, so that a locked partition still serves a repair.
  void send(Output& out, Instant now);
  // After applying: scans, decides and sends. True: quarantine began, so take a last checkpoint.
  bool drain(const raft::Raft& raft, kv::Machine& machine, Output& out, store::Batch& batch,
             Instant now);
  // In quarantine, takes over `committed`. True: call on_repair_written() once `batch` is on disk.
  // A checkpoint in progress would overwrite the repair, so the switch waits for it.
  bool repair(const kv::Machine& machine, bool has_checkpoint, std::deque<Entry>& committed,
              Output& out, store::Batch& batch, Instant now);
  void on_repair_written() { writing_ = false; }

 private:
  void write_chunks(store::Batch& batch, Instant now);
  void drop_chunks();
  void alarm(ByteView text);
  void note(LogLevel level, ByteView text);
  void found_damage();
  bool decide(const raft::Raft& raft, const kv::Machine& machine, store::Batch& batch, Instant now);
  void request_check(const raft::Raft& raft, const kv::Machine& machine, Instant now);
  void start_repair(const kv::Machine& machine, Instant now);
  void end_quarantine(std::deque<Entry>& committed, store::Batch& batch);
  void drop_copy(store::Batch& batch);
  void save(store::Batch& batch) const;

  PartitionId partition_;
  Deps deps_;
  CheckProposer proposer_;
  DigestTally tally_;
  BackgroundScan scan_;
  RepairSource source_;
  std::vector<IntegrityMessage> outgoing_;  // of this iteration

  // Checks.
  Instant request_at_;
  Index checked_;  // the last check entry applied, and the digest there
  std::uint64_t checked_digest_ = 0;
  Instant decide_at_;
  bool unverified_ = false;
  bool effects_differ_ = false;  // since the last check

  // Alarms.
  bool damaged_ = false;          // according to the scan
  bool damaged_on_disk_ = false;  // it was a cold value
  bool no_majority_ = false;
  bool quarantined_ = false;

  // Repair. The two generations are stored on disk; 0: none.
  Generation incoming_;  // receives the repair; set exactly while the stored state is quarantined
  Generation copy_;      // the damaged data that the last repair replaced
  bool discard_ = false;
  std::vector<NodeId> voters_;  // of a placed partition; no other node can repair it
  NodeId witness_;
  std::optional<RepairTarget> target_;
  std::deque<IntegrityMessage> chunks_;  // received and not yet written
  raft::TransferWindows::Share chunks_share_{&deps_.runtime.windows()};
  bool writing_ = false;
  bool switching_ = false;  // the disk is given a new state that is not yet installed in memory
  std::uint64_t repairs_ = 0;
};

}  // namespace kvorum::node
