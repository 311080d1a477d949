// Brings this node's view of a pool's size up to date before a write is refused, so that the
// refusal sees every deletion that was acknowledged before the write arrived. Local replicas take a
// ReadIndex round, and the leaders of the other partitions are asked for their reports.
//
// Invariants: at most one round runs, and connections wait for the next one only while it does. A
// round covers the commands that had arrived when it began, and only in the iteration that ends it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "node/base/cluster/queries.h"
#include "node/base/runtime.h"
#include "node/base/session/command_gate.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class MemoryPool;

class SizeConfirmation {
 public:
  struct Deps {
    Runtime& runtime;
    Queries& queries;
    Partitions& partitions;
    const GroupDirectory& groups;
  };

  SizeConfirmation(const Deps& deps, const MemoryPool& pool);

  // After it, a write is refused by the known size, before its client's own timeout.
  Duration timeout() const { return deps_.runtime.options().request_timeout / 2; }
  bool covers(ConnId conn, Instant arrived) const;
  // Joins a round, unless the connection waits for one already.
  void request(ConnId conn);
  // The connection needs another round, for example because it has begun a write.
  void forget(ConnId conn) { last_.conns.erase(conn); }
  // Returns a request that waits for the connection's earlier ones, and then for a round.
  RequestPtr hold(ConnId conn, Args args, Instant arrived, std::function<Error()> on_timeout);
  // After the pool has been measured. Ends the round early if the pool has room again.
  void drain();

 private:
  struct Round {
    std::set<ConnId> conns;
    Instant began;
  };

  void begin(std::set<ConnId> conns);
  bool is_answered() const;
  void end();

  Deps deps_;
  const MemoryPool& pool_;
  CommandGate gate_;
  std::set<ConnId> next_;
  Round running_;
  std::map<PartitionId, std::uint64_t> read_rounds_;
  std::vector<std::uint64_t> queries_;
  Timer deadline_;  // set while a round runs
  Round last_;
  std::uint64_t last_iteration_ = 0;
};

}  // namespace kvorum::node
