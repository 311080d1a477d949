#include "node/control/planning/zones.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "base/mutant.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMinZones = 3;

std::size_t count_zones(const MemberList& list, MemberState last = MemberState::kActive) {
  std::set<std::string> names;
  for (const auto& member : list.members) {
    if (member.state >= MemberState::kActive && member.state <= last && !member.zone.empty()) {
      names.insert(member.zone);
    }
  }
  return names.size();
}

bool survives_any_zone(const MemberList& list, std::size_t replicas) {
  const auto usable =
      pick_across(zones_of(list), list.in_state(MemberState::kActive), domain_limit(replicas));
  return count_zones(list) >= kMinZones && usable.size() >= replicas;
}

}  // namespace

std::size_t count_in_domain(const FailureDomains& domains, const std::vector<NodeId>& set,
                            NodeId node) {
  return static_cast<std::size_t>(std::ranges::count_if(set, [&](NodeId other) {
    return other == node || (domains.contains(node) && domains.contains(other) &&
                             domains.at(node) == domains.at(other));
  }));
}

std::vector<NodeId> pick_across(const FailureDomains& domains,
                                const std::vector<NodeId>& candidates, std::size_t limit) {
  std::vector<NodeId> picked;
  for (const auto node : candidates) {
    if (count_in_domain(domains, picked, node) < limit) {
      picked.push_back(node);
    }
  }
  return picked;
}

FailureDomains zones_of(const MemberList& list) {
  return count_zones(list) >= kMinZones ? replica_zones(list) : FailureDomains();
}

FailureDomains replica_zones(const MemberList& list) {
  FailureDomains zones;
  const std::size_t enough = KVORUM_MUTANT(kTwoZonesIgnored) ? kMinZones : 2;
  if (count_zones(list) >= enough && !KVORUM_MUTANT(kMajorityInOneZone)) {
    for (const auto node : list.in_state(MemberState::kActive)) {
      const auto& zone = list.find(node)->zone;
      zones[node] = zone.empty() ? "#" + std::to_string(node.value()) : zone;
    }
  }
  return zones;
}

std::vector<NodeId> voters_across(const FailureDomains& zones,
                                  const std::vector<NodeId>& candidates) {
  for (auto count = kMaxVoters;; --count) {
    if (auto picked = pick_across(zones, candidates, domain_limit(count)); picked.size() >= count) {
      picked.resize(count);
      return picked;
    }
  }
}

Result<void> check_zones(const MemberList& list, std::size_t replicas) {
  const auto enough = KVORUM_MUTANT(kFewZonesRefused) ? 1 : kMinZones;
  if (count_zones(list, MemberState::kLeaving) >= enough && !survives_any_zone(list, replicas)) {
    return fail(
        ErrorCode::kRefused,
        "too few zones: a zone may hold only {} of {} replicas, and the nodes are in {} zone(s)",
        domain_limit(replicas), replicas, count_zones(list));
  }
  return {};
}

std::string zone_warning(const MemberList& list, std::size_t replicas) {
  const auto count = count_zones(list);
  if (count == 0 || survives_any_zone(list, replicas)) {
    return {};
  }
  return fmt::format(
      "replicas={} may not survive the loss of a zone, because {}", replicas,
      count < kMinZones
          ? fmt::format("that needs three zones, and the nodes are in {}", count)
          : fmt::format("one zone has to hold more than {} of them", domain_limit(replicas)));
}

}  // namespace kvorum::node
