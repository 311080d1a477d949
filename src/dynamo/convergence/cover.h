// The writes of one partition that this replica has without a gap. cover.cc lists the evidence.
#pragma once

#include <cstdint>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;

// Invariant: for each origin, the replica has seen every write of the partition up to of(origin).
// Callers of add() must have proof of that. A single record proves nothing.
class Cover {
 public:
  explicit Cover(Partition& partition) : partition_(&partition) {}

  std::uint64_t of(ReplicaId replica) const;
  Context all() const;
  // Whether the replica has all writes of the partition that a session has seen.
  bool includes(const Context& since) const;

  void load(const CutWrite& saved);
  void add(const Context& proven) { proven_.merge(proven); }
  // Keeps what the origin's chain and frontier prove now, before one of them is replaced.
  void keep(ReplicaId origin) { proven_.add({origin, of(origin)}); }
  // history.h. If no other replica has a history either, the partition begins a new one.
  void set_whole_history();
  void begin_history_if_lost();

  // causal.cc
  bool is_behind(const WriteRequest& request) const;
  void leave_own(Context& context, const Row& row) const;

 private:
  Partition* partition_;
  Context proven_;  // of() adds what the current chains and frontiers prove
};

}  // namespace kvorum::dynamo
