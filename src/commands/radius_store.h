// GEORADIUS and GEORADIUSBYMEMBER are reads. With STORE or STOREDIST they run as GEOSEARCHSTORE,
// and need its permissions too.
#pragma once

#include <span>
#include <vector>

#include "model/commands/table.h"

namespace kvorum::node {

// The equivalent GEOSEARCHSTORE request. Empty if the request stores nothing, or asks for more than
// a stored result can have. `command` accepts the number of arguments.
std::vector<ByteView> as_geosearchstore(const cmd::CommandSpec& command,
                                        std::span<const ByteView> args);

}  // namespace kvorum::node
