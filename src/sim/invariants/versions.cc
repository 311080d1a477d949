#include "sim/invariants/versions.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "base/checksum.h"
#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/leaderless/journal.h"

namespace kvorum::sim {
namespace {

bool holds(const dynamo::Row& row, const Dot& dot) {
  return std::any_of(row.siblings.begin(), row.siblings.end(),
                     [&](const dynamo::Sibling& sibling) { return sibling.dot == dot; });
}

// Of the free_keys of a keyspace, and of as many that expire.
std::string name_of(std::int64_t i) { return fmt::format("{}k{}", i % 2 == 0 ? "" : "t", i / 2); }

bool decodes(ByteView bytes, dynamo::Row& row) {
  Reader reader(bytes);
  return decode(reader, row) && reader.done();
}

}  // namespace

Versions::Versions(const Servers& servers, const Options& options, Timestamps& timestamps,
                   Fail fail)
    : servers_(servers), options_(options), timestamps_(timestamps), fail_(std::move(fail)) {
  for (std::uint32_t id = 1; id <= founders_of(options); ++id) {
    members_.emplace_back(id);
  }
}

std::string Versions::told(const Dot& dot) const {
  auto text = fmt::format("n{}:{:x}:{}", dot.replica.node.value(), dot.replica.incarnation.value(),
                          dot.counter);
  if (const auto made = made_.find(dot); made != made_.end()) {
    const auto& version = made->second.version;
    const auto& key = *made->second.key;
    text += fmt::format(" ({} of {} in {})", version.deleted ? "a delete" : version.value, key.name,
                        table_.find(key.keyspace)->name);
  }
  return text;
}

// Keyspaces and their partitions never change, but for the generation of the one that is flushed;
// more are created.
void Versions::learn_keyspaces(const Server& server) {
  const auto* machine = server.node().machine(kMetaPartition);
  auto& seen = table_seen_[server.id()];
  if (machine == nullptr || machine->applied() == seen) {
    return;
  }
  seen = machine->applied();
  const auto row = machine->get(kKeyspacesRowKey);
  auto table = row ? decode_keyspaces(*row) : std::nullopt;
  if (!table || table->version <= table_.version) {
    return;
  }
  const auto before = std::exchange(table_, std::move(*table));
  for (const auto& keyspace : table_.keyspaces) {
    if (!keyspace.leaderless() || before.find(keyspace.id) != nullptr ||
        keyspace.name == FreeLoad::kSwept || keyspace.conflict == Conflict::kMerge) {
      continue;
    }
    for (std::int64_t i = 0; i < 2 * options_.free_keys; ++i) {
      auto key = std::make_unique<Key>();
      key->name = name_of(i);
      key->keyspace = keyspace.id;
      key->partition = keyspace.partition_of(slot_of(key->name));
      key->fsync = keyspace.flush_ms == 0;
      key->conflict = keyspace.conflict;
      by_name_[{keyspace.name, key->name}] = key.get();
      keys_[key->partition].push_back(std::move(key));
    }
  }
  note_placements();
}

void Versions::started(const Server& server) {
  restarted_ = restarted_ || lives_.contains(server.id());
  // One that finds on its disk that it was fenced has started over by now.
  const bool fenced = is_fenced(server, server.id());
  fenced_ += fenced ? 1 : 0;
  begin_life(server, !fenced && lives_[server.id()].disk == server.incarnation());
}

void Versions::begin_life(const Server& server, bool same_disk) {
  auto& life = lives_[server.id()];
  refusals_.on_start(server.id(), same_disk);
  life = {};
  life.disk = server.incarnation();
  life.replica = server.node().replica();
  for (auto& [partition, keys] : keys_) {
    const auto* table = server.node().leaderless()->table(partition);
    for (auto& key : keys) {
      if (table == nullptr && same_disk && table_.find(key->keyspace)->placement.number != 0) {
        hand_over(server.id(), *key);
        continue;
      }
      const auto* row = table == nullptr ? nullptr : table->find(key->name);
      came_back(server, *key, row == nullptr ? dynamo::Row() : whole(*row), same_disk);
    }
  }
  power_failures_[server.id()] = server.power_failures();
}

// Of what the node had, perhaps less is left.
void Versions::came_back(const Server& server, Key& key, const dynamo::Row& row, bool same_disk) {
  auto& at = key.at[server.id()];
  for (const auto& [replica, counter] : at.context.seen()) {
    if (same_disk && replica.node == server.id() && row.context.of(replica) < counter) {
      refusals_.on_missing_write(table_.find(key.keyspace)->name, key.partition,
                                 {replica, counter});
    }
  }
  for (const auto& dot : key.dots) {
    if (!at.context.covers(dot) || row.context.covers(dot)) {
      continue;
    }
    if (same_disk && made_.at(dot).on_disk_of.contains(server.id())) {
      fail_("durable acknowledgements",
            fmt::format("node {} comes back without {}, which stood on its disk when it was "
                        "acknowledged",
                        server.id().value(), told(dot)));
    }
    made_.at(dot).on_disk_of.erase(server.id());
    made_.at(dot).dropped_in_crash = true;
    made_.at(dot).dropped_with_disk |=
        !same_disk || power_failures_[server.id()] != server.power_failures();
    const bool elsewhere = std::any_of(key.at.begin(), key.at.end(), [&](const auto& item) {
      return item.first != server.id() && item.second.context.covers(dot) &&
             !is_filling(*table_.find(key.keyspace), key.partition, item.first);
    });
    if (!elsewhere) {
      lost_.insert(dot);
      check_loss(dot);
    }
  }
  at = row;
}

void Versions::turn(const Server& server, Instant now) {
  now_ = now;
  learn_keyspaces(server);
  auto& life = lives_[server.id()];
  if (life.replica != server.node().replica()) {
    begin_life(server, false);  // it was fenced, and starts over
    ++fenced_;
  }
  const auto stats = server.node().leaderless()->stats();
  refusals_.on_iteration(server, stats, now);
  if (std::exchange(life.clock_rewinds, stats.clock_rewinds) != stats.clock_rewinds) {
    note_rewind(server);
  }
  for (const auto& [partition, keys] : keys_) {
    if (const auto* table = server.node().leaderless()->table(partition)) {
      look(server, partition, *table);
    } else {
      std::ranges::for_each(keys, [&](const auto& key) { hand_over(server.id(), *key); });
    }
  }
  look_at_swept(server);
  const auto fetches = stats.fetches;
  fetches_ += fetches - std::min(std::exchange(life.fetches, fetches), fetches);
}

dynamo::Row Versions::whole(const dynamo::Row& row) const {
  auto whole = row;
  for (auto& sibling : whole.siblings) {
    if (const auto made = made_.find(sibling.dot); sibling.cold && made != made_.end()) {
      sibling.value = made->second.version.value;
      sibling.cold = false;
    }
  }
  return whole;
}

void Versions::look(const Server& server, PartitionId partition, const dynamo::Table& table) {
  for (auto& key : keys_.at(partition)) {
    const auto* found = table.find(key->name);
    const auto row = found == nullptr ? dynamo::Row() : whole(*found);
    if (row != key->at[server.id()]) {
      compare(server, *key, row);
    }
  }
  note_losers(server);
}

// What was written there may be flushed at any moment; what was, or was replaced, stays away.
void Versions::look_at_swept(const Server& server) {
  const auto* keyspace = table_.find(ByteView(FreeLoad::kSwept));
  const auto* table =
      keyspace == nullptr ? nullptr : server.node().leaderless()->table(keyspace->first_partition);
  auto& life = lives_[server.id()];
  if (table == nullptr) {
    life.swept.clear();
    life.swept_away.clear();
    return;
  }
  std::set<Dot> held;
  for (std::int64_t i = 0; i < 2 * options_.free_keys; ++i) {
    const auto* row = table->find(name_of(i));
    for (std::size_t n = 0; row != nullptr && n < row->siblings.size(); ++n) {
      const auto& sibling = row->siblings[n];
      if (!sibling.deleted) {
        held.insert(sibling.dot);
      }
      if (!sibling.deleted && life.swept_away.contains(sibling.dot)) {
        fail_("what is gone stays gone",
              fmt::format("{} of {} in {} is back at node {}", told(sibling.dot), name_of(i),
                          keyspace->name, server.id().value()));
      }
    }
  }
  std::set_difference(life.swept.begin(), life.swept.end(), held.begin(), held.end(),
                      std::inserter(life.swept_away, life.swept_away.end()));
  life.swept = std::move(held);
}

void Versions::compare(const Server& server, Key& key, const dynamo::Row& row) {
  auto& at = key.at[server.id()];
  auto& life = lives_[server.id()];
  const auto before = std::exchange(at, row);
  if (row.context.empty()) {
    key.dropped[server.id()] = before.context;
    key.dropped_at = now_;
  }
  for (const auto& sibling : row.siblings) {
    // By a clock that is too far ahead, a delete can win over what was written after it was
    // dropped.
    const bool may = sibling.deleted && key.conflict == Conflict::kLww;
    if (!may && life.let_go.contains(sibling.dot)) {
      fail_("what is gone stays gone",
            fmt::format("{} is back at node {}", told(sibling.dot), server.id().value()));
    }
    note(server, key, sibling, before, row);
  }
  // A write of its own, that lost to what came within the same turn, may have replaced it before.
  const ReplicaId self{server.id(), server.node().replica()};
  const Dot own{self, row.context.of(self)};
  const bool wrote = own.counter > before.context.of(self) && !holds(row, own);
  for (const auto& sibling : before.siblings) {
    if (!holds(row, sibling.dot)) {
      life.let_go.insert(sibling.dot);
      if (wrote) {
        replaced_.insert(sibling.dot);
      }
    }
  }
  for (const auto& dot : key.dots) {
    if (before.context.covers(dot) && !row.context.covers(dot)) {
      if (holds(before, dot)) {
        check_lifetime(server, made_.at(dot));
      }
      made_.at(dot).on_disk_of.erase(server.id());
      made_.at(dot).dropped_by.insert(server.id());
      made_.at(dot).let_go = true;
    }
  }
  note_superseded(key, before, row);
  note_seen(server.id(), key, row);
}

void Versions::note_rewind(const Server& server) {
  const auto& core = *server.node().leaderless();
  const ReplicaId replica{server.id(), server.node().replica()};
  newest_.erase(replica);
  rewound_at_[replica] = core.last_counter(core.last_written());
}

// One within a millisecond of another one of its key may follow that; a session's, any.
void Versions::check_order(const Key& key, const dynamo::Sibling& sibling) {
  if (FreeLoad::in_session(table_.find(key.keyspace)->name) ||
      sibling.dot.counter <= rewound_at_[sibling.dot.replica] ||
      std::any_of(key.dots.begin(), key.dots.end(), [&](const Dot& dot) {
        const auto ahead = sibling.stamp.packed - made_.at(dot).version.stamp.packed;
        return dot != sibling.dot && ahead < std::uint64_t{1} << 16;
      })) {
    return;
  }
  auto& [counter, stamp] = newest_[sibling.dot.replica];
  if ((sibling.dot.counter > counter) != (sibling.stamp > stamp)) {
    fail_("counters and stamps rise",
          fmt::format("{} has a counter and a stamp of different order than one before it",
                      told(sibling.dot)));
  }
  counter = std::max(counter, sibling.dot.counter);
  stamp = std::max(stamp, sibling.stamp);
}

// The second rule also holds if wall clocks jump, but not once a node was restarted: all of them
// may have been, and log time then continues from the wall clocks.
void Versions::check_lifetime(const Server& server, const Made& made) {
  const auto& version = made.version;
  if (version.deleted || !version.deadline) {
    return;
  }
  const auto passed = (now_ - made.at) / 1ms;
  if (Timestamps::true_time(now_) + timestamps_.error_limit_ms() < *version.deadline ||
      (!restarted_ && passed < (*version.deadline - version.stamp.wall()) / 2 - kClockSlackMs)) {
    fail_("what lives stays", fmt::format("node {} drops {} after {} ms", server.id().value(),
                                          told(version.dot), passed));
  }
}

void Versions::note(const Server& server, Key& key, const dynamo::Sibling& sibling,
                    const dynamo::Row& before, const dynamo::Row& row) {
  const auto [at, fresh] = made_.try_emplace(sibling.dot);
  auto& made = at->second;
  if (!fresh) {
    if (made.key != &key || made.version != sibling) {
      fail_("a dot is one version", fmt::format("node {} holds another version by the dot of {}",
                                                server.id().value(), told(sibling.dot)));
    }
    return;
  }
  made.key = &key;
  for (const auto& [node, held] : key.at) {
    if (held.context.covers(sibling.dot)) {
      made.seen_by.insert(node);
      made.superseded_at = holds(held, sibling.dot) ? made.superseded_at : Instant();
    }
  }
  made.version = sibling;
  made.at = now_;
  key.dots.push_back(sibling.dot);
  key.spreading.push_back(sibling.dot);
  if (!sibling.deleted && !by_value_.emplace(sibling.value, sibling.dot).second) {
    fail_("a write is done once", fmt::format("{} is there as {}, too", told(sibling.dot),
                                              told(by_value_.at(sibling.value))));
  }
  check_order(key, sibling);
  if (sibling.dot.replica != ReplicaId{server.id(), server.node().replica()}) {
    replaced_.insert(sibling.dot);  // within the turn that made it, or it would have shown there
    return;
  }
  for (const auto& old : before.siblings) {
    (holds(row, old.dot) ? made.beside : made.replaced).insert(old.dot);
  }
  // What came and was replaced within this turn was never seen here. Its own dots do not come: one
  // that it no longer has is buried by the next.
  const bool alone =
      std::all_of(row.siblings.begin(), row.siblings.end(), [&](const dynamo::Sibling& other) {
        return other.dot == sibling.dot || holds(before, other.dot);
      });
  for (const auto& dot : key.dots) {
    const bool came = dot.replica != sibling.dot.replica && !before.context.covers(dot);
    if (came && row.context.covers(dot) && !holds(row, dot) && replaced_.insert(dot).second &&
        alone && !made_.at(dot).let_go) {
      made.buried.insert(dot);
    }
  }
  replaced_.insert(made.replaced.begin(), made.replaced.end());
}

void Versions::note_seen(NodeId node, Key& key, const dynamo::Row& row) {
  const auto replicas = table_.find(key.keyspace)->n;
  std::erase_if(key.spreading, [&](const Dot& dot) {
    auto& seen_by = made_.at(dot).seen_by;
    if (row.context.covers(dot)) {
      seen_by.insert(node);
    }
    return seen_by.size() >= replicas && options_.member_ms == 0;
  });
}

void Versions::note_losers(const Server& server) {
  const auto& core = *server.node().leaderless();
  const auto conflicts = core.stats().conflicts;
  auto& seen = lives_[server.id()].conflicts;
  const auto& ledger = core.ledger();
  const auto more = std::min<std::uint64_t>(conflicts - seen, ledger.size());
  for (auto i = ledger.size() - more; i < ledger.size(); ++i) {
    losers_.insert(ledger[i].lost.dot);
  }
  seen = conflicts;
}

void Versions::acknowledged(const FreeWrite& write, const FreeAck& ack, Instant now) {
  const auto found = by_value_.find(write.value);
  std::optional<Dot> dot = ack.dot;
  if (!write.deletes && found != by_value_.end()) {
    if (dot && *dot != found->second) {
      fail_("a receipt names its write",
            fmt::format("{} was written as {}", write.value, told(*dot)));
    }
    dot = found->second;
  }
  const auto made = dot ? made_.find(*dot) : made_.end();
  if (made == made_.end()) {
    return;  // replaced within the turn that made it
  }
  acked_.insert(*dot);
  check_loss(*dot);
  timestamps_.on_acknowledged(dot->replica.node, made->second.version.stamp, ack.sent, now);
  check_stands(write, made->second, *dot);
  check_shown(write, *made->second.key, *dot);
  if (ack.stand_ins) {
    return;
  }
  check_quorum(write, made->second, *dot);
  note_held(made->second, write.w, now);
  made->second.w = write.w;
  made->second.share = write.share;
  check_placed(*dot);
}

bool Versions::stands_somewhere(const Key& key, const Dot& dot) const {
  return !lost_.contains(dot) && std::any_of(key.at.begin(), key.at.end(), [&](const auto& item) {
    return item.second.context.covers(dot) &&
           std::none_of(servers_.begin(), servers_.end(), [&](const auto& by) {
             return by.second->running() && is_fenced(*by.second, item.first);
           });
  });
}

void Versions::check_stands(const FreeWrite& write, const Made& made, const Dot& dot) {
  for (const auto& old : made.buried) {
    if (write.seen && !write.seen->covers(old) && made.key->conflict == Conflict::kSiblings) {
      fail_("a write leaves what it has not seen",
            fmt::format("{} is gone with {}", told(old), told(dot)));
    }
  }
  for (const auto& old : made.beside) {
    if (!write.seen || write.seen->covers(old)) {
      fail_("a write replaces what it has seen",
            fmt::format("{} stands beside {}", told(old), told(dot)));
    }
  }
}

void Versions::check_quorum(const FreeWrite& write, Made& made, const Dot& dot) {
  const auto w = fewest_acks(write, *made.key);
  if (made.seen_by.size() < w) {
    fail_("W replicas have it",
          fmt::format("{} is acknowledged with w={}; {} replicas have seen it", told(dot), write.w,
                      made.seen_by.size()));
  }
  if (!made.key->fsync) {
    return;
  }
  const auto& keyspace = *table_.find(made.key->keyspace);
  std::size_t disks = 0;
  for (const auto node : made.seen_by) {
    if (made.dropped_by.contains(node)) {
      ++disks;  // its disk had it before
      continue;
    }
    const auto& server = *servers_.at(node);
    const auto find = [&](const SimStore& store) {
      bool covered = false;
      const auto visited =
          node::visit_rows(store.durable(), made.key->partition, keyspace.generation,
                           [&](ByteView key, ByteView value, bool) {
                             if (key == made.key->name) {
                               dynamo::Row row;
                               covered = decodes(value, row) && row.context.covers(dot);
                             }
                             return true;
                           });
      return visited && covered;
    };
    if (find(server.store())) {
      made.on_disk_of.insert(node);
      ++disks;
    } else if (server.lost_store() != nullptr && find(*server.lost_store())) {
      ++disks;  // an acknowledgement may be older than the loss of the disk that it spoke of
    }
  }
  if (disks < w) {
    fail_("durable acknowledgements",
          fmt::format("{} is acknowledged with w={}, on {} disks", told(dot), write.w, disks));
  }
}

// The first key whose rows differ, and how; empty: none. A row that only tells what is gone may be
// dropped here and not there: by whom it was seen, who dropped it, is known as well.
std::string Versions::difference(const dynamo::Core& a, const dynamo::Core& b,
                                 PartitionId partition) const {
  if (a.table(partition)->digest() == b.table(partition)->digest()) {
    return {};
  }
  const auto rows = [partition](const dynamo::Core& core) {
    std::map<Bytes, dynamo::Row> all;
    core.each(partition, [&](ByteView key, const dynamo::Row& row) {
      if (!row.siblings.empty()) {
        all.emplace(key, row);
      }
      return true;
    });
    return all;
  };
  const auto one = rows(a), other = rows(b);
  const auto text = [this](const std::map<Bytes, dynamo::Row>& all, const Bytes& key) {
    if (!all.contains(key)) {
      return std::string("nothing");
    }
    std::string siblings;
    for (const auto& sibling : all.at(key).siblings) {
      siblings += (siblings.empty() ? "" : ", ") + told(sibling.dot);
    }
    std::string seen;
    for (const auto& [replica, counter] : all.at(key).context.seen()) {
      seen += " " + told({replica, counter});
    }
    return fmt::format("{} after{}", siblings, seen);
  };
  for (const auto* all : {&one, &other}) {
    for (const auto& [key, row] : *all) {
      if (!one.contains(key) || !other.contains(key) ||
          fingerprint(key, one.at(key)) != fingerprint(key, other.at(key))) {
        return fmt::format("{}: {} against {}", key, text(other, key), text(one, key));
      }
    }
  }
  return {};
}

std::string Versions::unrest() const {
  for (const auto& keyspace : table_.keyspaces) {
    if (!keyspace.leaderless()) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      const auto replicas = keyspace.replicas(id, members_);
      const auto& first = *servers_.at(replicas.front())->node().leaderless();
      for (const auto node : replicas) {
        const auto& core = *servers_.at(node)->node().leaderless();
        if (core.table(id) == nullptr) {
          return fmt::format("node {} does not have partition {} of '{}'", node.value(), id.value(),
                             keyspace.name);
        }
        if (const auto why = difference(first, core, id); !why.empty()) {
          return fmt::format("node {} holds other rows in partition {} of '{}': {}", node.value(),
                             id.value(), keyspace.name, why);
        }
      }
    }
  }
  return {};
}

