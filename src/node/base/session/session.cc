#include "node/base/session/session.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace kvorum::node {

namespace {

Index& other_bound(Session& session, PartitionId partition) {
  const auto [entry, is_new] = session.other_bounds.try_emplace(partition);
  if (is_new) {
    session.charges.fixed.add(sizeof *entry);
  }
  return entry->second;
}

}  // namespace

void Session::raise_bound(PartitionId partition, Index index) {
  if (index) {
    auto& bound = partition == seen_partition ? seen_index : other_bound(*this, partition);
    bound = std::max(bound, index);
  }
}

void Session::leave_partition() {
  if (seen_partition != kMetaPartition) {
    other_bound(*this, seen_partition) = seen_index;
  }
}

std::string client_flags(const Session& session) {
  const auto& tracking = session.pubsub.tracking;
  std::string flags;
  flags += session.client.monitors ? "O" : "";
  flags += session.pubsub.is_subscribed() ? "P" : "";
  flags += session.transaction.is_open() ? "x" : "";
  flags += is_listening(session) ? "b" : "";
  flags += tracking.on ? "t" : "";
  flags += tracking.broken_redirect ? "R" : "";
  flags += tracking.broadcast ? "B" : "";
  flags += session.client.reads_replicas ? "r" : "";
  flags += session.account->evict_last ? "e" : "";
  flags += session.client.no_touch ? "T" : "";
  return flags.empty() ? "N" : flags;
}

Result<void> check_client_name(ByteView name) {
  const bool fits =
      std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c <= '~'; });
  return fits ? Result<void>()
              : fail(ErrorCode::kGeneric,
                     "Client names cannot contain spaces, newlines or special characters.");
}

Result<void> set_client_name(Session& session, std::string& field, ByteView value) {
  if (value.size() > field.size() && !session.account->has_room(string_bytes(value.size()))) {
    return std::unexpected(session.account->memory().refuse());
  }
  std::string(value).swap(field);
  session.charges.names.set(string_bytes(session.name.capacity()) +
                            string_bytes(session.client.library_name.capacity()) +
                            string_bytes(session.client.library_version.capacity()));
  return {};
}

// Clients read all of these as numbers; what is not counted here is 0.
std::string client_line(const Session& session, Connections& connections, Instant now) {
  const auto seconds_since = [now](Instant then) {
    return std::chrono::floor<std::chrono::seconds>(now - then).count();
  };
  const auto& [channels, patterns, shard_channels] = session.pubsub.subscriptions;
  const auto& client = session.client;
  const auto& account = *session.account;
  const auto socket = connections.socket(session.id);
  const auto unread = connections.unread(session.id);
  const auto queued = session.transaction.commands.size();
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} "
      "multi={} watch={} qbuf={} qbuf-free=0 argv-mem={} multi-mem={} rbs=0 rbp=0 obl=0 oll=0 "
      "omem={} tot-mem={} events={} cmd={} user={} redir={} resp={} lib-name={} lib-ver={}",
      session.id.value(), session.address, socket.local_address, socket.descriptor, session.name,
      seconds_since(session.since), seconds_since(client.last_active), client_flags(session),
      session.keyspace.value(), channels, patterns, shard_channels,
      session.transaction.is_open() ? session.transaction.count : -1,
      session.transaction.watched.size(), account.bytes(MemoryKind::kInput),
      account.bytes(MemoryKind::kRequests), queued, unread,
      account.bytes() + account.bytes(MemoryKind::kConnections), unread > 0 ? "rw" : "r",
      client.last_command == nullptr ? "NULL" : client.last_command->name,
      session.login.user == nullptr ? "" : session.login.user->name,
      session.pubsub.tracking.reported_redirect(), session.protocol, client.library_name,
      client.library_version);
}

}  // namespace kvorum::node
