#include "node/partition.h"

#include <algorithm>

#include "base/check.h"
#include "base/mutant.h"
#include "model/meta.h"
#include "node/cluster/version_marker.h"
#include "node/node.h"

namespace kvorum::node {
namespace {

// Runs on their way at a time. While they are, what clients send gathers for the next one: under
// load fewer and larger entries, messages and syncs. A second one would use the time that the disks
// take, and cost more than that in syncs and messages.
constexpr std::size_t kRunsInFlight = 1;
constexpr std::size_t kGatherBytes = std::size_t{16} << 10;  // that do not wait in any case
// Two groups of clients that take turns cost twice the syncs and messages of one. So when a run is
// done and others have gathered meanwhile, the next one waits for the clients that were just
// answered, for this part of the time that the last one took. A single client never waits.
constexpr int kGatherPart = 4;
constexpr Duration kGatherMost = 1ms;
// A follower that hears nothing of its runs sends them again. They may only be slow because they
// are long, so each time it waits twice as long, up to so many times its first wait.
constexpr int kResendMost = 8;
// Election time-outs that others may be without the leader that this node hears.
constexpr int kUnledPatience = 3;
// Of entries applied in a turn: the rest follows in the next ones.
constexpr std::size_t kApplyBytes = std::size_t{8} << 20;
constexpr std::uint64_t kApplySteps = 2'000'000;             // and of scripts
constexpr std::size_t kWindowBytes = std::size_t{16} << 20;  // of log kept in memory too
constexpr std::size_t kWindowPart = 4;                       // of the budget for rows, at most
// What calls for a checkpoint early: so much of changed rows, or of log that a restart would apply
// again. Chunks count half: one that changes is written as a whole, so few changes make many bytes,
// which are copied faster than those of short rows.
constexpr std::size_t kCheckpointBytes = std::size_t{32} << 20;
constexpr std::size_t kCheckpointLogBytes = std::size_t{128} << 20;
constexpr std::size_t kScarceLogBytes = std::size_t{1} << 20;  // the same while the disk is full
// So does this part of the rows' memory if there is no room: what the disk does not know yet cannot
// leave memory.
constexpr std::size_t kDirtyPart = 8;

}  // namespace

Partition::Partition(PartitionId id, const Options& options, Host& host, ClientId client)
    : id_(id), options_(options), host_(host), outbox_(client), integrity_(id, options, host) {}

Result<void> Partition::open(const store::Store& store, const raft::Config& fallback, Now now) {
  raft::Restored restored;
  restored.config = restored.base.config = fallback;
  if (const auto rows = load_rows(store, restored); !rows) {
    return rows;
  }
  config_ = restored.config;
  if (const auto log = load_log(store, restored); !log) {
    return log;
  }
  durable_applied_ = machine_->applied();
  if (const auto marked = mark_log(store); !marked) {
    return marked;
  }
  checkpoint_at_ = now.mono + options_.checkpoint_interval;
  raft::Options group;
  group.self = options_.self;
  group.seed = options_.seed * 1000003 + id_.value();
  group.election_timeout = options_.election_timeout;
  group.heartbeat = options_.heartbeat;
  group.window_bytes = std::min<std::uint64_t>(kWindowBytes, options_.log_keep_bytes);
  if (options_.memory_budget > 0) {
    group.window_bytes = std::min(group.window_bytes, options_.memory_budget / kWindowPart);
  }
  clock_ = LogClock(restored.last_stamp, now.mono);
  raft_ = std::make_unique<raft::Raft>(group, std::move(restored), now);
  return integrity_.open(store, now.mono);
}

void Partition::step(const raft::Message& message, Now now) {
  const bool leads = message.type == raft::MessageType::kAppend ||
                     message.type == raft::MessageType::kHeartbeat ||
                     message.type == raft::MessageType::kSnapshot;
  if (message.log_time != WallMs() &&
      (!clock_.runs() || (leads && message.term >= raft_->term()))) {
    clock_.follow(message.log_time, now.mono);
  }
  if (leads) {
    heard_commit_ = std::max({heard_commit_, message.commit, message.snapshot.index});
  }
  if (message.entries.empty() || integrity_.accepts_entries()) {
    raft_->step(message, log_now(now));
  }
}

// What raft/ is told: its wall clock is log time, so that is what a leader stamps entries with.
Now Partition::log_now(Now now) {
  if (KVORUM_MUTANT(kStampByWall)) {
    return now;
  }
  if (!clock_.runs()) {
    clock_.jump(host_.guess_time(raft_->config().voters, now), now.mono);
  }
  return {now.mono, clock_.at(now.mono)};
}

void Partition::tend_clock(Now now) {
  clock_.reach(raft_->last_stamp(), now.mono);
  if (raft_->role() == raft::Role::kLeader) {
    clock_.steer(host_.wall_of_most(raft_->config().voters, now), now.mono);
  }
}

void Partition::forward(const Forward& forward) {
  // Anyone may be asked by mistake; a node that does not lead drops it and the sender sends again.
  if (raft_->role() == raft::Role::kLeader) {
    forwarded_.push_back(forward);
    if (auto accepted = reject_unsupported(*forward.runs)) {
      forwarded_.back().runs = share(std::move(*accepted));
    }
  }
}

std::uint64_t Partition::barrier(ConnId conn, Instant now, Duration bound) {
  for (auto& waiting : waiting_) {
    if (now - waiting.asked < bound) {
      waiting.conns.push_back(conn);
      return waiting.tag;
    }
  }
  if (!barrier_open_) {
    waiting_.push_back({next_tag_++, now, std::nullopt, {}});
    barrier_open_ = true;
  }
  waiting_.back().conns.push_back(conn);
  return waiting_.back().tag;
}

bool Partition::is_within(Duration bound, Instant now) {
  const auto age = now - confirmed_as_of_;
  if (confirmed_ == 0 || (age >= bound && !KVORUM_MUTANT(kStaleBounded))) {
    return false;
  }
  if (2 * age >= bound && waiting_.empty()) {
    barrier(ConnId(), now);
  }
  return true;
}

bool Partition::needs_drain() const {
  const bool moved = raft_->leader() && (raft_->leader() != sent_to_ || raft_->term() != sent_in_);
  const bool runs = (outbox_.has_open() && !holds_back()) || resend_;
  return (runs && raft_->leader()) || moved || barrier_due() || !forwarded_.empty();
}

bool Partition::holds_back() const {
  const bool waits = outbox_.runs().size() >= kRunsInFlight || outbox_.open_commands() < awaited_;
  return waits && outbox_.open_bytes() < kGatherBytes;
}

// Of this turn: commands above `done_before` were applied.
void Partition::gather(std::uint64_t done_before, Now now) {
  const auto done = outbox_.done() - done_before;
  resend_wait_ = done == 0 ? resend_wait_ : Duration();
  if (done == 0 || !outbox_.runs().empty()) {
    return;
  }
  awaited_ = outbox_.has_open() ? outbox_.open_commands() + done : 0;
  gather_until_ = awaited_ == 0
                      ? Instant::max()
                      : now.mono + std::min((now.mono - sealed_at_) / kGatherPart, kGatherMost);
}

void Partition::send_runs(Output& out, Now now) {
  const auto leader = raft_->leader();
  if (leader != sent_to_ || raft_->term() != sent_in_) {
    sent_to_ = leader;
    sent_in_ = raft_->term();
    resend_ = true;
    resend_wait_ = Duration();
  }
  if (!leader) {
    resend_at_ = Instant::max();
    forwarded_.clear();
    return;  // what is open stays open: a command that times out now was never sent
  }
  const bool leads = leader == options_.self;
  const auto least = 2 * options_.election_timeout;
  if (!leads && now.mono >= resend_at_) {
    resend_ = true;
    resend_wait_ = std::min(2 * std::max(resend_wait_, least), kResendMost * least);
  }
  if (!holds_back()) {
    unsent_runs_ += outbox_.seal(host_.cluster_version());
    sealed_at_ = now.mono;
    awaited_ = 0;
    gather_until_ = Instant::max();
  }
  const auto& runs = outbox_.runs();
  auto fresh = std::min(resend_ ? runs.size() : unsent_runs_, runs.size());
  if (fresh == 0 && forwarded_.empty()) {
    resend_ = false;
    resend_at_ = runs.empty() ? Instant::max() : resend_at_;
    return;
  }
  resend_ = false;
  for (auto run = runs.end() - static_cast<std::ptrdiff_t>(fresh); run != runs.end(); ++run) {
    if (!leads) {
      out.forwards.push_back({id_, options_.self, leader, run->bytes});
    } else if (!raft_->propose(EntryType::kCommands, run->bytes, NodeId(), log_now(now))) {
      break;
    }
    --fresh;
  }
  unsent_runs_ = fresh;
  for (auto& forward : forwarded_) {
    if (!raft_->propose(EntryType::kCommands, std::move(forward.runs), forward.from,
                        log_now(now))) {
      break;  // its node sends it again
    }
  }
  forwarded_.clear();
  // What a leader proposed stays in its log while it leads; what it could not propose waits here.
  resend_at_ = runs.empty()       ? Instant::max()
               : !leads           ? now.mono + std::max(resend_wait_, least)
               : unsent_runs_ > 0 ? now.mono + options_.heartbeat
                                  : Instant::max();
}

void Partition::moving(NodeId peer, Instant since, Now now) {
  raft_->moving(peer, since, log_now(now));
  if (peer == sent_to_ && resend_at_ != Instant::max()) {
    resend_at_ = std::max(resend_at_, now.mono + 2 * options_.election_timeout);
  }
}

void Partition::drain(Output& out, store::Batch& batch, Now now) {
  tend_clock(now);
  send_runs(out, now);
  if (raft_->leader()) {
    for (const auto tag : std::exchange(retry_tags_, {})) {
      raft_->read_barrier(tag, log_now(now));
    }
  }
  if (barrier_due()) {
    barrier_open_ = false;
    raft_->read_barrier(waiting_.back().tag, log_now(now));
  }
  expire_rows(now);
  integrity_.lead(*raft_, log_now(now));
  turn_.clear();
  raft_->drain(turn_, log_now(now));
  if (turn_.role_changed && raft_->leader() && raft_->term() != led_term_) {
    led_term_ = raft_->term();
    ++elections_;
  }
  if (turn_.installed) {
    install();  // before the next snapshot, whose first rows may be in this turn
  }
  install_repair();
  collect(out, batch, now);
  const auto done_before = outbox_.done();
  apply(now);
  check_integrity(out, batch, now);
  gather(done_before, now);
  for (const auto& read : turn_.reads) {
    for (auto& waiting : waiting_) {
      if (waiting.tag == read.tag) {
        waiting.index = read.index;
      }
    }
  }
  heed_unled(now);
  retry_tags_.insert(retry_tags_.end(), turn_.failed_reads.begin(), turn_.failed_reads.end());
  confirm_reads();
  checkpoint(batch, now);
  wake_at_ = std::min({turn_.wake_at, resend_at_, checkpoint_at_, gather_until_});
  if (machine_->free_some() || (!to_apply_.empty() && !apply_waits_)) {
    wake_at_ = now.mono;
  }
}

void Partition::send(Output& out, raft::Message&& message, Now now) const {
  message.wall = now.wall;
  message.log_time = clock_.runs() ? clock_.at(now.mono) : WallMs();
  if (message.type == raft::MessageType::kPreVote && !host_.reaches_all()) {
    message.round = raft::kMissesNodes;
  }
  out.messages.push_back({id_, std::move(message)});
}

// They ask again after one or two election time-outs. Who asks but once was slow, or has just come.
void Partition::heed_unled(Now now) {
  if (turn_.unled.empty()) {
    return;
  }
  if (unled_at_ < now.mono - 3 * options_.election_timeout) {
    unled_since_ = now.mono;
  }
  unled_at_ = now.mono;
  if (now.mono - unled_since_ >= kUnledPatience * options_.election_timeout) {
    unled_since_ = now.mono;
    host_.bridge(*this);
  }
}

void Partition::collect(Output& out, store::Batch& batch, Now now) {
  for (auto& message : persisted_sends_) {
    send(out, std::move(message), now);
  }
  persisted_sends_.clear();
  for (auto& message : turn_.send_now) {
    send(out, std::move(message), now);
  }
  Flight flight;
  flight.raft_ticket = turn_.ticket;
  if (KVORUM_MUTANT(kAckBeforePersist)) {
    for (auto& message : turn_.send_after_persist) {
      send(out, std::move(message), now);
    }
    turn_.send_after_persist.clear();
  }
  flight.messages = std::move(turn_.send_after_persist);
  turn_.send_after_persist = {};
  if (first_record_ && (turn_.hard_state || !turn_.append.empty())) {
    batch.operations.push_back(store::PutPartition{id_, *std::exchange(first_record_, {})});
  }
  if (turn_.truncate_from) {
    batch.operations.push_back(store::TruncateLog{id_, *turn_.truncate_from});
  }
  if (!turn_.append.empty()) {
    batch.operations.push_back(store::AppendLog{id_, std::move(turn_.append)});
    turn_.append = {};
  }
  for (auto& write : turn_.snapshot_writes) {
    write_snapshot(write, batch);
  }
  if (turn_.hard_state && !KVORUM_MUTANT(kLoseHardState)) {
    batch.operations.push_back(store::PutHardState{id_, *turn_.hard_state});
  }
  batch.sync = batch.sync || (turn_.must_sync && !KVORUM_MUTANT(kForgetSync));
  for (auto& request : turn_.loads) {
    out.disk.push_back(LoadJob{id_, request});
  }
  for (auto& request : turn_.snapshot_reads) {
    out.disk.push_back(SnapshotJob{id_, request});
  }
  compact(batch, flight);
  if (flight.raft_ticket != 0 || flight.compacted) {
    flights_.push_back(std::move(flight));
    needs_ticket_ = true;
  }
  if (turn_.role_changed) {
    host_.note(LogLevel::kInfo, fmt::format("partition {}: {} in term {}, leader {}", id_.value(),
                                            raft::to_string(raft_->role()), raft_->term().value(),
                                            raft_->leader().value()));
  }
}

// A snapshot's rows go to a generation of their own, far above any that FLUSHDB could reach
// meanwhile; one synced batch switches to it, so a crash before that leaves the old state whole.
void Partition::write_snapshot(raft::SnapshotWrite& write, store::Batch& batch) {
  const Generation current = machine_->generation();
  const Generation target((current.value() | 0xffffffff) + 1);
  auto& operations = batch.operations;
  if (write.chunk == 0) {
    incoming_ = std::make_unique<kv::Machine>(id_, options_.kv);
    operations.push_back(store::DropGeneration{id_, target});
  }
  CHECK(incoming_ != nullptr, "a snapshot begins with chunk 0");
  const bool cold = memory_left() == 0;
  Reader reader(write.data);
  auto record = kv::Machine::decode(reader.bytes());
  store::RowChanges changes;
  while (record && reader.ok() && !reader.rest().empty()) {
    const auto key = reader.bytes();
    const auto value = reader.bytes();
    if (KVORUM_MUTANT(kSnapshotWithoutSessions) && !key.starts_with('r') && !key.starts_with('e')) {
      continue;
    }
    CHECK(reader.ok() && incoming_->load_row(key, value, cold), "a snapshot row is malformed");
    changes.put(key, value);
  }
  operations.push_back(store::ChangeRows{id_, target, std::move(changes)});
  CHECK(record && reader.ok(), "a snapshot chunk is malformed");
  if (write.last) {
    record->generation = target;
    first_record_.reset();
    CHECK(incoming_->load_record(*record), "a snapshot lacks rows");
    operations.push_back(store::PutPartition{id_, kv::Machine::encode(*record)});
    operations.push_back(store::ResetLog{id_, write.meta.index, write.meta.term});
    operations.push_back(store::DropGeneration{id_, current});
    batch.sync = true;
    installing_ = true;
    integrity_.on_snapshot_written(batch);
  }
}

void Partition::apply(Now now) {
  if (KVORUM_MUTANT(kApplyOutOfOrder) && turn_.apply.size() > 1) {
    std::swap(turn_.apply[0].payload, turn_.apply[1].payload);
    std::swap(turn_.apply[0].type, turn_.apply[1].type);
  }
  std::move(turn_.apply.begin(), turn_.apply.end(), std::back_inserter(to_apply_));
  const auto before = machine_->applied();
  bool held = hold_.use_count() > 1 || integrity_.quarantined();
  const auto steps = machine_->script_steps() + kApplySteps;
  for (std::size_t bytes = 0; !held && bytes < kApplyBytes && machine_->script_steps() < steps &&
                              !to_apply_.empty() && !apply_waits_ &&
                              fetch_values(to_apply_.front());) {
    bytes += to_apply_.front().byte_size();
    log_bytes_ += to_apply_.front().byte_size();
    machine_->apply(to_apply_.front(), *this);
    if (to_apply_.front().type == EntryType::kConfig) {
      CHECK(raft::decode(*to_apply_.front().payload, config_), "raft/ has looked at it");
    }
    if (integrity_.on_applied(to_apply_.front(), *machine_, now.mono)) {
      checkpoint_at_ = now.mono;
      held = true;
    }
    to_apply_.pop_front();
  }
  if (machine_->applied() == before) {
    return;
  }
  wake_index_waiters();
}

void Partition::wake_index_waiters() {
  std::erase_if(index_waiters_, [&](const IndexWaiter& waiter) {
    const bool reached = waiter.index <= machine_->applied();
    if (reached) {
      host_.wake(waiter.conn);
    }
    return reached;
  });
}

void Partition::confirm_reads() {
  // A later barrier's confirmation holds for the earlier ones too: it began after they did.
  std::size_t ready = 0;
  for (std::size_t i = 0; i < waiting_.size(); ++i) {
    const bool applied = waiting_[i].index && (*waiting_[i].index <= machine_->applied() ||
                                               KVORUM_MUTANT(kReadUnapplied));
    if (applied) {
      ready = i + 1;
    }
  }
  for (; ready > 0; --ready) {
    confirmed_ = waiting_.front().tag;
    confirmed_as_of_ = waiting_.front().asked;
    for (const auto conn : waiting_.front().conns) {
      host_.wake(conn);
    }
    waiting_.pop_front();
  }
}

// Changed rows go to disk now and then, behind the entries that changed them and without a sync of
// their own: until then the log is what restores them.
void Partition::checkpoint(store::Batch& batch, Now now) {
  const auto dirty = machine_->dirty_bytes();
  const bool much =
      dirty - machine_->dirty_chunk_bytes() / 2 >= kCheckpointBytes ||
      log_bytes_ - marks_.back().log_bytes >= kCheckpointLogBytes ||
      (dirty >= machine_->memory_bytes() / kDirtyPart && memory_left() == 0) ||
      (host_.disk_is_low() && log_bytes_ - marks_.back().log_bytes >= kScarceLogBytes);
  if (now.mono < checkpoint_at_ && !much && durable_applied_ >= checkpoint_wanted_) {
    return;
  }
  checkpoint_at_ = now.mono + options_.checkpoint_interval;
  if (checkpointing_ || !integrity_.may_checkpoint(machine_->applied()) ||
      machine_->applied() == durable_applied_ ||
      !host_.take_disk_room(dirty)) {  // until there is room the log has what they are
    return;
  }
  machine_->take_dirty(raft::encode(config_), batch);
  batch.sync = batch.sync || id_ == kMetaPartition;  // user changes are confirmed on this basis
  first_record_.reset();
  marks_.push_back({machine_->applied(), machine_->applied_term(), log_bytes_});
  Flight flight;
  flight.checkpoint = machine_->applied();
  flights_.push_back(std::move(flight));
  needs_ticket_ = true;
  checkpointing_ = true;
}

// The log is cut at the newest durable checkpoint that leaves log_keep_bytes behind it for
// followers that lag; they get a snapshot while the disk is short of room.
void Partition::compact(store::Batch& batch, Flight& flight) {
  const auto keep = host_.disk_is_low() ? 0 : options_.log_keep_bytes;
  std::size_t cut = 0;
  for (std::size_t i = 1; i < marks_.size(); ++i) {
    if (marks_[i].applied <= durable_applied_ && log_bytes_ - marks_[i].log_bytes >= keep) {
      cut = i;
    }
  }
  if (cut == 0) {
    return;
  }
  const auto& mark = marks_[cut];
  batch.operations.push_back(store::CompactLog{id_, mark.applied.next(), mark.term});
  flight.compacted = raft::Compacted{mark.applied.next(), mark.term};
  marks_.erase(marks_.begin(), marks_.begin() + static_cast<std::ptrdiff_t>(cut));
}

void Partition::ticketed(std::uint64_t ticket) {
  needs_ticket_ = false;
  for (auto flight = flights_.rbegin(); flight != flights_.rend() && flight->ticket == 0;
       ++flight) {
    flight->ticket = ticket;
  }
}

void Partition::persisted(std::uint64_t ticket, Now now) {
  while (!flights_.empty() && flights_.front().ticket != 0 && flights_.front().ticket <= ticket) {
    auto flight = std::move(flights_.front());
    flights_.pop_front();
    if (flight.raft_ticket != 0) {
      raft_->step(raft::Persisted{flight.raft_ticket}, log_now(now));
    }
    // What was said in a term that has been left is late: a newer leader may have changed since
    // what the disk holds. As if the network had lost it.
    std::copy_if(std::make_move_iterator(flight.messages.begin()),
                 std::make_move_iterator(flight.messages.end()),
                 std::back_inserter(persisted_sends_),
                 [this](const raft::Message& message) { return message.term >= raft_->term(); });
    if (flight.checkpoint) {
      durable_applied_ = std::max(durable_applied_, *flight.checkpoint);
      checkpointing_ = false;
      integrity_.on_checkpoint_written(*flight.checkpoint);
    }
    if (flight.repair) {
      integrity_.on_repair_written();
    }
    if (flight.compacted) {
      raft_->step(*flight.compacted);
    }
  }
}

void Partition::tick(Now now) {
  if (now.mono >= gather_until_) {
    awaited_ = 0;
    gather_until_ = Instant::max();
  }
  raft_->tick(log_now(now));
}

// Rows expire by log time, so when a deadline is due somebody must move log time on: the leader
// does.
void Partition::expire_rows(Now now) {
  const auto deadline = machine_->next_deadline();
  if (deadline && *deadline <= clock_.at(now.mono) && raft_->role() == raft::Role::kLeader &&
      raft_->commit() == raft_->last_index() && to_apply_.empty() && !integrity_.quarantined()) {
    raft_->propose(EntryType::kEmpty, share({}), NodeId(), log_now(now));
  }
}

ReplyWriter& Partition::before(ClientId client, std::uint64_t seq) {
  if (client != outbox_.client()) {
    return no_reply_;
  }
  missed_.clear();
  const auto conn = outbox_.owner(seq);
  outbox_.applied(seq, missed_);
  for (const auto waiting : missed_) {
    host_.write_missed(waiting);
  }
  applying_ = conn;
  return conn ? host_.before_write(*this, conn) : no_reply_;
}

void Partition::after(ClientId client, std::uint64_t seq, Version version) {
  if (client == outbox_.client() && applying_) {
    host_.after_write(*this, applying_, seq, version);
  }
}

void Partition::refused(ClientId client, std::uint64_t) {
  resend_ = resend_ || client == outbox_.client();
}

}  // namespace kvorum::node
