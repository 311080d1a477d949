#include "sim/options.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <vector>

#include "base/parse.h"
#include "base/prng.h"
#include "base/units.h"
#include "sim/chance.h"
#include "sim/corners.h"

namespace kvorum::sim {
namespace {

constexpr std::int64_t kMillion = 1'000'000;
constexpr std::int64_t kHour = 3'600'000;  // in ms

constexpr OptionInfo kTable[] = {
    {"nodes", &Options::nodes, 1, 9, "Machines in the cluster, spares included"},
    {"spares", &Options::spares, 0, 8, "Machines that are not members at first"},
    {"member_ms", &Options::member_ms, 0, kHour, "Mean time between membership changes"},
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
    {"merge_clients", &Options::merge_clients, 0, 4096, "Clients of keyspaces with conflict=merge"},
    {"merge_operations", &Options::merge_operations, 0, 100 * kMillion,
     "Requests of those clients"},
    {"merge_round_ms", &Options::merge_round_ms, 1, kHour, "Time between their bursts of requests"},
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
    {"delay_min_us", &Options::delay_min_us, 0, 10 * kMillion, "Minimum network delay"},
    {"delay_mean_us", &Options::delay_mean_us, 0, 10 * kMillion,
     "Mean of the exponential delay that is added to it"},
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
    {"clog_ms", &Options::clog_ms, 0, kHour, "Mean time between periods of congested links"},
    {"disk_slow_ms", &Options::disk_slow_ms, 0, kHour, "Mean time between slowdowns of a disk"},
    {"disk_fail_ms", &Options::disk_fail_ms, 0, kHour, "Mean time between disk errors"},
    {"disk_full_ms", &Options::disk_full_ms, 0, kHour, "Mean time between periods of a full disk"},
    {"disk_lost_ms", &Options::disk_lost_ms, 0, kHour,
     "Mean time between corrupted or emptied disks"},
    {"clock_ms", &Options::clock_ms, 0, kHour, "Mean time between jumps of a wall clock"},
    {"lease_fault_ms", &Options::lease_fault_ms, 0, kHour,
     "Mean time between faults that target leases"},
    {"unmount_ms", &Options::unmount_ms, 0, kHour,
     "Mean time between starts of a majority without its disks"},
    {"other_list", &Options::other_list, 0, 1,
     "1: one node's configuration at first lists only itself"},
    {"fault_for_ms", &Options::fault_for_ms, 1, kHour, "Mean duration of a fault"},
    {"faults_end_ms", &Options::faults_end_ms, 0, kHour, "Latest time at which faults end"},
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

class Draw {
 public:
  explicit Draw(std::uint64_t seed) : prng_(seed ^ 0x6f7074696f6e73) {}
  explicit Draw(Prng prng) : prng_(prng) {}

  std::int64_t of(std::initializer_list<std::int64_t> choices) {
    return *(choices.begin() + prng_.below(choices.size()));
  }
  // One of the choices in `percent` of the draws, else 0.
  std::int64_t maybe(std::uint64_t percent, std::initializer_list<std::int64_t> choices) {
    const auto value = of(choices);
    return prng_.chance(percent, 100) ? value : 0;
  }

 private:
  Prng prng_;
};

void draw_load(Draw& draw, Options& options) {
  options.clients = draw.of({1, 3, 8, 16, 32});
  options.operations = draw.of({500, 1000, 2000});
  options.keys = draw.of({1, 4, 16, 64});
  options.value_bytes = draw.of({1, 16, 16, 1000});
  options.read_percent = draw.of({10, 50, 50, 90});
  options.change_percent = draw.of({0, 30, 70});
  options.other_percent = draw.of({0, 10, 40});
  options.once_percent = draw.of({0, 20, 60});
  options.token_percent = draw.of({0, 20, 60});
  options.move_percent = draw.of({0, 5, 30});
  options.reader_percent = draw.of({0, 20, 60});
  options.pipeline = draw.of({1, 4, 4, 16});
  options.think_us = draw.of({0, 1'000, 20'000, 200'000});
  options.weak_percent = draw.of({0, 0, 30, 80});
  if (options.weak_percent > 0) {
    options.pipeline = 1;  // many open requests and weak reads together are too hard to judge
  }
  options.give_up_ms = draw.of({300, 2000, 8000});
  options.hang_up_ppm = draw.maybe(30, {1'000, 20'000});
}

void draw_faults(Draw& draw, Options& options) {
  options.loss_ppm = draw.maybe(50, {100, 10'000, 100'000});
  options.duplicate_ppm = draw.maybe(50, {1'000, 50'000});
  options.reorder_ppm = draw.maybe(50, {1'000, 50'000, 300'000});
  options.damage_ppm = draw.maybe(20, {100, 2'000});
  options.split = draw.of({0, 1});
  options.offset_ms = draw.of({0, 5, 200, 2'000});
  options.drift_ppm = draw.of({0, 100, 10'000, 200'000});
  options.crash_ms = draw.maybe(70, {300, 1'000, 5'000});
  options.power_percent = draw.of({0, 50, 100});
  options.stop_ms = draw.maybe(30, {2'000, 8'000});
  options.pause_ms = draw.maybe(40, {500, 3'000});
  options.slow_ms = draw.maybe(30, {500, 3'000});
  options.cut_ms = draw.maybe(60, {300, 1'500, 5'000});
  options.clog_ms = draw.maybe(30, {1'000, 3'000});
  options.disk_slow_ms = draw.maybe(30, {500, 3'000});
  options.disk_fail_ms = draw.maybe(25, {2'000, 6'000});
  options.disk_lost_ms = draw.maybe(25, {2'000, 8'000});
  options.clock_ms = draw.maybe(30, {500, 3'000});
  options.fault_for_ms = draw.of({100, 500, 2'000});
  options.faults_end_ms = draw.of({5'000, 20'000});
}

// One kind of fault, nearly alone, hard on clients that come back soon: what the noise of many
// faults hides.
void draw_single(Draw& draw, Options& options) {
  for (const auto kind :
       {&Options::crash_ms, &Options::stop_ms, &Options::pause_ms, &Options::slow_ms,
        &Options::cut_ms, &Options::clog_ms, &Options::disk_slow_ms, &Options::disk_fail_ms,
        &Options::disk_lost_ms, &Options::clock_ms, &Options::loss_ppm, &Options::duplicate_ppm,
        &Options::reorder_ppm, &Options::damage_ppm}) {
    options.*kind = 0;
  }
  const auto rate = draw.of({1'000, 2'000});
  switch (draw.of({0, 1, 1, 2, 3, 4, 4})) {
    case 0:
      options.crash_ms = rate;
      break;
    case 1:
      options.pause_ms = rate;
      break;
    case 2:
      options.cut_ms = rate;
      break;
    case 4:  // a disk can be lost but once or twice, so it needs company to do harm
      options.nodes = 3;
      options.disk_lost_ms = 500;
      options.crash_ms = 1'500;
      options.cut_ms = 1'500;
      break;
    default:
      options.stop_ms = rate;
      break;
  }
  options.fault_for_ms = options.disk_lost_ms > 0 ? 3'000 : draw.of({700, 1'500});
  options.clients = draw.of({8, 16, 32});
  options.think_us = draw.of({5'000, 20'000});
  options.give_up_ms = 300;
  options.operations = 30'000;  // so that the clients outlive several faults
  options.keys = draw.of({1, 4});
  options.reader_percent = 60;
  options.pipeline = 1;
  options.weak_percent = 0;
}

// One key that many read while its versions take long to get around, and no two nodes see the same.
void draw_clogged(Options& options) {
  options.crash_ms = options.cut_ms = 0;
  options.nodes = 7;
  options.delay_mean_us = 2'000;
  options.clog_ms = 500;
  options.fault_for_ms = 2'000;
  options.free_clients = 16;
  options.free_operations = 4'000;
  options.free_keys = 1;
  options.free_think_us = 2'000;
}

// Nodes that lose what was not synced, and write the same keys again before the others, who have
// it, can tell them: links are slow, nodes back at once. Hardly any ordered load, whose syncs would
// carry the leaderless rows to the disk.
void draw_forgetful(Options& options) {
  for (const auto kind : {&Options::stop_ms, &Options::pause_ms, &Options::slow_ms,
                          &Options::cut_ms, &Options::clog_ms, &Options::disk_slow_ms,
                          &Options::disk_fail_ms, &Options::disk_lost_ms, &Options::loss_ppm}) {
    options.*kind = 0;
  }
  options.nodes = 3;
  options.clients = 1;
  options.operations = 10;
  options.delay_mean_us = 20'000;
  options.crash_ms = 200;
  options.fault_for_ms = 2;
  options.sync_ms = 500;
  options.free_clients = 16;
  options.free_operations = 4'000;
  options.free_keys = 20;
  options.free_think_us = 5'000;
}

// Many clients at few keys of a causal keyspace, on a slow network: what one passes on often comes
// before what it had read.
void draw_talk(Options& options) {
  options.nodes = 5;
  options.clients = 1;
  options.operations = 10;
  options.talk_percent = 100;
  options.delay_mean_us = 2'000;
  options.free_clients = 16;
  options.free_operations = 4'000;
  options.free_keys = 3;
  options.free_think_us = 5'000;
}

// Of leaderless keyspaces. In a hurry, tombstones come and go during a run.
void draw_leaderless(Draw& draw, Options& options) {
  options.free_clients = draw.of({0, 2, 4, 8, 16});
  options.free_operations = draw.of({300, 1'000, 2'000});
  options.free_keys = draw.of({1, 2, 4, 8});
  options.sloppy_percent = draw.maybe(40, {5, 50});
  options.sync_ms = draw.of({20, 100, 500});
  const auto haste = draw.of({0, 0, 0, 1, 1, 2});
  if (haste > 1) {
    options.pause_ms = options.slow_ms = options.clog_ms = 0;
    options.drift_ppm = std::min<std::int64_t>(options.drift_ppm, 10'000);
    // Some are silent for long enough to be fenced, and for the others to close what they made.
    options.crash_ms = draw.of({0, 3'000});
    options.cut_ms = 2'000;
    options.fault_for_ms = 8'000;
    options.faults_end_ms = 20'000;
    options.fence_ms = draw.of({1'000, 3'000});
    options.sync_ms = 20;
    options.free_operations = 4'000;
  }
  // What stops a node's time, or bends it, lets hints outlive what others allow them.
  const bool in_time = options.drift_ppm <= 10'000 && options.pause_ms == 0 &&
                       options.slow_ms == 0 && options.clog_ms == 0;
  options.hint_life_ms = !in_time || haste == 0 ? 3 * kHour : haste > 1 ? 200 : 1'000;
  // Long enough, in many runs, for the clients to outlive several faults.
  options.free_think_us = haste > 1 ? 20'000 : draw.of({0, 2'000, 20'000, 100'000});
  const auto special = haste == 0 ? draw.of({0, 0, 1, 2}) : 0;
  if (special == 1) {
    draw_clogged(options);
  } else if (special == 2) {
    draw_forgetful(options);
  }
}

// Below what empty tables take, so that whatever may leave memory does.
void draw_memory(Draw& draw, Options& options) {
  options.memory_budget = draw.maybe(35, {1});
  if (options.memory_budget > 0) {
    options.checkpoint_ms = draw.of({50, 50, 500});  // what is not on disk stays
    options.value_bytes = std::max<std::int64_t>(options.value_bytes, 16);
  }
}

// Disks that are not there when their machines come up, and lists that leave nodes out.
void draw_disks(Draw& draw, Options& options) {
  options.vote_again_ms = draw.of({0, 200, 1'000, 10'000});
  options.other_list = draw.maybe(10, {1});
  options.unmount_ms = draw.maybe(10, {2'000, 5'000});
  if (options.unmount_ms > 0) {
    options.disk_lost_ms = 0;  // what only a minority has would be gone for good
    options.free_clients = options.sweepers = 0;
    options.fault_for_ms = 2'000;
  }
}

// The clients are slow enough to outlive several changes.
void draw_members(Draw& draw, Options& options) {
  options.member_ms = draw.maybe(30, {300, 1'500});
  if (options.member_ms == 0) {
    return;
  }
  options.spares = std::min(draw.of({2, 3, 4}), 9 - options.nodes);
  options.nodes += options.spares;
  options.other_list = options.unmount_ms = 0;
  options.faults_end_ms = 20'000;
  options.think_us = std::max<std::int64_t>(options.think_us, 20'000);
  options.free_clients = std::max<std::int64_t>(options.free_clients, 4);
  options.free_operations = 2'000;
  options.free_think_us = 5'000 * options.free_clients;
}

// Most seeds have none, and the others several, so that they meet.
void draw_features(Draw& draw, Options& options) {
  if (draw.maybe(35, {1}) == 0) {
    return;
  }
  options.backup_ms = draw.maybe(55, {300, 1'500});
  options.eviction = draw.maybe(50, {1, 1, 1, 2, 3, 4, 5, 6, 7, 8});
  options.catalog_clients = draw.maybe(55, {1, 3});
  options.replace_ms = draw.maybe(40, {500, 2'000});
  options.lose_majority_ms = draw.maybe(50, {1'500, 3'000, 4'500});
  if (options.replace_ms > 0) {
    options.vote_again_ms = draw.of({200, 1'000});
  }
  // The clients last for about ten seconds.
  options.think_us =
      std::max(options.think_us, 10 * kMillion * options.clients / options.operations);
}

void draw_merges(Draw& draw, Options& options) {
  options.merge_clients = draw.of({3, 6, 6, 10});
  options.merge_round_ms = 25 * options.merge_clients;  // the clients last for eight seconds
  options.large_record_bytes = draw.of({0, 0, 60, 150, 512});
}

// Lanes need a node that owns several partitions.
void draw_cluster_clients(Options& options) {
  Draw draw(chance_of(options.seed, "cluster clients"));
  options.cluster_clients = draw.maybe(20, {2, 3});
  if (options.cluster_clients > 0) {
    options.partitions = draw.of({options.partitions, 4, 8});
  }
}

// A short run of the merge load alone, with membership changes.
Options draw_merge_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  Draw draw(chance_of(seed, "merge run"));
  options.clients = options.operations = 0;
  options.keys = 1;
  options.spares = draw.of({1, 2});
  options.nodes = options.spares + draw.of({3, 3, 4});
  options.member_ms = draw.of({1'000, 3'000});
  options.request_timeout_ms = 1'000;
  options.give_up_ms = draw.of({300, 2'000});
  options.checkpoint_ms = draw.of({50, 500, 5'000});
  options.log_keep_kb = draw.of({1, 16, 65'536});
  options.delay_mean_us = draw.of({100, 2'000});
  options.disk_mean_us = draw.of({200, 5'000});
  options.vote_again_ms = 200;
  options.sync_ms = draw.of({100, 500});
  draw_faults(draw, options);
  options.faults_end_ms = 8'000;
  options.disk_full_ms = draw.maybe(15, {3'000});
  draw_memory(draw, options);
  draw_merges(draw, options);
  options.backup_ms = draw.maybe(15, {1'500});
  options.replace_ms = draw.maybe(8, {2'000});
  options.lose_majority_ms = draw.maybe(8, {3'000});
  // Former replicas are closed, and garbage is collected, while the clients run. Short hints are
  // safe only if no node or message is delayed for longer.
  if (draw.maybe(50, {1}) != 0) {
    options.pause_ms = options.slow_ms = options.clog_ms = 0;
    options.drift_ppm = std::min<std::int64_t>(options.drift_ppm, 10'000);
    options.crash_ms = draw.of({1'500, 3'000});
    options.sync_ms = 20;
    options.hint_life_ms = 200;
    if (draw.maybe(20, {1}) != 0) {
      options.cut_ms = 2'000;
      options.fault_for_ms = 4'000;
      options.fence_ms = 1'000;
    }
  }
  return options;
}

}  // namespace

std::uint32_t founders_of(const Options& options) {
  return static_cast<std::uint32_t>(std::max<std::int64_t>(options.nodes - options.spares, 1));
}

NodeAddress address_of(NodeId node) { return {fmt::format("node{}", node.value()), 7001, 8001}; }

std::uint32_t ordered_partitions(const Options& options) {
  if (options.main) {
    return options.main->leaderless() ? 0 : options.main->partitions;
  }
  return static_cast<std::uint32_t>(options.partitions);
}

std::span<const OptionInfo> option_table() { return kTable; }

Options draw(std::uint64_t seed) {
  Draw memory(chance_of(seed, "memory options"));
  if (auto corner = corner_of(seed)) {
    draw_memory(memory, *corner);
    return *corner;
  }
  Options options;
  options.seed = seed;
  Draw draw(seed);
  options.nodes = draw.of({1, 3, 3, 3, 4, 5, 5, 7});
  options.partitions = draw.of({1, 1, 2, 4});
  options.request_timeout_ms = draw.of({1'000, 5'000});
  options.checkpoint_ms = draw.of({50, 500, 5'000});
  options.log_keep_kb = draw.of({1, 16, 65'536});
  options.delay_min_us = draw.of({20, 50, 500});
  options.delay_mean_us = draw.of({20, 100, 2'000});
  options.disk_min_us = draw.of({20, 50, 500});
  options.disk_mean_us = draw.of({20, 200, 5'000});
  draw_load(draw, options);
  draw_faults(draw, options);
  if (draw.of({0, 0, 1}) == 1) {
    draw_single(draw, options);
  }
  Draw leaderless(chance_of(seed, "leaderless options"));
  draw_leaderless(leaderless, options);
  Draw sweepers(chance_of(seed, "sweepers"));
  options.sweepers = sweepers.maybe(15, {2, 4, 8});
  draw_memory(memory, options);
  Draw disks(chance_of(seed, "disk options"));
  draw_disks(disks, options);
  options.consumers = Draw(chance_of(seed, "queues")).maybe(15, {2, 6, 12});
  options.subscribers = Draw(chance_of(seed, "pub/sub")).maybe(15, {2, 5});
  options.lease_percent = Draw(chance_of(seed, "leases")).maybe(30, {50, 100});
  options.exec_percent = Draw(chance_of(seed, "transactions")).maybe(30, {10, 40});
  options.script_percent = Draw(chance_of(seed, "scripts")).maybe(30, {5, 30});
  // Short slices, so that faults meet work that is suspended.
  Draw slices(chance_of(seed, "slices"));
  options.slice_us =
      options.script_percent > 0 ? slices.of({3, 10, 30}) : slices.of({10, 2000, 2000});
  // Short parts, so that ordinary scripts and transactions become series.
  options.part_bytes = Draw(chance_of(seed, "series")).of({32, 64, 200, 1 << 20, 1 << 20});
  options.list_percent = Draw(chance_of(seed, "collections")).maybe(30, {5, 30});
  if (options.unmount_ms == 0 && Draw(chance_of(seed, "talk")).maybe(12, {1}) != 0) {
    draw_talk(options);
  }
  // To a judge of sessions, "absent" may come from any delete: seldom does it see through many.
  options.session_deletes = Draw(chance_of(seed, "deletes in sessions")).maybe(20, {1});
  options.disk_full_ms = Draw(chance_of(seed, "full disks")).maybe(20, {500, 3'000});
  Draw members(chance_of(seed, "membership"));
  draw_members(members, options);
  Draw features(chance_of(seed, "features"));
  draw_features(features, options);
  const bool has_features = copies_data(options) || options.catalog_clients > 0;
  options.policy_ms = Draw(chance_of(seed, "policies")).maybe(has_features ? 40 : 15, {50, 200});
  Draw merges(chance_of(seed, "merges"));
  if (options.unmount_ms == 0 && merges.maybe(15, {1}) != 0) {
    draw_merges(merges, options);
  }
  draw_cluster_clients(options);
  return options;
}

Result<void> set(Options& options, std::string_view assignment) {
  if (assignment == "load=merge") {
    options = draw_merge_run(options.seed);
    return {};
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
