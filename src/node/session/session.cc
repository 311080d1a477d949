#include "node/session/session.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace kvorum::node {
namespace {

std::string client_flags(const Session& session) {
  const auto& tracking = session.pubsub.tracking;
  std::string flags;
  flags += session.pubsub.is_subscribed() ? "P" : "";
  flags += session.transaction.is_open() ? "x" : "";
  flags += is_blocked(session) ? "b" : "";
  flags += tracking.on ? "t" : "";
  flags += tracking.broken_redirect ? "R" : "";
  flags += tracking.broadcast ? "B" : "";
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
std::string client_line(const Session& session, Instant now) {
  const auto age = std::chrono::floor<std::chrono::seconds>(now - session.since);
  const auto& [channels, patterns, shard_channels] = session.pubsub.subscriptions;
  return fmt::format(
      "id={} addr={} name={} age={} idle=0 flags={} db={} sub={} psub={} ssub={} multi={} qbuf=0 "
      "qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0 user={} redir={} resp={}",
      session.id.value(), session.address, session.name, age.count(), client_flags(session),
      session.keyspace.value(), channels, patterns, shard_channels,
      session.transaction.is_open() ? session.transaction.count : -1,
      session.login.user == nullptr ? "" : session.login.user->name,
      session.pubsub.tracking.reported_redirect(), session.protocol);
}

}  // namespace kvorum::node
