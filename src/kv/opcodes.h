// Which logged commands this program can apply, and which cluster version they need.
#pragma once

#include <cstdint>

#include "model/command.h"

namespace kvorum::kv {

// Whether this program knows the command's opcode, and those of the commands inside it. Wrong
// arguments are another matter: every program answers them with the same error.
bool is_supported(const Command& command);

// The cluster version that the command needs. 0: one before kFirstNamedVersion.
std::uint32_t version_needed(const Command& command);

}  // namespace kvorum::kv
