// The health of the cluster as one node sees it (docs/reference/health.md). INFO health, the HTTP
// API, the metrics and the tools all report this struct. Kinds and states are strings, so that a
// tool can pass on those of a later release.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "health/fields.h"
#include "health/quorum_rule.h"

namespace kvorum::status {

inline constexpr const char* kCritical = "critical";  // requests fail
inline constexpr const char* kWarning = "warning";
inline constexpr const char* kNotice = "notice";  // needs no action now

inline constexpr ByteView kProblemKinds[] = {
    "not-formed",   "majority-lost",     "no-leader",    "zone-down",
    "node-down",    "node-unresponsive", "crash-loop",   "link-down",
    "link-one-way", "link-full",         "fault",        "disk-stalled",
    "disk-full",    "database-full",     "key-limit",    "workers-paused",
    "memory",       "no-vote",           "in-doubt",     "catching-up",
    "quarantine",   "move-stuck",        "moving",       "healing",
    "healing-off",  "mixed-versions",    "clock-skew",   "note",
    "split-plan",   "split-cancelled",   "split-running"};

struct Problem {
  std::string kind;
  std::string severity;
  std::string cause;  // stays the same while the problem lasts
  std::string effect = {};
  std::string remedy = {};
  NodeIds nodes = {};
  std::vector<std::string> keyspaces = {};

  static void each_field(auto& self, const auto& field) {
    field("kind", self.kind);
    field("severity", self.severity);
    field("cause", self.cause);
    field("effect", self.effect);
    field("remedy", self.remedy);
    field("nodes", self.nodes);
    field("keyspaces", self.keyspaces);
  }
};

struct NodeHealth {
  NodeId id;
  std::string zone;
  std::string address;
  std::string state;
  std::string membership;
  std::uint64_t replicas = 0;
  std::uint64_t leads = 0;
  std::uint64_t placed_votes = 0;
  std::vector<std::string> alarms;
  std::optional<std::string> announced;
  std::optional<std::string> version;
  std::optional<std::uint64_t> uptime_seconds;
  std::optional<std::uint64_t> cpu_percent;
  std::optional<Decimal> requests_per_sec;
  std::optional<Decimal> errors_per_sec;
  std::optional<std::uint64_t> memory_used;
  std::optional<std::uint64_t> memory_limit;
  std::optional<std::uint64_t> disk_free;
  std::optional<std::uint64_t> disk_total;
  std::optional<std::int64_t> clock_error_ms;

  static void each_field(auto& self, const auto& field) {
    field("id", self.id);
    field("zone", self.zone);
    field("address", self.address);
    field("state", self.state);
    field("membership", self.membership);
    field("replicas", self.replicas);
    field("leads", self.leads);
    field("placed_votes", self.placed_votes);
    field("alarms", self.alarms);
    field("announced", self.announced);
    field("version", self.version);
    field("uptime_seconds", self.uptime_seconds);
    field("cpu_percent", self.cpu_percent);
    field("requests_per_sec", self.requests_per_sec);
    field("errors_per_sec", self.errors_per_sec);
    field("memory_used", self.memory_used);
    field("memory_limit", self.memory_limit);
    field("disk_free", self.disk_free);
    field("disk_total", self.disk_total);
    field("clock_error_ms", self.clock_error_ms);
  }
};

struct KeyspaceHealth {
  std::string name;
  std::string core;
  std::uint64_t partitions = 0;
  std::uint64_t unavailable_partitions = 0;
  std::uint64_t under_replicated_partitions = 0;
  std::uint64_t failures_tolerated = 0;
  std::uint64_t replicas = 0;
  bool placed = false;
  std::string placement;
  NodeIds nodes;
  NodeIds leaders;
  std::optional<std::string> leaseholders;  // only if it is not the default
  std::optional<std::uint64_t> keys;
  std::optional<std::uint64_t> bytes;
  std::optional<std::uint64_t> limit_bytes;
  bool limit_shared = false;

