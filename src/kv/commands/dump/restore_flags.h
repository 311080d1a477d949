// The flags of a logged RESTORE.
#pragma once

#include <cstdint>

#include "model/calls.h"
#include "model/command.h"

namespace kvorum::kv {

// The payload may have the checksum 0. Other commands use this bit for other purposes.
inline constexpr CommandFlag kOptionalChecksum = kIfGreater;

// Lets a RESTORE make a string sparse if that saves space. Call it only before the command is
// logged, because replicas must follow the flag.
inline void mark_sparse_restore(Command& command) {
  if (command.op == Op::kCall && static_cast<Call>(command.number) == Call::restore) {
    command.flags |= kRestoresSparse;
  }
}

}  // namespace kvorum::kv
