// Phrases by which the program's own clients tell apart errors that share a released code. The node
// that writes such a message and the client that reads it both use the constant. Released nodes
// send these phrases too, so they cannot change.
#pragma once

#include "base/bytes.h"

namespace kvorum {

// In ERR: a script exceeded its time limit.
inline constexpr ByteView kScriptTimeoutMarker = "(script_timeout_ms)";

// In LOST, STALE and TOKEN: the IDs of the nodes whose writes are missing follow it.
inline constexpr ByteView kMissingWritesMarker = "writes of node ";

// At the start of ERR: KV.MEMBERS CANSTOP got an unknown ID, which follows it.
inline constexpr ByteView kUnknownNodeMarker = "there is no node ";

// In REFUSED: KV.MEMBERS REMOVE needs FORCE.
inline constexpr ByteView kNeedsForceMarker =
    "Removing it now loses the writes to leaderless keyspaces that no other node has";

}  // namespace kvorum
