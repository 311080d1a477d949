// The staleness meter (docs/getting-started/console.md). A source of writes sends marks to the
// other replicas: one for each partition at regular intervals, and one at once for a sample of its
// writes. Each replica measures when it has reached them, and reports its results to all nodes.
// Nothing is stored.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "health/info.h"
#include "model/cluster/query.h"
#include "node/base/cluster/module.h"
#include "node/base/cluster/peer_reports.h"
#include "node/base/runtime.h"
#include "node/reporting/staleness/lag_tracker.h"
#include "node/reporting/staleness/peer_clock.h"
#include "node/reporting/staleness/probe.h"
#include "node/reporting/staleness/replica_layout.h"
#include "node/reporting/staleness/write_positions.h"

namespace kvorum::node {

class StalenessMeter {
 public:
  // Between two samples of a keyspace. It is no multiple of the Raft heartbeat, so that samples
  // fall on all phases of it.
  static constexpr Duration kSampleInterval = 190ms;

  StalenessMeter(Runtime& runtime, ClusterModule& cluster, const GroupDirectory& groups,
                 const WritePositions& positions)
      : runtime_(runtime),
        cluster_(cluster),
        groups_(groups),
        positions_(positions),
        tracker_(runtime, positions) {
    report_.set(runtime.started());
  }

  // Sets the source of NodeReport::summary.
  void summarize_with(std::function<Bytes()> summarize) { summarize_ = std::move(summarize); }

  void on_message(const Query& query, StalenessProbe probe);
  // The partition may have had a write in this iteration.
  void observe(PartitionId partition);
  // After the replicas have applied the writes of this iteration. Returns whether it has
  // refreshed PeerHealth and sent the regular reports.
  bool drain();
  // Sends the next reports in this iteration, because the process may not live until they are due.
  void report_now() { report_.set(runtime_.now().mono); }

  // The lines of INFO staleness: one for each keyspace, replica and source.
  std::vector<status::Record> records() const;
  // The partitions and sources of which this node may still lack writes from before its restart.
  const std::set<LagTracker::StreamId>& awaited() const { return tracker_.awaited(); }
  // Null unless the node has reported recently.
  const NodeReport* report_of(NodeId node) const;
  std::optional<Duration> round_trip(NodeId peer) const;

 private:
  struct Report {
    NodeReport content;
    Instant made;
  };
  struct Peer {
    StalenessProbe::Echo last;  // probe from it
    PeerClock clock;
  };

  Duration uptime() const { return runtime_.now().mono - runtime_.started(); }
  void refresh_layout();
  void send_reports();
  HealthReport own_health() const;
  // Also takes marks for this node.
  void send(NodeId to, std::vector<WriteMark> marks, std::optional<NodeReport> report);
  StalenessReading reading_of(const ReplicaLayout::Series& series) const;

  Runtime& runtime_;
  ClusterModule& cluster_;
  const GroupDirectory& groups_;
  const WritePositions& positions_;
  std::function<Bytes()> summarize_;
  ReplicaLayout layout_;
  LagTracker tracker_;
  std::map<NodeId, Peer> peers_;
  PeerReports<Report> reports_{runtime_, cluster_.membership, kProbeOverdue};  // with this node's
  std::map<PartitionId, std::uint64_t> observed_;  // positions, where this node is a source
  std::map<KeyspaceId, Instant> sample_at_;
  bool has_drained_ = false;
  Timer report_{runtime_.timers()};
};

}  // namespace kvorum::node
