#include "node/base/cluster/leader_zones.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "model/keyspaces/partitions.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

const char* why_leaders_are_away(const Membership& membership, const std::string& zone) {
  const auto nodes = active_in_zone(membership.list(), zone);
  if (nodes.empty()) {
    return "No active member is in that zone; add one, or change leaders= with KV.KEYSPACE ALTER";
  }
  if (std::ranges::none_of(nodes, [&](NodeId node) { return membership.reaches(node); })) {
    return "No node of that zone can be reached";
  }
  return "A leader moves there once a voter of that zone has caught up and has been healthy for a "
         "while, unless KV.LEAD has pinned it";
}

}  // namespace

std::vector<NodeId> active_in_zone(const MemberList& list, const std::string& zone) {
  auto nodes = list.in_state(MemberState::kActive);
  std::erase_if(nodes, [&](NodeId node) { return list.find(node)->zone != zone; });
  return nodes;
}

Result<void> check_leader_zones(const Keyspace& keyspace, const MemberList& list) {
  std::set<std::string> known;
  for (const auto& member : list.members) {
    if (!member.zone.empty() && member.state <= MemberState::kActive) {
      known.insert(member.zone);
    }
  }
  for (const auto& zone : keyspace.leader_zones) {
    if (!known.contains(zone)) {
      return fail(ErrorCode::kGeneric, "unknown zone '{}'; {}", zone,
                  known.empty() ? "no node was started with --zone"
                                : fmt::format("the zones are {}", fmt::join(known, ", ")));
    }
  }
  return {};
}

std::vector<NodeId> home_nodes(const Keyspace& keyspace, const MemberList& list) {
  for (const auto& zone : keyspace.leader_zones) {
    if (auto nodes = active_in_zone(list, zone); !nodes.empty()) {
      return nodes;
    }
  }
  return {};
}

bool lacks_home(const std::vector<NodeId>& nodes, const std::vector<NodeId>& home) {
  return !home.empty() && std::ranges::find_first_of(nodes, home) == nodes.end();
}

void request_home_replicas(Keyspace& keyspace, const MemberList& list) {
  const auto home = home_nodes(keyspace, list);
  if (std::ranges::any_of(keyspace.placement.replicas,
                          [&](const auto& nodes) { return lacks_home(nodes, home); })) {
    keyspace.placement.nodes.clear();
  }
}

std::size_t count_leaders_away(const Keyspace& keyspace, const MemberList& list,
                               const LeaderLookup& leader_of) {
  if (keyspace.leader_zones.empty()) {
    return 0;
  }
  std::size_t count = 0;
  for (const auto id : partitions_of(keyspace)) {
    const auto* leader = list.find(leader_of(id));
    count += leader == nullptr || leader->zone != keyspace.leader_zones.front() ? 1 : 0;
  }
  return count;
}

std::string describe_leaders_away(const Keyspace& keyspace, const Membership& membership,
                                  const LeaderLookup& leader_of) {
  const auto away = count_leaders_away(keyspace, membership.list(), leader_of);
  if (away == 0) {
    return {};
  }
  const auto& zone = keyspace.leader_zones.front();
  return fmt::format(
      "keyspace '{}' prefers leaders in zone '{}', which leads {} of its {} "
      "partition(s). {}",
      keyspace.name, zone, keyspace.partitions - away, keyspace.partitions,
      why_leaders_are_away(membership, zone));
}

}  // namespace kvorum::node
