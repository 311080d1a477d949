// The reply of INFO, and the summaries that nodes exchange for its Topology section.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "health/fields.h"

namespace kvorum::status {

// A line with several values: `<kind><id>:name=value,name=value`.
struct Record {
  ByteView kind;  // a literal
  std::string id;
  Fields fields;
};

struct Section {
  ByteView title;  // a literal
  Fields fields;
  std::vector<Record> records;
};

struct Info {
  std::vector<Section> sections;
};

// The kinds of records that the JSON and metrics renderers select.
inline constexpr ByteView kErrorRecord = "errorstat_";
inline constexpr ByteView kLevelRecord = "level_";
inline constexpr ByteView kLimitRecord = "limit";
inline constexpr ByteView kNodeRecord = "node";
inline constexpr ByteView kLinkRecord = "link";
inline constexpr ByteView kFaultRecord = "fault";
inline constexpr ByteView kKeyspaceRecord = "keyspace";
inline constexpr ByteView kPlacementRecord = "placement";
inline constexpr ByteView kStalenessRecord = "staleness";
inline constexpr ByteView kSampleRecord = "sample";
inline constexpr ByteView kActionRecord = "action";

inline constexpr ByteView kPermissionsTitle = "Permissions";

// What the tools read from the INFO of another process: kvorum, Redis or Valkey.
struct RemoteInfo {
  std::optional<std::string> redis_version;
  std::optional<std::string> valkey_version;
  std::optional<std::uint64_t> process_id;
  std::optional<std::int64_t> used_memory_logical;
  std::optional<std::uint64_t> evicted_keys;
  std::optional<std::uint64_t> peer_messages_sent;
  std::optional<std::uint64_t> peer_bytes_sent;
  std::optional<std::uint64_t> disk_syncs;
  std::optional<std::string> master_replid;
  std::optional<std::uint64_t> master_repl_offset;
  std::optional<Decimal> used_cpu_sys;
  std::optional<Decimal> used_cpu_user;

  static void each_field(auto& self, const auto& field) {
    field("redis_version", self.redis_version);
    field("valkey_version", self.valkey_version);
    field("process_id", self.process_id);
    field("used_memory_logical", self.used_memory_logical);
    field("evicted_keys", self.evicted_keys);
    field("peer_messages_sent", self.peer_messages_sent);
    field("peer_bytes_sent", self.peer_bytes_sent);
    field("disk_syncs", self.disk_syncs);
    field("master_replid", self.master_replid);
    field("master_repl_offset", self.master_repl_offset);
    field("used_cpu_sys", self.used_cpu_sys);
    field("used_cpu_user", self.used_cpu_user);
  }
};

// The reads or the writes at one consistency level.
struct LevelStatistics {
  std::string level;
  std::string kind;  // "read" or "write"
  std::uint64_t requests = 0;
  std::uint64_t waits = 0;
  std::int64_t wait_usec = 0;
  std::uint64_t refusals = 0;

  static void each_field(auto& self, const auto& field) {
    field("level", self.level);
    field("kind", self.kind);
    field("requests", self.requests);
    field("waits", self.waits);
    field("wait_usec", self.wait_usec);
    field("refusals", self.refusals);
  }
};

struct Link {
  std::uint32_t from = 0;
  std::uint32_t to = 0;
  bool up = false;
  std::optional<std::int64_t> rtt_usec;

  static void each_field(auto& self, const auto& field) {
    field("from", self.from);
    field("to", self.to);
    field("up", self.up);
    field("rtt_usec", self.rtt_usec);
  }
};

struct Fault {
  std::uint32_t node = 0;
  std::string rule;

  static void each_field(auto& self, const auto& field) {
    field("node", self.node);
    field("rule", self.rule);
  }
};

// The percentiles are absent if there were no requests.
struct RequestRate {
  Decimal per_sec;
  std::optional<std::int64_t> p50_usec;
  std::optional<std::int64_t> p99_usec;
};

// In bytes. What the node cannot measure is absent, and so is a limit that it does not have.
struct ResourceUsage {
  std::optional<std::uint64_t> memory_resident;
  std::optional<std::uint64_t> memory_total;  // of the machine or control group
  std::optional<std::uint64_t> memory_dataset;
  std::optional<std::uint64_t> memory_budget;
  std::optional<std::uint64_t> disk_free;
  std::optional<std::uint64_t> disk_total;  // of the file system with the data
  std::optional<std::uint64_t> memory_share;
  std::optional<std::uint64_t> memory_keys;
  std::optional<std::uint64_t> memory_keys_limit;
  std::optional<std::uint64_t> memory_clients;
  std::optional<std::uint64_t> memory_clients_limit;
  std::optional<std::uint64_t> memory_work;
  std::optional<std::uint64_t> memory_work_limit;
  std::optional<std::uint64_t> cpu_usec;  // since the start; not part of a summary
};

struct NodeSummary {
  Condition reads = Condition::kUnknown;
  Condition writes = Condition::kUnknown;
  std::uint64_t leads = 0;
  std::uint64_t lag = 0;
  Alarms alarms;
  RequestRate read_rate;
  RequestRate write_rate;
  ResourceUsage usage;
  std::vector<Link> links;
  std::vector<Fault> faults;

  static void each_field(auto& self, const auto& field) {
    field("reads", self.reads);
    field("writes", self.writes);
    field("leads", self.leads);
    field("lag", self.lag);
    field("alarms", self.alarms);
    field("reads_per_sec", self.read_rate.per_sec);
    field("read_p50_usec", self.read_rate.p50_usec);
    field("read_p99_usec", self.read_rate.p99_usec);
    field("writes_per_sec", self.write_rate.per_sec);
    field("write_p50_usec", self.write_rate.p50_usec);
    field("write_p99_usec", self.write_rate.p99_usec);
    field("memory_resident", self.usage.memory_resident);
    field("memory_total", self.usage.memory_total);
    field("memory_dataset", self.usage.memory_dataset);
    field("memory_budget", self.usage.memory_budget);
    field("disk_free", self.usage.disk_free);
    field("disk_total", self.usage.disk_total);
    field("memory_share", self.usage.memory_share);
    field("memory_keys", self.usage.memory_keys);
    field("memory_keys_limit", self.usage.memory_keys_limit);
    field("memory_clients", self.usage.memory_clients);
    field("memory_clients_limit", self.usage.memory_clients_limit);
    field("memory_work", self.usage.memory_work);
    field("memory_work_limit", self.usage.memory_work_limit);
  }
};

// Appends a record for each link and each fault rule.
void append_link_records(const NodeSummary& summary, std::vector<Record>& records);

}  // namespace kvorum::status
