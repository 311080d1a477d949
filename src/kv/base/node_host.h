// What the calls of a script ask the node that runs it. Only an evaluation consults it.
#pragma once

#include <cstdint>
#include <span>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/reply.h"

namespace kvorum::kv {

// Precedes the denials of a command whose script called FLUSHDB, for the audit log. It has the form
// of a denial with neither reason nor object.
inline constexpr ByteView kFlushNote{"\0\0", 2};

class NodeHost {
 public:
  enum class CallResult : std::uint8_t { kSucceeded, kFailed, kRejected };

  virtual ~NodeHost() = default;
  // Whether this name or number is that of the partition's keyspace.
  virtual bool names_keyspace_of(PartitionId partition, ByteView keyspace) const = 0;
  // Runs a node command whose row has a `script_id`, such as INFO. `args` begin with its name.
  virtual void run(PartitionId partition, std::span<const ByteView> args,
                   ReplyWriter& reply) const = 0;
  // Reports each call of a script, for MONITOR and the command statistics.
  virtual void on_call(PartitionId partition, std::span<const ByteView> args,
                       CallResult result) const = 0;
};

}  // namespace kvorum::kv
