#include "node/session/session.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace kvorum::node {
namespace {

std::string client_flags(const Session& session) {
  const auto& tracking = session.pubsub.tracking;
  std::string flags;
  flags += session.client.monitors ? "O" : "";
  flags += session.pubsub.is_subscribed() ? "P" : "";
  flags += session.transaction.is_open() ? "x" : "";
  flags += is_blocked(session) ? "b" : "";
  flags += tracking.on ? "t" : "";
  flags += tracking.broken_redirect ? "R" : "";
  flags += tracking.broadcast ? "B" : "";
  flags += session.client.no_touch ? "T" : "";
  return flags.empty() ? "N" : flags;
}

}  // namespace

Result<void> check_client_name(ByteView name) {
  const bool fits =
      std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c <= '~'; });
  return fits ? Result<void>()
              : fail(ErrorCode::kGeneric,
                     "Client names cannot contain spaces, newlines or special characters.");
}

// Clients read all of these as numbers; what is not counted here is 0.
std::string client_line(const Session& session, Connections& connections, Instant now) {
  const auto seconds_since = [now](Instant then) {
    return std::chrono::floor<std::chrono::seconds>(now - then).count();
  };
  const auto& [channels, patterns, shard_channels] = session.pubsub.subscriptions;
  const auto& client = session.client;
  const auto socket = connections.socket(session.id);
  const auto unread = connections.unread(session.id);
  const auto queued = session.transaction.commands.size();
  return fmt::format(
      "id={} addr={} laddr={} fd={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} "
      "multi={} qbuf=0 qbuf-free=0 argv-mem=0 multi-mem={} rbs=0 rbp=0 obl=0 oll=0 omem={} "
      "tot-mem={} events={} cmd={} user={} redir={} resp={} lib-name={} lib-ver={}",
      session.id.value(), session.address, socket.local_address, socket.descriptor, session.name,
      seconds_since(session.since), seconds_since(client.last_active), client_flags(session),
      session.keyspace.value(), channels, patterns, shard_channels,
      session.transaction.is_open() ? session.transaction.count : -1, queued, unread,
      queued + unread, unread > 0 ? "rw" : "r",
      client.last_command == nullptr ? "NULL" : client.last_command->name,
      session.login.user == nullptr ? "" : session.login.user->name,
      session.pubsub.tracking.reported_redirect(), session.protocol, client.library_name,
      client.library_version);
}

}  // namespace kvorum::node
