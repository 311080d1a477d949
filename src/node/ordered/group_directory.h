// What this node knows of each Raft group, from its own replica or from the reports of the leaders.
#pragma once

#include <map>
#include <set>

#include "node/cluster/membership.h"
#include "node/cluster/metadata.h"
#include "node/ordered/partitions.h"
#include "node/ordered/placement_report.h"
#include "node/runtime.h"

namespace kvorum::node {

class GroupDirectory {
 public:
  static constexpr Duration kReportInterval = 1s;

  struct Leadership {
    NodeId leader;  // 0: none is known now
    Term term;
  };

  GroupDirectory(Runtime& runtime, const Membership& membership, const Partitions& partitions)
      : runtime_(runtime), membership_(membership), partitions_(partitions) {}

  void on_report(NodeId from, PlacementReport report);
  void forget_dropped(const Metadata& metadata);
  Leadership leadership(PartitionId id) const;
  // The newest report of any leader, however old. Null if there has been none.
  const GroupReport* find(PartitionId id) const;
  const std::map<PartitionId, GroupReport>& all() const { return groups_; }
  // Null if the node has not reported recently.
  const PlacementReport* report_of(NodeId node) const;

  // Changes with every report.
  std::uint64_t revision() const { return revision_; }
  void wake_on_report(ConnId conn) { waiters_.insert(conn); }

 private:
  struct Received {
    PlacementReport report;
    Instant at;
  };

  void on_change();

  Runtime& runtime_;
  const Membership& membership_;
  const Partitions& partitions_;
  std::map<PartitionId, GroupReport> groups_;
  std::map<NodeId, Received> nodes_;
  std::uint64_t revision_ = 0;
  std::set<ConnId> waiters_;
};

}  // namespace kvorum::node
