#include "front/metrics.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <vector>

#include "front/info_records.h"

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
    {"used_memory_logical", "kvorum_logical_bytes", "Size of the data that maxmemory counts",
     MetricType::Gauge},
    {"maxmemory", "kvorum_maxmemory_bytes", "The maxmemory limit; 0: no limit", MetricType::Gauge},
    {"evicted_keys", "kvorum_evicted_keys_total", "Keys evicted for maxmemory",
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
    {"voter", "kvorum_voter", "Whether the node is a voter", MetricType::Gauge},
    {"lag", "kvorum_lag_entries", "Committed log entries that are not yet applied",
     MetricType::Gauge},
    {"elections", "kvorum_elections_total", "Leader elections that this node has seen",
     MetricType::Counter},
    {"clock_ahead_ms", "kvorum_clock_ahead_seconds",
     "How far this node's clock is ahead of most other nodes", MetricType::Gauge, 1e-3},
    {"open_to_network", "kvorum_open_to_network",
     "Whether the node serves other machines without a password", MetricType::Gauge},
    {"peer_port_unauthenticated", "kvorum_peer_port_unauthenticated",
     "Whether other machines can use the peer port without authentication", MetricType::Gauge},
    {"failed_logins", "kvorum_failed_logins_total", "Logins with a wrong user name or password",
     MetricType::Counter},
    {"tls_certificate_expiry", "kvorum_tls_certificate_expiry_timestamp_seconds",
     "When the TLS certificate or its CA expires, in Unix time", MetricType::Gauge},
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

constexpr Source kPartition[] = {
    {"term", "kvorum_partition_term", "Raft term", MetricType::Gauge},
    {"leader", "kvorum_partition_leader", "Id of the leader known to this node; 0: none",
     MetricType::Gauge},
    {"commit", "kvorum_partition_commit_index", "Committed entries", MetricType::Gauge},
    {"applied", "kvorum_partition_applied_index", "Applied entries", MetricType::Gauge},
    {"last", "kvorum_partition_last_index", "Entries in the log", MetricType::Gauge},
    {"keys", "kvorum_partition_keys", "Rows", MetricType::Gauge},
    {"alarm", "kvorum_partition_alarm", "Whether the digest check or the scan found a mismatch",
     MetricType::Gauge},
    {"verified", "kvorum_partition_verified_index", "Last digest check passed", MetricType::Gauge},
    {"scans", "kvorum_partition_scans_total", "Completed background scans", MetricType::Counter},
    {"repairs", "kvorum_partition_repairs_total", "Completed repairs", MetricType::Counter},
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

std::optional<double> number(ByteView text) {
  double value = 0;
  const auto end = text.data() + text.size();
  const auto [at, failed] = std::from_chars(text.data(), end, value);
  return failed == std::errc() && at == end && !text.empty() ? std::optional(value) : std::nullopt;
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
    family.name = source.name;
    family.help = source.help;
    family.type = source.type;
    family.metric.push_back(std::move(metric));
  }

  template <std::size_t N>
  void add_all(const Source (&sources)[N], const Told& words, const Labels& labels) {
    for (const auto& source : sources) {
      const auto word = words.find(source.word);
      if (const auto value = word == words.end() ? std::nullopt : number(word->second)) {
        add(source, *value * source.unit, labels);
      }
    }
  }

  std::string text() const {
    std::vector<MetricFamily> all;
    for (const auto& [name, family] : by_name_) {
      all.push_back(family);
    }
    return prometheus::TextSerializer().Serialize(all);
  }

 private:
  std::map<std::string, MetricFamily> by_name_;
};

void add_status(ByteView status, Families& families) {
  while (!status.empty()) {
    const auto end = status.find('\n');
    const auto line = status.substr(0, end);
    status = end == ByteView::npos ? ByteView() : status.substr(end + 1);
    const auto words = words_of(line);
    if (line.starts_with("partition:")) {
      families.add_all(kPartition, words, {{"partition", std::string(words.at("partition"))}});
    } else if (line.starts_with("leaderless:")) {
      families.add_all(kLeaderless, words, {});
    } else if (line.starts_with("peer:")) {
      families.add(
          {nullptr, "kvorum_peer_up", "Whether the link to that node is up", MetricType::Gauge},
          words.count("link") != 0 && words.at("link") == "up" ? 1 : 0,
          {{"peer", std::string(words.at("peer"))}});
      families.add_all(kPeer, words, {{"peer", std::string(words.at("peer"))}});
    }
  }
}

// "100=5,250=9,inf=10,sum=3010": answers within so many microseconds, and the sum of all.
void add_latency(ByteView kind, ByteView text, Families& families) {
  prometheus::ClientMetric metric;
  metric.label = {{"kind", std::string(kind)}};
  auto& histogram = metric.histogram;
  while (!text.empty()) {
    const auto end = text.find(',');
    const auto part = text.substr(0, end);
    text = end == ByteView::npos ? ByteView() : text.substr(end + 1);
    const auto equals = std::min(part.find('='), part.size() - 1);
    const auto name = part.substr(0, equals);
    const auto value = number(part.substr(equals + 1)).value_or(0);
    if (name == "sum") {
      histogram.sample_sum = value / 1e6;
      continue;
    }
    const auto count = static_cast<std::uint64_t>(value);
    const auto bound = number(name).value_or(0) / 1e6;  // of "inf", too
    histogram.sample_count = count;
    histogram.bucket.push_back({count, bound});
  }
  families.add(
      {nullptr, "kvorum_request_duration_seconds",
       "Time from a request's arrival to the end of the event-loop iteration that answered it",
       MetricType::Histogram},
      std::move(metric));
}

void add_info(const Told& words, Families& families) {
  families.add_all(kInfo, words, {});
  double cpu = 0;
  for (const auto& [word, value] : words) {
    constexpr ByteView kError = "errorstat_";
    constexpr ByteView kCount = "count=";
    if (word.starts_with(kError) && value.starts_with(kCount)) {
      families.add({nullptr, "kvorum_errors_total", "Errors returned to clients, by error code",
                    MetricType::Counter},
                   number(value.substr(kCount.size())).value_or(0),
                   {{"code", std::string(word.substr(kError.size()))}});
    } else if (word == "reads" || word == "writes") {
      families.add({nullptr, "kvorum_ready", "Whether requests at the default level are served",
                    MetricType::Gauge},
                   value == "ready" ? 1 : 0, {{"requests", std::string(word)}});
    } else if (word == "read_usec" || word == "write_usec") {
      add_latency(word.substr(0, word.find('_')), value, families);
    } else if (word == "used_cpu_sys" || word == "used_cpu_user") {
      cpu += number(value).value_or(0);
    }
  }
  families.add({nullptr, "process_cpu_seconds_total", "Processor time, user and system",
                MetricType::Counter},
               cpu, {});
}

void add_staleness(InfoRecord record, Families& families) {
  const auto seconds = [&record](ByteView field) {
    return number(record[field]).value_or(0) / 1e6;
  };
  Labels labels;
  for (const auto* name : {"keyspace", "replica", "source"}) {
    labels.push_back({name, std::string(record[name])});
  }
  families.add({nullptr, "kvorum_staleness_seconds",
                "Age of the newest moment up to which the replica has all writes of the source",
                MetricType::Gauge},
               seconds("staleness_usec"), labels);
  families.add({nullptr, "kvorum_staleness_current",
                "Whether the staleness is a recent measurement, and not a growing upper limit",
                MetricType::Gauge},
               record["state"] == "current" ? 1 : 0, labels);
  prometheus::ClientMetric metric;
  metric.label = std::move(labels);
  metric.summary.sample_count = static_cast<std::uint64_t>(number(record["samples"]).value_or(0));
  metric.summary.sample_sum = seconds("sum_usec");
  if (record.contains("recent")) {
    metric.summary.quantile = {{0.5, seconds("p50_usec")}, {0.99, seconds("p99_usec")}};
  }
  families.add(
      {nullptr, "kvorum_write_visibility_seconds",
       "Time until a sampled write of the source was visible on the replica", MetricType::Summary},
      std::move(metric));
}

}  // namespace

Told words_of(ByteView text) {
  Told out;
  while (!text.empty()) {
    const auto end = text.find_first_of(" \r\n");
    const auto word = text.substr(0, end);
    text = end == ByteView::npos ? ByteView() : text.substr(end + 1);
    if (const auto colon = word.find(':'); colon != ByteView::npos) {
      out[word.substr(0, colon)] = word.substr(colon + 1);
    }
  }
  return out;
}

std::string metrics_text(ByteView info, ByteView status) {
  Families families;
  add_info(words_of(info), families);
  add_status(status, families);
  for (auto& record : info_records(info, "staleness")) {
    add_staleness(std::move(record), families);
  }
  return families.text();
}

}  // namespace kvorum::front
