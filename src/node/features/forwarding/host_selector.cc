#include "node/features/forwarding/host_selector.h"

#include <algorithm>

#include "base/mutant.h"
#include "model/cluster/peer_thresholds.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

constexpr Duration kAvoidance = 300ms;

}  // namespace

NodeId HostSelector::choose(PartitionId id, HostNeed need) const {
  if (takes_requests(partitions_.find(id))) {
    return runtime_.self();
  }
  const auto host = choose_other(id, need, !KVORUM_MUTANT(kKeepFullHost));
  return host ? host : choose_other(id, need, false);
}

NodeId HostSelector::choose_other(PartitionId id, HostNeed need, bool needs_disk_room) const {
  const bool needs_leader = need != HostNeed::kNothing;  // also to renew a lease
  const auto is_usable = [&](NodeId node) {
    return cluster_.membership.is_up(node) && !avoided_.contains({id, node}) &&
           !(needs_leader && unled_.contains({id, node})) &&
           !(needs_disk_room && has_full_disk(node));
  };
  const auto& ranking = cluster_.peer_health.ranking();
  const bool is_ranked = !ranking.is_uniform() && !KVORUM_MUTANT(kLeaderHostsAll);
  const auto leader = groups_.leadership(id).leader;
  const bool has_leader = is_usable(leader);
  if (has_leader && !is_ranked) {
    return leader;
  }
  const bool heads_for_leader = has_leader && needs_leader && !ranking.is_silent(leader) &&
                                !(need == HostNeed::kLease && has_follower_leases(id));
  auto hosts = groups_.holders(id, Residence::kResident);
  std::erase_if(hosts, [&](NodeId node) {
    return node == leader || !is_usable(node) || groups_.report_of(node) == nullptr ||
           (heads_for_leader && !is_on_the_way(node, leader));
  });
  if (has_leader) {
    hosts.insert(hosts.begin(), leader);
  }
  ranking.sort(id, hosts);
  return hosts.empty() ? NodeId() : hosts.front();
}

bool HostSelector::has_follower_leases(PartitionId id) const {
  const auto* keyspace = cluster_.metadata.keyspace_of(id);
  return keyspace != nullptr && keyspace->follower_leases;
}

bool HostSelector::is_on_the_way(NodeId host, NodeId leader) const {
  const auto& health = cluster_.peer_health;
  const auto direct = health.round_trip(runtime_.self(), leader);
  const auto to_host = health.round_trip(runtime_.self(), host);
  const auto onward = health.round_trip(host, leader);
  return direct && to_host && onward &&
         (*to_host + *onward < *direct + kRoundTripTie || KVORUM_MUTANT(kHostDetour));
}

bool HostSelector::is_worth_moving(PartitionId id, NodeId host, NodeId chosen) const {
  const auto& ranking = cluster_.peer_health.ranking();
  return chosen == leader(id) || (!ranking.is_ready(host, id) && ranking.is_ready(chosen, id));
}

void HostSelector::avoid(PartitionId id, NodeId node) {
  avoided_[{id, node}] = runtime_.now().mono + kAvoidance;
}

void HostSelector::on_no_leader(PartitionId id, NodeId node) {
  unled_[{id, node}] = runtime_.now().mono + kAvoidance;
}

bool HostSelector::has_disk_room(PartitionId id) const {
  return !KVORUM_MUTANT(kKeepFullHost) &&
         std::ranges::any_of(groups_.holders(id, Residence::kResident), [this](NodeId node) {
           return cluster_.membership.is_up(node) && groups_.report_of(node) != nullptr &&
                  !has_full_disk(node);
         });
}

void HostSelector::on_refused(PartitionId id, NodeId node) {
  if (has_full_disk(node) && has_disk_room(id)) {
    avoid(id, node);  // it was chosen only because the others are avoided
  }
  full_[node] = runtime_.now().mono + 2 * GroupDirectory::kReportInterval;
}

bool HostSelector::has_full_disk(NodeId node) const {
  const auto* const report = groups_.report_of(node);
  return full_.contains(node) || cluster_.peer_health.has_stalled_disk(node) ||
         (report != nullptr && report->disk_room == 0);
}

void HostSelector::tick() {
  const auto has_ended = [this](const auto& entry) { return entry.second <= runtime_.now().mono; };
  std::erase_if(avoided_, has_ended);
  std::erase_if(unled_, has_ended);
  std::erase_if(full_, has_ended);
}

}  // namespace kvorum::node
