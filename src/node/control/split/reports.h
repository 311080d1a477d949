// Sends this node's SplitReport, and keeps those of all members.
#pragma once

#include <map>
#include <span>

#include "node/base/cluster/module.h"
#include "node/base/cluster/peer_reports.h"
#include "node/base/cluster/report_sender.h"
#include "node/control/split/counts.h"
#include "node/control/split/report.h"
#include "node/replication/ordered/partitions.h"

namespace kvorum::node {

class SplitHold;

class SplitReports {
 public:
  SplitReports(ClusterModule& cluster, const Partitions& partitions, SplitCounts& counts,
               const SplitHold& hold);

  // Sends a report if one is due, or if anything in it has changed.
  void send(std::span<const CopyReport> copies);
  void expedite() { sender_.expedite(); }
  void on_message(const Query& query, SplitReport report);

  // The rest is for a keyspace with a plan.
  // The current reports of the members, this node included, without copies of earlier attempts.
  std::map<NodeId, PlanReport> of(const Keyspace& keyspace) const;
  struct Progress {
    std::uint64_t replicas = 0;
    std::uint64_t ready = 0;   // of them, those with a verified copy
    std::uint64_t stored = 0;  // of those, the ones whose children are complete and synced
  };
  // Of a running split.
  Progress progress(const Keyspace& keyspace) const;
  // For KV.KEYSPACE DESCRIBE.
  Keyspaces::Fields describe(const Keyspace& keyspace) const;

 private:
  PlanReport observe(const Keyspace& keyspace, std::span<const CopyReport> copies) const;

  ClusterModule& cluster_;
  const Partitions& partitions_;
  SplitCounts& counts_;
  const SplitHold& hold_;
  ReportSender<SplitReport> sender_;
  PeerReports<SplitReport> received_;
};

}  // namespace kvorum::node
