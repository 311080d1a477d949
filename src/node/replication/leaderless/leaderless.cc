#include "node/replication/leaderless/leaderless.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/check.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "base/prng.h"
#include "commands/commands.h"
#include "model/keyspaces/partitions.h"
#include "node/base/output.h"
#include "node/replication/leaderless/stored_records.h"

namespace kvorum::node {
namespace {

// Half of the time that the server allows for a shutdown. The rest is for the last sync.
constexpr Duration kStopTimeout = 1s;

dynamo::Options core_options(const Options& from, ReplicaId self, ClientId life) {
  dynamo::Options options;
  options.self = self;
  options.seed = from.seed ^ life.value();
  options.request_timeout = from.request_timeout;
  options.max_clock_skew_ms = from.max_clock_skew_ms;
  options.sync_interval = from.sync_interval;
  options.sync_idle_interval = from.sync_idle_interval;
  options.hint_life = from.hint_life;
  options.hint_bytes = hint_limit(from.memory_budget);
  options.ledger_bytes = conflict_list_limit(from.memory_budget);
  options.large_record_bytes = from.large_record_bytes;
  return options;
}

}  // namespace

bool has_transition(const KeyspaceTable& table) {
  return std::ranges::any_of(table.keyspaces,
                             [](const Keyspace& one) { return one.transition.has_value(); });
}

Leaderless::Leaderless(const Options& options, const Membership& membership, ClientId life)
    : options_(options),
      membership_(membership),
      record_{{options.self, Incarnation(life.value())}},
      journal_(options.journal_bytes) {}

void Leaderless::create_core(ClientId life, bool starts_over, Now now) {
  auto options = core_options(options_, record_.self, life);
  options.is_new_incarnation = starts_over || !record_.in_order;
  options.starts_empty = record_.first_life || starts_over;
  options.interpreter = &interpreter_;
  core_ = std::make_unique<dynamo::Core>(options, record_.bounds, now);
  core_->set_clock_source(dynamo::ClockSource::kOwn, now);
}

Result<void> Leaderless::open(const store::Store& store, Now now) {
  const ClientId life(record_.self.incarnation.value());
  if (const auto read = record_.read(store, options_.boot); !read) {
    return std::unexpected(read.error());
  }
  auto table = read_keyspaces(store);
  if (!table) {
    return std::unexpected(table.error());
  }
  record_.first_life = record_.first_life || table->version == 0;  // no earlier one had a partition
  create_core(life, false, now);
  const auto frontiers = read_frontiers(store);
  if (!frontiers) {
    return std::unexpected(frontiers.error());
  }
  for (const auto& stored : *frontiers) {
    core_->load_frontier(stored);
  }
  if (table->version == 0) {
    return {};
  }
  table_ = std::move(*table);
  table_dirty_ = has_transition(table_);  // the last run may have ended before the sync
  for (const auto& keyspace : table_.keyspaces) {
    if (keyspace.leaderless()) {
      configure(keyspace, now);
      if (const auto loaded = load_rows(store, keyspace); !loaded) {
        return loaded;
      }
    }
  }
  if (record_.in_order) {
    core_->attend(false);  // what that life knew of is here
  }
  return {};
}

Result<void> Leaderless::load_rows(const store::Store& store, const Keyspace& keyspace) {
  for (const auto id : partitions_of(keyspace)) {
    const auto loaded = journal_.open(
        store, id, keyspace.generation,
        [&](ByteView key, ByteView row, bool on_disk) {
          const bool full =
              options_.memory_budget > 0 && core_->memory_bytes() >= options_.memory_budget;
          return core_->load_row(id, key, row, on_disk, full);
        },
        core_->table(id));
    if (!loaded) {
      return loaded;
    }
    auto cut = read_cut(store, id);
    if (!cut) {
      return std::unexpected(cut.error());
    }
    if (!*cut) {
      continue;
    }
    (*cut)->refilled = (*cut)->refilled && record_.in_order;
    if (!core_->load_cut(**cut)) {
      return fail(ErrorCode::kCorrupt, "the stable cut of partition {} is damaged", id.value());
    }
  }
  return {};
}

void Leaderless::configure(const Keyspace& keyspace, Now now) {
  dynamo::PartitionConfig config;
  config.generation = keyspace.generation;
  config.conflict = keyspace.conflict;
  config.fsync = keyspace.current_flush_ms() == 0;
  config.interval = keyspace.current_flush_ms() * 1ms;
  config.w = keyspace.current_w();
  config.causal = keyspace.causal;
  const auto& placement = keyspace.placement;
  config.everywhere = keyspace.n == membership_.nodes().size() && !placement.is_moving();
  config.fenced = fenced_;
  config.placement = placement.number;
  config.phase = placement.phase;
  config.complete = placement.complete;
  config.skipped = placement.skipped;
  if (const auto found = reconciliations_.find(keyspace.first_partition);
      found != reconciliations_.end()) {
    config.reconciliation = found->second;
  }
  core_->retire(table_.members.removed);
  for (const auto id : partitions_of(keyspace)) {
    config.id = id;
    config.replicas = keyspace.replicas(id, membership_.founders());
    config.former = placement.former_in(keyspace.ordinal(id));
    if (placement.is_moving()) {
      config.others = placement.others[id.value() - keyspace.first_partition.value()];
    }
    const bool held = core_->holds(id);
    core_->configure(config, now);
    if (held && !core_->holds(id)) {
      dropped_.push_back({id, keyspace.generation, false, true});
    } else if (!held && core_->holds(id) && core_->table(id)->rows() == 0 &&
               journal_.has_data(id)) {
      dropped_.push_back({id, keyspace.generation});  // the disk must be as empty as the new table
    }
  }
}

void Leaderless::configure(const KeyspaceTable& table, Now now) {
  const auto old = std::exchange(table_, table);
  table_dirty_ = true;
  for (const auto& keyspace : old.keyspaces) {
    const auto* now_there = table_.find(keyspace.id);
    if (now_there == nullptr || !now_there->transition) {
      reconciliations_.erase(keyspace.first_partition);
    }
    if (!keyspace.leaderless() ||
        (now_there != nullptr && now_there->generation == keyspace.generation)) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      dropped_.push_back({id, keyspace.generation, now_there == nullptr});
      if (now_there == nullptr) {
        core_->remove(id);
      }
    }
  }
  for (const auto& keyspace : table_.keyspaces) {
    const auto* before = old.find(keyspace.id);
    if (keyspace.leaderless() && (before == nullptr || *before != keyspace ||
                                  old.members.version != table_.members.version)) {
      configure(keyspace, now);
    }
    if (keyspace.placement.number != (before == nullptr ? 0 : before->placement.number)) {
      placed_in_ = table_.version;
    }
    if (keyspace.generation != (before == nullptr ? Generation(1) : before->generation)) {
      flushed_in_ = table_.version;
    }
  }
}

