// Finds the partitions that a command names by its keys, patterns or cursor.
#pragma once

#include <optional>

#include "base/error.h"
#include "model/calls.h"
#include "model/command.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::node {

struct KeySpread {
  std::optional<Slot> slot;  // of the first key, or of the cursor
  bool crosses = false;      // partitions
};

Result<KeySpread> spread_of(const Keyspace& keyspace, const Command& command);

// Whether the operation concerns all partitions of its keyspace.
inline bool covers_everything(Op op) {
  return cmd::spec_of(op).has(cmd::kAllPartitions) || opens_or_closes_client(op);
}

// Such a script starts in the keyspace's first partition, which stops it if its first key is
// elsewhere (kv/machine/evaluation/redirect.h). A write follows that redirect only once it is
// committed, so no resend can still run in the first partition. A transaction must not name or
// watch any key. On the Cluster port, the script starts in the first partition of its master.
bool is_keyless_script(const Command& command);

// Scripts and SORT carry the layout of their keyspace (reach_of()). Whether the command, or one
// inside it, has a layout that a split has replaced.
bool has_former_layout(const Keyspace& keyspace, const Command& command);
// The encoded commands with the keyspace's present layout.
Bytes in_present_layout(const Keyspace& keyspace, ByteView commands);

}  // namespace kvorum::node
