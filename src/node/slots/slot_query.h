// Parses CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT, which run like DBSIZE and KEYS.
#pragma once

#include "base/error.h"
#include "model/command.h"
#include "node/commands/arguments.h"

namespace kvorum::node {

Result<Command> parse_slot_query(Args args);

}  // namespace kvorum::node