void Leaderless::reconcile(const Keyspace& keyspace, dynamo::Reconciliation reconciliation,
                           Now now) {
  auto& current = reconciliations_[keyspace.first_partition];
  if (current.id != reconciliation.id) {
    current = std::move(reconciliation);
    configure(keyspace, now);
  }
}

void Leaderless::step(dynamo::Message message, Now now) {
  if (HeldMessages::may_wait(message) && (!held_.empty() || is_disk_behind())) {
    return held_.add(std::move(message), now.mono);
  }
  deliver(std::move(message), now);
}

// What arrives after the last write to disk must not be acknowledged any more. The core refuses
// forwarded writes by then, so that their senders need not wait for a timeout.
void Leaderless::deliver(dynamo::Message message, Now now) {
  const ReplicaId sender{message.from, message.incarnation};
  if ((now.mono < serves_until_ || message.type == dynamo::MessageType::kWrite) && !paused_ &&
      std::find(fenced_.begin(), fenced_.end(), sender) == fenced_.end()) {
    core_->step(std::move(message), now);
  }
}

// While stopping, the last results may start further requests of their connections. So the flush
// waits for the next call.
void Leaderless::drain_core(std::vector<std::pair<ConnId, std::uint64_t>>& done, Now now) {
  const bool flushes =
      stopping_ && !flushed_ &&
      (!core_->has_requests() || now.mono >= serves_until_ || KVORUM_MUTANT(kStopAtOnce));
  if (flushes) {
    stop_at_once();
  }
  core_->drain(turn_, now);
  if (flushed_) {
    turn_.results.clear();  // their requests have failed already
  }
  requests_.collect(turn_.results, done);
  if (flushes) {
    flushed_ = true;
    turn_.results.clear();
    requests_.fail_all(kStoppedText);
    requests_.collect(turn_.results, done);
  } else if (stopping_ && !flushed_) {
    turn_.wake_at = std::min(turn_.wake_at, core_->has_requests() ? serves_until_ : now.mono);
  }
}

