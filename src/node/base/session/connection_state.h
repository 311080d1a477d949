// The state that a connection would lose if its client followed a MOVING notification. node-redis
// replaces its socket without an error, and repeats only what its options say.
#pragma once

#include "base/error.h"
#include "commands/arguments.h"
#include "node/base/session/session.h"

namespace kvorum::node {

// Whether the session has settings or subscriptions that a new connection lacks.
bool has_lasting_state(const Session& session);
// Whether it is in a transaction, watches keys, or has queued a command that may create state.
bool has_unsettled_state(const Session& session);
// For a session that was sent MOVING. Refuses a command that would create state, and all later
// commands, since they rely on it.
Result<void> admit_while_moving(Session& session, const Invocation& call);

}  // namespace kvorum::node
