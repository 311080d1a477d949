#include "dynamo/core.h"

#include <algorithm>
#include <boost/container/static_vector.hpp>
#include <utility>

#include "base/checksum.h"
#include "dynamo/impl.h"

namespace kvorum::dynamo {

void Output::clear() {
  ticket = 0;
  must_sync = false;
  rows.clear();
  cuts.clear();
  frontiers.clear();
  bounds.reset();
  send_now.clear();
  send_after_persist.clear();
  results.clear();
  log.clear();
  wake_at = Instant::max();
}

Core::Core(const Options& options, const Bounds& bounds, Now now)
    : impl_(std::make_unique<Impl>(options, bounds, now)) {}
Core::~Core() = default;

void Core::configure(const PartitionConfig& config, Now now) { impl_->at(now).configure(config); }
void Core::remove(PartitionId partition) { impl_->remove(partition); }
void Core::discard_tables_of(std::unique_ptr<Core> old) {
  for (auto& table : old->impl_->self.discarded) {
    impl_->self.discarded.push_back(std::move(table));
  }
  for (auto& [id, partition] : old->impl_->partitions) {
    impl_->self.discard(std::move(partition.table));
  }
}
bool Core::load_row(PartitionId partition, ByteView key, ByteView value, bool on_disk, bool cold) {
  return impl_->load_row(partition, key, value, on_disk, cold);
}
bool Core::load_cut(const CutWrite& cut) { return impl_->load_cut(cut); }
void Core::load_frontier(const StoredFrontier& stored) { impl_->self.frontiers.load(stored); }
void Core::attend(bool ever) { impl_->attend(ever); }
void Core::retire(std::vector<NodeId> nodes) { impl_->self.retired = std::move(nodes); }

void Core::set_registered(std::vector<ReplicaId> replicas) {
  impl_->self.registered = std::move(replicas);
}
void Core::peer(NodeId node, bool up, Incarnation incarnation, Now now) {
  impl_->at(now).peer(node, up, incarnation);
}
void Core::set_disk_state(DiskState state) {
  impl_->self.disk_state = state;
  if (state == DiskState::kStalled) {
    impl_->writes.refuse_waiting();
  }
}

void Core::set_ranking(PeerRanking ranking) { impl_->self.ranking = std::move(ranking); }
void Core::set_move_slowdown(int factor) { impl_->rounds.set_move_slowdown(factor); }
void Core::moving(NodeId peer, Instant since, Now now) {
  const auto sent_after = since - kMaxLinkQueueTime;
  impl_->at(now).rounds.moving(peer, sent_after);
  impl_->hints.moving(peer, sent_after);
}
void Core::set_clock_error(std::int64_t error_ms) { impl_->self.clock.set_error(error_ms); }
void Core::set_clock_source(ClockSource source, Now now) {
  const auto before = std::exchange(impl_->self.clock_source, source);
  if (before == source) {
    return;
  }
  Impl& all = impl_->at(now);
  if (before == ClockSource::kOwn) {
    all.self.clock.on_cluster_time();
  }
  for (auto& [id, partition] : all.partitions) {
    partition.cover.begin_history_if_lost();
  }
  all.writes.stamp_waiting();
}
void Core::write(WriteRequest&& request, Now now) {
  impl_->at(now).writes.write(std::move(request));
}
const Result* Core::write_in_group(const WriteRequest& request, Now now) {
  return impl_->at(now).writes.write_in_group(request);
}
void Core::read(const ReadRequest& request, Now now) { impl_->at(now).reads.read(request); }
const Row* Core::read_here(PartitionId partition, ByteView key, bool values, const Context* since) {
  return impl_->reads.read_here(partition, key, values, since);
}
const Result* Core::query_here(const ReadRequest& request, Now now) {
  return impl_->at(now).reads.query_here(request);
}
void Core::fetch(std::span<const Wanted> rows) const {
  boost::container::static_vector<std::pair<const Table*, std::uint64_t>, Table::kFetch> places;
  for (const Wanted& row : rows.first(std::min(rows.size(), Table::kFetch))) {
    if (const Partition* partition = impl_->partitions.find(row.partition)) {
      places.emplace_back(&partition->table, Table::hash_of(row.key));
    }
  }
  for (const auto step : Table::kSteps) {
    for (const auto& [table, hash] : places) {
      table->fetch(step, hash);
    }
  }
}
bool Core::writes_wait() const { return impl_->writes.wait(); }
bool Core::has_unstored_writes(Instant begun_by) const {
  const Instant deadline = begun_by + impl_->self.options.request_timeout;
  return impl_->writes.has_unstored(deadline) || impl_->reads.holds_write(deadline);
}
HybridTime Core::clock() const { return impl_->self.clock.latest(); }
TimeRange Core::time() const { return impl_->self.clock.range(); }
void Core::note_read(const Row& row, bool causal, WallMs now, Token& token) {
  if (const auto counter = impl_->self.expose(row.context); counter != 0) {
    token.seen.add({impl_->self.id, counter});
  }
  impl_->partitions.note_read(row, causal, now, token);
}
void Core::note_own_writes(Token& token) const {
  token.seen.add({impl_->self.id, impl_->self.clock.counter()});
  token.stamp = std::max(token.stamp, clock());
}
void Core::hold_effect(PartitionId partition, ByteView key) {
  impl_->self.effects.add(partition, key);
}
bool Core::may_hold_effects() const {
  return impl_->self.disk_state == DiskState::kWorking && !impl_->self.effects.is_overdue();
}
void Core::step(Message message, Now now) {
  Impl& all = impl_->at(now);
  if (message.to == all.self.id.node && message.from != message.to) {
    all.take(message);
  }
}
void Core::persisted(std::uint64_t ticket, Now now) { impl_->at(now).persisted(ticket); }
void Core::tick(Now now) {
  Impl& all = impl_->at(now);
  all.writes.stamp_waiting();
  all.expire();
  for (auto& [partition, key] : all.partitions.scan()) {
    all.writes.collect_garbage(partition, std::move(key));
  }
  all.rounds.run();
  if (auto& records = all.self.records; records.views().has_work()) {
    const auto [id, key] = records.views().take_next();
    if (Partition* partition = all.partitions.find(id)) {
      records.update_view(*partition, key);
    }
  }
  if (auto& tables = all.self.discarded; !tables.empty() && tables.front().release(kReleasedRows)) {
    tables.pop_front();
  }
}
void Core::begin_stop() { impl_->self.stopping = true; }
bool Core::has_requests() const {
  return !impl_->writes.is_idle() || impl_->reads.open() + impl_->queries.open() > 0 ||
         !impl_->self.results.empty();
}
void Core::flush() {
  begin_stop();
  impl_->writes.refuse_waiting();
  impl_->self.frontiers.unconfirmed().expose_all();
  impl_->self.flushing = impl_->self.flushed = true;
}
void Core::write_changes(PartitionId partition) {
  if (Partition* found = impl_->partitions.find(partition);
      found != nullptr && found->table.changed() > 0) {
    found->write_now();
  }
}
void Core::drain(Output& out, Now now) { impl_->at(now).drain(out); }

std::size_t Core::memory_bytes() const { return impl_->self.table_bytes; }
std::size_t Core::hint_and_conflict_bytes() const {
  return impl_->hints.memory_bytes() + impl_->self.ledger.memory_bytes();
}
std::size_t Core::parked_bytes() const {
  return impl_->self.parked_bytes + impl_->writes.deferred_bytes() + impl_->gaps.held_bytes();
}
std::size_t Core::key_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [id, partition] : impl_->partitions.all()) {
    bytes += partition.table.key_bytes();
  }
  return bytes;
}
void Core::on_disk(PartitionId id, const KeyPrint& row) {
  if (Partition* partition = impl_->partitions.find(id)) {
    partition->table.on_disk(row);
    partition->ready.evictable.add();
  }
}
std::vector<PartitionId> Core::evict(std::size_t rows) {
  std::vector<PartitionId> unfinished;
  impl_->partitions.visit(impl_->self.schedule.evictable, [&](Partition& partition) {
    const bool more = partition.fetches.may_evict() && partition.table.evict(rows);
    if (more) {
      unfinished.push_back(partition.config.id);
    }
    return more;
  });
  return unfinished;
}
bool Core::fetch_values(PartitionId id, ByteView key) {
  Partition* partition = impl_->partitions.find(id);
  return partition == nullptr || !partition->fetches.add_if_cold(key);
}
std::vector<Missing> Core::take_missing(const AdmitFetch& admit) {
  return impl_->take_missing(admit);
}
bool Core::restore(const Missing& missing, const std::vector<std::optional<Bytes>>& rows, Now now) {
  return impl_->at(now).restore(missing, rows);
}

