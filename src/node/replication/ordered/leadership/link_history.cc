#include "node/replication/ordered/leadership/link_history.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <limits>

#include "base/mutant.h"
#include "model/cluster/members.h"

namespace kvorum::node {

static_assert(kMaxMembers <= std::numeric_limits<MemberBits>::digits);

void LinkHistory::Distance::add(Duration round_trip, bool is_busy) {
  // A peer may report any number, and the choice of a leader calculates with it.
  constexpr Duration kLongest = 60s;
  unmeasured_for = 0;
  latest = std::clamp(round_trip, Duration(), kLongest);
  current = std::min(current, latest);
  fill += is_busy ? 1 : kBusySamplesPerIdle;
  if (fill >= kDistanceWindow * kBusySamplesPerIdle) {
    previous = std::exchange(current, Duration::max());
    fill = 0;
  }
}

void LinkHistory::measure(const Sample& sample) {
  std::erase_if(members_,
                [&](const auto& entry) { return !has_node(sample.members, entry.first); });
  for (MemberBits bit = 1; const auto node : sample.members) {
    auto& member = members_[node];
    member.links = member.bit = bit;
    bit <<= 1U;
  }
  for (auto at = distances_.begin(); at != distances_.end();) {
    at = ++at->second.unmeasured_for > kDistanceWindow ? distances_.erase(at) : std::next(at);
  }
  running_ = 0;
  for (auto a = members_.begin(); a != members_.end(); ++a) {
    for (auto b = std::next(a); b != members_.end(); ++b) {
      const auto link = sample.link(a->first, b->first);
      if (link.works) {
        a->second.links |= b->second.bit;
        b->second.links |= a->second.bit;
        running_ |= a->second.bit | b->second.bit;
      }
      if (link.round_trip) {
        distances_[{a->first, b->first}].add(*link.round_trip, sample.is_busy);
      }
    }
  }
}

void LinkHistory::add(NodeId self, const Sample& sample) {
  measure(sample);
  // A node that has lost most of its links cannot tell whose fault that is.
  const bool sees_most = std::popcount(running_) > std::ssize(members_) / 2;
  stranded_ = 0;
  for (auto& [node, member] : members_) {
    const bool is_running = has_all(running_, member.bit);
    if (is_running && has_all(member.links, running_)) {
      if (std::exchange(member.faulty_for, 0) == kLastingFaultSamples) {
        member.backoff.on_fault(sample.at);
      }
      member.was_healthy = true;
    } else if (member.was_healthy && sees_most) {
      // Late reports cannot explain the loss of all links, so that counts at once.
      member.faulty_for =
          is_running ? std::min(member.faulty_for + 1, kLastingFaultSamples) : kLastingFaultSamples;
    }
    if (has_node(sample.stalled, node) && !KVORUM_MUTANT(kEarlyHandBack)) {
      member.stalled_at = sample.at;
      member.disk_backoff.on_fault(sample.at);
    }
    const bool is_stranded = is_running && node != self && !has_node(sample.connected, node);
    member.stranded_for = is_stranded ? std::min(member.stranded_for + 1, kLastingFaultSamples) : 0;
    stranded_ |= member.stranded_for == kLastingFaultSamples ? member.bit : 0;
  }
}

MemberBits LinkHistory::bits_of(const std::vector<NodeId>& nodes) const {
  MemberBits bits = 0;
  for (const auto node : nodes) {
    const auto member = members_.find(node);
    bits |= member == members_.end() ? 0 : member->second.bit;
  }
  return bits;
}

MemberBits LinkHistory::links_of(NodeId node) const {
  const auto member = members_.find(node);
  return member == members_.end() ? 0 : member->second.links;
}

bool LinkHistory::has_broken_link(MemberBits nodes) const {
  const auto running = nodes & running_;
  return std::ranges::any_of(members_, [running](const auto& entry) {
    return has_all(running, entry.second.bit) && !has_all(entry.second.links, running);
  });
}

std::optional<Duration> LinkHistory::distance_to_majority(NodeId voter,
                                                          const std::vector<NodeId>& voters,
                                                          NodeId leader) const {
  std::vector<Duration> trips;
  trips.reserve(voters.size());
  for (const auto other : voters) {
    if (other == voter) {
      trips.emplace_back();
    } else if (const auto known = distances_.find(std::minmax(voter, other));
               known != distances_.end()) {
      const auto& link = known->second;
      trips.push_back(voter == leader ? std::min(link.current, link.previous) : link.latest);
    }
  }
  std::ranges::sort(trips);
  const auto last_needed = voters.size() / 2;
  return last_needed < trips.size() ? std::optional(trips[last_needed]) : std::nullopt;
}

Eligibility LinkHistory::eligibility(NodeId node, Instant now) const {
  const auto member = members_.find(node);
  if (member == members_.end() || has_stalled_recently(node, now)) {
    return Eligibility::kNone;
  }
  return member->second.disk_backoff.eligibility(now) == Eligibility::kForPreference
             ? member->second.backoff.eligibility(now)
             : Eligibility::kForLink;
}

bool LinkHistory::has_stalled_recently(NodeId node, Instant now) const {
  const auto member = members_.find(node);
  return member != members_.end() &&
         now <= member->second.stalled_at + LeaderBackoff::kPreferenceWait;
}

}  // namespace kvorum::node