void Leaderless::drain(Output& out, store::Batch& batch,
                       std::vector<std::pair<ConnId, std::uint64_t>>& done, Now now) {
  while (!held_.empty() && !is_disk_behind()) {
    if (auto message = held_.take(now.mono)) {
      deliver(std::move(*message), now);
    }
  }
  turn_.clear();
  prepare_hurry();
  drain_core(done, now);
  for (auto& line : turn_.log) {
    out.log.push_back({LogLevel::kWarn, std::move(line)});
  }
  const auto append = [&out](std::vector<dynamo::Message>& messages) {
    out.leaderless.insert(out.leaderless.end(), std::make_move_iterator(messages.begin()),
                          std::make_move_iterator(messages.end()));
    messages.clear();
  };
  if (paused_) {
    persisted_sends_.clear();
    turn_.send_now.clear();
  }
  append(persisted_sends_);
  append(turn_.send_now);
  write(batch);
}

void Leaderless::write(store::Batch& batch) {
  auto& operations = batch.operations;
  const bool syncs_table =
      table_dirty_ && (!has_stored_placements() || !has_stored_flushes() || has_transition(table_));
  if (std::exchange(table_dirty_, false)) {
    operations.push_back(put_keyspaces(table_));
  }
  for (const auto& [partition, generation, whole, moved] : std::exchange(dropped_, {})) {
    if (whole) {
      journal_.drop(partition, batch);
    } else {
      journal_.drop_rows(partition, generation, batch);
    }
    if (moved) {
      operations.push_back(forget_cut(partition));
    }
  }
  const bool fresh = write_start(batch);
  const bool last = flushed_ && !stopped_ && turn_.must_sync;
  if (turn_.bounds || last || std::exchange(record_due_, false)) {
    record_.bounds = turn_.bounds.value_or(record_.bounds);
    put_record(batch);
  }
  for (const auto& stored : turn_.frontiers) {
    operations.push_back(put_frontier(stored));
  }
  for (auto& write : turn_.rows) {
    auto* table = core_->table(write.partition);
    journal_.write(std::move(write), table, batch);
  }
  hurry(batch);
  journal_.write_digests([this](PartitionId id) { return core_->table(id); }, batch);
  auto put = journal_.take_put();
  if (options_.memory_budget == 0) {
    put.clear();
  }
  for (const auto& cut : turn_.cuts) {
    operations.push_back(put_cut(cut));
  }
  batch.sync = batch.sync || turn_.must_sync || syncs_table;
  const bool waits =
      turn_.ticket != 0 || !turn_.send_after_persist.empty() || last || fresh || syncs_table;
  constexpr std::size_t kTrackedBytes = std::size_t{1} << 20;  // fewer are not worth a ticket
  const auto bytes = journal_.take_bytes(kTrackedBytes);
  if (!waits && put.empty() && bytes == 0) {
    return;
  }
  if (!pending_) {
    pending_.emplace();
  }
  pending_->core_ticket = turn_.ticket == 0 ? pending_->core_ticket : turn_.ticket;
  for (const auto& [partition, row] : put) {
    if (KVORUM_MUTANT(kEvictUnwritten)) {
      core_->on_disk(partition, row);
    }
    pending_->put.emplace_back(partition, row);
  }
  pending_->table = syncs_table ? table_.version : pending_->table;
  pending_->bytes += bytes;
  unwritten_bytes_ += bytes;
  pending_->last = pending_->last || last;
  pending_->fresh = pending_->fresh || fresh;
  std::move(turn_.send_after_persist.begin(), turn_.send_after_persist.end(),
            std::back_inserter(pending_->messages));
}

