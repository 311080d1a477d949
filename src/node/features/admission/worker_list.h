// What the nodes tell one another about job queues: who the workers are, where queues are stored,
// and where each reserve begins.
//
// Invariants: the list has at most kMaxWorkers entries. A peer learns of a new worker or a higher
// mark from the iteration that caused it, and of all the rest within kInterval.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "node/base/cluster/module.h"
#include "node/base/cluster/peer_reports.h"
#include "node/features/eviction/memory_limit.h"

namespace kvorum::node {

inline constexpr FeatureVersion kSharedWorkersSince(22);

// A keyspace, and the hash of a user and an IP address.
using ClientKey = std::pair<KeyspaceId, std::uint64_t>;

struct WorkerReport {
  static constexpr PeerOp kOp = PeerOp::kWorkers;

  std::map<ClientKey, Duration> idle = {};     // the time since each worker's last pop
  std::set<KeyspaceId> queues = {};            // placed, and the sender's replicas may hold a queue
  std::map<PoolId, std::uint64_t> marks = {};  // those above their limit

  static void each_field(auto& self, auto& field) { field(self.idle, self.queues, self.marks); }
};

class WorkerList {
 public:
  static constexpr std::size_t kMaxWorkers = 4096;
  static constexpr Duration kLifetime = std::chrono::hours(1);  // a job may run so long
  static constexpr Duration kInterval = 5s;

  struct Deps {
    Runtime& runtime;
    ClusterModule& cluster;
    const Partitions& partitions;
    MemoryLimit& maxmemory;
  };

  explicit WorkerList(const Deps& deps);

  void note_pop(ClientKey worker);
  bool contains(ClientKey client) const { return popped_at_.contains(client); }
  bool has_workers(KeyspaceId keyspace) const;
  // Whether it has a list, a sorted set or a stream, on any node.
  bool may_hold_queue(const Keyspace& keyspace) const;
  // Whether another node has raised a mark since the last call.
  bool take_adopted_mark() { return std::exchange(has_adopted_mark_, false); }

  // Every 100 ms. Other nodes need to know of queues only if a limit can apply.
  void tick(bool reports_queues);
  void drain() {
    if (has_news_ || deps_.maxmemory.is_exhausted()) {
      send_news();
    }
  }
  void on_message(const Query& query, WorkerReport report);

 private:
  bool stores_queue(const Keyspace& keyspace) const;
  void forget_idle();
  void send_news();

  Deps deps_;
  std::map<ClientKey, Instant> popped_at_;
  std::set<KeyspaceId> own_queues_;
  PeerReports<std::set<KeyspaceId>> peer_queues_;
  WorkerReport news_;
  bool has_news_ = false;
  bool has_adopted_mark_ = false;
  std::vector<NodeId> informed_;  // they have got the last complete report
  Instant due_at_;
};

}  // namespace kvorum::node
