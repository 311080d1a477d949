// What a node knows about the cluster without asking: the input of assess().
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "health/health.h"
#include "health/info.h"
#include "model/cluster/members.h"
#include "model/keyspaces/split.h"

namespace kvorum::status {

// What a node reports to the others after its NodeSummary.
struct NodeVitals {
  static constexpr std::size_t kMaxSlowRequests = 4;
  static constexpr std::size_t kMaxListed = 4;  // files, and queues

  std::optional<std::string> version;
  std::optional<std::uint64_t> uptime_seconds;
  std::optional<std::uint64_t> cpu_percent;
  std::optional<Decimal> errors_per_sec;
  std::optional<Condition> redundancy;  // as in KV.READY
  std::optional<std::int64_t> clock_error_ms;
  std::vector<SlowRequest> slow_requests;
  std::vector<CatchUpProgress> catch_ups;  // its parts of them
  NodeIds full_links;                      // the peers at their other ends
  NodeIds crash_looping;                   // among its peers
  std::optional<bool> stopping;            // an orderly stop has begun
  std::vector<std::string> saved_files;    // with the writes of a fenced replica
  std::vector<std::string> refusals;       // "KEYSPACE WRITES", as in KeyspaceFacts::refused_writes

  static void each_field(auto& self, const auto& field) {
    field("version", self.version);
    field("uptime_seconds", self.uptime_seconds);
    field("cpu_percent", self.cpu_percent);
    field("errors_per_sec", self.errors_per_sec);
    field("redundancy", self.redundancy);
    field("clock_error_ms", self.clock_error_ms);
    field("full_links", self.full_links);
    field("crash_looping", self.crash_looping);
    field("stopping", self.stopping);
    field("saved_files", self.saved_files);
    field("refusals", self.refusals);
  }
};

struct NodeFacts {
  NodeId id;
  std::string zone;
  std::string address;
  std::optional<std::string> announced;
  MemberState membership = MemberState::kActive;
  bool is_away = false;
  bool is_connected = false;  // to the observing node
  bool answers = false;
  bool is_voteless = false;
  bool is_fenced = false;

  // These are known while its reports arrive, even if it does not hear the observing node.
  NodeSummary summary;
  NodeVitals vitals;

  // These are known only if it answers.
  NodeIds peers;                 // to which it has a working link
  bool refuses_keys = false;     // it is at its limit for keys, and cannot evict
  std::string largest_keyspace;  // if so
  NodeId awaited;                // the silent node for which it keeps expired keys
};

// Why a member of a quorum cannot stand in for another one.
struct Obstacle {
  enum class Kind : std::uint8_t {
    kNone,
    kStops,
    kRemoved,
    kAway,
    kDown,
    kStalledDisk,
    kNoAnswer,
    kFullDisk,
    kDefect,
    kFenced,
    kNoVote,
    kNotFollowing,
    kNoLink,
  };

  Kind kind = Kind::kNone;
  Condition defect = Condition::kReady;  // of kDefect
  NodeId peer = {};                      // of kNoLink

  bool exists() const { return kind != Kind::kNone; }
};

struct PartitionFacts {
  NodeIds holders;                  // of complete replicas
  std::vector<QuorumRule> quorums;  // if ordered, the first has the current voters
  NodeId leader = {};
  NodeIds wanted_voters = {};  // that the group works towards; empty if unknown or leaderless
  // Only can-stop fills these in. It asks each node about each of its replicas.
  PartitionId id = {};
  std::map<NodeId, Obstacle> obstacles = {};
};

struct KeyspaceFacts {
  std::string name;
  bool is_leaderless = false;
  bool is_placed = false;    // ordered, with replicas=
  std::size_t replicas = 0;  // wanted; 0: one on every node
  bool has_follower_leases = false;
  std::vector<PartitionFacts> partitions;
  std::optional<std::uint64_t> keys;
  std::optional<std::uint64_t> bytes;
  std::uint64_t limit_bytes = 0;  // 0: none
  bool has_own_limit = false;
  bool is_full = false;        // at that limit, with nothing to evict
  std::string refused_writes;  // in words, if it is at any limit and has a reserve for workers
};

// Why a node cannot receive a replica.
struct MoveObstacle {
  enum class Kind : std::uint8_t { kNone, kNoReport, kNodeFailed, kNoLeader, kDisk, kMemory };
  bool exists() const { return kind != Kind::kNone; }

  Kind kind = Kind::kNone;
  std::string text = {};
};

struct MoveFacts {
  std::string keyspace;
  std::uint64_t done = 0;
  std::uint64_t total = 0;
  NodeIds waiting_for;
  MoveObstacle obstacle = {};
};

struct SplitFacts {
  struct Count {
    std::uint64_t commands = 0;
    std::string last;  // the name of the last one
  };

  std::string keyspace;
  SplitPhase phase = SplitPhase::kPlan;
  std::uint64_t partitions = 0;  // after the switch
  std::string scope;
  Count crossslot;
  Count non_atomic;
  std::uint64_t replicas = 0;  // these two while it runs
  std::uint64_t ready_replicas = 0;
  std::string reason;  // why it was cancelled
};

struct HealthFacts {
  std::string cluster;
  NodeId self;
  std::int64_t time_ms = 0;
  std::uint32_t cluster_version = 0;
  std::optional<std::int64_t> last_backup_ms;
  std::string not_formed;        // why; empty once the cluster is bootstrapped
  std::vector<NodeFacts> nodes;  // ascending
  PartitionFacts metadata;
  std::vector<KeyspaceFacts> keyspaces;
  std::vector<MoveFacts> moves;
  std::vector<SplitFacts> splits;
  std::vector<std::string> healing;  // what the planner will do about silent nodes
  std::vector<std::string> notes;    // about the configuration
  bool is_healing_off = false;       // although the cluster's version has healing
  bool allows_faults = false;        // the observing node accepts KV.FAULT
};

}  // namespace kvorum::status
