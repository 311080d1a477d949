// Refuses writes that may add a key while keys fill their part of the node's memory.
#pragma once

#include "model/command.h"
#include "model/keyspace.h"
#include "node/leaderless/leaderless.h"
#include "node/ordered/partitions.h"
#include "node/resources/memory_budget.h"

namespace kvorum::node {

class KeyLimit {
 public:
  KeyLimit(MemoryBudget& memory, const Partitions& partitions, const Leaderless& leaderless)
      : memory_(memory), partitions_(partitions), leaderless_(leaderless) {}

  bool accepts(const Keyspace& keyspace, const Command& write) const {
    return !memory_.are_keys_full() || !may_add_key(keyspace, write);
  }
  Error refusal() const { return memory_.keys_full(); }

 private:
  bool may_add_key(const Keyspace& keyspace, const Command& command) const;
  // False if this node has no replica. The replicas accept what it forwards, and are probably as
  // full.
  bool has_key(const Keyspace& keyspace, ByteView key) const;

  MemoryBudget& memory_;
  const Partitions& partitions_;
  const Leaderless& leaderless_;
};

}  // namespace kvorum::node
