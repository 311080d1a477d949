#include "dynamo/impl.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/mutant.h"
#include "dynamo/records/each_row.h"

namespace kvorum::dynamo {
namespace {

void keep_former_covers(const Self& self, Partition& partition, const std::vector<NodeId>& former) {
  for (const NodeId node : former) {
    const auto incarnation = self.peers.incarnation(node);
    if (incarnation && partition.mine && partition.has_replica(node)) {
      partition.cover.keep({node, *incarnation});  // its chain ends with the move
    }
  }
}

}  // namespace

Core::Impl::Impl(const Options& options, const Bounds& bounds, Now now)
    : self(options, bounds, now) {}

void Core::Impl::configure(const PartitionConfig& config) {
  const auto [partition, added] = partitions.add(config.id);
  keep_former_covers(self, *partition, config.former);
  const auto before = std::exchange(partition->config, config);
  const auto owners = std::exchange(partition->owners, Owners(config));
  const bool was_mine = partition->mine;
  const bool fenced = partition->is_fenced(self.id);
  const bool mine = partition->has_replica(self.id.node) && !fenced;
  const bool moves = !added && before.placement != config.placement;
  const bool gains = moves && mine && !was_mine;
  const bool drops = before.generation != config.generation || (was_mine && !mine) || gains;
  std::vector<Reads::Light> lights;
  if (added || drops || moves) {
    lights = reads.take_lights(*partition);
  }
  if (added || drops) {
    const auto copied = was_mine && mine ? partition->move.copied() : 0;
    partition->reset();
    partition->move.load(copied);
    if (mine) {
      begin_replica(*partition, gains, was_mine);
    }
  }
  partition->ready.known_changed.add();
  partition->ready.actors_changed.add();
  partition->ready.evictable.add();
  if (fenced) {
    self.say(fmt::format("partition {}: this replica is fenced; it needs another incarnation",
                         config.id.value()));
  }
  partition->mine = mine;
  partition->coordinates = mine && has_node(config.replicas, self.id.node);
  if ((added || drops) && partition->move.claims_own()) {
    // All own dots so far are in our rows, as there are none, or as those are still to be loaded.
    partition->stable.add_known({self.id, self.clock.counter()});
  }
  rounds.pair_up(*partition);
  if (moves) {
    on_move(*partition, owners);
  }
  partition->actors.mark_gone();
  if (mine) {
    partition->cover.begin_history_if_lost();
    partition->refill.update();
    partition->move.update(0);
    partition->reconciliation.update();
    if (!added && before.fsync != config.fsync) {
      // Acks that are pending, or that follow for unchanged records, rely on this sync.
      partition->sync();
    }
    partition->scan.schedule(self.options.sync_idle_interval);
  }
  if ((drops && !KVORUM_MUTANT(kReadAcrossFlush)) || moves) {
    reads.begin_anew(config.id);
  }
  reads.begin(lights);
  for (const Message& message : writes.take_deferred(config.id)) {
    take(message);
  }
}

// Whoever was there when a generation began has all of it. A node that kept its disk has at least
// the whole history, unless its stored cover says otherwise.
void Core::Impl::begin_replica(Partition& partition, bool is_gained, bool was_mine) const {
  if (attends_ && !is_gained) {
    partition.refill.set_complete();
  } else if (was_mine) {
    partition.refill.set_done();
  }
  if ((attends_ || !self.options.starts_empty) && !is_gained &&
      has_node(partition.config.replicas, self.id.node)) {
    partition.cover.set_whole_history();
  }
  partition.store_cut();
}

void Core::Impl::on_move(Partition& partition, const Owners& before) {
  partition.actors.remove_former_owners();
  partition.stable.remove_former_owners();
  hints.readdress(partition);
  for (const NodeId node : partition.owners.all()) {
    if (node != self.id.node && !has_node(before.all(), node)) {
      self.outbox.skip_rows(node);  // it was not sent this partition's
    }
  }
}

void Core::Impl::remove(PartitionId id) {
  if (Partition* partition = partitions.find(id)) {
    for (const auto& light : reads.take_lights(*partition)) {
      reads.refuse(light.request, {ErrorCode::kNoKeyspace, "no such partition"});
    }
    self.frontiers.unconfirmed().confirm_up_to(id, kClosed);
    self.table_bytes -= partition->table.memory_bytes();
    self.parked_bytes -= partition->fetches.parked_bytes();
    self.discard(std::move(partition->table));
    partitions.erase(*partition);
  }
}

bool Core::Impl::load_row(PartitionId id, ByteView key, ByteView value, bool on_disk, bool cold) {
  Partition* partition = partitions.find(id);
  CHECK(partition != nullptr, "a row of an unknown partition {}", id.value());
  partition->ready.evictable.add();
  if (partition->merges() && is_patch(value)) {
    return self.records.replay(*partition, key, value);
  }
  Reader reader(value);
  Row row;
  if (!value.empty() && (!decode(reader, row) || !reader.done())) {
    return false;
  }
  partition->actors.note(row.context);
  if (partition->merges() && value.size() >= Views::kMinLoadedBytes && !row.siblings.empty() &&
      type_of(row.siblings.front()) == ValueType::kSortedSet) {
    self.records.views().add(id, key);
  }
  partition->table.load(key, row, on_disk, cold);
  return true;
}

bool Core::Impl::load_cut(const CutWrite& cut) {
  Partition* partition = partitions.find(cut.partition);
  CHECK(partition != nullptr, "a cut of an unknown partition {}", cut.partition.value());
  if (cut.generation != partition->config.generation) {
    return true;
  }
  if (!cut.known.covers(cut.cut)) {
    return false;
  }
  if (cut.refilled) {
    partition->refill.set_complete();
  }
  partition->store_cut();  // that nothing was lost may hold no more
  partition->move.load(cut.copied);
  partition->cover.load(cut);
  partition->stable.load(cut);
  partition->actors.note(cut.known);
  return true;
}

void Core::Impl::attend(bool ever) {
  if (std::exchange(attends_, true) || !ever) {
    return;
  }
  for (auto& [id, partition] : partitions) {
    if (partition.mine) {
      partition.refill.set_complete();
    }
    if (partition.coordinates && !partition.lacks_moved()) {
      partition.cover.set_whole_history();
    }
  }
}

void Core::Impl::peer(NodeId node, bool up, Incarnation incarnation) {
  Peer& peer = self.peers[node];
  const bool was_up = std::exchange(peer.up, up);
  peer.is_stopping = false;
  if (!up) {
    ++self.stats.disconnects;
    return;
  }
  const bool other = peer.incarnation != incarnation;
  if (other || (KVORUM_MUTANT(kMissQuietly) && !was_up)) {
    partitions.end_chain(node);
    peer.chain = {};
  }
  peer.incarnation = incarnation;
  for (auto& [id, partition] : partitions) {
    const auto pair = partition.pairs.find(node);
    if (pair == partition.pairs.end()) {
      continue;
    }
    if (other) {
      pair->second.finished.reset();
      partition.stable.forget(node);
    }
    partition.actors.mark_replaced({node, incarnation}, self.now.mono);
    if (other || !was_up) {
      // What it missed, or lost: soon, but not all partitions at once.
      pair->second.failures = 0;
      rounds.schedule(partition, node, self.options.sync_interval / 20);
    }
    if (other) {
      // The others may have answered before they had what this one lost in between.
      reads.begin_anew(id);
    }
  }
  hints.send(node);
}

void Core::Impl::learn_frontiers(const Message& message) {
  for (const Frontier& frontier : message.frontiers) {
    // A newer frontier of a crashed replica may list lost writes. Keep what the older one proves.
    const Frontier* older = message.type == MessageType::kFrontiersDone
                                ? self.frontiers.find(frontier.origin)
                                : nullptr;
    if (older != nullptr && older->counter < frontier.counter) {
      partitions.keep_covers(frontier.origin);
    }
    self.frontiers.learn(frontier);
  }
}

void Core::Impl::take(const Message& message) {
  learn_frontiers(message);
  if (message.type == MessageType::kFrontiers) {
    return reads.on_frontiers(message);
  }
  if (message.type == MessageType::kFrontiersDone) {
    return reads.on_frontiers_done(message);
  }
  if (message.type == MessageType::kWriteDone) {  // of any generation
    return writes.on_write_done(message);
  }
  if (message.type == MessageType::kQueryDone) {
    return queries.on_query_done(message);
  }
  Partition* partition = partitions.find(message.partition);
  if (partition == nullptr || partition->config.generation != message.generation) {
    return;
  }
  // Further apart is only a message that was long on its way, or a node that replays old
  // placements.
  const auto placement = partition->config.placement;
  if ((message.placement + 1 < placement || message.placement > placement + 1) &&
      !KVORUM_MUTANT(kBetweenPlacements)) {
    return;
  }
  const bool for_anyone = message.type == MessageType::kRowsDone ||
                          message.type == MessageType::kReadDone || message.hint;
  if (!for_anyone && !partition->mine) {
    return;
  }
  take_in(*partition, message);
  self.records.continue_patches(*partition, message.from);
}

void Core::Impl::take_in(Partition& partition, const Message& message) {
  switch (message.type) {
    case MessageType::kRows:
      return message.hint ? hints.on_rows(message) : on_rows(partition, message);
    case MessageType::kRowsDone:
      return on_rows_done(message);
    case MessageType::kRead:
      return on_read(partition, message);
    case MessageType::kReadDone:
      if (message.id == 0) {
        partition.reports[message.from] = {message.known, true};
        return;
      }
      gaps.follow(message);
      return reads.on_read_done(message);
    case MessageType::kWrite:
      return message.placement > partition.config.placement && !partition.coordinates
                 ? writes.defer(message)
                 : writes.on_write(message);
    case MessageType::kPrints:
      return on_prints(partition, message);
    case MessageType::kPrintsDone:
      return on_prints_done(partition, message);
    case MessageType::kSync:
      return rounds.on_sync(message);
    case MessageType::kSyncDone:
      return rounds.on_sync_done(message);
    case MessageType::kQuery:
      return queries.on_query(message);
    case MessageType::kWriteDone:  // above
    case MessageType::kQueryDone:
    case MessageType::kFrontiers:
    case MessageType::kFrontiersDone:
      return;
  }
}

void Core::Impl::on_rows(Partition& partition, const Message& message) {
  if (partition.merges()) {
    return gaps.on_rows(partition, message);
  }
  bool cold = false;
  const bool whole = each_row(message.rows, partition.table, [&](const RowList::Item& item) {
    Reader reader(item.row);
    if (!decode(reader, received_) || !reader.done()) {
      return false;
    }
    const auto absorbed = self.plain_records.absorb(partition, item.key, received_);
    cold = cold || absorbed.cold;
    if (absorbed.answer) {
      Bytes encoded;
      encode(*absorbed.answer, encoded);
      partition.sends.add_row(kForStaleSender, message.from, item.key, encoded, 0);
    }
    return true;
  });
  if (!whole) {  // and no answer: what is not merged is not acknowledged
    return self.say(fmt::format("a malformed row from node {}", message.from.value()));
  }
  if (cold) {
    return partition.fetches.park(message);
  }
  gaps.follow(message);
  partition.acknowledge(message);
}

void Core::Impl::on_rows_done(const Message& message) {
  if (const auto requests = self.outbox.take_sent(message)) {
    for (const std::uint64_t request : *requests) {
      ack(request, message.from);
    }
  } else if (!rounds.on_rows_done(message)) {
    hints.on_rows_done(message.from, message.id);
  }
}

void Core::Impl::on_read(Partition& partition, const Message& message) {
  if (message.keys.size() != message.prints.size()) {
    return;
  }
  Message answer = partition.make(MessageType::kReadDone, message.from);
  answer.id = message.id;
  if (message.id == 0) {  // closing.cc
    // A replica without others misses no write, and has no rounds that would close an actor.
    const auto is_awaited = [&](const auto& pair) { return partition.waits_for(pair.first); };
    if (std::ranges::any_of(partition.pairs, is_awaited)) {
      answer.known = partition.actors.open();
    }
    return self.outbox.send(std::move(answer));
  }
  answer.cut = partition.stable.cut();
  answer.refilling = partition.is_refilling();
  if (message.time) {
    answer.time = self.clock.range();
  }
  if (message.wants_cover) {
    answer.cover = partition.cover.all();
    answer.place.number = 1;  // Outbox::number_rows()
  }
  if (!partition.answer_keys(message, answer)) {
    return partition.fetches.park(message);
  }
  // A replica stores what it reads, so it is a witness.
  if (self.frontiers.unconfirmed().may_expose() &&
      !has_node(partition.owners.readable(), message.from)) {
    for (const auto& item : answer.rows) {
      const Row* row = partition.table.find_versions(item.key);
      answer.exposed = std::max(answer.exposed, row != nullptr ? self.expose(row->context) : 0);
    }
  }
  self.outbox.send(std::move(answer));
}

void Core::Impl::on_prints(Partition& partition, const Message& message) {
  Message answer = partition.make(MessageType::kPrintsDone, message.from);
  answer.id = message.id;
  answer.purposes = message.keys.empty() ? kForAntiEntropy : 0;
  if (!message.keys.empty() && message.keys.size() != message.prints.size()) {
    return;
  }
  const bool whole = message.keys.empty() ? partition.answer_hashes(message, answer)
                                          : partition.answer_keys(message, answer);
  if (!whole) {
    partition.fetches.park(message);
  } else if (message.keys.empty() || !answer.rows.empty()) {
    self.outbox.send(std::move(answer));
  }
}

void Core::Impl::on_prints_done(Partition& partition, const Message& message) {
  if (rounds.on_prints_done(message)) {
    return;
  }
  bool cold = false;
  for (const auto& [key, theirs] : message.rows) {
    const auto taken = partition.kind().take(partition, key, theirs);
    cold = cold || taken.cold;
    if (taken.answer) {
      ++self.stats.read_repairs;
      partition.sends.add_row(kForReadRepair, message.from, key, *taken.answer, 0);
    }
  }
  if (cold) {
    partition.fetches.park(message);
  }
}

void Core::Impl::ack(std::uint64_t request, NodeId node) {
  if (!writes.ack(request, node)) {
    reads.ack(request, node);
  }
}

void Core::Impl::persisted(std::uint64_t ticket) {
  self.effects.on_logged(ticket);
  while (const auto batch = self.disk.take_done(ticket)) {
    if (batch->bounds) {
      self.clock.persisted(*batch->bounds);
    }
    for (const auto& [id, generation, known, copied, reconciled] : batch->synced) {
      Partition* partition = partitions.find(id);
      if (partition != nullptr && partition->mine && partition->config.generation == generation) {
        partition->move.on_stored(copied);
        partition->reconciliation.on_stored(reconciled);
        partition->stable.on_stored(known);
      }
    }
    for (const std::uint64_t request : batch->requests) {
      ack(request, self.id.node);
    }
  }
  writes.stamp_waiting();
}

void Core::Impl::expire() {
  // Nobody was heard in a quarter of the time: what was sent may be lost, or its receiver did not
  // know the partition yet. To say it again does no harm.
  while (const auto id = self.timers.take_hedge()) {
    if (reads.ask_again(*id) || writes.send_again(*id) || queries.ask_again(*id)) {
      self.timers.hedge(*id);
    }
  }
  while (const auto id = self.timers.take_late()) {
    if (!writes.expire(*id) && !reads.expire(*id) && !queries.expire(*id)) {
      self.outbox.forget_sent(*id);
    }
  }
  hints.expire();
}

void Core::Impl::send_queued() {
  if (self.frontiers.unconfirmed().take_exposed()) {
    self.outbox.announce_frontier();
  }
  if (!self.outbox.open()) {
    return;
  }
  partitions.visit(self.schedule.sending, [this](Partition& partition) {
    self.outbox.send_rows(partition);
    reads.send_asks(partition);
    self.outbox.send_prints(partition);  // behind the rows, which they may be of
    return !partition.sends.empty();
  });
  self.outbox.close();
}

void Core::Impl::drain(Output& out) {
  gaps.retry();
  queries.send_results();
  self.plain_records.end_turn();
  trim(received_);
  self.long_row.siblings.clear();
  writes.end_turn();
  reads.end_turn();
  send_queued();
  self.records.end_turn();
  self.outbox.drain(out);
  out.bounds = self.clock.next_bounds(writes.wait());
  self.disk.drain(partitions, out);
  self.effects.drain(self.disk.last_ticket(), out.send_now);
  self.flushing = false;
  out.results.swap(self.results);
  self.results.clear();
  out.log.swap(self.log);
  self.log.clear();
  self.timers.forget([&](std::uint64_t id) {
    return reads.has(id) || writes.has(id) || self.outbox.has_sent(id) || queries.has(id);
  });
  const bool has_slices = !self.discarded.empty() || self.records.views().has_work();
  out.wake_at = std::min({self.disk.wake_at(), self.schedule.next_scan(), self.timers.wake_at(),
                          self.outbox.wake_at(), hints.wake_at(), rounds.wake_at(),
                          writes.wake_at(), gaps.wake_at(), self.effects.wake_at(),
                          has_slices ? self.now.mono : Instant::max()});
}

}  // namespace kvorum::dynamo