  static void each_field(auto& self, const auto& field) {
    field("name", self.name);
    field("core", self.core);
    field("partitions", self.partitions);
    field("unavailable_partitions", self.unavailable_partitions);
    field("under_replicated_partitions", self.under_replicated_partitions);
    field("failures_tolerated", self.failures_tolerated);
    field("replicas", self.replicas);
    field("placed", self.placed);
    field("placement", self.placement);
    field("nodes", self.nodes);
    field("leaders", self.leaders);
    field("leaseholders", self.leaseholders);
    field("keys", self.keys);
    field("bytes", self.bytes);
    field("limit_bytes", self.limit_bytes);
    field("limit_shared", self.limit_shared);
  }
};

// The data that one node is receiving of one keyspace.
struct CatchUpProgress {
  NodeId node;       // the receiver
  std::string kind;  // log, snapshot, repair or move
  std::string keyspace;
  std::uint64_t partitions = 0;  // that are unfinished
  std::uint64_t done_bytes = 0;
  std::uint64_t total_bytes = 0;  // an estimate
  std::uint64_t bytes_per_sec = 0;
  std::uint64_t elapsed_seconds = 0;
  std::optional<std::uint64_t> remaining_seconds = {};  // absent while it is stalled

  static void each_field(auto& self, const auto& field) {
    field("node", self.node);
    field("kind", self.kind);
    field("keyspace", self.keyspace);
    field("partitions", self.partitions);
    field("done_bytes", self.done_bytes);
    field("total_bytes", self.total_bytes);
    field("bytes_per_sec", self.bytes_per_sec);
    field("elapsed_seconds", self.elapsed_seconds);
    field("remaining_seconds", self.remaining_seconds);
  }
};

struct Health {
  std::string state;
  std::string summary;
  std::string cluster;
  NodeId node;
  std::int64_t time_ms = 0;
  bool available = false;
  std::uint64_t failures_tolerated = 0;
  std::optional<bool> tolerates_zone_loss;
  std::uint64_t partitions = 0;
  std::uint64_t unavailable_partitions = 0;
  std::uint64_t under_replicated_partitions = 0;  // of the available ones
  std::uint32_t cluster_version = 0;
  std::optional<std::int64_t> last_backup_ms;
  std::vector<Problem> problems;  // the worst first
  std::vector<NodeHealth> nodes;
  std::vector<KeyspaceHealth> keyspaces;  // those in use
  std::vector<CatchUpProgress> catch_ups;

  static void each_field(auto& self, const auto& field) {
    field("state", self.state);
    field("summary", self.summary);
    field("cluster", self.cluster);
    field("node", self.node);
    field("time_ms", self.time_ms);
    field("available", self.available);
    field("failures_tolerated", self.failures_tolerated);
    field("tolerates_zone_loss", self.tolerates_zone_loss);
    field("partitions", self.partitions);
    field("unavailable_partitions", self.unavailable_partitions);
    field("under_replicated_partitions", self.under_replicated_partitions);
    field("cluster_version", self.cluster_version);
    field("last_backup_ms", self.last_backup_ms);
  }
};

struct Event {
  std::int64_t time_ms = 0;
  std::string kind;
  std::string severity;
  std::string text;

  static void each_field(auto& self, const auto& field) {
    field("time_ms", self.time_ms);
    field("kind", self.kind);
    field("severity", self.severity);
    field("text", self.text);
  }
};

// An entry of a node's slow log. It has no arguments, because every user of INFO can read it.
struct SlowRequest {
  std::int64_t time_ms = 0;
  NodeId node;
  std::int64_t id = 0;
  std::int64_t duration_usec = 0;
  std::string command;
  std::string keyspace;

  friend bool operator==(const SlowRequest&, const SlowRequest&) = default;
  static void each_field(auto& self, const auto& field) {
    field("time_ms", self.time_ms);
    field("node", self.node);
    field("id", self.id);
    field("duration_usec", self.duration_usec);
    field("command", self.command);
    field("keyspace", self.keyspace);
  }
};

// The newest come first.
struct RecentEvents {
  std::int64_t time_ms = 0;
  std::vector<Event> events;
  std::vector<SlowRequest> slow_requests;

  static void each_field(auto& self, const auto& field) { field("time_ms", self.time_ms); }
};

}  // namespace kvorum::status
