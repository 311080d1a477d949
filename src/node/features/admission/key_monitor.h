// Measures this node's key memory by keyspace, starts evictions, and exchanges
// KeyPressure with the other nodes.
#pragma once

#include <map>

#include "dynamo/records/table.h"
#include "kv/storage/rows.h"
#include "node/base/cluster/module.h"
#include "node/base/cluster/peer_reports.h"
#include "node/base/cluster/report_sender.h"
#include "node/base/resources/key_pressure.h"
#include "node/base/resources/memory_budget.h"
#include "node/features/eviction/module.h"
#include "node/replication/leaderless/leaderless.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class KeyMonitor {
 public:
  struct Deps {
    Runtime& runtime;
    const MemoryBudget& memory;
    const Partitions& partitions;
    ClusterModule& cluster;
    const GroupDirectory& groups;
    const Leaderless& leaderless;
    EvictionModule& eviction;
  };

  explicit KeyMonitor(const Deps& deps);

  // Call it in every iteration. Returns whether it has updated full_nodes().
  bool drain() {
    if (deps_.runtime.now().mono >= refresh_at_) {
      refresh();
      return true;
    }
    if (is_near_limit_) {
      timer_.set(refresh_at_);  // this iteration may be the last of a burst
    }
    return false;
  }
  void on_message(const Query& query, KeyPressure pressure);

  const KeyPressure& own() const { return own_; }
  // Those at their limit. A node that is down or stores nothing limits nobody.
  const std::map<NodeId, KeyPressure>& full_nodes() const { return full_; }
  // Of this node or a connected one. A peer that is less than half full counts as empty.
  KeyPressure pressure_of(NodeId node) const;
  // See KeyUsage::bytes.
  std::uint64_t bytes_of(KeyspaceId keyspace) const;
  std::uint64_t empty_partition_bytes(const Keyspace& keyspace) const {
    return keyspace.leaderless() ? empty_leaderless_bytes_ : empty_ordered_bytes_;
  }
  bool has_replica(NodeId node, const Keyspace& keyspace, PartitionId id) const;

 private:
  void refresh();
  void measure();
  void evict();
  NodeId awaited_by(const Keyspace& keyspace) const;
  void report();

  Deps deps_;
  std::uint64_t empty_ordered_bytes_ = kv::Rows().key_bytes();
  std::uint64_t empty_leaderless_bytes_ = dynamo::Table().key_bytes();
  KeyAssessor assessor_;
  KeyPressure own_;
  ReportSender<KeyPressure> sender_;
  PeerReports<KeyPressure> reports_;
  std::map<NodeId, KeyPressure> full_;
  bool is_near_limit_ = false;
  Instant refresh_at_ = Instant::min();
  Timer timer_{deps_.runtime.timers()};
};

}  // namespace kvorum::node
