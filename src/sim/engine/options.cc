#include "sim/engine/options.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/checksum.h"
#include "base/parse.h"
#include "base/units.h"
#include "sim/corners.h"
#include "sim/engine/chance.h"

namespace kvorum::sim {
namespace {

constexpr std::int64_t kMillion = 1'000'000;
constexpr std::int64_t kHour = 3'600'000;  // in ms

constexpr OptionInfo kTable[] = {
    {"nodes", &Options::nodes, 1, 30, "Machines in the cluster, spares included"},
    {"spares", &Options::spares, 0, 29, "Machines that are not members at first"},
    {"member_ms", &Options::member_ms, 0, kHour, "Mean time between membership changes"},
    {"placed", &Options::placed, 0, 2, "main gets replicas=; 1: under faults, 2: before them"},
    {"forwarding", &Options::forwarding, 0, 1,
     "1: all ordered keyspaces are placed, and clients use any node"},
    {"preview", &Options::preview, 0, 1, "1: the nodes run with --preview"},
    {"upgrade_ms", &Options::upgrade_ms, 0, kHour,
     "Time of a rolling upgrade from the previous cluster version"},
    {"zones", &Options::zones, 0, 30, "Zones that the machines are in"},
    {"home_ms", &Options::home_ms, 0, kHour, "Mean time between changes of leaders=; needs zones"},
    {"leader_probes", &Options::leader_probes, 0, 1,
     "Finally fail and delay a leader; needs three nodes in three zones"},
    {"partitions", &Options::partitions, 1, 64, "Raft groups of the keyspace main"},
    {"election_ms", &Options::election_ms, 10, 60'000, "Raft's election timeout"},
    {"heartbeat_ms", &Options::heartbeat_ms, 1, 10'000, "Raft's heartbeat interval"},
    {"request_timeout_ms", &Options::request_timeout_ms, 10, kHour,
     "Time after which a node fails a request"},
    {"slice_us", &Options::slice_us, 1, kMillion, "Estimated work after which a partition yields"},
    {"part_bytes", &Options::part_bytes, 32, 1 << 20,
     "Longer effects and transactions span several log entries"},
    {"checkpoint_ms", &Options::checkpoint_ms, 1, kHour, "Time between checkpoints"},
    {"log_keep_kb", &Options::log_keep_kb, 1, 1 << 20, "Log that is kept for followers that lag"},
    {"max_value_kb", &Options::max_value_kb, 1, 1 << 19, "Size limit of a value"},
    {"memory_budget", &Options::memory_budget, 0, std::int64_t{1} << 40,
     "Bytes of records in memory; 0: no limit"},
    {"sync_ms", &Options::sync_ms, 1, 60'000,
     "Time between anti-entropy rounds of replicas that differed"},
    {"hint_life_ms", &Options::hint_life_ms, 1, 24 * kHour,
     "Lifetime of hints for a replica that is down"},
    {"fence_ms", &Options::fence_ms, 1'000, 24 * kHour,
     "Silence after which a leaderless replica is fenced"},
    {"vote_again_ms", &Options::vote_again_ms, 0, kHour,
     "Wait before a node that lost its disk votes again"},
    {"clients", &Options::clients, 0, 4096, "Clients of the keyspace main"},
    {"operations", &Options::operations, 0, 100 * kMillion, "Requests of those clients"},
    {"keys", &Options::keys, 1, kMillion, "Keys that they use"},
    {"value_bytes", &Options::value_bytes, 1, kMillion, "Size of their values"},
    {"read_percent", &Options::read_percent, 0, 100, "Share of reads"},
    {"change_percent", &Options::change_percent, 0, 100,
     "Share of writes that are cas, append, incr or the like"},
    {"other_percent", &Options::other_percent, 0, 100,
     "Share of commands that the checker does not model"},
    {"exec_percent", &Options::exec_percent, 0, 100, "Share of transactions"},
    {"script_percent", &Options::script_percent, 0, 100,
     "Share of scripts among the other requests"},
    {"list_percent", &Options::list_percent, 0, 100,
     "Share of collection commands among the other requests"},
    {"once_percent", &Options::once_percent, 0, 100,
     "Share of clients that retry writes under a request id"},
    {"token_percent", &Options::token_percent, 0, 100,
     "Share of clients that carry their session to another node"},
    {"move_percent", &Options::move_percent, 0, 100,
     "Share of their requests that go to another node"},
    {"reader_percent", &Options::reader_percent, 0, 100, "Share of clients that only read"},
    {"pipeline", &Options::pipeline, 1, 1024, "Maximum requests in flight per client"},
    {"think_us", &Options::think_us, 0, 1000 * kMillion, "Mean pause between a client's requests"},
    {"weak_percent", &Options::weak_percent, 0, 100,
     "Share of reads at sequential, prefix or another weak level"},
    {"lease_percent", &Options::lease_percent, 0, 100, "Share of the other reads at lease"},
    {"give_up_ms", &Options::give_up_ms, 1, kHour,
     "Time after which a client stops waiting for a reply"},
    {"hang_up_ppm", &Options::hang_up_ppm, 0, kMillion,
     "Probability that a client disconnects after a request"},
    {"consumers", &Options::consumers, 0, 4096, "Blocking consumers of job queues"},
    {"subscribers", &Options::subscribers, 0, 4096,
     "Pub/sub clients, which also use client-side caching"},
    {"cluster_clients", &Options::cluster_clients, 0, 4096, "Clients of the Cluster port"},
    {"scan_clients", &Options::scan_clients, 0, 16,
     "Clients of each Cluster port that scan and flush; adds shard subscribers"},
    {"pipeline_clients", &Options::pipeline_clients, 0, 4096,
     "Clients that send the same pipelines to the ordinary port"},
    {"scope_clients", &Options::scope_clients, 0, 4096,
     "Clients of a keyspace with scope=partition"},
    {"free_clients", &Options::free_clients, 0, 4096, "Clients of leaderless keyspaces"},
    {"free_operations", &Options::free_operations, 0, 100 * kMillion,
     "Requests of the leaderless clients"},
    {"free_keys", &Options::free_keys, 1, 1000, "Keys in each leaderless keyspace"},
    {"free_level", &Options::free_level, 0, 2,
     "Level of all leaderless requests; 0: any, 1: one, 2: quorum"},
    {"free_think_us", &Options::free_think_us, 0, 1000 * kMillion,
     "Mean pause between a leaderless client's requests"},
    {"talk_percent", &Options::talk_percent, 0, 100,
     "Share of leaderless clients that react to causal writes"},
    {"session_deletes", &Options::session_deletes, 0, 1,
     "1: clients at session and causal also delete"},
    {"sloppy_percent", &Options::sloppy_percent, 0, 100,
     "Share of leaderless writes with a sloppy quorum"},
    {"sweepers", &Options::sweepers, 0, 4096, "Clients that flush a leaderless keyspace"},
    {"expiry_keys", &Options::expiry_keys, 0, kMillion, "Keys that expire under quorum requests"},
    {"expiry_delay_ms", &Options::expiry_delay_ms, 0, kHour,
     "Longest delay of the metadata leader's links meanwhile"},
    {"expiry_restarts", &Options::expiry_restarts, 0, 1,
     "1: all nodes restart with earlier clocks after each expiry"},
    {"merge_clients", &Options::merge_clients, 0, 4096, "Clients of keyspaces with conflict=merge"},
    {"merge_operations", &Options::merge_operations, 0, 100 * kMillion,
     "Requests of those clients"},
    {"merge_round_ms", &Options::merge_round_ms, 1, kHour, "Time between their bursts of requests"},
    {"merge_ttls", &Options::merge_ttls, 0, 1, "1: all their keys are strings with short TTLs"},
    {"large_record_bytes", &Options::large_record_bytes, 0, kMillion,
     "Writes to larger merged records are sent as deltas"},
    {"backup_ms", &Options::backup_ms, 0, kHour, "Mean time between backups"},
    {"eviction", &Options::eviction, 0, 8,
     "0: off, 1: noeviction, 2 to 5: volatile, 6 to 8: allkeys"},
    {"catalog_clients", &Options::catalog_clients, 0, 4096,
     "Clients that call loaded scripts and functions"},
    {"policy_ms", &Options::policy_ms, 0, kHour, "Mean time between policy changes"},
    {"replace_ms", &Options::replace_ms, 0, kHour,
     "Mean time until all disks are replaced, one after another"},
    {"lose_majority_ms", &Options::lose_majority_ms, 0, kHour,
     "Time at which a majority of the nodes is destroyed"},
    {"tenants", &Options::tenants, 0, 1, "1: a cache, a queue and sessions have their own limits"},
    {"key_limit_kb", &Options::key_limit_kb, 0, 512,
     "With tenants: a node's memory for keys, raised to at least 64; 0: no limit"},
    {"limited_nodes", &Options::limited_nodes, 0, 30, "Nodes that have that limit; 0: all"},
    {"audit", &Options::audit, 0, kAuditAlone,
     "1: an audit checks all requests; 2: and the invariants are ignored"},
    {"heal_ms", &Options::heal_ms, 0, 60'000, "replace-replicas-after; 0: the server's default"},
    {"heal_history", &Options::heal_history, 0, 4,
     "Scripted failures; 1: each rule, 2: returns, 3: faults during moves, 4: random"},
    {"delay_min_us", &Options::delay_min_us, 0, 10 * kMillion, "Minimum network delay"},
    {"delay_mean_us", &Options::delay_mean_us, 0, 10 * kMillion,
     "Mean of the exponential delay that is added to it"},
    {"distance_ms", &Options::distance_ms, 0, 10'000,
     "Longest round trip between zones, or between nodes without zones"},
    {"bandwidth_kb", &Options::bandwidth_kb, 0, 1 << 30,
     "KiB per second on each link between them; 0: no limit"},
    {"loss_ppm", &Options::loss_ppm, 0, kMillion, "Probability that a packet is lost"},
    {"duplicate_ppm", &Options::duplicate_ppm, 0, kMillion,
     "Probability that a packet is duplicated"},
    {"reorder_ppm", &Options::reorder_ppm, 0, kMillion, "Probability that a packet is reordered"},
    {"damage_ppm", &Options::damage_ppm, 0, kMillion,
     "Probability that a byte of a packet is flipped"},
    {"split", &Options::split, 0, 1, "1: every message is a packet of its own"},
    {"disk_min_us", &Options::disk_min_us, 0, 10 * kMillion, "Minimum disk latency"},
    {"disk_mean_us", &Options::disk_mean_us, 0, 10 * kMillion,
     "Mean of the random latency that is added to it"},
    {"offset_ms", &Options::offset_ms, 0, kHour, "Maximum offset of a clock"},
    {"drift_ppm", &Options::drift_ppm, 0, 200'000, "Maximum drift of a clock"},
    {"crash_ms", &Options::crash_ms, 0, kHour, "Mean time between crashes"},
    {"power_percent", &Options::power_percent, 0, 100,
     "Share of crashes that may lose unsynced writes"},
    {"stop_ms", &Options::stop_ms, 0, kHour, "Mean time between clean shutdowns"},
    {"pause_ms", &Options::pause_ms, 0, kHour, "Mean time between process pauses"},
    {"slow_ms", &Options::slow_ms, 0, kHour, "Mean time between slowdowns of a node"},
    {"cut_ms", &Options::cut_ms, 0, kHour, "Mean time between network partitions"},
    {"zone_ms", &Options::zone_ms, 0, kHour, "Mean time between power failures of a whole zone"},
    {"absence_ms", &Options::absence_ms, 0, kHour,
     "Mean time between crashes that outlast heal_ms"},
    {"clog_ms", &Options::clog_ms, 0, kHour, "Mean time between periods of congested links"},
    {"late_table_ms", &Options::late_table_ms, 0, kHour,
     "Mean time between periods in which a node gets group 0's log late"},
    {"disk_slow_ms", &Options::disk_slow_ms, 0, kHour, "Mean time between slowdowns of a disk"},
    {"disk_fail_ms", &Options::disk_fail_ms, 0, kHour, "Mean time between disk errors"},
    {"disk_full_ms", &Options::disk_full_ms, 0, kHour, "Mean time between periods of a full disk"},
    {"disk_stall_ms", &Options::disk_stall_ms, 0, kHour, "Mean time between stalls of a disk"},
    {"write_window_kb", &Options::write_window_kb, 0, 65'536, "Large writes at once; 0: no limit"},
    {"unwritten_kb", &Options::unwritten_kb, 1, 65'536, "Log entries that may wait for a disk"},
    {"disk_drill", &Options::disk_drill, 0, 1, "With liveness: follows a leader through a stall"},
    {"disk_lost_ms", &Options::disk_lost_ms, 0, kHour,
     "Mean time between corrupted or emptied disks"},
    {"corrupt_ms", &Options::corrupt_ms, 0, kHour,
     "Mean time until a value of one placed replica is corrupted"},
    {"short_scan_percent", &Options::short_scan_percent, 0, 100,
     "Scans of a partition that omit records without an error"},
    {"clock_ms", &Options::clock_ms, 0, kHour, "Mean time between jumps of a wall clock"},
    {"lease_fault_ms", &Options::lease_fault_ms, 0, kHour,
     "Mean time between faults that target leases"},
    {"unmount_ms", &Options::unmount_ms, 0, kHour,
     "Mean time between starts of a majority without its disks"},
    {"other_list", &Options::other_list, 0, 1,
     "1: one node's configuration at first lists only itself"},
    {"fault_for_ms", &Options::fault_for_ms, 1, kHour, "Mean duration of a fault"},
    {"faults_end_ms", &Options::faults_end_ms, 0, kHour, "Latest time at which faults end"},
    {"liveness", &Options::liveness, 0, 1,
     "1: then permanent faults begin, and the healthy nodes must answer in time"},
    {"dead_nodes", &Options::dead_nodes, 0, 29, "Nodes that are down in that phase"},
    {"frozen_nodes", &Options::frozen_nodes, 0, 29, "Nodes that hang with open connections"},
    {"stalled_disks", &Options::stalled_disks, 0, 29, "Nodes whose disk completes nothing"},
    {"full_disks", &Options::full_disks, 0, 29, "Nodes whose disk stays full"},
    {"broken_link", &Options::broken_link, 0, 1, "1: two nodes cannot reach each other"},
    {"transfer", &Options::transfer, 0, 5,
     "Timed before that phase; 0: none, 1: a snapshot, 2: a replica move, 3: a backup, "
     "4: forwarded values, 5: a backup of leaderless keys"},
    {"transfer_kb", &Options::transfer_kb, 128, 1 << 16, "Size of the transferred data"},
    {"expect_failures", &Options::expect_failures, 0, 1,
     "0: the known faults of the server also fail that phase"},
};

constexpr std::pair<std::string_view, Options (*)(std::uint64_t)> kLoads[] = {
    {"load=merge", draw_merge_run},         {"load=placed", draw_placed_run},
    {"load=forwarded", draw_forwarded_run}, {"load=healing", draw_healing_run},
    {"load=liveness", draw_liveness_run},   {"load=tenants", draw_tenant_run},
    {"load=slots", draw_slot_run},          {"load=audit", draw_audit_run},
};

// Parses a plain number, or a duration or size, into the unit that the option's name ends in.
std::optional<std::int64_t> parse_option_value(std::string_view name, std::string_view text) {
  if (const auto number = parse_number<std::int64_t>(text)) {
    return number;
  }
  if (name.ends_with("_ms") || name.ends_with("_us")) {
    const Duration unit = name.ends_with("_ms") ? Duration(1ms) : std::chrono::microseconds(1);
    const auto duration = parse_duration(text, {.resolution = unit});
    return duration ? std::optional(*duration / unit) : std::nullopt;
  }
  if (name.ends_with("_kb") || name.ends_with("_bytes") || name == "memory_budget") {
    const std::uint64_t unit = name.ends_with("_kb") ? 1024 : 1;
    const auto bytes = parse_size(text);
    // Without a unit, the text would count bytes even where the option counts KiB.
    if (bytes && text.back() > '9' && *bytes % unit == 0) {
      return static_cast<std::int64_t>(*bytes / unit);
    }
  }
  return std::nullopt;
}

}  // namespace

std::uint32_t founders_of(const Options& options) {
  return static_cast<std::uint32_t>(std::max<std::int64_t>(options.nodes - options.spares, 1));
}

NodeAddress address_of(NodeId node) { return {fmt::format("node{}", node.value()), 7001, 8001}; }

// Each zone has one of the first nodes, and the others are distributed unevenly.
std::string zone_of(const Options& options, NodeId node) {
  if (const auto& names = options.zone_names; !names.empty()) {
    return names[(node.value() - 1) % names.size()];
  }
  if (options.zones == 0) {
    return {};
  }
  const auto any = 1 + chance_of(options.seed, "zone", node.value()).below(bound_of(options.zones));
  return fmt::format("zone{}", node.value() <= options.zones ? node.value() : any);
}

std::size_t key_limit_of(const Options& options, NodeId node) {
  const bool is_limited = options.limited_nodes == 0 || node.value() <= options.limited_nodes;
  return is_limited ? bound_of(options.key_limit_kb) << 10 : 0;
}

bool is_same_site(const Options& options, NodeId a, NodeId b) {
  return a == b || (options.zones > 0 && zone_of(options, a) == zone_of(options, b));
}

Duration round_trip(const Options& options, NodeId a, NodeId b) {
  if (is_same_site(options, a, b)) {
    return {};
  }
  const auto site = [&options](NodeId node) {
    return options.zones > 0 ? checksum(zone_of(options, node)) : node.value();
  };
  const auto pair = 31 * std::min(site(a), site(b)) + std::max(site(a), site(b));
  const auto eighths = 4 + chance_of(options.seed, "distance", pair).below(5);
  return Duration(1ms) * options.distance_ms * static_cast<std::int64_t>(eighths) / 8;
}

PartitionId partition_in_main(const Options& options, ByteView key) {
  Keyspace main;
  main.first_partition = PartitionId(1);
  main.partitions = ordered_partitions(options);
  return main.partition_of(slot_of(key));
}

std::uint32_t ordered_partitions(const Options& options) {
  if (options.main) {
    return options.main->leaderless() ? 0 : options.main->partitions;
  }
  return static_cast<std::uint32_t>(options.partitions);
}

std::span<const OptionInfo> option_table() { return kTable; }

Result<void> set(Options& options, std::string_view assignment) {
  for (const auto& [word, draw_run] : kLoads) {
    if (assignment == word) {
      options = draw_run(options.seed);
      return {};
    }
  }
  const auto equals = assignment.find('=');
  const auto name = assignment.substr(0, equals);
  if (name == "corner" && equals != std::string_view::npos) {
    const auto corner = corner_named(assignment.substr(equals + 1), options.seed);
    if (!corner) {
      return fail(ErrorCode::kConfig, "there is no corner case '{}'; there are: {}",
                  assignment.substr(equals + 1), fmt::join(corner_names(), ", "));
    }
    options = *corner;
    return {};
  }
  const auto* const found =
      std::find_if(std::begin(kTable), std::end(kTable),
                   [name](const OptionInfo& option) { return option.name == name; });
  if (equals == std::string_view::npos || found == std::end(kTable)) {
    return fail(ErrorCode::kConfig, "'{}' is not NAME=NUMBER with the name of a simulator option",
                assignment);
  }
  const auto value = parse_option_value(name, assignment.substr(equals + 1));
  if (!value || *value < found->min || *value > found->max) {
    return fail(ErrorCode::kConfig, "{} takes a number from {} to {}, not '{}'", name, found->min,
                found->max, assignment.substr(equals + 1));
  }
  options.*(found->field) = *value;
  return {};
}

std::string to_string(const Options& options) {
  std::string text;
  for (const auto& option : kTable) {
    text += fmt::format("{}{}={}", text.empty() ? "" : " ", option.name, options.*(option.field));
  }
  return text;
}

}  // namespace kvorum::sim
