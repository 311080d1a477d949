#include "node/reporting/stats/cluster_health.h"

#include <fmt/format.h>

#include "base/mutant.h"
#include "health/assessment.h"
#include "health/decode.h"
#include "health/health_text.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/last_backup.h"
#include "node/base/version.h"
#include "node/control/members/healing_notes.h"
#include "node/control/members/member_plan.h"
#include "node/control/planning/replica_moves.h"
#include "node/replication/ordered/partition.h"
#include "node/reporting/stats/vitals.h"

namespace kvorum::node {
namespace {

constexpr Duration kEventInterval = 2s;
constexpr Duration kHandoverGrace = 2 * kEventInterval;

status::SplitFacts split_facts(const Keyspace& keyspace, const Keyspaces::Fields& fields) {
  std::map by_name(fields.begin(), fields.end());  // an absent field reads as the number 0
  const auto number = [&](ByteView name) { return std::get<std::uint64_t>(by_name[name]); };
  const auto text = [&](ByteView name) { return std::get<Bytes>(by_name[name]); };
  return {keyspace.name,
          keyspace.split->phase,
          keyspace.split->partitions,
          text("split-scope"),
          {number("split-crossslot"), text("split-crossslot-command")},
          {number("split-non-atomic"), text("split-non-atomic-command")},
          number("split-replicas"),
          number("split-replicas-ready"),
          keyspace.split->reason};
}

}  // namespace

status::Health ClusterHealth::assess() const { return status::assess(collect()); }

status::RecentEvents ClusterHealth::events() const {
  auto recent = log_.recent();
  recent.time_ms = deps_.runtime.now().wall.value();
  return recent;
}

void ClusterHealth::observe() {
  if (const auto now = deps_.runtime.now().mono; now - recorded_at_ >= kEventInterval) {
    recorded_at_ = now;
    remember_leaders();
    const auto facts = collect();
    log_.observe(facts, status::assess(facts));
  }
}

void ClusterHealth::remember_leaders() {
  const auto now = deps_.runtime.now().mono;
  const auto remember = [&](PartitionId id) {
    if (const auto leader = deps_.groups.leadership(id).leader) {
      leaders_[id] = {leader, now};
    }
  };
  remember(kMetaPartition);
  for (const auto& keyspace : deps_.cluster.metadata.keyspaces().keyspaces) {
    for (const auto id : partitions_of(keyspace)) {
      remember(id);
    }
  }
  std::erase_if(leaders_, [now](const auto& one) { return now - one.second.at >= kHandoverGrace; });
}

// A handover is no outage, although the successor is unknown for a moment. If the last leader has
// failed, the assessment notices that.
NodeId ClusterHealth::leader_of(PartitionId id) const {
  if (KVORUM_MUTANT(kRemoteLeaderUnknown) && deps_.partitions.find(id) == nullptr) {
    return {};
  }
  const auto leader = deps_.groups.leadership(id).leader;
  const auto seen = leaders_.find(id);
  return leader || seen == leaders_.end() ? leader : seen->second.node;
}

status::HealthFacts ClusterHealth::collect() const {
  const auto& cluster = deps_.cluster;
  status::HealthFacts facts;
  facts.cluster = fmt::format("{:016x}", deps_.runtime.options().cluster.value());
  facts.self = deps_.runtime.self();
  facts.time_ms = deps_.runtime.now().wall.value();
  facts.cluster_version = cluster.version.current();
  const auto view = deps_.observer.view();
  auto table = cluster.metadata.keyspaces();
  store_founders(table, cluster.membership);
  for (const auto& member : table.members.members) {
    facts.nodes.push_back(node_facts(member, view));
  }
  if (!cluster.metadata.is_formed()) {
    facts.not_formed = cluster.health.not_formed().detail;
    return facts;
  }
  if (const auto time = last_backup_time(deps_.partitions.group0().machine())) {
    facts.last_backup_ms = time->value();
  }
  facts.metadata = ordered_facts(kMetaPartition);
  for (const auto& keyspace : table.keyspaces) {
    facts.keyspaces.push_back(keyspace.leaderless() ? leaderless_facts(keyspace, table.members)
                                                    : ordered_facts(keyspace));
  }
  for (const auto& move : describe_moves(table, view)) {
    const auto& summary = move.summary;
    facts.moves.push_back({summary.keyspace, summary.done, summary.total,
                           split_nodes(summary.waiting_for).value_or(status::NodeIds()),
                           move.obstacle});
  }
  facts.healing = describe_healing(table, view);
  facts.notes = deps_.notes();
  for (const auto& node : facts.nodes) {
    if (node.id != facts.self) {
      for (const auto& file : node.vitals.saved_files) {
        facts.notes.push_back(saved_file_note(node.id, file));
      }
    }
  }
  for (const auto& keyspace : table.keyspaces) {
    if (keyspace.split) {
      facts.splits.push_back(split_facts(keyspace, cluster.keyspaces.describe_split(keyspace)));
    }
    if (keyspace.importing) {
      facts.notes.push_back(
          fmt::format("keyspace '{}' is closed to clients until its import ends; if that was "
                      "killed, run kvorum import --finish",
                      keyspace.name));
    }
  }
  facts.is_healing_off = view.health.replace_after == Duration();
  facts.allows_faults = deps_.runtime.options().faults;
  return facts;
}

status::NodeFacts ClusterHealth::node_facts(const ClusterMember& member,
                                            const ClusterView& view) const {
  const auto& cluster = deps_.cluster;
  const auto& health = cluster.peer_health;
  status::NodeFacts node;
  node.id = member.id;
  node.zone = member.zone;
  node.address = member.address.client_text();
  if (const auto& announced = cluster.membership.announced(); announced.contains(node.id)) {
    node.announced = announced.at(node.id).client_text();
  }
  node.membership = member.state;
  node.is_away = member.away;
  node.is_connected = has_node(view.up, node.id);
  node.answers = health.answers(node.id);
  node.is_voteless =
      has_node(view.voteless, node.id) &&
      (cluster.bootstrap.may_vote() || !cluster.health.may_have_regained_vote(node.id));
  node.is_fenced = has_node(view.fenced, node.id);
  const auto* report = deps_.meter.report_of(node.id);
  if (report != nullptr) {
    node.summary = status::decode_summary(report->summary);
    node.vitals = status::decode_vitals(report->summary);
  }
  if (!node.answers) {
    return node;
  }
  // A node that has only just connected has not reported its links yet.
  const bool knows_links = report != nullptr;
  for (const auto peer : cluster.membership.nodes()) {
    if (knows_links ? health.are_linked(node.id, peer) : health.answers(peer)) {
      node.peers.push_back(peer);
    }
  }
  if (const auto pressure = deps_.keys.pressure_of(node.id);
      pressure.is_full() && !pressure.evicts) {
    const auto* largest = pressure.largest.empty()
                              ? nullptr
                              : cluster.metadata.keyspaces().find(pressure.largest.front());
    node.refuses_keys = true;
    node.largest_keyspace = largest != nullptr ? largest->name : "";
    node.awaited = pressure.awaited;
  }
  return node;
}

status::PartitionFacts ClusterHealth::ordered_facts(PartitionId id) const {
  status::PartitionFacts facts{
      deps_.groups.complete_holders(id), {}, leader_of(id), deps_.groups.wanted_voters(id)};
  const auto* report = deps_.groups.find_remote(id);
  const auto* replica = deps_.partitions.find(id);
  const auto config = report != nullptr    ? report->config
                      : replica != nullptr ? replica->raft().config()
                                           : raft::Config();
  facts.quorums.push_back(
      status::QuorumRule::majority_of(config.voters.empty() ? facts.holders : config.voters));
  if (!config.outgoing.empty()) {
    facts.quorums.push_back(status::QuorumRule::majority_of(config.outgoing));
  }
  return facts;
}

status::KeyspaceFacts ClusterHealth::ordered_facts(const Keyspace& keyspace) const {
  const auto& pool = deps_.limit.pool_of(keyspace.id);
  const auto usage = deps_.limit.usage_of(keyspace);
  status::KeyspaceFacts facts;
  facts.name = keyspace.name;
  facts.is_placed = keyspace.is_placed();
  facts.replicas = keyspace.is_placed() ? keyspace.placement.wanted_n : 0;
  facts.has_follower_leases = keyspace.follower_leases;
  facts.keys = usage.keys;
  facts.bytes = usage.bytes;
  facts.limit_bytes = pool.bytes();
  facts.has_own_limit = keyspace.maxmemory.has_value();
  facts.is_full = pool.is_exhausted();
  facts.refused_writes = deps_.workers.refused_writes(keyspace);
  for (const auto id : partitions_of(keyspace)) {
    facts.partitions.push_back(ordered_facts(id));
  }
  return facts;
}

status::KeyspaceFacts ClusterHealth::leaderless_facts(const Keyspace& keyspace,
                                                      const MemberList& members) const {
  status::KeyspaceFacts facts;
  facts.name = keyspace.name;
  facts.is_leaderless = true;
  facts.replicas = keyspace.n;
  facts.keys = 0;
  auto quorums = status::leaderless_quorums(keyspace, members, deps_.user_levels(keyspace));
  for (const auto id : partitions_of(keyspace)) {
    facts.partitions.push_back(
        {deps_.groups.holders(id), std::move(quorums[keyspace.ordinal(id)])});
    const auto* table = deps_.leaderless.core().table(id);
    if (table == nullptr || !has_node(facts.partitions.back().holders, deps_.runtime.self())) {
      facts.keys.reset();
    } else if (facts.keys) {
      *facts.keys += table->rows() - table->tombstones();
    }
  }
  return facts;
}

}  // namespace kvorum::node
