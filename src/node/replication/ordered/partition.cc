#include "node/replication/ordered/partition.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "base/check.h"
#include "base/mutant.h"
#include "kv/commands/scripts.h"
#include "kv/storage/feed_state.h"
#include "kv/storage/table.h"
#include "model/cluster/meta.h"
#include "node/base/cluster/identity.h"
#include "node/base/options.h"
#include "node/replication/ordered/integrity/background_scan.h"

namespace kvorum::node {
namespace {

// A fetch pays for one step of eviction with this much of its work memory.
constexpr std::size_t kFetchBytesPerStep = std::size_t{16} << 10;
constexpr std::size_t kKeysPerEvictionStep = 64;
// Longer than any chunk of bulk data takes on a usable link.
constexpr Duration kLongTransferTime = 1s;

// Whether the node's data has outgrown its part of the share, and these values contribute to that.
bool crowds_memory(const kv::Machine& machine, const MemoryBudget& memory, std::size_t budget) {
  const auto limit = std::max(memory.key_limit(), budget);
  const auto plan = memory.plan();
  return budget != 0 && memory.key_limit() != 0 &&
         machine.memory_bytes() > machine.key_bytes() + plan.writing_bytes &&
         memory.used() > limit + limit / 4 + plan.replay_bytes;
}

bool has_overdue_fields(const kv::Machine& machine) {
  const auto deadline = machine.next_deadline();
  return deadline && *deadline <= machine.log_time();
}

}  // namespace

Partition::Partition(PartitionId id, const Deps& deps)
    : deps_(deps),
      ready_(deps.lists.ready, *this),
      evictable_(deps.lists.evictable, *this),
      recorded_(deps.lists.memory),
      raft_timer_(deps.runtime.timers(), on_timer()),
      poll_(deps.runtime.timers(), on_timer()),
      pause_(deps.runtime.timers(), on_timer()),
      state_{id},
      group_(state_, deps.runtime, deps.membership, deps.clock),
      proposer_(deps.runtime, deps.version, group_, deps.memory.work(), on_timer()),
      read_index_(deps.runtime, ReadIndex::Confirmation::kMajority, on_timer()),
      lease_index_(deps.runtime, ReadIndex::Confirmation::kLeaseOrMajority, on_timer()),
      cold_(deps.runtime, state_, proposer_.outbox(), deps.listener, deps.memory.work(),
            [this] { wake(); }),
      worker_(deps.runtime, state_, cold_, deps.memory.work()),
      reply_turns_(deps.runtime, worker_, proposer_.outbox()),
      progress_(id, deps.runtime, deps.membership),
      evaluator_(deps.runtime, state_, group_, worker_, on_timer()),
      events_(id, deps.observers),
      applier_({state_, proposer_, cold_, worker_, evaluator_.long_replies(), deps.listener,
                deps.runtime, deps.marker_gate, events_}),
      checkpointer_(deps.runtime, deps.disk, deps.memory, state_, on_timer()),
      snapshots_(deps.runtime, state_),
      integrity_(id, {deps.runtime, deps.disk, deps.membership, deps.choose_successor}),
      log_(group_, state_, checkpointer_, snapshots_, integrity_) {}

void Partition::abandon_work() {
  if (worker_.is_busy()) {
    applier_.detach();
    state_.machine->set_listener(nullptr);
    worker_.finish();
  }
}

Result<void> Partition::open(const store::Store& store, const raft::Config& fallback, Now now,
                             const raft::Tombstone& deleted) {
  raft::Restored restored;
  restored.deleted = deleted;
  restored.config = restored.base.config = fallback;
  return load_checkpoint(store, deps_.runtime.options().kv, deps_.memory.available_to(id()), state_,
                         restored)
      .and_then([&] { return load_log(store, id(), restored); })
      .and_then([&] { return checkpointer_.open(store); })
      .and_then([&] { return is_marked_as_copy(store, deps_.runtime.options().incarnation); })
      .and_then([&](bool is_copy) {
        restored.is_copy = is_copy && id() != kMetaPartition;  // which has no change feed
        group_.open(std::move(restored), std::bind_front(&SnapshotReceiver::verify, &snapshots_),
                    now);
        wake();
        return integrity_.open(store, now.mono);
      });
}

void Partition::set_residence(Residence residence) {
  if (residence == Residence::kArriving || residence == Residence::kResident) {
    is_incomplete_ = residence == Residence::kArriving;
  }
  residence_ = residence;
}

std::optional<Instant> Partition::progress_of(ConnId owner) {
  const auto at = worker_.applied_at();
  if (integrity_.quarantined() ||
      deps_.runtime.now().mono - at >= deps_.runtime.options().request_timeout) {
    return std::nullopt;
  }
  const auto seq = outbox().first_of(owner);
  return seq && applier_.is_committed(*seq) ? std::optional(at) : std::nullopt;
}

void Partition::request_checkpoint() {
  checkpointer_.require();
  wake();
}

void Partition::log_marker(const BackupMarker& marker) {
  marker_ = marker;
  wake();
}

bool Partition::waits_at_marker(std::uint64_t id) const {
  const auto marker = applier_.next_marker();
  return marker && marker->id == id && !is_locked();
}

void Partition::step(const raft::Message& message, Now now) {
  wake();
  group_.observe(message, now);
  if (message.entries.empty() || accepts_entries()) {
    group_.raft().step(message, group_.log_now(now));
  }
}

bool Partition::accepts_entries() const {
  return loader_ ? loader_->accepts_entries()
                 : integrity_.accepts_entries() && !checkpointer_.is_overrun();
}

void Partition::step(CursorDone done) {
  if (loader_) {
    wake();
    loader_->on_read(std::move(done));
  }
}

void Partition::step(SnapshotDone done, Now now) {
  if (done.for_repair) {
    return mutable_integrity().on_chunk_read(std::move(done.chunk));
  }
  if (integrity_.has_alarm()) {  // a copy would give doubtful data a majority
    done.chunk.meta.reset();
  }
  mutable_raft().step(std::move(done.chunk), group_.log_now(now));
}

std::shared_ptr<ScanCheck> Partition::check_for(const store::RowCursor& cursor) const {
  const auto record = kv::Machine::decode(cursor.partition_record().value_or(Bytes()));
  const auto digests = record ? checkpointer_.digests_of(*record) : std::nullopt;
  return digests && integrity_.health() < ReplicaHealth::kDamaged
             ? std::make_shared<ScanCheck>(id(), *digests)
             : nullptr;
}

void Partition::fetched(FetchDone done) {
  wake();
  if (done.job.id == BackgroundScan::kFetchId) {
    scanned_ = std::move(done);
  } else {
    cold_.on_fetched(std::move(done), is_replacing_state());
  }
  restore_fetched();
}

void Partition::restore_fetched() {
  if (scanned_ && !is_locked()) {
    integrity_.on_fetched(*state_.machine, *std::exchange(scanned_, std::nullopt));
  }
  if (cold_.has_arrived() && !is_locked()) {
    worker_.start(Worker::Task::kRestore, [this] { cold_.restore_arrived(); });
  }
}

void Partition::moving(NodeId peer, Instant since, Now now) {
  group_.raft().moving(peer, since, group_.log_now(now));
  proposer_.on_transfer(peer, now);
  integrity_.on_transfer(peer, now.mono);
  // It may be a write of this node, on its way to the leader or back.
  if (now.mono - since >= kLongTransferTime && has_writes() &&
      (peer == raft().leader() || raft().role() == raft::Role::kLeader)) {
    progress_.on_report();
  }
}

void Partition::persisted(std::uint64_t ticket, Now now) {
  if (log_.persisted(ticket, now)) {
    wake();
  }
}

Timer::Callback Partition::on_timer() {
  return [this] {
    const auto now = deps_.runtime.now();
    proposer_.tick(now);
    mutable_raft().tick(group_.log_now(now));
  };
}

bool Partition::has_key_due_by(Instant time) const {
  const auto deadline = machine().next_deadline();
  return deadline && *deadline <= clock().at(time);
}

bool Partition::needs_slice() const {
  return resumes_ || worker_.is_busy() || has_key_due_by(deps_.runtime.now().mono);
}

void Partition::drain(Output& out, store::Batch& batch, Now now) {
  woken_ = false;
  resumes_ = worker_.is_busy();  // what waits for this task runs in the next iteration
  group_.advance_clock(now);
  const auto done_before = proposer_.outbox().done();
  if (worker_.is_busy() && !evaluator_.is_evaluating()) {
    state_.machine->set_listener(events_.listener());
  }
  worker_.resume();
  restore_fetched();
  propose(out, now);
  progress_.drain(worker_, evaluator_, raft(), out);
  read_index_.start_rounds(group_, now);
  if (id() != kMetaPartition) {
    group_.raft().allow_offers(!events_.must_apply_at_leader_first());
  }
  if (lease_index_.has_rounds()) {
    lease_index_.start_rounds(group_, now);
  }
  group_.drain(effects_, now);
  install_new_state(out, batch);
  log_.collect(effects_, out, batch, now);
  group_.raft().set_loading(is_replacing_state());
  if (effects_.role_changed) {
    deps_.runtime.log(LogLevel::kInfo, fmt::format("partition {}: {} in term {}, leader {}",
                                                   id().value(), raft::to_string(raft().role()),
                                                   raft().term().value(), raft().leader().value()));
  }
  if (read_index_.has_rounds() && !effects_.apply.empty()) {
    read_index_.note_answers(effects_);
  }
  apply();
  if (!is_locked()) {
    check_integrity(out, batch, now);
  } else {
    integrity_.send(out, now.mono);
  }
  proposer_.on_applied(done_before, now);
  if (group_.others_miss_leader(effects_, now)) {
    deps_.on_leader_unreachable(id());
  }
  read_index_.on_applied(machine().applied());
  read_index_.finish_rounds(effects_, applier_.readable_index());
  if (lease_index_.has_rounds()) {
    lease_index_.finish_rounds(effects_, applier_.readable_index());
  }
  checkpoint(out, batch, now);
  raft_timer_.set(effects_.wake_at);
  has_deadlines_ = machine().next_deadline().has_value();
  has_more_ = loader_ ? loader_->has_work()
                      : !is_locked() && (state_.machine->free_some() || applier_.has_work() ||
                                         cold_.has_arrived());
  paused_ = applier_.is_paused();
  pause_.set(paused_ ? applier_.paused_until() : Instant::max());
  const auto is_awaited_marker = [&](const Entry& entry) {
    return now.mono < deps_.marker_gate.closed_until(id(), entry);
  };
  worker_.defer_read_scripts(
      paused_ ||
      (worker_.has_reads() && std::ranges::any_of(applier_.backlog(), is_awaited_marker)));
}

bool Partition::end_iteration() {
  auto& runtime = deps_.runtime;
  const auto now = runtime.now().mono;
  if (has_more_ || worker_.is_runnable() || needs_drain()) {
    resumes_ = true;
    runtime.continue_at_once();
  }
  const bool idle = is_idle();
  if (!idle) {
    proposer_.end_iteration(now);
    read_index_.end_iteration();
    lease_index_.end_iteration();
  }
  if (!poll_.is_pending() && (!idle || has_key_due_by(now + kHousekeepingInterval))) {
    poll_.set(raft::next_heartbeat(now, runtime.options().heartbeat));
  }
  mark_evictable();
  if (idle) {
    recorded_.set(memory_bytes());
  }
  return !idle;
}

bool Partition::is_idle() const {
  return !resumes_ && !worker_.is_busy() && proposer_.outbox().empty() &&
         !read_index_.has_rounds() && !lease_index_.has_rounds() && !log_.has_writes_in_flight() &&
         !applier_.has_backlog() && !evaluator_.has_queue() && !marker_ && idle_actions_.empty() &&
         !needs_drain();
}

void Partition::rewrite(store::Batch& batch, Now now) {
  checkpointer_.allow_rewrites(!integrity_.doubts_digest() && !snapshots_.is_receiving());
  auto& rewrite = checkpointer_.rewrite();
  if (!is_locked() && rewrite.is_slice_due(now.mono)) {
    worker_.start(Worker::Task::kCheckpoint, [&rewrite, now] { rewrite.run_slice(now.mono); });
  }
  if (rewrite.drain(batch)) {
    log_.add_checkpoint(CheckpointWriter::Added::kRewritten);
  }
}

void Partition::checkpoint(Output& out, store::Batch& batch, Now now) {
  rewrite(batch, now);
  if (!is_locked()) {
    // A wrong digest must not prevent the next start.
    const bool is_doubted = integrity_.doubts_digest();
    if (is_doubted && machine().has_stored_digest() && !checkpointer_.is_writing()) {
      checkpointer_.hurry(now.mono);
    }
    checkpointer_.store_digests(!is_doubted);
    checkpointer_.begin_if_due(integrity_.may_checkpoint(machine().applied()), now);
  }
  auto* const writer = checkpointer_.writer();
  if (writer == nullptr) {
    return;
  }
  if (!is_locked() && writer->is_slice_due(now.mono)) {
    worker_.start(Worker::Task::kCheckpoint, [writer, now] { writer->encode_slice(now.mono); });
  }
  log_.add_checkpoint(writer->drain(batch, out));
}

void Partition::ingested(const IngestDone& done) {
  wake();
  if (auto* const writer = checkpointer_.writer(); writer != nullptr && writer->on_ingested(done)) {
    integrity_.on_checkpoint_written(checkpointer_.on_written());
  }
}

std::uint64_t Partition::feed_limit() const {
  const auto* const feed = machine().feed();
  return feed != nullptr ? feed->definition.max_bytes : 0;
}

std::uint64_t Partition::logical_bytes() const {
  return std::max<std::uint64_t>((loader_ ? loader_->machine() : machine()).table().logical_bytes(),
                                 snapshots_.received_bytes());
}

std::size_t Partition::memory_bytes() const {
  return machine().memory_bytes() + machine().scripts().cached_bytes() + integrity_.memory_bytes() +
         (loader_ ? loader_->memory_bytes() : 0);
}

void Partition::fetch(Output& out) {
  auto& memory = deps_.memory;
  // Nothing is evicted during a checkpoint, so fetched values would pile up.
  const bool awaits_checkpoint =
      checkpointer_.is_writing() && !worker_.is_busy() && !cold_.blocks_apply() &&
      !cold_.is_partly_restored() && !deps_.disk.is_low() && !deps_.disk.queue().is_overdue() &&
      crowds_memory(machine(), memory, deps_.runtime.options().memory_budget);
  // While a snapshot is installed, the disk is dropping the current generation.
  if (is_replacing_state() || awaits_checkpoint) {
    return cold_.pause();
  }
  const auto before = memory.work().used();
  cold_.drain(worker_.is_busy(), out);
  // The regular sweep is too slow to find a few large values among many keys.
  auto paid = before + kFetchBytesPerStep;
  while (paid <= memory.work().used() && memory.is_overrun() && evict(kKeysPerEvictionStep)) {
    paid += kFetchBytesPerStep;
  }
}

bool Partition::evict(std::size_t rows) {
  const bool written = !checkpointer_.is_writing() || KVORUM_MUTANT(kEvictEarly) ||
                       (KVORUM_MUTANT(kRewriteOfColdValues) && checkpointer_.writer() == nullptr);
  // The entry may have to wait for the next iteration, and would then miss its values again.
  const bool is_awaited =
      cold_.blocks_apply() || (cold_.has_fetched_for_entry() && !integrity_.quarantined());
  const bool more = id() != kMetaPartition && written && !is_replacing_state() && !is_awaited &&
                    !cold_.is_partly_restored() && !is_locked() &&
                    state_.machine->evict(rows, cold_.kept());
  recorded_.set(memory_bytes());
  return more;
}

void Partition::propose(Output& out, Now now) {
  if (applier_.has_own_series()) {
    proposer_.on_transfer(raft().leader(), now);
  }
  if (deps_.disk.queue().is_at_limit() && !KVORUM_MUTANT(kUnlimitedProposals)) {
    proposer_.wait_for_disk();
  }
  if (!evaluator_.is_evaluating()) {
    group_.propose_offset(deps_.version, now);
    group_.refresh_stamp(now);
  }
  proposer_.drain(evaluator_, out, now);
  // The evaluator's own entries expire what is due, but its scripts wait for a backlog of fields.
  if (evaluator_.has_queue() && !evaluator_.is_evaluating() && !is_locked() &&
      has_overdue_fields(machine())) {
    propose_expiry(now);
  }
  evaluator_.drain(integrity_.quarantined(), out, now);
  // Only now, because a script that writes nothing leaves the queue without an entry.
  if (!evaluator_.has_queue() && !is_locked()) {
    propose_expiry(now);
  }
  if (!evaluator_.is_evaluating()) {
    integrity_.lead(group_.raft(), group_.log_now(now));
  }
  if (marker_) {
    propose_marker(now);
  }
  if (!idle_actions_.empty() && !evaluator_.is_evaluating() && !is_locked()) {
    for (const auto& [kind, action] : std::exchange(idle_actions_, {})) {
      action();
    }
  }
}

// All partitions must commit their markers within one pause, which long scripts may never allow.
// So the marker of a backup that has failed repeatedly does not wait for the evaluation.
void Partition::propose_marker(Now now) {
  if (evaluator_.is_evaluating() &&
      (marker_->pause < BackupMarker::kUrgentPause || !evaluator_.may_interrupt())) {
    return;
  }
  const auto marker = *std::exchange(marker_, std::nullopt);
  if (group_.raft().propose(EntryType::kEmpty, share(marker.encode()), NodeId(),
                            group_.log_now(now))) {
    evaluator_.interrupt();
  }
}

void Partition::propose_expiry(Now now) {
  if (has_key_due_by(now.mono) && group_.raft().role() == raft::Role::kLeader &&
      group_.raft().commit() == group_.raft().last_index() && applier_.backlog().empty() &&
      !integrity_.quarantined()) {
    // Writes wait while an entry has left due hash fields, so a round trip removes more of them.
    constexpr int kEntriesForBacklog = 8;
    for (int left = has_overdue_fields(machine()) ? kEntriesForBacklog : 1; left > 0; --left) {
      group_.raft().propose(EntryType::kEmpty, share({}), NodeId(), group_.log_now(now));
    }
  }
}

void Partition::note_markers() {
  for (const auto& entry : effects_.apply) {
    if (const auto marker = BackupMarker::of(entry)) {
      deps_.marker_gate.on_committed(id(), *marker);
      if (raft().role() == raft::Role::kLeader) {
        // The followers pause until they hear of the commit. The round does not wait for a
        // heartbeat.
        read_index_.request(ConnId(), deps_.runtime.now().mono);
      }
    }
  }
}

void Partition::apply() {
  note_markers();
  if (!effects_.apply.empty() && effects_.apply.back().type == EntryType::kPart) {
    progress_.on_part_committed();
  }
  if (loader_) {
    std::ranges::for_each(effects_.apply, [this](const Entry& one) { loader_->on_committed(one); });
  }
  applier_.on_committed(effects_.apply);
  if (loader_ || !applier_.has_work() || integrity_.quarantined() || !worker_.is_free()) {
    return;
  }
  state_.machine->set_listener(events_.listener());
  if (const auto& newest = raft().config();
      newest.placement != 0) {  // either may have committed them
    applier_.set_placed_voters(std::min(newest.voters.size(), state_.config.voters.size()));
  }
  worker_.start(Worker::Task::kApply, [this] {
    applier_.apply([this](const Entry& entry) {
      const auto at = deps_.runtime.now().mono;
      checkpointer_.on_applied(entry);
      proposer_.delay(checkpointer_.write_delay(entry));
      if (machine().has_kept_script() && raft().role() == raft::Role::kLeader) {
        // Other databases use this script too. The round announces the commit before a heartbeat.
        read_index_.request(ConnId(), at);
      }
      if (ClockStep::of(entry)) {
        checkpointer_.require();  // a restart estimates log time before it has replayed the log
      }
      if (state_.machine->take_digest_mismatch()) {
        integrity_.on_effects_differ(entry.index);
      }
      const bool checkpoints = integrity_.on_applied(entry, machine(), at);
      if (checkpoints) {
        checkpointer_.hurry(at);
      }
      return !checkpoints;
    });
  });
}

void Partition::check_integrity(Output& out, store::Batch& batch, Now now) {
  if (integrity_.drain(raft(), *state_.machine, out, batch, now.mono)) {
    checkpointer_.hurry(now.mono);
  }
  if (integrity_.quarantined()) {
    if (auto* const writer = checkpointer_.writer()) {
      writer->hurry();
    }
  }
  if (integrity_.repair(*state_.machine, checkpointer_.has_writer(), applier_.backlog(), out, batch,
                        now.mono)) {
    log_.add_repair();
  }
}

}  // namespace kvorum::node
