#include "node/base/cluster/peer_health.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/mutant.h"

namespace kvorum::node {
namespace {

// Fewer measurements may all be from one busy moment, such as a node's start.
constexpr std::size_t kMinMeasuredIntervals = 3;

}  // namespace

Duration PeerHealth::probe_timeout(NodeId node) const {
  const auto peer = peers_.find(node);
  if (peer == peers_.end()) {
    return kProbeOverdue;
  }
  constexpr Duration kMaxDistance = 1s;  // a longer round trip is spent in a queue
  const auto trip = std::max(std::min(peer->second.round_trip.value_or(0s), kMaxDistance),
                             2 * peer->second.injected_jitter);
  return std::clamp(kOverdueRoundTrips * trip, kProbeOverdue, kMaxCongestedSilence);
}

Instant PeerHealth::silent_at(NodeId node) const {
  const auto link = membership_.peers().find(node);
  if (link == membership_.peers().end()) {
    return runtime_.started();
  }
  const auto timeout = probe_timeout(node);
  auto at = std::max(*probing_since_, link->second.up_since) + kFirstAnswerTimeout +
            (timeout - kProbeOverdue);
  if (const auto peer = peers_.find(node); peer != peers_.end() && peer->second.intervals > 0) {
    at = std::max(at, peer->second.answered_at + timeout);
  }
  return link->second.up ? at : std::min(at, link->second.down_since);
}

bool PeerHealth::answers(NodeId node) const {
  if (!membership_.is_up(node) || !probing_since_) {
    return membership_.reaches(node);
  }
  return runtime_.now().mono <= silent_at(node);
}

Contact PeerHealth::contact(NodeId node) const {
  if (answers(node)) {
    return Contact::kAnswers;
  }
  if (!membership_.is_up(node)) {
    return Contact::kDisconnected;
  }
  const auto now = runtime_.now().mono;
  const auto peer = peers_.find(node);
  if (peer == peers_.end()) {
    return Contact::kSilent;
  }
  if (now <= peer->second.congested_until && silent_for(node) <= kMaxCongestedSilence) {
    return Contact::kCongested;
  }
  return now <= peer->second.probed_at + probe_timeout(node) ? Contact::kInboundOnly
                                                             : Contact::kSilent;
}

bool PeerHealth::is_full(NodeId node) const {
  const auto peer = peers_.find(node);
  if (peer == peers_.end() || !answers(node)) {
    return contact(node) == Contact::kCongested;
  }
  const auto since = peer->second.backlog_since;
  return round_trip(runtime_.self(), node) > kFullLinkRoundTrip ||
         (since && refreshed_at_ - *since >= kFullLinkBacklog);
}

Duration PeerHealth::silent_for(NodeId node) const {
  if (answers(node)) {
    return {};
  }
  return runtime_.now().mono - (probing_since_ ? silent_at(node) : runtime_.started());
}

const std::optional<HealthReport>* PeerHealth::report_of(NodeId node) const {
  return membership_.is_up(node) ? reports_.find(node) : nullptr;
}

std::optional<HealthReport::Link> PeerHealth::link(NodeId from, NodeId to) const {
  using Link = HealthReport::Link;
  if (from == runtime_.self()) {
    const auto peer = peers_.find(to);
    const Link own{to, peer != peers_.end() ? peer->second.round_trip : std::nullopt};
    return answers(to) ? std::optional(own) : std::nullopt;
  }
  const auto* const report = report_of(from);
  if (report == nullptr) {
    return std::nullopt;
  }
  if (!*report) {
    return Link{to, std::nullopt};
  }
  const auto& links = (*report)->links;
  const auto found = std::ranges::find(links, to, &Link::peer);
  return found != links.end() ? std::optional(*found) : std::nullopt;
}

bool PeerHealth::are_linked(NodeId a, NodeId b) const {
  if (a == b) {
    return true;
  }
  if (a == runtime_.self() || b == runtime_.self()) {
    return answers(a) && answers(b);
  }
  if (!probing_since_) {
    return answers(a) || answers(b);
  }
  const bool a_confirms = link(a, b).has_value();
  const bool b_confirms = link(b, a).has_value();
  return a_confirms == b_confirms ? a_confirms : report_of(a_confirms ? b : a) == nullptr;
}

std::optional<Duration> PeerHealth::round_trip(NodeId a, NodeId b) const {
  if (a == b) {
    return Duration();
  }
  if (!are_linked(a, b)) {
    return std::nullopt;
  }
  std::optional<Duration> shortest;
  for (const auto& end : {link(a, b), link(b, a)}) {
    if (end && end->round_trip) {
      shortest = std::min(*end->round_trip, shortest.value_or(Duration::max()));
    }
  }
  return shortest;
}

bool PeerHealth::is_distant(NodeId node) const {
  const auto peer = peers_.find(node);
  return peer != peers_.end() && peer->second.is_distant;
}

bool PeerHealth::has_stalled_disk(NodeId node) const {
  if (node == runtime_.self()) {
    return is_own_disk_stalled_;
  }
  const auto* const report = report_of(node);
  return report != nullptr && *report && (*report)->has_stalled_disk;
}

bool PeerHealth::is_crash_looping(NodeId node) const {
  const auto found = peers_.find(node);
  if (found == peers_.end()) {
    return false;
  }
  const auto& peer = found->second;
  return peer.short_runs >= kCrashLoopRuns &&
         peer.run.uptime <= 2 * peer.previous_run.uptime + kCrashLoopMargin &&
         runtime_.now().mono < peer.probed_at + kCrashLoopAbsence;
}

void PeerHealth::on_round_trip(NodeId node, Duration time) {
  auto& peer = peers_[node];
  const auto now = runtime_.now().mono;
  peer.answered_at = now;
  // The next probe may wait as long as this one. A prompt one shows that the queue has drained.
  const auto delay = std::min(time - peer.round_trip.value_or(time), kMaxCongestedSilence);
  peer.congested_until = delay >= kCongestedDelay ? now + kProbeOverdue + delay : Instant::min();
  // Probes that have queued up arrive together, and must not displace the other measurements.
  if (peer.intervals == 0 || now - peer.interval_began >= kProbeInterval * 3 / 4) {
    peer.interval_began = now;
    peer.trips[peer.intervals++ % peer.trips.size()] = time;
  }
  auto& newest = peer.trips[(peer.intervals - 1) % peer.trips.size()];
  newest = std::min(newest, time);
  if (peer.intervals >= kMinMeasuredIntervals) {
    peer.round_trip =
        std::ranges::min(std::span(peer.trips).first(std::min(peer.intervals, peer.trips.size())));
  }
}

void PeerHealth::on_transfer(NodeId node) {
  auto& until = peers_[node].congested_until;
  until = std::max(until, runtime_.now().mono + kProbeOverdue);
}

// A reply shows that the peer hears this node, and any message without probes shows that those wait
// behind it. A peer that has sent no probe on this link may just lack the metadata.
void PeerHealth::check_for_queue(NodeId node, bool is_reply) {
  const auto peer = peers_.find(node);
  if (peer == peers_.end() || !membership_.is_up(node)) {
    return;
  }
  const auto probed_at = peer->second.probed_at;
  if (probed_at >= membership_.peers().at(node).up_since &&
      (is_reply || runtime_.now().mono > probed_at + probe_timeout(node))) {
    on_transfer(node);
  }
}

void PeerHealth::on_uptime(NodeId node, ClientId run, Duration uptime, bool expects_to_run) {
  auto& peer = peers_[node];
  if (run == peer.run.id) {
    peer.run.uptime = std::max(peer.run.uptime, uptime);
    peer.run.expects_to_run = expects_to_run;
  } else if (run != peer.previous_run.id) {  // otherwise the probe is late
    const bool crashed_early = peer.run.expects_to_run && peer.run.uptime < kShortRun;
    peer.short_runs = crashed_early ? peer.short_runs + 1 : 0;
    peer.previous_run = std::exchange(peer.run, Run{run, uptime, expects_to_run});
  }
}

void PeerHealth::set_faults(const std::vector<FaultRule>& rules) {
  for (auto& [node, peer] : peers_) {
    peer.injected_jitter = {};
    for (const auto& rule : rules) {
      peer.injected_jitter = std::max(peer.injected_jitter, rule.peer == node ? rule.jitter : 0s);
    }
  }
}

void PeerHealth::refresh() {
  const auto now = runtime_.now().mono;
  const auto previous = std::exchange(refreshed_at_, now);
  probing_since_ = probing_since_.value_or(now);
  std::erase_if(peers_, [this](const auto& entry) { return !membership_.contains(entry.first); });
  std::vector<PeerRanking::Peer> ranked;
  for (const auto node : membership_.connected_nodes()) {
    auto& peer = peers_[node];
    // If this node has stood still, the silence since then is not the peer's fault.
    if (now - previous > 2 * kProbeInterval && previous - peer.answered_at <= probe_timeout(node)) {
      peer.answered_at = now;
    }
    // Messages also wait for a peer that is overloaded or frozen, whatever the link could carry.
    const auto queue = runtime_.windows().link_state(node);
    if (!queue.has_backlog || queue.is_peer_late || !is_reachable(node)) {
      peer.backlog_since.reset();
    } else if (!peer.backlog_since || *peer.backlog_since < membership_.peers().at(node).up_since) {
      peer.backlog_since = now;
    }
    if (const auto trip = round_trip(runtime_.self(), node)) {
      peer.near_until = *trip <= kNearRoundTrip ? now + kDistantAfter : peer.near_until;
      peer.is_distant = now >= peer.near_until;
    }
    ranked.push_back({node, !answers(node) && !KVORUM_MUTANT(kSilentReplicaAsked),
                      KVORUM_MUTANT(kDistanceIgnored) ? std::nullopt : peer.round_trip});
    const auto* const report = reports_.latest(node);
    if (report != nullptr && *report && !KVORUM_MUTANT(kUnreadyReplicaAsked)) {
      // It refuses all writes, and tells all nodes so. They therefore agree on a key's new home.
      ranked.back().is_silent |= has_stalled_disk(node) && !KVORUM_MUTANT(kStalledHome);
      ranked.back().unready = (*report)->unready;
    }
  }
  ranking_ = PeerRanking(std::move(ranked));
}

std::vector<HealthReport::Link> PeerHealth::own_links() const {
  std::vector<HealthReport::Link> links;
  for (const auto node : membership_.connected_nodes()) {
    if (const auto own = link(runtime_.self(), node)) {
      links.push_back(*own);
    }
  }
  return links;
}

}  // namespace kvorum::node
