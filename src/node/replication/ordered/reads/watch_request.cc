#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/reads/read.h"

namespace kvorum::node {

bool WatchRequest::ready(Session& session) {
  restart_outdated_rounds(session);
  return is_new_enough() && await_expiry(session) && await_unlocked(session) &&
         deps_.watches.prepare(session, scope(), command(), starts_tracking_);
}

void WatchRequest::abort_exec(Session& session) const {
  const auto key = command().args[0];
  const auto* keyspace = deps_.keyspaces.of(session);
  Watches::abort_exec(
      session, key, keyspace == nullptr ? terms_.partition : keyspace->partition_of(slot_of(key)));
}

std::optional<Error> WatchRequest::on_keyspace_dropped(Session& session, bool started) {
  abort_exec(session);
  return OrderedRead::on_keyspace_dropped(session, started);
}

std::optional<Error> WatchRequest::cancel(Session& session) {
  if (extend_timeout(session)) {
    return std::nullopt;
  }
  abort_exec(session);
  return starts_tracking_ ? deps_.groups.no_leader(terms_.partition) : OrderedRead::cancel(session);
}

}  // namespace kvorum::node
