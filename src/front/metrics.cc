#include "front/metrics.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <vector>

#include "health/health.h"
#include "health/text.h"
#include "model/cluster/members.h"

namespace kvorum::front {
namespace {

using prometheus::MetricFamily;
using prometheus::MetricType;

struct Source {
  const char* word;  // of INFO or KV.STATUS
  const char* name;
  const char* help;
  MetricType type;
  double unit = 1;  // what the word counts, in the metric's unit
};

constexpr Source kInfo[] = {
    {"uptime_in_seconds", "kvorum_uptime_seconds", "Time since the node began to serve requests",
     MetricType::Gauge},
    {"connected_clients", "kvorum_clients", "Open client connections, of all protocols",
     MetricType::Gauge},
    {"used_memory_dataset", "kvorum_dataset_bytes", "Memory used by keys and values",
     MetricType::Gauge},
    {"memory_budget", "kvorum_memory_budget_bytes",
     "Memory budget for keys and values; 0: no limit", MetricType::Gauge},
    {"used_memory_keys", "kvorum_key_memory_bytes",
     "Memory used by keys and partitions, which cannot move to disk", MetricType::Gauge},
    {"key_memory_limit", "kvorum_key_memory_limit_bytes",
     "Key memory at which the largest keyspace evicts or is refused; 0: no limit",
     MetricType::Gauge},
    {"key_memory_evicts", "kvorum_key_memory_evicts",
     "Whether the largest keyspace evicts at the limit for keys", MetricType::Gauge},
    {"key_memory_awaited_node", "kvorum_key_memory_awaited_node",
     "Id of the silent node for which expired leaderless keys are kept; 0: none",
     MetricType::Gauge},
    {"workers_paused", "kvorum_workers_paused",
     "Keyspaces whose workers get no jobs because a limit is reached", MetricType::Gauge},
    {"used_memory_work", "kvorum_work_memory_bytes",
     "Memory used by cold reads, scripts and checkpoints", MetricType::Gauge},
    {"work_memory_limit", "kvorum_work_memory_limit_bytes",
     "Work memory at which cold reads and scripts wait; 0: no limit", MetricType::Gauge},
    {"fixed_memory", "kvorum_fixed_memory_bytes",
     "Memory planned for the program, the store and the log cache", MetricType::Gauge},
    {"memory_share", "kvorum_memory_share_bytes", "The node's share of the machine's memory",
     MetricType::Gauge},
    {"used_memory_logical", "kvorum_logical_bytes", "Logical size of all ordered keyspaces",
     MetricType::Gauge},
    {"shared_used_memory", "kvorum_shared_logical_bytes",
     "Size of the data that the shared maxmemory counts", MetricType::Gauge},
    {"shared_maxmemory", "kvorum_maxmemory_bytes", "The shared maxmemory limit; 0: no limit",
     MetricType::Gauge},
    {"evicted_keys", "kvorum_evicted_keys_total", "Keys evicted for maxmemory",
     MetricType::Counter},
    {"expired_keys", "kvorum_expired_keys_total", "Keys of ordered keyspaces that have expired",
     MetricType::Counter},
    {"keyspace_hits", "kvorum_keyspace_hits_total", "Reads of a key that exists",
     MetricType::Counter},
    {"keyspace_misses", "kvorum_keyspace_misses_total", "Reads of a key that does not exist",
     MetricType::Counter},
    {"mem_clients_normal", "kvorum_client_memory_bytes", "Memory held for clients",
     MetricType::Gauge},
    {"maxmemory_clients", "kvorum_client_memory_limit_bytes",
     "The maxmemory-clients limit; 0: no limit", MetricType::Gauge},
    {"client_memory_refusals", "kvorum_client_memory_refusals_total",
     "Requests refused for maxmemory-clients", MetricType::Counter},
    {"evicted_clients", "kvorum_evicted_clients_total",
     "Clients disconnected for maxmemory-clients", MetricType::Counter},
    {"cold_rows", "kvorum_cold_rows", "Keys whose values are only on disk", MetricType::Gauge},
    {"cold_row_fetches", "kvorum_cold_row_fetches_total", "Reads of cold values from disk",
     MetricType::Counter},
    {"total_commands_processed", "kvorum_commands_total", "Client requests processed",
     MetricType::Counter},
    {"total_connections_received", "kvorum_connections_total", "Client connections accepted",
     MetricType::Counter},
    {"rejected_connections", "kvorum_connections_refused_total",
     "Client connections refused because of a limit", MetricType::Counter},
    {"total_net_input_bytes", "kvorum_client_bytes_in_total", "Bytes received from clients",
     MetricType::Counter},
    {"total_net_output_bytes", "kvorum_client_bytes_out_total", "Bytes sent to clients",
     MetricType::Counter},
    {"longest_iteration_usec", "kvorum_longest_iteration_seconds",
     "Longest iteration of the event loop since the start or CONFIG RESETSTAT", MetricType::Gauge,
     1e-6},
    {"voter", "kvorum_voter", "Whether the node is a voter", MetricType::Gauge},
    {"voter_expected", "kvorum_voter_expected", "Whether the node is meant to be a voter",
     MetricType::Gauge},
    {"disk_lost", "kvorum_disk_lost", "Whether the node lacks a vote because it lost its disk",
     MetricType::Gauge},
    {"lag", "kvorum_lag_entries", "Committed log entries that are not yet applied",
     MetricType::Gauge},
    {"elections", "kvorum_elections_total", "Leader elections that this node has seen",
     MetricType::Counter},
    {"clock_ahead_ms", "kvorum_clock_ahead_seconds",
     "How far this node's clock is ahead of most other nodes", MetricType::Gauge, 1e-3},
    {"clock_error_ms", "kvorum_clock_error_seconds",
     "How far this node's timestamps can be from the metadata leader's", MetricType::Gauge, 1e-3},
    {"open_to_network", "kvorum_open_to_network",
     "Whether the node serves other machines without a password", MetricType::Gauge},
    {"peer_port_unauthenticated", "kvorum_peer_port_unauthenticated",
     "Whether other machines can use the peer port without authentication", MetricType::Gauge},
    {"failed_logins", "kvorum_failed_logins_total", "Logins with a wrong user name or password",
     MetricType::Counter},
    {"tls_certificate_expiry", "kvorum_tls_certificate_expiry_timestamp_seconds",
     "When the TLS certificate or its CA expires, in Unix time", MetricType::Gauge},
    {"disk_stalled", "kvorum_disk_stalled", "Whether the disk has stopped completing writes",
     MetricType::Gauge},
    {"disk_unwritten", "kvorum_disk_unwritten_bytes",
     "Log entries and records that wait for the disk", MetricType::Gauge},
    {"disk_free", "kvorum_disk_free_bytes", "Free space on the disk with the data",
     MetricType::Gauge},
    {"disk_reserve", "kvorum_disk_reserve_bytes", "Free space below which writes are refused",
     MetricType::Gauge},
    {"used_memory_rss", "process_resident_memory_bytes", "Resident memory", MetricType::Gauge},
    {"open_files", "process_open_fds", "Open files and sockets", MetricType::Gauge},
    {"process_start_seconds", "process_start_time_seconds",
     "Start time of the process, in Unix time", MetricType::Gauge},
    {"peer_messages_sent", "kvorum_peer_messages_total", "Messages sent to other nodes",
     MetricType::Counter},
    {"peer_bytes_sent", "kvorum_peer_bytes_total", "Bytes sent to other nodes",
     MetricType::Counter},
    {"disk_syncs", "kvorum_disk_syncs_total", "Write batches that required an fsync",
     MetricType::Counter},
};

// They have the label cluster_id, by which a rule combines the reports of a cluster's nodes.
constexpr Source kClusterMetrics[] = {
    {"cluster_version", "kvorum_cluster_version", "Newest version that all nodes support",
     MetricType::Gauge},
    {"members", "kvorum_members", "Nodes of the cluster, including those that join or leave",
     MetricType::Gauge},
    {"member_list_version", "kvorum_member_list_version",
     "Increases with each step of a membership change", MetricType::Gauge},
    {"membership_changing", "kvorum_membership_changing",
     "Whether a node is joining or leaving, or data is being rebalanced", MetricType::Gauge},
    {"last_backup_time", "kvorum_last_backup_timestamp_seconds",
     "When the last completed backup was taken, in Unix time; 0: never", MetricType::Gauge},
    {"history_time", "kvorum_history_timestamp_seconds",
     "Until when the history has all writes, in Unix time; 0: no follower", MetricType::Gauge},
};

constexpr Source kHealthMetrics[] = {
    {"available", "kvorum_data_available", "Whether all data is available, as this node sees it",
     MetricType::Gauge},
    {"failures_tolerated", "kvorum_failures_tolerated",
     "Further nodes that may fail without making data unavailable", MetricType::Gauge},
    {"unavailable_partitions", "kvorum_unavailable_partitions",
     "Partitions without a quorum or a leader", MetricType::Gauge},
    {"under_replicated_partitions", "kvorum_under_replicated_partitions",
     "Available partitions with too few working replicas", MetricType::Gauge},
};

constexpr Source kLevelMetrics[] = {
    {"requests", "kvorum_level_requests_total", "Data commands, by consistency level",
     MetricType::Counter},
    {"waits", "kvorum_level_waits_total", "Data commands that were not answered on arrival",
     MetricType::Counter},
    {"wait_usec", "kvorum_level_wait_seconds_total", "Time that data commands waited",
     MetricType::Counter, 1e-6},
    {"refusals", "kvorum_level_refusals_total",
     "Data commands that failed because their level could not be provided", MetricType::Counter},
};

// The label is a name from the command table, so clients cannot add series.
constexpr Source kCommandMetrics[] = {
    {"calls", "kvorum_command_calls_total", "Calls, by command", MetricType::Counter},
    {"usec", "kvorum_command_seconds_total", "Time from the arrival of calls to their replies",
     MetricType::Counter, 1e-6},
    {"rejected_calls", "kvorum_command_rejected_calls_total", "Calls refused before they ran",
     MetricType::Counter},
    {"failed_calls", "kvorum_command_failed_calls_total", "Calls that ran and returned an error",
     MetricType::Counter},
};

constexpr Source kKeyspaceMetrics[] = {
    {"used_memory", "kvorum_keyspace_logical_bytes", "Logical size of the ordered keyspace",
     MetricType::Gauge},
    {"evicted_keys", "kvorum_keyspace_evicted_keys_total", "Keys evicted from the keyspace",
     MetricType::Counter},
};

constexpr Source kPartition[] = {
    {"term", "kvorum_partition_term", "Raft term", MetricType::Gauge},
    {"leader", "kvorum_partition_leader", "Id of the leader known to this node; 0: none",
     MetricType::Gauge},
    {"commit", "kvorum_partition_commit_index", "Committed entries", MetricType::Gauge},
    {"applied", "kvorum_partition_applied_index", "Applied entries", MetricType::Gauge},
    {"last", "kvorum_partition_last_index", "Entries in the log", MetricType::Gauge},
    {"keys", "kvorum_partition_keys", "Keys", MetricType::Gauge},
    {"alarm", "kvorum_partition_alarm", "Whether the digest check or the scan found a mismatch",
     MetricType::Gauge},
    {"verified", "kvorum_partition_verified_index", "Last digest check passed", MetricType::Gauge},
    {"scans", "kvorum_partition_scans_total", "Completed background scans", MetricType::Counter},
    {"repairs", "kvorum_partition_repairs_total", "Completed repairs", MetricType::Counter},
};

// Every node reports all partitions of a placed keyspace, also those that it does not hold.
constexpr Source kPlacementMetrics[] = {
    {"first_slot", "kvorum_placement_first_slot", "First hash slot", MetricType::Gauge},
    {"last_slot", "kvorum_placement_last_slot", "Last hash slot", MetricType::Gauge},
    {"leader", "kvorum_placement_leader", "Id of the leader known to this node; 0: none",
     MetricType::Gauge},
    {"live_replicas", "kvorum_placement_live_replicas",
     "Complete replicas on members that answer and have a working disk", MetricType::Gauge},
    {"wanted_replicas", "kvorum_placement_wanted_replicas", "The keyspace's replicas= setting",
     MetricType::Gauge},
    {"keys", "kvorum_placement_keys", "Keys, as last reported by the leader", MetricType::Gauge},
    {"bytes", "kvorum_placement_bytes", "Size of keys and values, as last reported by the leader",
     MetricType::Gauge},
};

constexpr Source kPeer[] = {
    {"lag", "kvorum_peer_lag_entries",
     "Log entries that the peer lacks, if this node leads partition 1", MetricType::Gauge},
};

constexpr Source kLeaderless[] = {
    {"rows", "kvorum_leaderless_rows", "Records, including tombstones", MetricType::Gauge},
    {"tombstones", "kvorum_leaderless_tombstones",
     "Tombstones of deleted keys that are still stored", MetricType::Gauge},
    {"tombstones-dropped", "kvorum_leaderless_tombstones_dropped_total", "Tombstones dropped",
     MetricType::Counter},
    {"conflicts", "kvorum_leaderless_conflicts_total",
     "Writes that lost a conflict with a concurrent write", MetricType::Counter},
    {"hints", "kvorum_leaderless_hints", "Hints stored for replicas that are down",
     MetricType::Gauge},
    {"hints-dropped", "kvorum_leaderless_hints_dropped_total", "Hints dropped for lack of space",
     MetricType::Counter},
    {"read-repairs", "kvorum_leaderless_read_repairs_total", "Records updated by read repair",
     MetricType::Counter},
    {"sync-rounds", "kvorum_leaderless_sync_rounds_total",
     "Anti-entropy rounds with another replica", MetricType::Counter},
    {"sync-rows", "kvorum_leaderless_sync_rows_total", "Records sent by anti-entropy",
     MetricType::Counter},
    {"sync-bytes", "kvorum_leaderless_sync_bytes_total", "Bytes sent by anti-entropy",
     MetricType::Counter},
    {"refilling", "kvorum_leaderless_refilling", "Partitions being refilled from other replicas",
     MetricType::Gauge},
};

using Labels = std::vector<prometheus::ClientMetric::Label>;

const status::Value* find_value(const status::Fields& fields, ByteView name) {
  const auto field = std::ranges::find(fields, name, &status::Field::name);
  return field == fields.end() ? nullptr : &field->value;
}

// Empty if the field is missing or is not a number.
std::optional<double> number(const status::Fields& fields, ByteView name) {
  const auto* value = find_value(fields, name);
  if (const auto* count = std::get_if<std::uint64_t>(value)) {
    return static_cast<double>(*count);
  }
  if (const auto* integer = std::get_if<std::int64_t>(value)) {
    return static_cast<double>(*integer);
  }
  const auto* decimal = std::get_if<status::Decimal>(value);
  return decimal == nullptr ? std::nullopt : std::optional(decimal->value);
}

std::string label_value(const status::Fields& fields, ByteView name) {
  const auto* value = find_value(fields, name);
  return value == nullptr ? "" : status::to_text(*value);
}

class Families {
 public:
  void add(const Source& source, double value, Labels labels) {
    prometheus::ClientMetric metric;
    metric.label = std::move(labels);
    (source.type == MetricType::Counter ? metric.counter.value : metric.gauge.value) = value;
    add(source, std::move(metric));
  }

