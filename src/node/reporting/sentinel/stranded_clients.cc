#include "node/reporting/sentinel/stranded_clients.h"

#include <fmt/format.h>

namespace kvorum::node {

void StrandedClients::check() {
  const auto self = runtime_.self();
  const auto now = runtime_.now().mono;
  for (const auto name : primary_.names()) {
    if (monitor_.has_clients() && primary_.node(name) == self) {
      was_advertised_ = true;
      served_keyspace_ = served_keyspace_ || !primary_.describe(name).is_zone();
    }
  }
  if (!monitor_.is_isolated() &&
      (monitor_.health(self) != NodeHealth::kUnavailable || !primary_.alternative_to(self))) {
    return close_at_.reset();
  }
  // A node that was only paused hears from its peers within this time.
  close_at_ = close_at_.value_or(now + 2 * monitor_.interval());
  if (now < *close_at_) {
    return;
  }
  close_at_ = Instant::max();
  const auto stranded = sessions_.select([this](const Session& one) { return must_move(one); });
  for (const auto* session : stranded) {
    sessions_.connections().cut(session->id);
  }
  if (!stranded.empty()) {
    runtime_.log(LogLevel::kWarn,
                 fmt::format("Sentinel: this node cannot serve writes; closing {} connections so "
                             "that their clients find another node",
                             stranded.size()));
  }
}

bool StrandedClients::must_move(const Session& session) const {
  if (session.door == Door::kSentinel) {
    return true;  // its client would miss the next events
  }
  // Perhaps no client uses the zone's name, and this one would lose a level that works here.
  if (!served_keyspace_ && session.read_level) {
    return false;
  }
  const auto* keyspace = keyspaces_.of(session);
  return was_advertised_ && session.door == Door::kLogin &&
         (keyspace == nullptr || !keyspace->leaderless());
}

}  // namespace kvorum::node
