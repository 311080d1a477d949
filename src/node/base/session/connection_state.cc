#include "node/base/session/connection_state.h"

#include <algorithm>

#include "commands/command_table.h"

namespace kvorum::node {
namespace {

bool creates_connection_state(const CommandSpec& row) {
  constexpr ByteView kOthers[] = {"watch", "client|tracking", "client|reply", "client|no-evict",
                                  "client|import-source"};
  return row.has(cmd::kChangesSession) || std::ranges::count(kOthers, ByteView(row.name)) > 0;
}

}  // namespace

// A SELECT during the handshake counts too: node-redis repeats there what select() has chosen on an
// earlier connection.
bool has_lasting_state(const Session& session) {
  const auto& client = session.client;
  return session.keyspace != KeyspaceId() || session.read_level || session.write_level ||
         session.pubsub.is_subscribed() || session.pubsub.tracking.on || client.monitors ||
         client.replies_off || client.no_touch || client.import_source ||
         session.account->evict_last;
}

bool has_unsettled_state(const Session& session) {
  return session.transaction.is_open() || !session.transaction.watched.empty() ||
         std::ranges::any_of(session.queue, [](const Pending& pending) {
           return pending.row != nullptr && creates_connection_state(*pending.row);
         });
}

Result<void> admit_while_moving(Session& session, const Invocation& call) {
  const auto [inner, spec] = call.innermost();
  if (spec != nullptr && creates_connection_state(row_of(*spec, inner))) {
    session.move = Session::Move::kRefusing;
  }
  if (session.move == Session::Move::kRefusing) {
    return fail(ErrorCode::kLoading,
                "this node is stopping and has sent MOVING, so the connection cannot take on new "
                "state; nothing was done. Repeat the commands on the new connection");
  }
  return {};
}

}  // namespace kvorum::node
