// Parses CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT, which run like DBSIZE and KEYS.
#pragma once

#include "base/error.h"
#include "commands/arguments.h"
#include "model/command.h"

namespace kvorum::node {

Result<Command> parse_slot_query(Args args);

}  // namespace kvorum::node
