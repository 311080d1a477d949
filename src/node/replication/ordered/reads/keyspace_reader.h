// SCAN, KV.RANGE, DBSIZE, RANDOMKEY and KV.DIGEST over the partitions of a keyspace. They read one
// partition after another, so they are not atomic.
#pragma once

#include <span>

#include "model/command.h"
#include "model/keyspaces/keyspace.h"
#include "model/reply.h"
#include "node/base/runtime.h"
#include "node/base/session/range_read.h"
#include "node/replication/ordered/partition.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class KeyspaceReader {
 public:
  explicit KeyspaceReader(Runtime& runtime) : runtime_(runtime) {}

  void read_all(std::span<Partition* const> partitions, const Command& command, ReplyWriter& reply);
  // The cursor continues in the next partition where this one ends.
  void scan(const Keyspace& keyspace, const Partition& partition, const Command& command,
            ReplyWriter& reply);

  void set_range_reader(RangeReader& ranges) { ranges_ = &ranges; }
  RangeReader& ranges() const { return *ranges_; }

 private:
  Runtime& runtime_;
  RangeReader* ranges_ = nullptr;
};

}  // namespace kvorum::node
