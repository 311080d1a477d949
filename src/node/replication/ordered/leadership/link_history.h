// What the leader balancer remembers of the links between all members: which of them work, how long
// they are without load, and which members have had faults.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "model/cluster/peer_thresholds.h"
#include "node/replication/ordered/leadership/leader_choice.h"

namespace kvorum::node {

class LinkHistory {
 public:
  static constexpr int kDistanceWindow = 30;  // samples
  static constexpr int kBusySamplesPerIdle = 10;

  struct Link {
    bool works = false;  // in both directions
    std::optional<Duration> round_trip = {};
  };
  struct Sample {
    Instant at;
    std::vector<NodeId> members;    // ascending
    std::vector<NodeId> connected;  // to this node
    std::function<Link(NodeId, NodeId)> link;
    bool is_busy = false;              // load may lengthen the round trips
    std::vector<NodeId> stalled = {};  // their disks
  };

  // Once a second.
  void add(NodeId self, const Sample& sample);

  // The sets are valid until the next sample.
  MemberBits bits_of(const std::vector<NodeId>& nodes) const;
  MemberBits links_of(NodeId node) const;
  // The members that have had links to others, but no connection to this node, for a while.
  MemberBits stranded() const { return stranded_; }
  // Whether two of these members are running and have no link.
  bool has_broken_link(MemberBits nodes) const;
  // The leader counts with its shortest recent round trips, and a follower with its latest ones, so
  // that neither load nor an outdated minimum moves a leader. Empty if too few links are measured.
  std::optional<Duration> distance_to_majority(NodeId voter, const std::vector<NodeId>& voters,
                                               NodeId leader) const;
  Eligibility eligibility(NodeId node, Instant now) const;
  // Within LeaderBackoff::kPreferenceWait. Such a node receives no leader for any reason.
  bool has_stalled_recently(NodeId node, Instant now) const;

 private:
  struct Member {
    MemberBits bit = 0;
    MemberBits links = 0;
    bool was_healthy = false;  // a late start is no fault
    int faulty_for = 0;
    int stranded_for = 0;
    LeaderBackoff backoff;
    LeaderBackoff disk_backoff;
    Instant stalled_at = Instant::min();
  };
  // The shortest round trips of this window and of the one before. Samples under load fill a
  // window more slowly, so that a peak of load does not make a link longer.
  struct Distance {
    Duration current = Duration::max();
    Duration previous = Duration::max();
    Duration latest{};
    int fill = 0;
    int unmeasured_for = 0;

    void add(Duration round_trip, bool is_busy);
  };

  void measure(const Sample& sample);

  std::map<NodeId, Member> members_;
  std::map<std::pair<NodeId, NodeId>, Distance> distances_;  // the lower id first
  MemberBits running_ = 0;                                   // have a link to another member
  MemberBits stranded_ = 0;
};

}  // namespace kvorum::node
