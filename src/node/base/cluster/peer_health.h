// Which members answer, how far apart they are, and whose disk has stalled. The staleness meter
// supplies the measurements, and model/cluster/peer_thresholds.h the limits. The results only guide
// choices: no guarantee may depend on them.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "model/cluster/peer_ranking.h"
#include "model/cluster/peer_thresholds.h"
#include "node/base/cluster/membership.h"
#include "node/base/cluster/peer_reports.h"
#include "node/base/fault_table.h"
#include "node/base/runtime.h"

namespace kvorum::node {

// What a node reports about its links and replicas.
struct HealthReport {
  struct Link {
    NodeId peer;
    std::optional<Duration> round_trip;

    static void each_field(auto& self, auto& field) {
      field.fixed(self.peer);
      field(self.round_trip);
    }
    friend bool operator==(const Link&, const Link&) = default;
  };

  std::vector<Link> links;           // to the peers that answer
  std::vector<PartitionId> unready;  // ascending; replicas that would delay or refuse a request
  bool has_stalled_disk = false;

  static void each_field(auto& self, auto& field) {
    field(self.links);
    field.fixed(self.unready);
    field.on_decoded(self.unready, [](auto& ids) { std::ranges::sort(ids); });
    if (field.has_tail(self.has_stalled_disk)) {
      field(self.has_stalled_disk);
    }
  }
  friend bool operator==(const HealthReport&, const HealthReport&) = default;
};

// The state of this node's link to a member.
enum class Contact : std::uint8_t {
  kAnswers,       // probes pass in both directions
  kCongested,     // probes are late, but bytes still move
  kInboundOnly,   // the peer's probes arrive, but it does not receive those of this node
  kSilent,        // nothing arrives: the peer is frozen, or its messages are lost
  kDisconnected,  // there is no connection
};

class PeerHealth {
 public:
  PeerHealth(const Runtime& runtime, const Membership& membership)
      : runtime_(runtime), membership_(membership) {}

  // The link is up, and probes have recently passed in both directions. True for this node, and
  // for a link that is too new to have been probed.
  bool answers(NodeId node) const;
  // kAnswers exactly if answers(), and otherwise the reason why not.
  Contact contact(NodeId node) const;
  // Messages pass in both directions, though perhaps slowly.
  bool is_reachable(NodeId node) const { return contact(node) <= Contact::kCongested; }
  // The link to the peer is congested, or the peer answers and keeps up while messages queue up.
  bool is_full(NodeId node) const;
  // The longest normal gap between the peer's probes: kProbeOverdue, or more on a very long link.
  Duration probe_timeout(NodeId node) const;
  // For how long answers() has been false.
  Duration silent_for(NodeId node) const;
  // Whether two members answer each other. For two peers, at least one must have reported recently,
  // and no recent report may deny it.
  bool are_linked(NodeId a, NodeId b) const;
  // The shortest of the last two seconds, so that load does not count as distance. Empty unless
  // the two are linked and have measured it.
  std::optional<Duration> round_trip(NodeId a, NodeId b) const;
  // By kNearRoundTrip and kDistantAfter. A silent peer keeps its last result.
  bool is_distant(NodeId node) const;
  // Of this node, or of a peer that has recently reported it. Such a node answers, and stores
  // nothing.
  bool has_stalled_disk(NodeId node) const;
  // The peer has crashed several times after short runs, and has not yet outlasted the last one.
  // It may be up or down.
  bool is_crash_looping(NodeId node) const;
  // Of the connected peers, as of the last refresh().
  const PeerRanking& ranking() const { return ranking_; }

  // A probe has arrived from a peer that has recently received one of this node.
  void on_round_trip(NodeId node, Duration time);
  // A probe has arrived, whether or not its sender hears this node.
  void on_probe(NodeId node) { peers_[node].probed_at = runtime_.now().mono; }
  // Part of a long message has moved to or from the peer.
  void on_transfer(NodeId node);
  // A replication message has arrived. It costs one comparison while all peers are ready.
  void on_message(NodeId node, bool is_reply) {
    if (!ranking_.is_uniform()) {
      check_for_queue(node, is_reply);
    }
  }
  // `run` identifies a start of the peer. If it ends while it `expects_to_run`, it has crashed.
  void on_uptime(NodeId node, ClientId run, Duration uptime, bool expects_to_run);
  void on_report(NodeId node, std::optional<HealthReport> report) {
    reports_.put_for(probe_timeout(node), node, std::move(report));
  }
  // Injected jitter counts at once, because its round trips take seconds to measure.
  void set_faults(const std::vector<FaultRule>& rules);
  void set_own_disk_stalled(bool is_stalled) { is_own_disk_stalled_ = is_stalled; }
  // Once per kProbeInterval, while the cluster's version has probes.
  void refresh();
  std::vector<HealthReport::Link> own_links() const;

 private:
  struct Run {
    ClientId id;
    Duration uptime{};  // as of its last probe
    bool expects_to_run = false;
  };
  struct Peer {
    Instant answered_at;
    Instant probed_at = Instant::min();
    Instant congested_until = Instant::min();
    Instant near_until = Instant::min();
    bool is_distant = false;
    std::optional<Instant> backlog_since;
    std::array<Duration, 8> trips = {};  // a ring: the shortest in each of the last intervals
    std::size_t intervals = 0;
    Instant interval_began;
    std::optional<Duration> round_trip;
    Duration injected_jitter{};
    Run run;
    Run previous_run;
    int short_runs = 0;  // that have crashed, in a row
  };

  void check_for_queue(NodeId node, bool is_reply);
  // When the node counts as silent unless another probe passes. Requires probing_since_.
  Instant silent_at(NodeId node) const;
  // Null unless the node has reported recently.
  const std::optional<HealthReport>* report_of(NodeId node) const;
  // The link as `from` sees it. Empty if it does not work, or if that is unknown.
  std::optional<HealthReport::Link> link(NodeId from, NodeId to) const;

  const Runtime& runtime_;
  const Membership& membership_;
  std::map<NodeId, Peer> peers_;
  PeerReports<std::optional<HealthReport>> reports_{runtime_, membership_, kProbeOverdue};
  std::optional<Instant> probing_since_;
  Instant refreshed_at_;
  PeerRanking ranking_;
  bool is_own_disk_stalled_ = false;
};

}  // namespace kvorum::node