// Whether it is as it should be that an acknowledged version is not there.
bool Versions::explained(const Dot& dot) const {
  const auto& made = made_.at(dot);
  // A move does not wait for a fenced replica, so what only such replicas had is gone.
  const bool given_up = !made.seen_by.empty() && std::ranges::includes(given_up_, made.seen_by);
  return made.version.deleted || made.version.deadline || replaced_.contains(dot) ||
         losers_.contains(dot) || lost_.contains(dot) || given_up;
}

void Versions::judge() {
  std::set<Dot> present;
  for (const auto& [partition, keys] : keys_) {
    for (const auto& [id, server] : servers_) {
      if (const auto* table =
              server->running() ? server->node().leaderless()->table(partition) : nullptr) {
        look(*server, partition, *table);
      }
    }
    for (const auto& key : keys) {
      const auto& keyspace = *table_.find(key->keyspace);
      const auto replicas = keyspace.replicas(partition, members_);
      const auto& first = key->at[replicas.front()];
      for (const auto node : replicas) {
        if (key->at[node].siblings != first.siblings) {
          fail_("replicas are equal",
                fmt::format("nodes {} and {} hold {} of '{}' differently, by equal digests",
                            replicas.front().value(), node.value(), key->name, keyspace.name));
        }
      }
      for (const auto& sibling : first.siblings) {
        present.insert(sibling.dot);
      }
    }
  }
  for (const auto& dot : acked_) {
    if (!present.contains(dot) && !explained(dot)) {
      fail_("acknowledged writes stay",
            fmt::format("{} is neither there, nor replaced, nor a known loser; seen by nodes {}",
                        told(dot),
                        join_nodes({made_.at(dot).seen_by.begin(), made_.at(dot).seen_by.end()})));
    }
    for (const auto& old : made_.at(dot).replaced) {
      if (present.contains(old) && !lost_.contains(dot)) {
        fail_("what is replaced stays gone",
              fmt::format("{} is there, which {} had replaced", told(old), told(dot)));
      }
    }
  }
}

}  // namespace kvorum::sim
