#include "health/assessment.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

#include "base/parse.h"
#include "health/catch_ups.h"
#include "health/phrases.h"
#include "health/problems.h"
#include "model/cluster/members.h"
#include "text/counts.h"

namespace kvorum::status {
namespace {

NodeHealth describe_node(const NodeFacts& node, Contact contact, const HealthFacts& facts) {
  constexpr const char* kContactNames[] = {"up", "unreachable", "unresponsive", "down"};
  NodeHealth result;
  result.id = node.id;
  result.zone = node.zone;
  result.address = node.address;
  result.announced = node.announced;
  result.state = kContactNames[static_cast<std::size_t>(contact)];
  result.membership = to_string(node.membership);
  for (const auto& keyspace : facts.keyspaces) {
    for (const auto& partition : keyspace.partitions) {
      const auto& quorums = partition.quorums;
      result.replicas += has_node(partition.holders, node.id) ? 1 : 0;
      result.leads += partition.leader == node.id && contact <= Contact::kUnreachable ? 1 : 0;
      const bool votes = !quorums.empty() && has_node(quorums.front().members, node.id);
      result.placed_votes += keyspace.is_placed && votes ? 1 : 0;
    }
  }
  for (const auto alarm : alarms_of(node)) {
    result.alarms.emplace_back(to_string(alarm));
  }
  result.version = node.vitals.version;
  result.uptime_seconds = node.vitals.uptime_seconds;
  result.cpu_percent = node.vitals.cpu_percent;
  result.errors_per_sec = node.vitals.errors_per_sec;
  result.clock_error_ms = node.vitals.clock_error_ms;
  const auto& summary = node.summary;
  if (summary.reads != Condition::kUnknown) {
    result.requests_per_sec =
        Decimal{summary.read_rate.per_sec.value + summary.write_rate.per_sec.value, 1};
  }
  const auto& usage = summary.usage;
  result.memory_used = usage.memory_resident;
  result.memory_limit = usage.memory_share ? usage.memory_share : usage.memory_total;
  result.disk_free = usage.disk_free;
  result.disk_total = usage.disk_total;
  return result;
}

void count_partitions(std::span<const PartitionState> states, auto& totals) {
  totals.partitions = states.size();
  totals.failures_tolerated = states.empty() ? 0 : SIZE_MAX;
  for (const auto& state : states) {
    totals.unavailable_partitions += state.is_available() ? 0 : 1;
    totals.under_replicated_partitions += state.is_under_replicated ? 1 : 0;
    totals.failures_tolerated =
        std::min<std::uint64_t>(totals.failures_tolerated, state.failures_tolerated);
  }
}

KeyspaceHealth describe_keyspace(const KeyspaceFacts& keyspace,
                                 std::span<const PartitionState> states) {
  KeyspaceHealth result;
  result.name = keyspace.name;
  result.core = keyspace.is_leaderless ? "leaderless" : "ordered";
  count_partitions(states, result);
  std::set<NodeId> nodes;
  std::set<NodeId> leaders;
  for (std::size_t i = 0; i < states.size(); ++i) {
    const auto& partition = keyspace.partitions[i];
    nodes.insert(partition.holders.begin(), partition.holders.end());
    if (partition.leader && states[i].is_available()) {
      leaders.insert(partition.leader);
    }
  }
  result.nodes.assign(nodes.begin(), nodes.end());
  result.leaders.assign(leaders.begin(), leaders.end());
  if (keyspace.has_follower_leases) {
    result.leaseholders = "all";
  }
  result.replicas = keyspace.replicas != 0 ? keyspace.replicas : nodes.size();
  result.placed = keyspace.is_placed;
  result.placement = keyspace.replicas == 0 ? "every node"
                                            : counted(keyspace.replicas, "replica") + " on " +
                                                  counted(nodes.size(), "node");
  result.keys = keyspace.keys;
  result.bytes = keyspace.bytes;
  if (keyspace.limit_bytes != 0) {
    result.limit_bytes = keyspace.limit_bytes;
    result.limit_shared = !keyspace.has_own_limit;
  }
  return result;
}

// Numbered databases exist whether or not anybody has asked for them.
bool is_in_use(const KeyspaceFacts& keyspace) {
  const ByteView name = keyspace.name;
  const bool is_numbered = name.starts_with("db") && parse_number<std::uint32_t>(name.substr(2));
  return !is_numbered || keyspace.keys != 0U || keyspace.has_own_limit || keyspace.replicas != 0 ||
         keyspace.has_follower_leases;
}

// Names the leaderless quorum that makes the cluster tolerate fewer failures than its ordered
// partitions do. Empty if there is none.
std::string strictest_quorum(std::span<const PartitionState> states) {
  // The ordered partition counts if both kinds tolerate equally many.
  const auto weakest = std::ranges::min_element(states, {}, [](const PartitionState& state) {
    return std::pair(state.failures_tolerated,
                     state.keyspace != nullptr && state.keyspace->is_leaderless);
  });
  const auto* keyspace = weakest->keyspace;
  if (keyspace == nullptr || !keyspace->is_leaderless) {
    return {};
  }
  const auto first = std::ranges::find(states, keyspace, &PartitionState::keyspace);
  const auto& rules = keyspace->partitions[static_cast<std::size_t>(weakest - first)].quorums;
  const auto rule = std::ranges::min_element(
      rules, {}, [](const QuorumRule& one) { return one.members.size() - one.needed; });
  return rule == rules.end()
             ? ""
             : fmt::format(": keyspace '{}' needs {} of {} {}", keyspace->name, rule->needed,
                           counted(rule->members.size(), "node"), rule->purpose);
}

std::string summary_line(const Health& health, std::span<const PartitionState> states) {
  if (health.unavailable_partitions > 0) {
    return fmt::format("Data is unavailable: {} of {}.", health.unavailable_partitions,
                       counted(health.partitions, "partition"));
  }
  if (!health.available) {
    return "The cluster's metadata is unavailable.";
  }
  const bool refuses_writes = std::ranges::any_of(health.problems, [](const Problem& one) {
    return one.kind == "disk-full" || one.kind == "database-full" || one.kind == "key-limit";
  });
  return fmt::format("All data is available{}. The cluster tolerates {}{}{}.",
                     refuses_writes ? ", but some writes are refused" : "",
                     health.failures_tolerated == 0
                         ? "no more node failures"
                         : counted(health.failures_tolerated, "more node failure"),
                     health.tolerates_zone_loss.value_or(false) ? ", or the loss of a zone" : "",
                     strictest_quorum(states));
}

void add_partitions(const HealthFacts& facts, std::span<const PartitionState> states,
                    Health& health) {
  auto rest = states.subspan(1);
  count_partitions(rest, health);
  health.available = std::ranges::all_of(states, &PartitionState::is_available);
  health.failures_tolerated =
      std::min<std::uint64_t>(health.failures_tolerated, states.front().failures_tolerated);
  if (!std::ranges::all_of(facts.nodes, std::ranges::empty, &NodeFacts::zone)) {
    health.tolerates_zone_loss = std::ranges::all_of(states, &PartitionState::tolerates_zone_loss);
  }
  for (const auto& keyspace : facts.keyspaces) {
    if (is_in_use(keyspace)) {
      health.keyspaces.push_back(
          describe_keyspace(keyspace, rest.first(keyspace.partitions.size())));
    }
    rest = rest.subspan(keyspace.partitions.size());
  }
}

}  // namespace

Health assess(const HealthFacts& facts) {
  const Availability availability(facts);
  Health health;
  health.cluster = facts.cluster;
  health.node = facts.self;
  health.time_ms = facts.time_ms;
  health.cluster_version = facts.cluster_version;
  health.last_backup_ms = facts.last_backup_ms;
  for (const auto& node : facts.nodes) {
    health.nodes.push_back(describe_node(node, availability.contact(node.id), facts));
  }
  health.catch_ups = list_catch_ups(facts);
  auto& problems = health.problems;
  if (facts.not_formed.empty()) {
    add_partitions(facts, availability.partitions(), health);
    const LinkDiagnosis diagnosis(facts, availability);
    add_node_problems(facts, availability, diagnosis, problems);
    add_cluster_problems(facts, availability, diagnosis, problems);
  } else {
    problems.push_back({"not-formed", kCritical, sentence(facts.not_formed), "",
                        "Start the other nodes, and check that they reach this one."});
  }
  std::ranges::stable_sort(problems, {}, [](const Problem& one) {
    return one.severity == kCritical ? 0 : one.severity == kWarning ? 1 : 2;
  });
  const auto degrades = [](const Problem& one) {
    return one.severity != kNotice && one.kind != "note";
  };
  const bool is_degraded =
      health.under_replicated_partitions > 0 || std::ranges::any_of(problems, degrades);
  health.state = !health.available ? "unavailable" : is_degraded ? "degraded" : "healthy";
  health.summary = summary_line(health, availability.partitions());
  return health;
}

}  // namespace kvorum::status
