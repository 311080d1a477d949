// Keeps log entries and snapshots away from programs that cannot apply them
// (docs/internals/cluster.md, Versions).
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "store/store.h"

namespace kvorum::node {

// The newest cluster version that the batch's log entries, snapshots and checkpoints name; 0: none.
std::uint32_t version_needed(const store::Batch& batch);

// Adds the marker that makes programs older than `version` refuse the data directory.
void add_version_marker(std::uint32_t version, store::Batch& batch);

// Checks forwarded runs before the leader logs them. Returns nothing if this program can apply
// them all, and otherwise the runs to log instead. In those, each rejected command is replaced by
// an error reply with the same sequence number, so the sender's later commands are not held up.
// The same pass sets `needs_evaluation` if an accepted command does.
std::optional<Bytes> reject_unsupported(ByteView runs, bool& needs_evaluation);

}  // namespace kvorum::node
