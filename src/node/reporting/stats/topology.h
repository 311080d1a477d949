// INFO topology: the keyspaces, and each node's summary of itself, its links and its fault rules.
// The summaries of the other nodes arrive with the reports of the staleness meter.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "health/info.h"
#include "node/base/client_memory.h"
#include "node/base/cluster/module.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/runtime.h"
#include "node/features/admission/workers.h"
#include "node/replication/leaderless/module.h"
#include "node/replication/ordered/group_directory.h"
#include "node/replication/ordered/leadership/voter_recovery.h"
#include "node/replication/ordered/partitions.h"
#include "node/reporting/staleness/meter.h"
#include "node/reporting/stats/latency.h"
#include "node/reporting/stats/rate_history.h"
#include "node/reporting/stats/readiness.h"
#include "node/reporting/stats/statistics.h"

namespace kvorum::node {

class Topology {
 public:
  struct Deps {
    const Runtime& runtime;
    DiskBudget& disk;
    MemoryBudget& memory;
    const ClientMemory& clients;
    ClusterModule& cluster;
    const Partitions& partitions;
    const VoterRecovery& voter_recovery;
    const LeaderlessModule& leaderless;
    const StalenessMeter& meter;
    const Statistics& statistics;
    const Readiness& readiness;
    const GroupDirectory& groups;
    const Workers& workers;
  };

  explicit Topology(const Deps& deps) : deps_(deps) {}

  void fill(status::Section& section) const;
  // This node's summary, encoded for the other nodes. Rates and latencies cover the last
  // kRateWindow calls.
  std::string summarize();
  const RateHistory& rate_history() const { return rate_history_; }

 private:
  static constexpr std::size_t kRateWindow = 8;

  struct Counts {
    Instant at;
    Latency::Buckets reads;
    Latency::Buckets writes;
  };

  // Once per rate window: measures this node's memory and disk, and records all nodes' rates.
  void take_samples();
  void add_rates(status::NodeSummary& summary);
  status::Alarms alarms() const;
  void add_links(status::NodeSummary& summary) const;
  std::vector<status::Fault> faults() const;
  void add_keyspaces(status::Section& section) const;
  void add_placement(const Keyspace& keyspace, status::Section& section) const;

  Deps deps_;
  std::deque<Counts> history_;
  std::size_t summaries_ = 0;
  status::ResourceUsage usage_;
  RateHistory rate_history_;
};

}  // namespace kvorum::node
