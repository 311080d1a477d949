#include "node/control/members/observer.h"

#include <algorithm>

#include "model/keyspaces/partitions.h"
#include "node/base/cluster/report_sender.h"
#include "node/control/members/messages.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr Duration kReportLife = 2s;
constexpr std::uint64_t kMaxJoinLag = 256;  // entries

}  // namespace

ClusterObserver::ClusterObserver(const Deps& deps)
    : deps_(deps), reports_(deps.runtime, deps.cluster.membership, kReportLife) {}

void ClusterObserver::send_report() {
  const auto body = encode_message(own_report());
  broadcast(deps_.cluster, MembersMessage{MembersMessage::Type::kReport, {}, body});
}

void ClusterObserver::on_report(NodeId from, ByteView encoded) {
  if (auto report = decode_message<MemberReport>(encoded)) {
    reports_.put(from, std::move(*report));
  }
}

MemberReport ClusterObserver::own_report() const {
  MemberReport report;
  report.links = deps_.cluster.membership.connected_nodes();
  report.caught_up =
      !has_new_zone() && deps_.groups.has_common_groups() &&
      std::ranges::none_of(deps_.groups.common_groups(), [this](const Partition* partition) {
        const auto& group = partition->raft();
        const auto self = deps_.runtime.self();
        return !group.leader() || partition->lag() > kMaxJoinLag ||
               partition->machine().applied() < group.config_index() ||
               (!has_node(group.config().learners, self) && !has_node(group.config().voters, self));
      });
  // Sessions trust the registered incarnation, so no phase may end while that is an earlier one.
  const auto& replicas = deps_.cluster.metadata.replicas();
  const auto own = replicas.find(deps_.runtime.self());
  const bool is_registered =
      own != replicas.end() && own->second.incarnation == deps_.leaderless.replica();
  for (const auto& keyspace : deps_.leaderless.table().keyspaces) {
    if (!keyspace.leaderless() || !deps_.leaderless.has_stored_placements()) {
      continue;
    }
    auto& move = report.moves[keyspace.first_partition];
    move.placement = keyspace.placement.number;
    for (const auto id : partitions_of(keyspace)) {
      move.copied += is_registered && deps_.leaderless.core().copied(id) == move.placement ? 1 : 0;
    }
  }
  return report;
}

void ClusterObserver::add_voteless(const raft::Config& config, ClusterView& view) const {
  for (const auto node : config.voters) {
    const auto counted = deps_.cluster.metadata.voting_disk(config, node);
    const auto running = deps_.cluster.membership.incarnation_of(node);
    if (counted && running && counted != running && !has_node(view.voteless, node)) {
      view.voteless.push_back(node);
    }
  }
}

bool ClusterObserver::has_new_zone() const {
  const auto& list = deps_.cluster.metadata.keyspaces().members;
  const auto* own = list.find(deps_.runtime.self());
  return own != nullptr && own->zone != deps_.runtime.options().zone &&
         list.version == deps_.cluster.membership.list().version;
}

ClusterView ClusterObserver::view() const {
  ClusterView view;
  view.self = deps_.runtime.self();
  view.up = deps_.cluster.membership.connected_nodes();
  view.up.push_back(view.self);
  view.health = deps_.clocks.health();
  view.voteless = deps_.cluster.health.voteless();
  for (const auto& [node, replica] : deps_.cluster.metadata.replicas()) {
    view.replicas.push_back(node);
    if (replica.fenced) {
      view.fenced.push_back(node);
    }
  }
  view.groups_settled = deps_.groups.has_common_groups();
  for (const auto& [id, partition] : deps_.partitions) {
    if (partition->follows_log()) {
      view.sizes[id] = partition->logical_bytes();
    }
  }
  for (const auto* partition : deps_.groups.common_groups()) {
    const auto& group = partition->raft();
    view.groups_settled = view.groups_settled && group.config_index() <= group.commit();
    if (std::ranges::count(view.configurations, group.config().voters) == 0) {
      view.configurations.push_back(group.config().voters);
    }
    if (group.leader() && !has_node(view.common_leaders, group.leader())) {
      view.common_leaders.push_back(group.leader());
    }
    add_voteless(group.config(), view);
  }
  view.groups = deps_.groups.all();
  for (const auto& [id, group] : view.groups) {
    view.sizes[id] = group.bytes;
    add_voteless(group.config, view);
  }
  for (const auto node : view.up) {
    if (const auto* report = deps_.groups.report_of(node)) {
      view.placement_reports[node] = *report;
    }
  }
  reports_.each([&](NodeId node, const auto& received) { view.reports[node] = received.report; });
  view.reports[view.self] = own_report();
  return view;
}

}  // namespace kvorum::node
