#include "dynamo/partition.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "dynamo/records/each_row.h"

namespace kvorum::dynamo {

Partition::Partition(Self& node) : self(&node), ready(node.schedule, *this) {
  table.count_memory_in(node.table_bytes);
  table.share_long_rows(node.long_row);
}

// Keeps the configuration, and the fetches: what waits for them continues when they finish.
void Partition::reset() {
  scan.cancel();
  self->frontiers.unconfirmed().confirm_up_to(config.id, kClosed);
  self->table_bytes -= table.memory_bytes();
  self->discard(std::exchange(table, {}));
  table.count_memory_in(self->table_bytes);
  table.share_long_rows(self->long_row);
  mine = coordinates = write_cut = write_changes = false;
  last_counter = 0;
  pairs.clear();
  reports.clear();
  cover = Cover(*this);
  stable = CutTracker(*this);
  actors.clear();
  scan = GarbageScan(*this);
  refill = Refill(*this);
  move = MoveProgress(*this);
  reconciliation = ReconcileProgress(*this);
  sends = SendQueue(*this);
}

bool Partition::has_replica(NodeId node) const { return has_node(owners.all(), node); }

std::size_t Partition::count_up(const Owners::Set& nodes) const {
  return static_cast<std::size_t>(std::count_if(nodes.begin(), nodes.end(), [&](NodeId node) {
    return node == self->id.node ? mine : self->peers.is_up(node);
  }));
}

bool is_sure(std::size_t r, bool refilling, std::uint8_t sure_of) {
  return !refilling && (sure_of >= r || KVORUM_MUTANT(kCountLossy));
}

// R + W > N is promised of every read with R > 1, and with R = 1 where each write waits for all.
bool Partition::counts(std::size_t r, std::size_t replicas, bool refills,
                       std::uint8_t up_to) const {
  const bool promised = r > 1 || config.w >= replicas;
  return promised ? is_sure(r, refills, up_to) : !refills;
}

// One that stays in a move coordinates whichever phase it knows of, so those are preferred.
Nodes Partition::coordinators_up() const {
  Nodes up;
  for (const bool must_stay : {true, false}) {
    const bool found = !up.empty();
    for (const NodeId node : owners.coordinators()) {
      if (!found && node != self->id.node && self->peers.is_up(node) &&
          !self->peers.is_stopping(node) &&
          (!must_stay ||
           (owners.stays(node) && (config.others.empty() || !self->ranking.is_silent(node))))) {
        up.push_back(node);
      }
    }
  }
  return up;
}

// A mergeable write depends on what its replica has seen: EXPIRE must find the INCR before it. So
// distance does not count, and a silent replica displaces only its own keys.
std::size_t Partition::home_of(ByteView key, const Nodes& coordinators) const {
  const auto usual = Table::hash_of(key) % coordinators.size();
  for (std::size_t i = 0; !self->ranking.is_uniform() && i < coordinators.size(); ++i) {
    if (const auto at = (usual + i) % coordinators.size();
        !self->ranking.is_silent(coordinators[at])) {
      return at;
    }
  }
  return usual;
}

void Partition::on_write(const Dot& dot) {
  stable.add_known(dot);
  last_counter = dot.counter;
  self->frontiers.on_write(config, dot.counter);
  self->last_written = config.id;
}

void Partition::acknowledge(const Message& rows) {
  if (rows.id == 0) {
    return;
  }
  Message done = make(MessageType::kRowsDone, rows.from);
  done.id = rows.id;
  if (rows.wants_sync && !config.fsync) {
    sync();  // the durability is changing, and the sender has another setting
  }
  if (KVORUM_MUTANT(kAckRowsEarly)) {
    return self->outbox.send(std::move(done));
  }
  write_now();  // also if the message changed nothing: its records may have arrived before
  self->outbox.send_after_persist(std::move(done));
}

void Partition::store(ByteView key, const Row& row) {
  table.replace(key, row);
  self->disk.note_value(row.siblings.empty() ? 0 : row.siblings.back().value.size());
  const bool may_go = row.siblings.empty() || row.siblings.front().deleted ||
                      row.siblings.front().deadline.has_value();
  on_stored(may_go && !row.context.empty());
}

void Partition::on_stored(bool needs_scan) {
  ready.unwritten.add();
  if (config.fsync || table.changed() >= kChangedRows) {
    self->disk.write_now();
  } else {
    self->disk.write_by(self->now.mono + config.interval);
  }
  if (needs_scan) {
    scan.on_droppable_stored();
  }
}

void Partition::store_cut() {
  write_cut = true;
  ready.unwritten.add();
}

void Partition::write_now() {
  if (table.changed() > 0) {
    write_changes = true;
    self->disk.write_now();
  }
}

// A batch with the cut has all changed records, and its sync covers all earlier batches.
void Partition::sync() {
  store_cut();
  self->disk.write_now();
}

void Partition::note_losers(ByteView key, const Row& row, std::vector<Sibling>& losers) {
  for (Sibling& lost : losers) {
    if (KVORUM_MUTANT(kHideLosers) || (lost.deleted && stable.cut().covers(lost.dot))) {
      continue;  // dropped elsewhere, and then written anew: nothing was concurrent
    }
    self->note_loss(
        {config.id, Bytes(key), std::move(lost), row.siblings.front().dot, self->now.wall});
  }
}

Message Partition::make(MessageType type, NodeId to) const {
  Message message;
  message.type = type;
  message.from = self->id.node;
  message.to = to;
  message.partition = config.id;
  message.generation = config.generation;
  message.incarnation = self->id.incarnation;
  message.sure_of = refill.sure_of();
  message.placement = config.placement;
  message.copied = move.copied();
  return message;
}

// The rows that differ from what the prints say; what does not fit into one message: its keys.
// False: not all of their values are here.
bool Partition::answer_keys(const Message& message, Message& answer) {
  bool whole = true;
  auto print = message.prints.begin();
  std::size_t bytes = 0;
  each_key(message.keys, table, [&](ByteView key) {
    const auto item = table.item(key);
    if (item.print == (print++)->fingerprint) {
      return;
    }
    if (bytes > 0 && bytes + item.bytes > kBatchBytes) {
      return answer.keys.add(key);
    }
    const ByteView row = kind().answer(*this, item, message);
    bytes += key.size() + (item.cold ? item.bytes : row.size());
    answer.rows.add(key, row);
    whole = !fetches.add_if_cold(key) && whole;
  });
  return whole;
}

// Anti-entropy's: it does not know the keys. False: not all of their values are here.
bool Partition::answer_hashes(const Message& message, Message& answer) {
  std::size_t bytes = 0;
  bool whole = true;
  for (const KeyPrint& print : message.prints) {
    if (bytes >= step_bytes(message.prints.size())) {
      answer.prints.push_back(print);
      continue;
    }
    table.each_of(print.hash, [&](const Table::Item& item) {
      if (item.print != print.fingerprint) {
        const ByteView row = kind().answer(*this, item, message);
        bytes += item.key.size() + (item.cold ? item.bytes : row.size());
        answer.rows.add(item.key, row);
        whole = whole && !item.cold;
        if (item.cold) {
          fetches.add(item.key, item.print);
        }
      }
    });
  }
  if (!whole) {
    return false;
  }
  self->stats.sync_rows_sent += answer.rows.size();
  self->stats.sync_bytes_sent += bytes;
  return true;
}

void Partition::drop(ByteView key) {
  if (config.causal) {
    stable.on_dropped(table.find(key)->context);
  }
  store(key, {});
  ++self->stats.tombstones_dropped;
  scan.on_dropped();
  // With the rows that it lets go. Another row may be made of an older message at any time.
  store_cut();
  self->disk.write_now();
}

std::size_t size_of(const Message& message) {
  const auto bytes_of = [](const Context& context) { return 20 * context.seen().size(); };
  std::size_t bytes = 40 + bytes_of(message.known) + bytes_of(message.cut) +
                      bytes_of(message.cover) + 14 * message.sums.size() +
                      16 * message.prints.size() + 5 * message.ranges.size() +
                      message.keys.bytes().size();
  for (const Frontier& frontier : message.frontiers) {
    bytes += 20 + 4 * frontier.writes.size();
  }
  for (const auto& [key, row] : message.rows) {
    bytes += key.size() + row.size();
  }
  return bytes;
}

void trim(Row& row) {
  for (Sibling& sibling : row.siblings) {
    if (sibling.value.capacity() > kScratchBytes) {
      Bytes().swap(sibling.value);
    }
  }
}

bool Partition::is_fenced(ReplicaId replica) const {
  const auto& fenced = config.fenced;
  return std::find(fenced.begin(), fenced.end(), replica) != fenced.end();
}

// Whether the cut needs this node's word. One that we have not met since our start is fenced if any
// incarnation of it is: group 0 takes that back when another one is registered.
bool Partition::waits_for(NodeId node) const {
  const auto is_its = [node](const ReplicaId& replica) { return replica.node == node; };
  if ((has_left(node) && std::ranges::none_of(self->registered, is_its)) ||
      (has_node(config.skipped, node) && !self->peers.is_up(node))) {
    return false;
  }
  if (const auto incarnation = self->peers.incarnation(node)) {
    return !is_fenced({node, *incarnation});
  }
  return std::ranges::none_of(config.fenced, is_its);
}

std::uint64_t Partition::witnesses(NodeId origin) const {
  constexpr std::uint64_t kOdd = 0x9e3779b97f4a7c15;
  std::uint64_t sum = config.placement * kOdd + config.generation.value();
  for (const NodeId node : config.replicas) {
    if (node != origin) {
      const auto incarnation =
          node == self->id.node ? self->id.incarnation : self->peers.incarnation(node);
      sum = (sum ^ (sum >> 32)) * kOdd + incarnation.value_or(Incarnation()).value();
    }
  }
  return sum;
}

// Who finds nothing may have missed a delete whose tombstone was dropped, and has seen what that
// one's writer had seen. Of our own rows we know what that was; another node tells its cut.
void Partition::add_dropped(const Context& by, Row& row) const {
  if (config.causal && row.siblings.empty() && !KVORUM_MUTANT(kForgetDropped)) {
    add_all(by, row.context);
  }
}

}  // namespace kvorum::dynamo
