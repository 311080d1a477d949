#include "node/features/pubsub/tracking.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "commands/database_rights.h"
#include "kv/base/kept_reply.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/features/pubsub/relay_format.h"

namespace kvorum::node {
namespace {

bool has_database_rules(const Session& session) {
  return session.login.user != nullptr && session.login.user->has_database_rules();
}

std::size_t database_rules_hash(const Session& session) {
  return has_database_rules(session) ? std::hash<std::string>()(to_text(*session.login.user)) : 0;
}

}  // namespace

std::size_t Tracking::prefix_bytes(const std::vector<ByteView>& prefixes) {
  std::size_t bytes = 0;
  for (const auto prefix : prefixes) {
    bytes += kTreeNodeBytes<Bytes> + kTreeNodeBytes<std::pair<Bytes, Prefix>> +
             kTreeNodeBytes<ConnId> + 2 * string_bytes(prefix.size());
  }
  return bytes;
}

void Tracking::enable(const Session& session, const std::vector<ByteView>& prefixes) {
  forwarding_clients_ += !clients_.contains(session.id) && session.door != Door::kCluster ? 1 : 0;
  auto& client = clients_[session.id];
  client.rules_hash = database_rules_hash(session);
  client.charge = {
      *session.account, MemoryKind::kTracking,
      std::max(client.charge.bytes(), kTreeNodeBytes<Client>) + prefix_bytes(prefixes)};
  for (const auto prefix : prefixes) {
    client.prefixes.emplace(prefix);
    prefixes_[Bytes(prefix)].clients.insert(session.id);
  }
}

void Tracking::confirm(ConnId conn) {
  if (const auto client = clients_.find(conn); client != clients_.end()) {
    client->second.is_confirmed = true;
  }
}

void Tracking::disable(Session& session) {
  const auto client = clients_.extract(session.id);
  if (!client) {
    return;
  }
  session.pubsub.tracking = {};
  forwarding_clients_ -= session.door != Door::kCluster ? 1 : 0;
  for (const auto& name : client.mapped().prefixes) {
    const auto prefix = prefixes_.find(name);
    CHECK(prefix != prefixes_.end(), "a prefix was removed before its last client");
    prefix->second.clients.erase(session.id);
    if (prefix->second.clients.empty()) {
      prefixes_.erase(prefix);
    }
  }
  if (clients_.empty()) {
    CHECK(prefixes_.empty(), "a prefix outlives its clients");
    table_ = {};
    table_charge_.set(0);
    monitored_.clear();
  }
}

std::vector<ByteView> Tracking::prefixes_of(const Session& session) const {
  const auto client = clients_.find(session.id);
  if (client == clients_.end()) {
    return {};
  }
  return {client->second.prefixes.begin(), client->second.prefixes.end()};
}

void Tracking::on_read(const Session& session, std::optional<PartitionId> partition, Args keys,
                       bool outdated) {
  const auto found = clients_.find(session.id);
  if (found == clients_.end()) {
    return;
  }
  if (partition) {
    monitored_.insert(*partition);
  }
  const auto& prefixes = found->second.prefixes;
  const auto written = std::exchange(found->second.written, {});
  for (const auto key : keys) {
    if (session.pubsub.tracking.broadcast) {
      if (outdated && std::any_of(prefixes.begin(), prefixes.end(),
                                  [key](const Bytes& one) { return key.starts_with(one); })) {
        invalidate(key, {session.id}, {});
      }
    } else if (outdated || written.contains(key)) {
      invalidate(key, {session.id}, {});
    } else {
      table_.add(key, session.id);
    }
  }
  trim();
}

void Tracking::trim() {
  while (table_.is_over_limit(sessions_.memory().limit()) ||
         (max_keys_ > 0 && std::cmp_greater(table_.keys(), max_keys_))) {
    const auto key = table_.oldest();
    invalidate(key, table_.take(key), {});
  }
  table_charge_.set(table_.memory_bytes());
}

void Tracking::tick(LagMonitor& monitor, Instant now) {
  for (auto& [conn, client] : clients_) {
    for (auto write = client.withheld.begin(); write != client.withheld.end();) {
      write = std::exchange(write->second.is_old, true) ? send_withheld(sessions_.at(conn), write)
                                                        : std::next(write);
    }
  }
  check_lag(monitor, now);
}

void Tracking::check_lag(LagMonitor& monitor, Instant now) {
  bool lost = std::any_of(monitored_.begin(), monitored_.end(),
                          [this](PartitionId id) { return partitions_.find(id) == nullptr; });
  for (const auto& [id, partition] : partitions_) {
    // A broadcast client may fill its cache through other connections.
    if (monitored_.contains(id) || (!prefixes_.empty() && id != kMetaPartition)) {
      if (monitor.poll(*partition, now) < kMaxLag) {
        monitored_.insert(id);
      } else {
        lost = lost || monitored_.contains(id);
      }
    }
  }
  if (lost) {
    invalidate_all();
  }
}

void Tracking::on_users_changed() {
  for (auto& [conn, client] : clients_) {
    const auto hash = database_rules_hash(sessions_.at(conn));
    if (std::exchange(client.rules_hash, hash) != hash) {
      outdated_clients_.insert(conn);
    }
  }
}

void Tracking::flush() {
  trim();
  if (!has_pending()) {
    return;
  }
  pending_bytes_ = 0;
  for (const auto& [key, readers, writer] : std::exchange(pending_, {})) {
    const ByteView keys[] = {key};
    for (const auto conn : readers) {
      auto* session = sessions_.find(conn);
      if (session != nullptr && session->pubsub.tracking.on && !withholds(*session, key, writer)) {
        send(*session, keys);
      }
    }
  }
  for (auto& [name, prefix] : prefixes_) {
    if (!prefix.changed.empty()) {
      flush_prefix(prefix);
      prefix.changed.clear();
    }
  }
  const auto outdated = std::exchange(outdated_clients_, {});
  if (const bool all = std::exchange(invalidate_all_, false); all || !outdated.empty()) {
    for (const auto& [conn, client] : clients_) {
      if (all || outdated.contains(conn)) {
        send(sessions_.at(conn), {});
      }
    }
  }
}

bool Tracking::observes(PartitionId partition) const {
  return !clients_.empty() && partition != kMetaPartition;
}

void Tracking::on_key_changed(PartitionId partition, ByteView key) {
  const auto* replica = partitions_.find(partition);
  const auto writer = replica != nullptr ? replica->applier().writer() : ConnId();
  if (!writer && KVORUM_MUTANT(kMissInvalidation)) {
    return;
  }
  on_change(key, {partition, writer});
  if (const auto client = clients_.find(writer); client != clients_.end()) {
    const auto& session = sessions_.at(writer);
    const auto* reads =
        session.queue.empty() ? nullptr : session.queue.front().request->reads.get();
    if (reads != nullptr && reads->tracked && !session.pubsub.tracking.no_loop) {
      client->second.written.emplace(key);
    }
  }
}

void Tracking::on_remote_change(PartitionId partition, ByteView key, LogPosition write) {
  on_change(key, {partition, ConnId(), write});
}

void Tracking::on_change(ByteView key, const Writer& writer) {
  TrackingTable::Readers readers;
  for (const auto conn : table_.take(key)) {
    const auto* const reader = sessions_.find(conn);
    // A client that has changed to BCAST since it read the key is told through its prefixes.
    if (reader == nullptr || reader->pubsub.tracking.broadcast) {
      continue;
    }
    if (has_database_rules(*reader) && !may_see(*reader, writer.partition, key)) {
      table_.add(key, conn);  // it has read a key of that name in another database
    } else {
      readers.push_back(conn);
    }
  }
  invalidate(key, std::move(readers), writer);
  for (auto& [name, prefix] : prefixes_) {
    if (!invalidate_all_ && key.starts_with(name)) {
      prefix.changed.emplace(key, writer);
      count_pending(key);
    }
  }
}

bool Tracking::withholds(const Session& session, ByteView key, const Writer& writer) {
  if (!session.pubsub.tracking.no_loop) {
    return false;
  }
  // The reply to a forwarded write waits for its changes, so its request is still queued.
  if (writer.logged_at == LogPosition() || session.queue.empty()) {
    return writer.conn == session.id;
  }
  auto& write = clients_.at(session.id).withheld[{writer.partition, writer.logged_at}];
  write.keys.emplace_back(key);
  write.charge = {*session.account, MemoryKind::kTracking,
                  std::max(write.charge.bytes(), kTreeNodeBytes<WithheldWrites::value_type>) +
                      sizeof(Bytes) + string_bytes(key.size())};
  return true;
}

void Tracking::release_withheld(Session& session, PartitionId partition, Index index,
                                std::optional<LogPosition> own) {
  auto& withheld = clients_.at(session.id).withheld;
  if (own) {
    withheld.erase({partition, *own});
  }
  // A read ahead of a write can have the index of the write's entry.
  const auto end = own                        ? *own
                   : session.queue.size() > 1 ? LogPosition::at(index, 0)
                                              : end_of_entry(index);
  for (auto write = withheld.lower_bound({partition, LogPosition()});
       write != withheld.end() && write->first < std::pair(partition, end);) {
    write = send_withheld(session, write);
  }
}

Tracking::WithheldWrites::iterator Tracking::send_withheld(Session& session,
                                                           WithheldWrites::iterator write) {
  for (const auto& key : write->second.keys) {
    const ByteView keys[] = {key};
    send(session, keys);
  }
  return clients_.at(session.id).withheld.erase(write);
}

void Tracking::on_state_replaced(PartitionId partition) {
  if (observes(partition)) {
    invalidate_all();
  }
}

bool Tracking::may_see(const Session& session, PartitionId partition, ByteView key) const {
  const auto* user = session.login.user;
  if (session.login.may_do_all || user == nullptr) {
    return session.login.may_do_all;
  }
  const auto* keyspace = user->has_database_rules() ? metadata_.keyspace_of(partition) : nullptr;
  const auto database = keyspace != nullptr ? database_of(*keyspace) : access::Database();
  return std::ranges::any_of(user->selectors, [&](const access::Selector& selector) {
    return selector.databases.contains(database) && selector.may_use(key, 0);
  });
}

void Tracking::invalidate(ByteView key, TrackingTable::Readers readers, const Writer& writer) {
  if (!readers.empty() && !invalidate_all_) {
    pending_.push_back({Bytes(key), std::move(readers), writer});
    count_pending(key);
  }
}

void Tracking::invalidate_all() {
  invalidate_all_ = true;
  table_ = {};
  monitored_.clear();
}

void Tracking::invalidate_broadcast() {
  for (const auto& [conn, client] : clients_) {
    if (client.is_confirmed && !client.prefixes.empty()) {
      outdated_clients_.insert(conn);
    }
  }
}

void Tracking::count_pending(ByteView key) {
  pending_bytes_ += key.size() + sizeof(Invalidation);
  if (pending_bytes_ > kMaxPendingBytes) {
    invalidate_all();
  }
}

void Tracking::flush_prefix(const Prefix& prefix) {
  std::vector<ByteView> keys;
  for (const auto conn : prefix.clients) {
    auto& session = sessions_.at(conn);
    keys.clear();
    for (const auto& [key, writer] : prefix.changed) {
      if ((keys.empty() || keys.back() != key) && may_see(session, writer.partition, key) &&
          !withholds(session, key, writer)) {
        keys.emplace_back(key);
      }
    }
    if (!keys.empty()) {
      send(session, keys);
    }
  }
}

void Tracking::send(Session& session, Args keys) {
  auto& mode = session.pubsub.tracking;
  auto* target = mode.redirect ? sessions_.find(mode.redirect) : &session;
  Bytes recorded;
  kv::ReplyRecorder recorder(recorded);
  if (target == nullptr) {
    mode.broken_redirect = true;
    if (session.protocol == 3) {
      recorder.bulk("tracking-redir-broken");
      recorder.integer(static_cast<std::int64_t>(mode.redirect.value()));
      pipeline_.push(session, {2, share(std::move(recorded))});
    }
    return;
  }
  if (target->protocol == 3) {
    recorder.bulk("invalidate");
  } else if (mode.redirect && target->pubsub.is_subscribed()) {
    recorder.bulk("message");
    recorder.bulk("__redis__:invalidate");
  } else {
    return;  // RESP2 cannot mix messages with replies
  }
  keys.empty() ? recorder.nil() : recorder.array(keys.size());
  for (const auto key : keys) {
    recorder.bulk(key);
  }
  pipeline_.push(*target, {target->protocol == 3 ? 2U : 3U, share(std::move(recorded))});
}

}  // namespace kvorum::node
