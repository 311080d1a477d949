#include "node/replication/ordered/integrity/integrity.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "model/cluster/meta.h"
#include "node/base/output.h"

namespace kvorum::node {
namespace {

Bytes quarantine_record(PartitionId partition) {
  return fmt::format("quarantine/{}", partition.value());
}

}  // namespace

Integrity::Integrity(PartitionId partition, const Deps& deps)
    : partition_(partition),
      deps_(deps),
      proposer_(partition, deps.runtime, deps.disk, deps.choose_successor),
      tally_(deps.runtime.self()),
      scan_(partition),
      source_(partition) {}

Result<void> Integrity::open(const store::Store& store, Instant now) {
  const auto record = store.record(quarantine_record(partition_));
  if (!record) {
    return std::unexpected(record.error());
  }
  if (!*record) {
    return {};
  }
  Reader reader(**record);
  incoming_ = Generation(reader.fixed<std::uint64_t>());
  copy_ = Generation(reader.fixed<std::uint64_t>());
  if (!reader.done()) {
    return fail(ErrorCode::kCorrupt, "the quarantine record of partition {} is damaged",
                partition_.value());
  }
  if (incoming_) {
    quarantined_ = true;
    proposer_.step_down_at(now);
    alarm("this replica is still quarantined; its repair starts again");
  }
  return {};
}

void Integrity::save(store::Batch& batch) const {
  Bytes record;
  put_fixed(record, incoming_.value());
  put_fixed(record, copy_.value());
  batch.operations.emplace_back(store::PutRecord{quarantine_record(partition_), std::move(record)});
  batch.sync = true;
}

void Integrity::on_deleted(store::Batch& batch) {
  incoming_ = copy_ = Generation();
  save(batch);
}

void Integrity::alarm(ByteView text) {
  deps_.runtime.log(LogLevel::kError,
                    fmt::format("{}partition {}: {}", kAlarmPrefix, partition_.value(), text));
}

void Integrity::note(LogLevel level, ByteView text) {
  deps_.runtime.log(level, fmt::format("partition {}: {}", partition_.value(), text));
}

void Integrity::fill_status(status::Partition& line) const {
  line.integrity = quarantined_   ? "quarantined"
                   : damaged_     ? "damaged"
                   : no_majority_ ? "no-majority"
                                  : "ok";
  line.alarm = has_alarm();
  line.verified = tally_.verified().value();
  line.scans = scan_.passes();
  line.repairs = repairs_;
  if (copy_) {
    line.damaged_copy = copy_.value();
  }
}

ReplicaHealth Integrity::health() const {
  if (quarantined_) {
    const bool can_resume = !target_ || target_->holds_all_entries();
    return can_resume ? ReplicaHealth::kQuarantined : ReplicaHealth::kAbandoned;
  }
  return damaged_          ? ReplicaHealth::kDamaged
         : tally_.chosen() ? ReplicaHealth::kChosen
         : no_majority_    ? ReplicaHealth::kDisputed
                           : ReplicaHealth::kSound;
}

void Integrity::continue_from(NodeId source, const std::vector<NodeId>& replicas, Index log_end) {
  request_at_ = Instant::min();
  if (source != deps_.runtime.self()) {
    witness_ = source;
    if (target_ && !switching_) {  // a lost node's checkpoint may have entries that are lost
      target_->restart(source);
    }
  } else if (health() != ReplicaHealth::kAbandoned) {
    tally_.reset();
    tally_.choose(replicas, log_end);
    note(LogLevel::kWarn, "the recovery chose this replica; replicas that differ will copy it");
  }
}

Result<void> Integrity::keep_this_replica() {
  if (quarantined_) {
    return fail(ErrorCode::kRefused, "this replica is quarantined; choose another one");
  }
  if (damaged_) {
    return fail(ErrorCode::kRefused,
                "this replica's data does not match its digest; choose another one, or restart "
                "this node to reload the data from disk");
  }
  if (!unverified_ && !tally_.chosen()) {
    return fail(ErrorCode::kRefused,
                "the digest check of this partition is not waiting for a majority");
  }
  tally_.choose();
  request_at_ = Instant::min();
  note(LogLevel::kWarn, "the operator chose this replica; replicas that differ will copy it");
  return {};
}

Result<void> Integrity::discard_copy() {
  if (!copy_) {
    return fail(ErrorCode::kRefused, "this node keeps no damaged copy of that partition");
  }
  discard_ = true;
  return {};
}

void Integrity::drop_copy(store::Batch& batch) {
  discard_ = false;
  if (copy_) {
    batch.operations.emplace_back(store::DropGeneration{partition_, std::exchange(copy_, {})});
    note(LogLevel::kInfo, "deleted the damaged copy that the last repair kept");
  }
}

void Integrity::on_message(IntegrityMessage message, Instant now) {
  switch (message.type) {
    case IntegrityMessage::Type::kRequestCheck:
      proposer_.request();
      break;
    case IntegrityMessage::Type::kReport:
      tally_.reported(message.peer, message.index, message.digest, message.chosen);
      decide_at_ = now;
      break;
    case IntegrityMessage::Type::kRequestChunk:
      if (!quarantined_ && !damaged_) {
        source_.on_request(message, now, &deps_.runtime.windows());
        request_at_ = source_.needs_checkpoint() ? now : request_at_;
      }
      break;
    case IntegrityMessage::Type::kChunk:
      if (target_ && chunks_share_.bytes() < 2 * raft::TransferWindows::kMaxBytes) {
        chunks_share_.set(chunks_share_.bytes() + sizeof message + message.data.size());
        chunks_.push_back(std::move(message));
      }
      break;
  }
}

void Integrity::on_fetched(const kv::Machine& machine, const FetchDone& done) {
  if (!scan_.on_fetched(machine, done) && !switching_) {
    damaged_on_disk_ = damaged_on_disk_ || !damaged_;
    found_damage();
  }
}

// Damage alone does not quarantine a replica: there may be no better one. The replica stops
// reporting digests, so the next check outvotes it if the others have a majority.
void Integrity::found_damage() {
  if (!quarantined_ && !damaged_) {
    damaged_ = true;
    request_at_ = Instant::min();
    proposer_.step_down_at(Instant::min());
    source_.cancel_all();
    alarm("the background scan found data that does not match its digest");
  }
}

bool Integrity::on_applied(const Entry& entry, const kv::Machine& machine, Instant now) {
  if (entry.type != EntryType::kEmpty || *entry.payload != kCheckPayload) {
    return false;
  }
  effects_differ_ = false;
  checked_ = entry.index;
  checked_digest_ = machine.state_digest();
  decide_at_ = now;
  request_at_ = now + kCheckInterval;
  tally_.applied(checked_, damaged_ ? std::nullopt : std::optional(checked_digest_), now);
  for (const auto node : deps_.membership.nodes()) {
    if (node != deps_.runtime.self() && !damaged_) {
      outgoing_.push_back({.type = IntegrityMessage::Type::kReport,
                           .peer = node,
                           .index = checked_,
                           .digest = checked_digest_,
                           .chosen = tally_.chosen()});
    }
  }
  return source_.needs_checkpoint();
}

void Integrity::on_effects_differ(Index index) {
  if (!std::exchange(effects_differ_, true)) {
    request_at_ = Instant::min();
    alarm(
        fmt::format("the digest at entry {} differs from the one that its leader computed; "
                    "a digest check follows",
                    index.value()));
  }
}

void Integrity::on_checkpoint_written(Index index) {
  // While a recovery's source catches up, its checkpoints are too old for the replica that is
  // ahead.
  if (tally_.has_applied(index) && !tally_.precedes_choice(index)) {
    source_.on_checkpoint(index);
  }
}

void Integrity::on_snapshot_written(store::Batch& batch) {
  if (quarantined_) {
    if (target_ && switching_) {  // the snapshot drops what the repair was about to keep
      incoming_ = target_->record().generation;
      copy_ = Generation();
    }
    batch.operations.emplace_back(store::DropGeneration{partition_, std::exchange(incoming_, {})});
    save(batch);
    target_.reset();
  }
  switching_ = true;
}

void Integrity::on_state_replaced() {
  if (has_alarm()) {
    ++repairs_;
    note(LogLevel::kWarn, "this replica is repaired and serves requests");
  }
  quarantined_ = damaged_ = damaged_on_disk_ = no_majority_ = unverified_ = switching_ = false;
  proposer_.step_down_at(Instant::max());
  request_at_ = Instant::min();
  drop_chunks();
  tally_.reset();
}

bool Integrity::drain(const raft::Raft& raft, kv::Machine& machine, Output& out,
                      store::Batch& batch, Instant now) {
  if (raft.config().placement != 0) {
    voters_ = raft.config().voters;
  }
  bool outvoted = false;
  if (!quarantined_ && !switching_) {
    if (!scan_.run(machine, out.fetches, now)) {
      damaged_on_disk_ = false;  // a cold value can also differ because its checksum has changed
      found_damage();
    }
    outvoted = now >= decide_at_ && decide(raft, machine, batch, now);
    if (now >= request_at_) {
      request_check(raft, machine, now);
    }
    if (copy_ && (discard_ || deps_.disk.is_low())) {
      drop_copy(batch);
      save(batch);
    }
  }
  send(out, now);
  return outvoted;
}

void Integrity::send(Output& out, Instant now) {
  source_.drain(tally_, out.transfers, outgoing_, now);
  for (const auto& message : outgoing_) {
    out.queries.push_back(to_query(message, deps_.runtime.self(), partition_));
  }
  outgoing_.clear();
}

bool Integrity::decide(const raft::Raft& raft, const kv::Machine& machine, store::Batch& batch,
                       Instant now) {
  using Kind = DigestTally::Verdict::Kind;
  decide_at_ = now + DigestTally::kReportTimeout;
  auto verdict = tally_.decide(raft.config().voters, now);
  // Quarantined replicas report no digest. If all other voters are asking for a repair, as a
  // recovery can leave them, this replica is the only one that the operator could choose.
  const auto self = deps_.runtime.self();
  const auto awaits_repair = [&](NodeId node) { return node == self || source_.repairs(node); };
  if (verdict.kind == Kind::kUnverified &&
      std::ranges::all_of(raft.config().voters, awaits_repair)) {
    verdict = tally_.decide({self}, now);
  }
  unverified_ = verdict.kind != Kind::kNone;
  if (verdict.kind == Kind::kNoMajority && !std::exchange(no_majority_, true)) {
    alarm(
        fmt::format("replicas differ at index {} and no digest has a majority; start any node "
                    "that is down, or run KV.REPAIR KEEP {} on the node whose data is right",
                    verdict.index.value(), partition_.value()));
  } else if (verdict.kind == Kind::kNone && std::exchange(no_majority_, false)) {
    note(LogLevel::kWarn, "this replica passes the digest check again");
  }
  if (verdict.kind != Kind::kOutvoted) {
    return false;
  }
  alarm(
      fmt::format("this replica differs from the verified state at index {}; it is quarantined "
                  "until it is repaired",
                  verdict.index.value()));
  quarantined_ = true;
  witness_ = verdict.witness;
  proposer_.step_down_at(now);
  source_.cancel_all();
  incoming_ = machine.generation().next();  // stays unused, because nothing is applied from now on
  drop_copy(batch);
  save(batch);
  return true;
}

// Covers what the leader cannot see: a restart, lost reports, or a change without a log entry.
void Integrity::request_check(const raft::Raft& raft, const kv::Machine& machine, Instant now) {
  if (!raft.leader()) {
    return;
  }
  request_at_ = now + kCheckInterval;
  const bool needed = !checked_ || effects_differ_ || tally_.verified() != checked_ || damaged_ ||
                      tally_.chosen() || source_.needs_checkpoint() ||
                      (machine.applied() == checked_ && machine.state_digest() != checked_digest_);
  if (needed && raft.leader() == deps_.runtime.self()) {
    proposer_.request();
  } else if (needed) {
    outgoing_.push_back({.type = IntegrityMessage::Type::kRequestCheck, .peer = raft.leader()});
  }
}

void Integrity::start_repair(const kv::Machine& machine, Instant now) {
  // After a recovery, this replica may be the only voter.
  auto sources = voters_.size() > 1 ? voters_ : deps_.membership.nodes();
  std::erase(sources, deps_.runtime.self());
  std::rotate(sources.begin(), std::ranges::find(sources, witness_), sources.end());
  // Transfer ids must differ from those of earlier repairs and earlier runs of this node.
  Prng ids(deps_.runtime.options().seed +
           static_cast<std::uint64_t>(now.time_since_epoch().count()));
  target_.emplace(RepairTarget::Setup{partition_, incoming_, machine.applied(), std::move(sources),
                                      ids.next()});
}

void Integrity::end_quarantine(std::deque<Entry>& committed, store::Batch& batch) {
  if (target_) {
    const auto held = target_->take().backlog;
    committed.insert(committed.begin(), held.begin(), held.end());
    target_.reset();
  }
  batch.operations.emplace_back(store::DropGeneration{partition_, std::exchange(incoming_, {})});
  save(batch);
  quarantined_ = false;
  drop_chunks();
  proposer_.step_down_at(Instant::max());
  note(LogLevel::kWarn, "this replica serves requests again without a repair");
}

void Integrity::write_chunks(store::Batch& batch, Instant now) {
  for (std::size_t bytes = 0; !chunks_.empty() && bytes < kTransferChunkBytes;
       chunks_.pop_front()) {
    const auto& chunk = chunks_.front();
    chunks_share_.set(chunks_share_.bytes() - sizeof chunk - chunk.data.size());
    if (!deps_.disk.reserve(chunk.data.size())) {
      continue;
    }
    if (const auto loaded = target_->on_chunk(chunk, batch, now); !loaded) {
      note(LogLevel::kError, fmt::format("rejected the checkpoint of node {}: {}",
                                         chunk.peer.value(), loaded.error().detail));
    }
    bytes += chunk.data.size();
    writing_ = true;
  }
}

void Integrity::drop_chunks() {
  chunks_.clear();
  chunks_share_.set(0);
}

bool Integrity::repair(const kv::Machine& machine, bool has_checkpoint,
                       std::deque<Entry>& committed, Output& out, store::Batch& batch,
                       Instant now) {
  if (tally_.chosen() && !switching_ && health() == ReplicaHealth::kQuarantined) {
    end_quarantine(committed, batch);
  }
  if (quarantined_ && !switching_ && !target_) {
    start_repair(machine, now);
  }
  if (!target_) {
    return false;
  }
  for (; !committed.empty(); committed.pop_front()) {
    target_->hold(std::move(committed.front()));
  }
  if (writing_ || switching_) {  // one write at a time, so a slow disk slows the transfer
    return false;
  }
  write_chunks(batch, now);
  if (const auto request = target_->next_request(now)) {
    out.queries.push_back(to_query(*request, deps_.runtime.self(), partition_));
  }
  // One atomic write switches the state and ends the quarantine.
  if (target_->is_ready() && (!has_checkpoint || KVORUM_MUTANT(kRepairBesideCheckpoint))) {
    note(LogLevel::kInfo,
         fmt::format("copied the checkpoint at index {} from node {}",
                     target_->record().applied.value(), target_->source().value()));
    batch.operations.emplace_back(
        store::PutPartition{partition_, kv::Machine::encode(target_->record())});
    incoming_ = Generation();
    copy_ = machine.stored_generation();
    save(batch);
    writing_ = switching_ = true;
  }
  return writing_;
}

std::optional<RepairTarget::Repaired> Integrity::take_repaired() {
  if (!target_ || !switching_ || writing_) {
    return std::nullopt;
  }
  auto repaired = target_->take();
  target_.reset();
  return repaired;
}

}  // namespace kvorum::node
