// Decodes the options of KV.RANGE.
#pragma once

#include <span>

#include "base/error.h"
#include "model/command.h"

namespace kvorum::node {

Result<void> decode_range(std::span<const ByteView> args, Command& command);

}  // namespace kvorum::node