void Leaderless::ticketed(std::uint64_t ticket) {
  CHECK(pending_.has_value(), "nothing waits for this write");
  CHECK(flights_.empty() || flights_.back().ticket <= ticket, "disk tickets must not decrease");
  pending_->ticket = ticket;
  flights_.push_back(std::move(*pending_));
  pending_.reset();
}

void Leaderless::persisted(std::uint64_t ticket, Now now) {
  while (!flights_.empty() && flights_.front().ticket <= ticket) {
    auto flight = std::move(flights_.front());
    flights_.pop_front();
    unwritten_bytes_ -= flight.bytes;
    if (flight.core_ticket != 0) {
      core_->persisted(flight.core_ticket, now);
    }
    std::move(flight.messages.begin(), flight.messages.end(), std::back_inserter(persisted_sends_));
    for (const auto& [partition, row] : flight.put) {
      core_->on_disk(partition, row);
    }
    synced_table_ = std::max(synced_table_, flight.table);
    stopped_ = stopped_ || flight.last;
    dropping_ = dropping_ && !flight.fresh;
  }
}

void Leaderless::each_partition(const std::function<void(PartitionId partition)>& visit) const {
  for (const auto& keyspace : table_.keyspaces) {
    if (keyspace.leaderless()) {
      const auto partitions = partitions_of(keyspace);
      std::for_each(partitions.begin(), partitions.end(), visit);
    }
  }
}

void Leaderless::heard(Now now) {
  paused_ = false;
  record_.heard_at = now.wall;
  if (now.mono >= record_at_) {
    record_due_ = true;
    record_at_ = now.mono + options_.fence_after / 32;
  }
}

void Leaderless::fence(std::vector<ReplicaId> fenced, Now now) {
  if (fenced == fenced_) {
    return;
  }
  fenced_ = std::move(fenced);
  for (const auto& keyspace : table_.keyspaces) {
    if (keyspace.leaderless()) {
      configure(keyspace, now);
    }
  }
}

void Leaderless::start_over(Incarnation fenced, Now now) {
  record_.started_over_from = fenced;
  requests_.fail_all("this replica was fenced and is being rebuilt");
  ++handshakes_;  // the new core knows no peer
  record_.self.incarnation = Incarnation(Prng(record_.self.incarnation.value()).next() | 1);
  auto old = std::move(core_);
  create_core(ClientId(record_.self.incarnation.value()), true, now);
  core_->discard_tables_of(std::move(old));
  for (const auto& keyspace : table_.keyspaces) {
    if (!keyspace.leaderless()) {
      continue;
    }
    configure(keyspace, now);
    for (const auto id : partitions_of(keyspace)) {
      dropped_.push_back({id, keyspace.generation, false});
    }
  }
  // What the old core waits for comes to nothing.
  for (auto& flight : flights_) {
    flight.core_ticket = 0;
    flight.messages.clear();
    flight.put.clear();
  }
  unwritten_bytes_ -= pending_ ? pending_->bytes : 0;
  pending_.reset();
  persisted_sends_.clear();
  start_dirty_ = dropping_ = table_dirty_ = true;
}

// The rows are dropped by the same batch.
bool Leaderless::write_start(store::Batch& batch) {
  if (!std::exchange(start_dirty_, false)) {
    return false;
  }
  put_record(batch);
  each_partition([&batch](PartitionId id) { batch.operations.push_back(forget_cut(id)); });
  batch.sync = true;
  return true;
}

void Leaderless::stop(Now now) {
  if (!stopping_) {
    stopping_ = true;
    serves_until_ = now.mono + kStopTimeout;
    requests_.refuse_writes();
    core_->begin_stop();
  }
}

void Leaderless::stop_at_once() {
  if (!flushed_) {
    stopping_ = true;
    serves_until_ = Instant::min();
    requests_.refuse_writes();
    requests_.refuse_reads();
    core_->flush();
  }
}

}  // namespace kvorum::node