bool Core::holds(PartitionId partition) const { return table(partition) != nullptr; }
bool Core::has_data(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return found != nullptr && found->mine && has_node(found->owners.readable(), impl_->self.id.node);
}
bool Core::coordinates(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return found != nullptr && found->coordinates;
}
std::uint64_t Core::copied(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return found != nullptr ? found->move.copied_on_disk() : 0;
}
bool Core::is_reconciled(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return found == nullptr || !found->mine ||
         found->reconciliation.completed_on_disk() == found->config.reconciliation.id;
}
bool Core::refilled(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return found != nullptr && !found->is_refilling();
}
Context Core::implied_context(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return found != nullptr && found->merges() ? found->stable.cut() : Context();
}
Context Core::stable_cut(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return found != nullptr ? found->stable.cut() : Context();
}
Context Core::cover(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return found != nullptr && found->mine ? found->cover.all() : Context();
}
std::optional<std::uint64_t> Core::epoch(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  if (found == nullptr || found->config.phase != MovePhase::kStable) {
    return std::nullopt;
  }
  const Self& self = impl_->self;
  Bytes state;
  put_varint(state, found->config.generation.value());
  put_varint(state, found->config.placement);
  for (const NodeId node : found->config.replicas) {
    const auto incarnation = node == self.id.node
                                 ? self.id.incarnation
                                 : self.peers.incarnation(node).value_or(Incarnation());
    put_fixed(state, incarnation.value());
  }
  return checksum(state);
}
std::uint64_t Core::cover_of(PartitionId partition, ReplicaId origin) const {
  const Partition* found = impl_->partitions.find(partition);
  return found != nullptr && found->mine ? found->cover.of(origin) : 0;
}
std::uint64_t Core::last_counter(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return std::max(impl_->self.clock.earlier(), found != nullptr ? found->last_counter : 0);
}
PartitionId Core::last_written() const { return impl_->self.last_written; }
const Table* Core::table(PartitionId partition) const {
  const Partition* found = impl_->partitions.find(partition);
  return found != nullptr && found->mine ? &found->table : nullptr;
}
Table* Core::table(PartitionId partition) {
  Partition* found = impl_->partitions.find(partition);
  return found != nullptr && found->mine ? &found->table : nullptr;
}
void Core::each(PartitionId partition,
                const std::function<bool(ByteView key, const Row& row)>& visit) const {
  if (const Table* rows = table(partition)) {
    bool more = true;
    for (std::uint32_t number = 0; more && number < kLeaves; ++number) {
      rows->each({Table::kDepth, number},
                 [&](const std::string& key, const Row& row) { return more = visit(key, row); });
    }
  }
}
const std::deque<Loss>& Core::ledger() const { return impl_->self.ledger.entries(); }
std::size_t Core::partitions() const { return impl_->partitions.all().size(); }
Stats Core::stats() const {
  Stats stats = impl_->self.stats;
  stats.hints = impl_->hints.size();
  stats.clock_rewinds = impl_->self.clock.rewinds();
  for (const auto& [node, peer] : impl_->self.peers.all()) {
    stats.peers_up += peer.up ? 1 : 0;
  }
  for (const auto& [id, partition] : impl_->partitions.all()) {
    stats.rows += partition.table.rows();
    stats.tombstones += partition.table.tombstones();
    stats.refilling += partition.mine && partition.is_refilling() ? 1 : 0;
    stats.cold += partition.table.cold();
  }
  return stats;
}

}  // namespace kvorum::dynamo
