// The commands of Redis 7.2 and later that kvorum lacks. A rule may name them, and has no effect.
#pragma once

#include "base/bytes.h"

namespace kvorum::access {

// Takes "debug" or "config|rewrite", in any case. Any subcommand of an absent command is absent.
bool is_absent_command(ByteView name);

}  // namespace kvorum::access
