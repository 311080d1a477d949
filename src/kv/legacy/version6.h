// What cluster version 6 lacks and the command table does not show. Its nodes must not receive it,
// and its scripts cannot call it. New options of calls are in kv/legacy/rules.h instead.
#pragma once

#include "model/command.h"

namespace kvorum::kv::legacy {

// SET with IFNE, IFDEQ or IFDNE, and SCRIPT SHOW.
inline bool has_version7_option(const Command& command) {
  return (command.op == Op::kSet && (command.has(kNegated) || command.has(kByDigest))) ||
         (command.op == Op::kKnowsScripts && command.has(kShowsText));
}

}  // namespace kvorum::kv::legacy
