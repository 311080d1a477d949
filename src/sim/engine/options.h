// What a simulated run is made of. Drawn from the seed (swarm testing: Groce et al., ISSTA 2012),
// so different seeds stress different parts; each number can be set by name.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "model/keyspace.h"
#include "model/level.h"

namespace kvorum::sim {

// option_table() describes each number.
struct Options {
  std::uint64_t seed = 1;

  // The cluster.
  std::int64_t nodes = 5;
  std::int64_t spares = 0;
  std::int64_t member_ms = 0;
  std::int64_t placed = 0;
  std::int64_t forwarding = 0;
  std::int64_t preview = 0;
  std::int64_t upgrade_ms = 0;
  std::int64_t zones = 0;
  std::int64_t home_ms = 0;
  std::int64_t leader_probes = 0;
  std::int64_t partitions = 1;
  std::int64_t election_ms = 300;
  std::int64_t heartbeat_ms = 50;
  std::int64_t request_timeout_ms = 5000;
  std::int64_t slice_us = 2000;
  std::int64_t part_bytes = 1 << 20;
  std::int64_t checkpoint_ms = 5000;
  std::int64_t log_keep_kb = 65536;
  std::int64_t max_value_kb = 16384;
  std::int64_t memory_budget = 0;
  std::int64_t sync_ms = 1000;
  std::int64_t hint_life_ms = 10'800'000;
  std::int64_t fence_ms = 86'400'000;
  std::int64_t vote_again_ms = 10'000;
  std::optional<Keyspace> main;         // empty: ordered, in `partitions`
  Level read_level;                     // of reads that name none
  std::vector<std::string> zone_names;  // of a scenario, assigned in turn; replaces `zones`

  // The load.
  std::int64_t clients = 16;
  std::int64_t operations = 2000;
  std::int64_t keys = 16;
  std::int64_t value_bytes = 16;
  std::int64_t read_percent = 50;
  std::int64_t change_percent = 30;
  std::int64_t other_percent = 10;
  std::int64_t exec_percent = 0;
  std::int64_t script_percent = 0;
  std::int64_t list_percent = 0;
  std::int64_t once_percent = 20;
  std::int64_t token_percent = 20;
  std::int64_t move_percent = 10;
  std::int64_t reader_percent = 20;
  std::int64_t pipeline = 1;
  std::int64_t think_us = 1000;
  std::int64_t weak_percent = 50;
  std::int64_t lease_percent = 0;
  std::int64_t give_up_ms = 2000;
  std::int64_t hang_up_ppm = 0;

  // These run for as long as the other clients do.
  std::int64_t consumers = 0;
  std::int64_t subscribers = 0;

  // Deep pipelines on the Cluster port, and on the ordinary one (sim/loads/cluster/cluster_load.h).
  std::int64_t cluster_clients = 0;
  std::int64_t pipeline_clients = 0;

  // Clients with outdated slot maps (sim/loads/slots/scan_load.h,
  // sim/loads/slots/shard_subscribers.h).
  std::int64_t scan_clients = 0;

  // Clients of a keyspace with scope=partition (sim/loads/scope/scope_load.h).
  std::int64_t scope_clients = 0;

  // The load on leaderless keyspaces, by clients of their own.
  std::int64_t free_clients = 0;
  std::int64_t free_operations = 1000;
  std::int64_t free_keys = 4;
  std::int64_t free_think_us = 1000;
  std::int64_t free_level = 0;
  std::int64_t talk_percent = 0;
  std::int64_t session_deletes = 0;
  std::int64_t sloppy_percent = 0;
  std::int64_t sweepers = 0;

  // The load on keyspaces with conflict=merge (sim/loads/merge/merge_load.h).
  std::int64_t merge_clients = 0;
  std::int64_t merge_operations = 1000;
  std::int64_t merge_round_ms = 150;
  std::int64_t merge_ttls = 0;
  std::int64_t large_record_bytes = 512;

  // Leaderless keys that expire under quorum requests (sim/loads/expiry/expiry_load.h).
  std::int64_t expiry_keys = 0;
  std::int64_t expiry_delay_ms = 0;
  std::int64_t expiry_restarts = 0;

  // Other features (sim/features.h); 0 turns each off.
  std::int64_t backup_ms = 0;
  std::int64_t eviction = 0;
  std::int64_t catalog_clients = 0;
  std::int64_t policy_ms = 0;
  std::int64_t replace_ms = 0;
  std::int64_t lose_majority_ms = 0;

  // Keyspaces with their own limits (sim/loads/tenants/tenant_load.h).
  std::int64_t tenants = 0;
  std::int64_t key_limit_kb = 0;
  std::int64_t limited_nodes = 0;

  // sim/loads/audit/auditor.h
  std::int64_t audit = 0;

  // Healing (sim/loads/healing/healing.h).
  std::int64_t heal_ms = 0;
  std::int64_t heal_history = 0;

  // The network. Chances are for each packet, in millionths.
  std::int64_t delay_min_us = 50;
  std::int64_t delay_mean_us = 100;
  std::int64_t distance_ms = 0;
  std::int64_t bandwidth_kb = 0;
  std::int64_t loss_ppm = 0;
  std::int64_t duplicate_ppm = 0;
  std::int64_t reorder_ppm = 0;
  std::int64_t damage_ppm = 0;
  std::int64_t split = 0;

