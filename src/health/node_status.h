// The replies of KV.STATUS and KV.READY.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "health/fields.h"

namespace kvorum::status {

// The Raft state and the key count are those of partition 1.
struct Node {
  std::uint32_t id = 0;
  std::string role;
  std::uint64_t term = 0;
  std::uint32_t leader = 0;  // 0: none is known
  std::uint64_t commit = 0;
  std::uint64_t applied = 0;
  std::uint64_t keys = 0;
  std::uint64_t partitions = 0;
  std::string version;
  std::uint32_t cluster_version = 0;
  bool disk_lost = false;
  bool disk_full = false;
  bool disk_stalled = false;
  bool above_budget = false;
  std::optional<std::int64_t> clock_ahead_ms;  // if the clock is skewed

  static void each_field(auto& self, const auto& field) {
    field("node", self.id);
    field("role", self.role);
    field("term", self.term);
    field("leader", self.leader);
    field("commit", self.commit);
    field("applied", self.applied);
    field("keys", self.keys);
    field("partitions", self.partitions);
    field("version", self.version);
    field("cluster-version", self.cluster_version);
    field("reason", self.disk_lost, to_string(Condition::kDiskLost));
    field("disk", self.disk_full, "full");
    field("disk", self.disk_stalled, "stalled");
    field("memory", self.above_budget, to_string(Condition::kAboveBudget));
    field("clock-ahead-ms", self.clock_ahead_ms);
  }
};

struct Partition {
  std::uint64_t id = 0;
  std::uint32_t leader = 0;
  std::uint64_t term = 0;
  std::uint64_t commit = 0;
  std::uint64_t applied = 0;
  std::uint64_t last = 0;
  std::uint64_t keys = 0;
  std::string digest;  // hexadecimal
  std::string integrity;
  bool alarm = false;
  std::uint64_t verified = 0;
  std::uint64_t scans = 0;
  std::uint64_t repairs = 0;
  std::optional<std::uint64_t> damaged_copy;

  static void each_field(auto& self, const auto& field) {
    field("partition", self.id);
    field("leader", self.leader);
    field("term", self.term);
    field("commit", self.commit);
    field("applied", self.applied);
    field("last", self.last);
    field("keys", self.keys);
    field("digest", self.digest);
    field("integrity", self.integrity);
    field("alarm", self.alarm);
    field("verified", self.verified);
    field("scans", self.scans);
    field("repairs", self.repairs);
    field("damaged-copy", self.damaged_copy);
  }
};

struct Leaderless {
  std::uint64_t rows = 0;
  std::uint64_t tombstones = 0;
  std::uint64_t tombstones_dropped = 0;
  std::uint64_t conflicts = 0;
  std::uint64_t hints = 0;
  std::uint64_t hints_dropped = 0;
  std::uint64_t read_repairs = 0;
  std::uint64_t sync_rounds = 0;
  std::uint64_t sync_rows = 0;
  std::uint64_t sync_bytes = 0;
  std::uint64_t old_news = 0;
  std::uint64_t refilling = 0;
  bool in_doubt = false;

  static void each_field(auto& self, const auto& field) {
    field("rows", self.rows);
    field("tombstones", self.tombstones);
    field("tombstones-dropped", self.tombstones_dropped);
    field("conflicts", self.conflicts);
    field("hints", self.hints);
    field("hints-dropped", self.hints_dropped);
    field("read-repairs", self.read_repairs);
    field("sync-rounds", self.sync_rounds);
    field("sync-rows", self.sync_rows);
    field("sync-bytes", self.sync_bytes);
    field("old-news", self.old_news);
    field("refilling", self.refilling);
    field("in-doubt", self.in_doubt, "yes");
  }
};

struct Peer {
  std::uint32_t id = 0;
  std::string link;  // "up" or "down"
  bool fenced = false;
  std::optional<std::string> state;  // this and the following: only on the leader of partition 1
  std::optional<std::uint64_t> match;
  std::optional<std::uint64_t> lag;
  bool learner = false;
  bool not_counted = false;
  bool lost_data = false;

  bool is_up() const { return link == "up"; }

  static void each_field(auto& self, const auto& field) {
    field("peer", self.id);
    field("link", self.link);
    field("fenced", self.fenced, "yes");
    field("state", self.state);
    field("match", self.match);
    field("lag", self.lag);
    field("learner", self.learner, "yes");
    field("counted", self.not_counted, "no");
    field("lost-data", self.lost_data, "yes");
  }
};

// A member that is joining or leaving.
struct Member {
  std::uint32_t id = 0;
  std::string state;

  static void each_field(auto& self, const auto& field) {
    field("member", self.id);
    field("state", self.state);
  }
};

struct Rebalancing {
  std::string keyspace;
  std::string phase;
  std::uint64_t done = 0;
  std::uint64_t total = 0;
  std::string waiting_for;

  static void each_field(auto& self, const auto& field) {
    field("rebalancing", self.keyspace);
    field("phase", self.phase);
    field("done", self.done);
    field("total", self.total);
    field("waiting-for", self.waiting_for);
  }
};

struct NodeStatus {
  Node node;
  std::vector<Partition> partitions;
  Leaderless leaderless;
  std::vector<Peer> peers;
  std::vector<Member> members;
  std::vector<Rebalancing> rebalancing;
  std::vector<std::string> notes;  // for the operator
};

// A tool reads this key to see that a node serves. The advisor ignores it.
inline constexpr ByteView kProbeKey = "kvorum:ready";

struct Readiness {
  Condition reads = Condition::kUnknown;
  Condition writes = Condition::kUnknown;
  std::optional<Condition> redundancy;  // why the node cannot stand in for another one

  bool serves_reads() const { return reads == Condition::kReady; }
  bool serves_writes() const { return writes == Condition::kReady; }
  bool is_ready() const { return serves_reads() && serves_writes() && !redundancy; }

  static void each_field(auto& self, const auto& field) {
    field("reads", self.reads);
    field("writes", self.writes);
    field("redundancy", self.redundancy);
  }
};

}  // namespace kvorum::status
