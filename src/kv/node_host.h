// What the calls of a script ask the node that runs it. Only an evaluation consults it.
#pragma once

#include <span>

#include "base/bytes.h"
#include "base/ids.h"
#include "model/reply.h"

namespace kvorum::kv {

class NodeHost {
 public:
  virtual ~NodeHost() = default;
  // Whether this name or number is that of the partition's keyspace.
  virtual bool names_keyspace_of(PartitionId partition, ByteView keyspace) const = 0;
  // Runs a node command whose row has a `script_id`, such as INFO. `args` begin with its name.
  virtual void run(PartitionId partition, std::span<const ByteView> args,
                   ReplyWriter& reply) const = 0;
};

}  // namespace kvorum::kv
