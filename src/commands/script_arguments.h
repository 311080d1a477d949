// Decodes the subcommands of SCRIPT and FUNCTION into their opcodes.
#pragma once

#include <span>

#include "base/error.h"
#include "model/command.h"

namespace kvorum::node {

Result<void> decode_script(std::span<const ByteView> args, Command& command);
Result<void> decode_function(std::span<const ByteView> args, Command& command);

}  // namespace kvorum::node