  void add(const Source& source, prometheus::ClientMetric metric) {
    auto& family = by_name_[source.name];
    if (family.metric.empty()) {
      family.name = source.name;
      family.help = source.help;
      family.type = source.type;
    }
    family.metric.push_back(std::move(metric));
  }

  template <std::size_t N>
  void add_all(const Source (&sources)[N], const status::Fields& fields, const Labels& labels) {
    for (const auto& source : sources) {
      if (const auto value = number(fields, source.word)) {
        add(source, *value * source.unit, labels);
      }
    }
  }

  std::string text() && {
    std::vector<MetricFamily> all;
    for (auto& [name, family] : by_name_) {
      all.push_back(std::move(family));
    }
    return prometheus::TextSerializer().Serialize(all);
  }

 private:
  std::map<ByteView, MetricFamily> by_name_;  // the names are literals
};

void add_status(const status::NodeStatus& node, Families& families) {
  for (const auto& partition : node.partitions) {
    families.add_all(kPartition, status::fields_of(partition),
                     {{"partition", std::to_string(partition.id)}});
  }
  families.add_all(kLeaderless, status::fields_of(node.leaderless), {});
  for (const auto& peer : node.peers) {
    const Labels labels{{"peer", std::to_string(peer.id)}};
    families.add(
        {nullptr, "kvorum_peer_up", "Whether the link to that node is up", MetricType::Gauge},
        peer.is_up() ? 1 : 0, labels);
    families.add_all(kPeer, status::fields_of(peer), labels);
  }
}

void add_histogram(const Source& source, const status::Value* value, Labels labels,
                   Families& families) {
  const auto* latency = std::get_if<status::Histogram>(value);
  if (latency == nullptr) {
    return;
  }
  prometheus::ClientMetric metric;
  metric.label = std::move(labels);
  auto& histogram = metric.histogram;
  for (const auto& bucket : latency->buckets) {
    histogram.bucket.push_back({bucket.count, static_cast<double>(bucket.limit_usec) / 1e6});
  }
  histogram.bucket.push_back({latency->count, std::numeric_limits<double>::infinity()});
  histogram.sample_count = latency->count;
  histogram.sample_sum = static_cast<double>(latency->sum_usec) / 1e6;
  families.add(source, std::move(metric));
}

void add_section(const status::Fields& fields, Families& families) {
  families.add_all(kInfo, fields, {});
  for (const auto* requests : {"reads", "writes"}) {
    if (const auto* state = std::get_if<std::string>(find_value(fields, requests))) {
      families.add({nullptr, "kvorum_ready", "Whether requests at the default level are served",
                    MetricType::Gauge},
                   status::parse_condition(*state) == status::Condition::kReady ? 1 : 0,
                   {{"requests", requests}});
    }
  }
  constexpr Source kRequestDuration{
      nullptr, "kvorum_request_duration_seconds",
      "Time from a request's arrival to the end of the event-loop iteration that answered it",
      MetricType::Histogram};
  add_histogram(kRequestDuration, find_value(fields, "read_usec"), {{"kind", "read"}}, families);
  add_histogram(kRequestDuration, find_value(fields, "write_usec"), {{"kind", "write"}}, families);
  add_histogram({nullptr, "kvorum_disk_sync_duration_seconds",
                 "Time to write a group of batches to the disk and sync it", MetricType::Histogram},
                find_value(fields, "disk_sync_usec"), {}, families);
}

void add_identity(const status::Fields& fields, const status::Node& node, Families& families) {
  const auto cluster = label_value(fields, "cluster_id");
  if (cluster.empty()) {
    return;  // another section has it
  }
  families.add(
      {nullptr, "kvorum_node_info", "Always 1; the labels identify the node and its program",
       MetricType::Gauge},
      1, {{"cluster_id", cluster}, {"node", std::to_string(node.id)}, {"version", node.version}});
  families.add_all(kClusterMetrics, fields, {{"cluster_id", cluster}});
}

void add_health(const status::Section& section, Families& families) {
  const auto cluster = label_value(section.fields, "cluster");
  families.add_all(kHealthMetrics, section.fields, {{"cluster_id", cluster}});
  for (const auto kind : status::kProblemKinds) {
    const auto count = std::ranges::count_if(section.records, [kind](const status::Record& one) {
      return label_value(one.fields, "kind") == kind;
    });
    families.add({nullptr, "kvorum_problems", "Problems that kvorum status reports, by kind",
                  MetricType::Gauge},
                 static_cast<double>(count),
                 {{"cluster_id", cluster}, {"kind", std::string(kind)}});
  }
}

void add_staleness(const status::Fields& record, Families& families) {
  const auto seconds = [&record](ByteView field) {
    return number(record, field).value_or(0) / 1e6;
  };
  Labels labels;
  for (const auto* name : {"keyspace", "replica", "source"}) {
    labels.push_back({name, label_value(record, name)});
  }
  families.add({nullptr, "kvorum_staleness_seconds",
                "Age of the newest moment up to which the replica has all writes of the source",
                MetricType::Gauge},
               label_value(record, "state") == "unknown" ? std::numeric_limits<double>::infinity()
                                                         : seconds("staleness_usec"),
               labels);
  families.add({nullptr, "kvorum_staleness_current",
                "Whether the staleness is a recent measurement, and not a growing upper limit",
                MetricType::Gauge},
               label_value(record, "state") == "current" ? 1 : 0, labels);
  prometheus::ClientMetric metric;
  metric.label = std::move(labels);
  metric.summary.sample_count = static_cast<std::uint64_t>(number(record, "samples").value_or(0));
  metric.summary.sample_sum = seconds("sum_usec");
  if (number(record, "recent")) {
    metric.summary.quantile = {{0.5, seconds("p50_usec")}, {0.99, seconds("p99_usec")}};
  }
  families.add(
      {nullptr, "kvorum_write_visibility_seconds",
       "Time until a sampled write of the source was visible on the replica", MetricType::Summary},
      std::move(metric));
}

void add_placement(const status::Fields& record, Families& families) {
  const Labels partition{{"keyspace", label_value(record, "keyspace")},
                         {"partition", label_value(record, "partition")}};
  families.add_all(kPlacementMetrics, record, partition);
  for (const auto* state : {"resident", "arriving", "leaving"}) {
    auto nodes = label_value(record, state);
    std::ranges::replace(nodes, '+', ',');
    for (const auto node : split_nodes(nodes).value_or(std::vector<NodeId>())) {
      auto labels = partition;
      labels.insert(labels.end(), {{"replica", std::to_string(node.value())}, {"state", state}});
      families.add(
          {nullptr, "kvorum_placement_replica",
           "Always 1; that node's replica is resident, arriving or leaving", MetricType::Gauge},
          1, std::move(labels));
    }
  }
}

void add_limit(const status::Fields& record, Families& families) {
  Labels labels{{"keyspace", label_value(record, "keyspace")}};
  families.add_all(kKeyspaceMetrics, record, labels);
  const auto scope = label_value(record, "scope");
  if (scope == "own") {
    families.add({nullptr, "kvorum_keyspace_maxmemory_bytes",
                  "The keyspace's own maxmemory limit; 0: no limit", MetricType::Gauge},
                 number(record, "maxmemory").value_or(0), labels);
  }
  labels.insert(labels.end(),
                {{"policy", label_value(record, "maxmemory_policy")}, {"scope", scope}});
  families.add({nullptr, "kvorum_keyspace_eviction_policy",
                "Always 1; the labels name the policy, and whether the limit is own or shared",
                MetricType::Gauge},
               1, std::move(labels));
}

void add_zone(const status::Fields& record, Families& families) {
  if (const auto zone = label_value(record, "zone"); !zone.empty()) {
    families.add({nullptr, "kvorum_member_zone", "Always 1; the labels name a member and its zone",
                  MetricType::Gauge},
                 1, {{"member", label_value(record, "id")}, {"zone", zone}});
  }
}

}  // namespace

std::string metrics_text(const status::Info& info, const status::NodeStatus& node) {
  Families families;
  double cpu = 0;
  for (const auto& section : info.sections) {
    if (section.title == "Health") {
      add_health(section, families);
      continue;
    }
    add_section(section.fields, families);
    add_identity(section.fields, node.node, families);
    cpu += number(section.fields, "used_cpu_sys").value_or(0) +
           number(section.fields, "used_cpu_user").value_or(0);
    for (const auto& record : section.records) {
      if (section.title == "Commandstats") {
        families.add_all(kCommandMetrics, record.fields, {{"command", record.id}});
      } else if (record.kind == status::kStalenessRecord) {
        add_staleness(record.fields, families);
      } else if (record.kind == status::kPlacementRecord) {
        add_placement(record.fields, families);
      } else if (record.kind == status::kLimitRecord) {
        add_limit(record.fields, families);
      } else if (record.kind == status::kNodeRecord) {
        add_zone(record.fields, families);
      } else if (record.kind == status::kLevelRecord) {
        families.add_all(kLevelMetrics, record.fields,
                         {{"level", label_value(record.fields, "level")},
                          {"kind", label_value(record.fields, "kind")}});
      } else if (record.kind == status::kErrorRecord) {
        families.add({nullptr, "kvorum_errors_total", "Errors returned to clients, by error code",
                      MetricType::Counter},
                     number(record.fields, "count").value_or(0), {{"code", record.id}});
      }
    }
  }
  families.add({nullptr, "process_cpu_seconds_total", "Processor time, user and system",
                MetricType::Counter},
               cpu, {});
  add_status(node, families);
  return std::move(families).text();
}

}  // namespace kvorum::front
