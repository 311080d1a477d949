// An unfinished import closes its keyspaces, because their keys have postponed deadlines.
#pragma once

#include "base/error.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "node/base/cluster/keyspaces.h"
#include "node/base/session/session.h"

namespace kvorum::node {

// Refuses a command that would read or change the keys of a closed keyspace.
Result<void> check_imports(const Session& session, const Command& command, const Keyspace& selected,
                           const KeyspaceTable& table);

}  // namespace kvorum::node
