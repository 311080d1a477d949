// What a node is told at start, and the small types that node.h and its parts share.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "access/rules.h"
#include "base/fiber.h"
#include "base/ids.h"
#include "base/mutant.h"
#include "base/time.h"
#include "kv/options.h"
#include "model/command.h"
#include "model/keyspace.h"
#include "model/level.h"
#include "model/status/info.h"

namespace kvorum::node {

class Observer;

using ConnId = StrongId<struct ConnIdTag, std::uint64_t>;

// What the system says of this process.
struct ProcessFigures {
  std::int64_t id = 0;
  std::int64_t start_seconds = 0;  // since the Unix epoch
  Duration cpu_user{};             // since then
  Duration cpu_system{};
  std::uint64_t resident_bytes = 0;
  std::uint64_t peak_resident_bytes = 0;
  std::uint64_t open_files = 0;
  // Of the disk with the data. Nothing: there is none, or it can't tell.
  std::optional<std::uint64_t> free_bytes;
  std::uint64_t reserve_bytes = 0;  // of it
};

// How a connection becomes that of a user.
enum class Door : std::uint8_t {
  kLogin,     // by AUTH
  kLocal,     // its protocol knows no passwords; it comes from this machine, so it is `default`
  kNetwork,   // the same from elsewhere: refused once there are users
  kSentinel,  // by AUTH, on the Sentinel port
  kCluster,   // by AUTH, on the Cluster port
};
constexpr bool takes_passwords(Door door) {
  return door == Door::kLogin || door == Door::kSentinel || door == Door::kCluster;
}

struct Options {
  ClusterId cluster;
  NodeId self;
  Incarnation incarnation;
  std::uint64_t boot = 1;       // persisted before the node starts, so never used twice
  std::vector<NodeId> members;  // of cluster.toml, ascending; a stored list overrides them
  Keyspace main =
      main_keyspace();  // its core, counts and partitions, when this node writes the first metadata
  std::uint32_t databases = 1;  // keyspaces like `main`, it included, that the cluster begins with
  std::uint64_t seed = 1;
  bool may_vote = false;        // Identity's
  bool init = true;             // an empty directory may help to form a cluster, once all others
  std::vector<NodeId> without;  // but these have greeted
  Duration election_timeout = 300ms;
  Duration heartbeat = 50ms;
  Duration request_timeout = 5s;
  // A hard limit. Without it, see node/ordered/script_timer.h.
  std::optional<Duration> script_timeout;
  Duration script_total_timeout = 60s;
  Duration work_slice{Fiber::kSliceNs};  // estimated work after which a partition yields
  Duration checkpoint_interval = 15s;    // between writes of changed rows to disk
  // A checkpoint of this size bypasses the log's write. A smaller one delays that write no more
  // than an ingestion would.
  std::size_t ingest_bytes = std::size_t{256} << 10;
  // Longer effects and transactions span several log entries of this size (node/ordered/series.h).
  std::size_t series_part_bytes = std::size_t{1} << 20;
  std::size_t memory_share = 0;  // of the machine; 0: unknown
  // That rows may take in memory; above, values stay on disk alone. 0: no bound.
  std::size_t memory_budget = 0;
  // For the simulator: work that is so many times smaller than usual waits for WorkMemory.
  std::size_t work_memory_divisor = 1;
  // Keys cannot move to disk. At this size, the largest keyspace evicts or is refused. 0: none.
  std::size_t key_memory_limit = 0;
  std::size_t outbox_bytes = std::size_t{64}
                             << 20;  // waiting client commands; above: clients are paused
  // Of log entries and leaderless records on their way to disk.
  std::size_t unwritten_bytes = std::size_t{64} << 20;
  // Of large writes in progress, on every node. 0: it follows each node's key_memory_limit.
  std::size_t write_window_bytes = 0;
  std::uint64_t log_keep_bytes = std::uint64_t{64}
                                 << 20;  // applied entries kept on disk for followers that lag
  // Of a leaderless partition's log, before it is cut. Longer ones save little, and all keep one.
  std::size_t journal_bytes = std::size_t{8} << 20;
  std::size_t large_record_bytes = 512;  // with conflict=merge (dynamo/core.h)
  std::int64_t max_clock_skew_ms = 500;
  // Of leaderless replicas (dynamo/core.h).
  Duration sync_interval = 1s;
  Duration sync_idle_interval = 10s;
  Duration hint_life = std::chrono::hours(3);     // of rows kept for a replica that is down
  Duration fence_after = std::chrono::hours(24);  // of silence: then nobody waits for a replica
  // A node that lost its disk asks for its vote once most others have met it for so long.
  Duration vote_again_after = 10s;
  Level read_level;  // that connections begin with
  // Of the user `default`, until users are changed for the first time: as access::hash_password()
  // gives it. Empty: none.
  std::string password;
  bool on_network = false;       // other machines may reach its ports for clients
  bool open_peer_port = false;   // they may also connect as peers, without authentication
  access::Quota address_limits;  // what one address may take of this node
  kv::Options kv;
  std::string version = "unknown";
  std::uint16_t resp_port = 0;  // for INFO
  std::string bind;             // for CONFIG GET
  bool preview = false;         // it offers kPreviewVersion
  bool faults = false;          // KV.FAULT is allowed
  bool durable = true;          // the store survives a power cut; false with --store mem
  std::map<NodeId, NodeAddress> addresses;  // of cluster.toml
  bool peers_on_network = false;            // other machines may reach its peer port
  std::string shared_config;                // cluster.toml for a node that joins
  std::uint16_t sentinel_port = 0;          // 0: none
  std::string sentinel_name;                // the master name that Sentinel clients ask for
  std::uint16_t redis_cluster_port = 0;     // as clients reach it; 0: none
  bool maint_notifications = false;         // MOVING may name another node
  std::string zone;
  AnnouncedAddress announced;  // --announce
  // Called on the node's thread with the addresses of all nodes that announce one.
  std::function<void(const AnnouncedAddresses&)> on_announced;
  // How long answers took is measured by it. Empty: by the time of their turn.
  std::function<Instant()> clock;
  // For INFO; called on the node's thread. Empty where there is no process: INFO lacks its figures
  // then.
  std::function<ProcessFigures()> process;
  // For INFO topology. Unlike `process`, it is cheap enough to be called every few seconds.
  std::function<status::ResourceUsage()> resource_usage;
  Observer* observer = nullptr;  // optional; must outlive the node
  // Receives the maximum value size when the cluster settings change, for the request parsers.
  std::function<void(std::size_t)> on_value_limit;
  // The same for kv.command_memory_bytes.
  std::function<void(std::size_t)> on_command_memory;

  std::uint32_t newest_version() const {
    return preview || KVORUM_MUTANT(kPreviewWithoutFlag) ? kPreviewVersion : kNewestVersion;
  }
  // A script that changes nothing ends in time for its client to hear why.
  Duration default_script_timeout() const { return request_timeout / 5 * 4; }
  // Between two reports of progress. Shorter work is not reported.
  Duration progress_interval() const { return request_timeout / 10; }
};

enum class LogLevel : std::uint8_t { kDebug, kInfo, kWarn, kError };
struct LogLine {
  LogLevel level = LogLevel::kInfo;
  std::string text;
};

}  // namespace kvorum::node