  // The disks.
  std::int64_t disk_min_us = 50;
  std::int64_t disk_mean_us = 200;

  // Clocks.
  std::int64_t offset_ms = 0;
  std::int64_t drift_ppm = 100;

  // Faults: mean time between two of a kind, 0 for none.
  std::int64_t crash_ms = 0;
  std::int64_t power_percent = 50;
  std::int64_t stop_ms = 0;
  std::int64_t pause_ms = 0;
  std::int64_t slow_ms = 0;
  std::int64_t cut_ms = 0;
  std::int64_t zone_ms = 0;
  std::int64_t absence_ms = 0;
  std::int64_t clog_ms = 0;
  std::int64_t late_table_ms = 0;
  std::int64_t disk_slow_ms = 0;
  std::int64_t disk_fail_ms = 0;
  std::int64_t disk_lost_ms = 0;
  std::int64_t disk_full_ms = 0;
  std::int64_t disk_stall_ms = 0;
  std::int64_t unwritten_kb = 65'536;
  std::int64_t write_window_kb = 0;
  std::int64_t disk_drill = 0;
  std::int64_t corrupt_ms = 0;
  std::int64_t short_scan_percent = 0;
  std::int64_t clock_ms = 0;
  std::int64_t lease_fault_ms = 0;
  std::int64_t unmount_ms = 0;
  std::int64_t other_list = 0;
  std::int64_t fault_for_ms = 1000;
  std::int64_t faults_end_ms = 20000;

  // The liveness phase (sim/loads/liveness/liveness.h), and its permanent faults.
  std::int64_t liveness = 0;
  std::int64_t dead_nodes = 0;
  std::int64_t frozen_nodes = 0;
  std::int64_t stalled_disks = 0;
  std::int64_t full_disks = 0;
  std::int64_t broken_link = 0;
  std::int64_t transfer = 0;
  std::int64_t transfer_kb = 2048;
  std::int64_t expect_failures = 1;
};

// With this value of `audit`, a broken invariant does not end the run. It shows what the audit
// finds.
inline constexpr std::int64_t kAuditAlone = 2;

// The nodes that the cluster begins with are the first so many.
std::uint32_t founders_of(const Options& options);
NodeAddress address_of(NodeId node);
std::string zone_of(const Options& options, NodeId node);       // empty without zones
std::size_t key_limit_of(const Options& options, NodeId node);  // bytes; 0: none
// Without zones, each node is a site of its own.
bool is_same_site(const Options& options, NodeId a, NodeId b);
// What the distance between two nodes adds to a round trip: 0 within a site, and otherwise from
// half of `distance_ms` to all of it, so that no detour is shorter than the direct link.
Duration round_trip(const Options& options, NodeId a, NodeId b);
inline std::uint16_t cluster_port_of(NodeId node) {
  return static_cast<std::uint16_t>(6000 + node.value());
}

// Of `main`; 0 if it is leaderless.
std::uint32_t ordered_partitions(const Options& options);
PartitionId partition_in_main(const Options& options, ByteView key);

// Whether the run has backups, disk replacements or a recovery, which a ledger checks.
inline bool copies_data(const Options& options) {
  return options.backup_ms > 0 || options.replace_ms > 0 || options.lose_majority_ms > 0;
}

// Whether all clients of `main` use the Cluster port once it is placed.
inline bool redirects_clients(const Options& options) {
  return options.placed != 0 && options.forwarding == 0;
}

// Whether a node may run commands in lanes that outlive their client's connection.
inline bool hosts_lanes(const Options& options) {
  return options.placed != 0 || options.scope_clients > 0;
}

// The swarm's draw for this seed.
Options draw(std::uint64_t seed);
// A short run of the merge load alone, with membership changes.
Options draw_merge_run(std::uint64_t seed);
// A short run with a placed keyspace and several features.
Options draw_placed_run(std::uint64_t seed);
// The same with clients of the ordinary port.
Options draw_forwarded_run(std::uint64_t seed);
// Either of these, with healing.
Options draw_healing_run(std::uint64_t seed);
// A run with a liveness phase, and the server's default timeouts.
Options draw_liveness_run(std::uint64_t seed);
// A short run of keyspaces with their own limits, placed or not.
Options draw_tenant_run(std::uint64_t seed);
// A short run of cluster clients that scan, flush and subscribe, placed or not.
Options draw_slot_run(std::uint64_t seed);
// A short placed or forwarded run with leaderless clients, under an audit.
Options draw_audit_run(std::uint64_t seed);

// "loss_ppm=1000". kConfig: no such name, or out of its range; nothing is changed then.
// "load=merge", "load=placed", "load=forwarded", "load=healing", "load=liveness", "load=tenants",
// "load=slots" and "load=audit" replace all options with such a run of the seed.
// "corner=NAME" replaces them with those of a corner case (sim/corners.h).
Result<void> set(Options& options, std::string_view assignment);

// "nodes=5 partitions=1 ...": all of them, in the table's order; set() reads each word back.
std::string to_string(const Options& options);

}  // namespace kvorum::sim
