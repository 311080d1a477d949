#include "node/members/zones.h"

#include <algorithm>
#include <set>

#include "base/mutant.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMinZones = 3;

// Up to `count` nodes, of which no zone has half.
std::vector<NodeId> pick_across(const FailureDomains& zones, const std::vector<NodeId>& candidates,
                                std::size_t count) {
  std::vector<NodeId> picked;
  std::map<std::string, std::size_t> used;
  for (const auto node : candidates) {
    if (picked.size() < count && 2 * ++used[zones.at(node)] < count) {
      picked.push_back(node);
    }
  }
  return picked;
}

std::size_t count_zones(const MemberList& list) {
  std::set<std::string> names;
  for (const auto& member : list.members) {
    if (member.state == MemberState::kActive && !member.zone.empty()) {
      names.insert(member.zone);
    }
  }
  return names.size();
}

}  // namespace

FailureDomains zones_of(const MemberList& list) {
  FailureDomains zones;
  if (count_zones(list) >= kMinZones && !KVORUM_MUTANT(kMajorityInOneZone)) {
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
    if (auto picked = pick_across(zones, candidates, count); picked.size() == count) {
      return picked;
    }
  }
}

Result<void> check_zones(const MemberList& list, std::size_t replicas) {
  const auto count = count_zones(list);
  const auto zones = zones_of(list);
  if (count > 0 &&
      (count < kMinZones ||
       (!zones.empty() &&
        pick_across(zones, list.in_state(MemberState::kActive), replicas).size() < replicas))) {
    return fail(
        ErrorCode::kRefused,
        "too few zones: a zone may hold only {} of {} replicas, and the nodes are in {} zone(s)",
        (replicas - 1) / 2, replicas, count);
  }
  return {};
}

}  // namespace kvorum::node
