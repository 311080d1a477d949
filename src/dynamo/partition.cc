#include "dynamo/partition.h"

#include <algorithm>
#include <boost/smart_ptr/make_local_shared.hpp>
#include <utility>

#include "base/mutant.h"
#include "dynamo/each_row.h"

namespace kvorum::dynamo {

Partition::Partition(Self& node)
    : self(&node), ready(std::make_unique<ScheduleEntries>(node.schedule, *this)) {
  table.count_memory_in(node.table_bytes);
  table.share_long_rows(node.long_row);
}

void Partition::reset() {
  cancel_scan();
  self->frontiers.unconfirmed().confirm_up_to(config.id, kClosed);
  Partition fresh(*self);
  fresh.ready = std::move(ready);
  fresh.counted_actors = std::move(counted_actors);
  fresh.config = std::move(config);
  fresh.owners = std::move(owners);
  fresh.cold = std::move(cold);  // who waits goes on when the fetch is done
  self->table_bytes -= table.memory_bytes();
  self->discard(std::move(table));
  *this = std::move(fresh);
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
  add_known(dot);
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
  if ((config.fsync || rows.wants_sync) && !KVORUM_MUTANT(kAckRowsEarly)) {
    self->outbox.send_after_persist(std::move(done));
  } else {
    self->outbox.send(std::move(done));
  }
}

void Partition::store(ByteView key, const Row& row) {
  table.replace(key, row);
  self->disk.note_value(row.siblings.empty() ? 0 : row.siblings.back().value.size());
  const bool may_go = row.siblings.empty() || row.siblings.front().deleted ||
                      row.siblings.front().deadline.has_value();
  on_stored(may_go && !row.context.empty());
}

void Partition::on_stored(bool needs_scan) {
  ready->unwritten.add();
  if (config.fsync || table.changed() >= kChangedRows) {
    self->disk.write_now();
  } else {
    self->disk.write_by(self->now.mono + config.interval);
  }
  if (needs_scan) {
    scan_again = true;  // a scan under way may have passed it
    scan_debt += scan_next != 0 ? 1 : 0;
    plan_scan(self->options.sync_idle_interval);
  }
}

void Partition::store_cut() {
  write_cut = true;
  ready->unwritten.add();
}

// A batch with the cut has all changed records, and its sync covers all earlier batches.
void Partition::sync() {
  store_cut();
  self->disk.write_now();
}

void Partition::request_sync() {
  for (RowsBatch& batch : batches) {
    batch.wants_sync = true;
  }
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
  message.sure_of = sure_of;
  message.placement = config.placement;
  message.copied = move.copied;
  return message;
}

// Seldom a new one.
const boost::local_shared_ptr<const Context>& Partition::shared_cut() {
  if (!shared_cut_ || *shared_cut_ != stable.cut()) {
    shared_cut_ = boost::make_local_shared<const Context>(stable.cut());
  }
  return shared_cut_;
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
    whole = !want_if_cold(key) && whole;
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
          want(item.key, item.print);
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

// One that has room for so much.
RowsBatch& Partition::batch_of(NodeId to, NodeId hint_for, std::size_t bytes) {
  const auto at = std::find_if(batches.begin(), batches.end(), [&](const RowsBatch& batch) {
    return batch.to == to && batch.hint_for == hint_for &&
           (batch.rows.empty() || batch.rows.bytes().size() + bytes <= kBatchBytes);
  });
  if (at != batches.end()) {
    return *at;
  }
  ready->sending.add();
  RowsBatch& fresh = batches.emplace_back(RowsBatch{to, hint_for, {}, {}});
  fresh.rows.reserve(kFirstBatchBytes);
  return fresh;
}

void Partition::queue_row(Purpose purpose, NodeId to, ByteView key, ByteView row,
                          std::uint64_t request, NodeId hint_for) {
  RowsBatch& batch = batch_of(to, hint_for, key.size() + row.size());
  batch.rows.add(key, row);
  batch.purposes |= purpose;
  if (request != 0) {
    batch.requests.push_back(request);
    batch.wants_sync = batch.wants_sync || config.fsync;
    self->outbox.leaves_now(to);
  } else {
    self->outbox.may_wait(to, key.size() + row.size());
  }
}

void Partition::drop(ByteView key) {
  if (config.causal) {
    dropped.merge(table.find(key)->context);
  }
  store(key, {});
  ++self->stats.tombstones_dropped;
  scans_in_vain = 0;
  // With the rows that it lets go. Another row may be made of an older message at any time.
  store_cut();
  self->disk.write_now();
}

// A value that expired is as good as deleted, once that is so for every replica.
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

}  // namespace kvorum::dynamo
