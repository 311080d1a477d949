// For how long each member has been silent or well, and which members that makes away
// (docs/internals/placement.md, Healing).
#pragma once

#include <map>
#include <vector>

#include "base/time.h"
#include "model/cluster/members.h"
#include "node/control/planning/cluster_view.h"

namespace kvorum::node {

// While over a third of the members are silent, the clocks stop, so that brief pauses only delay
// healing. They return to zero once that has lasted for the settling time. Otherwise the last nodes
// to return from a large outage would be replaced at once.
class SilenceClocks {
 public:
  // replace-replicas-after. Zero: nobody is marked, but the clocks run.
  void set_limit(Duration limit) { limit_ = limit; }
  // Adds `elapsed` to the clocks, given what is silent and broken now.
  void advance(const MemberList& list, const std::vector<NodeId>& silent, const NodeLinks& broken,
               Duration elapsed);
  // Whether the member's mark should be set.
  bool is_away(const ClusterMember& member) const;
  MemberHealth health() const;

 private:
  struct Clock {
    bool is_silent = false;
    Duration failing_for{};  // includes returns that were shorter than settling_time()
    Duration well_for{};     // without interruption
  };

  Duration settling_time() const;

  Duration limit_{};
  bool too_many_silent_ = false;
  Duration too_many_silent_for_{};  // without interruption
  std::map<NodeId, Clock> clocks_;
  std::map<NodeLinks::value_type, Duration> broken_for_;
};

}  // namespace kvorum::node
