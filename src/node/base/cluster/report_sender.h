// The sending side of a periodic report. Nothing answers a report: the next one replaces a lost
// one.
#pragma once

#include <utility>
#include <vector>

#include "model/cluster/peer_command.h"
#include "node/base/cluster/module.h"

namespace kvorum::node {

// Sends the message to all connected members.
template <class Message>
void broadcast(ClusterModule& cluster, const Message& message,
               std::vector<PartitionId> partitions = {}) {
  auto query = make_query(cluster.changes.runtime.self(), NodeId(), message, std::move(partitions));
  for (const auto node : cluster.membership.connected_nodes()) {
    query.to = node;
    cluster.queries.tell(query);
  }
}

// Its owner sends when a report is due, or differs from last() in a way that cannot wait.
// Invariant: the next report is due at most one interval after the last one.
template <class Report>
class ReportSender {
 public:
  ReportSender(ClusterModule& cluster, Duration interval)
      : cluster_(cluster), interval_(interval) {}

  Instant due_at() const { return due_at_; }
  bool is_due() const { return cluster_.changes.runtime.now().mono >= due_at_; }
  void expedite() { due_at_ = Instant::min(); }
  const Report& last() const { return last_; }

  void send(Report report) {
    broadcast(cluster_, report);
    last_ = std::move(report);
    start_interval();
  }
  // Instead of send(), if there is nothing to report.
  void start_interval() { due_at_ = cluster_.changes.runtime.now().mono + interval_; }

 private:
  ClusterModule& cluster_;
  Duration interval_;
  Report last_{};
  Instant due_at_ = Instant::min();
};

}  // namespace kvorum::node
