// Generates the options of a run from its seed.
#include <algorithm>
#include <array>

#include "base/prng.h"
#include "sim/corners.h"
#include "sim/drills/timed_transfer.h"
#include "sim/engine/chance.h"
#include "sim/engine/draw.h"
#include "sim/engine/options.h"

namespace kvorum::sim {
namespace {

constexpr std::uint64_t kLivenessEvery = 20;  // of the default seeds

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
  options.hint_life_ms = !in_time || haste == 0 ? Options().hint_life_ms : haste > 1 ? 200 : 1'000;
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
  options.think_us = std::max(options.think_us, 10'000'000 * options.clients / options.operations);
}

void draw_merges(Draw& draw, Options& options) {
  options.merge_clients = draw.of({3, 6, 6, 10});
  options.merge_round_ms = 25 * options.merge_clients;  // the clients last for eight seconds
  options.large_record_bytes = draw.of({0, 0, 60, 150, 512});
}

// Slow links would let short-lived hints outlast their limit.
void draw_expiry(Options& options, std::uint64_t percent) {
  Draw draw(chance_of(options.seed, "expiry"));
  if (founders_of(options) < 3 || options.unmount_ms > 0 || draw.maybe(percent, {1}) == 0) {
    return;
  }
  options.expiry_keys = 6;
  options.expiry_delay_ms =
      options.hint_life_ms == Options().hint_life_ms ? draw.of({15, 40, 100}) : 0;
}

// Lanes need a node that owns several partitions.
void draw_cluster_clients(Options& options) {
  Draw draw(chance_of(options.seed, "cluster clients"));
  options.cluster_clients = draw.maybe(20, {2, 3});
  if (options.cluster_clients > 0) {
    options.partitions = draw.of({options.partitions, 4, 8});
  }
}

void draw_zones(Draw& draw, Options& options) {
  options.zones = draw.maybe(40, {3, 3, 4});
  options.zone_ms = options.zones > 0 ? draw.of({2'000, 5'000}) : 0;
  options.home_ms =
      options.zones > 0 ? Draw(chance_of(options.seed, "homes")).maybe(60, {500, 2'000}) : 0;
  if (options.zones == 0) {
    options.zones = Draw(chance_of(options.seed, "few zones")).maybe(20, {1, 2});
  }
}

// For some of the seeds that have cluster clients.
void draw_placement(Options& options) {
  Draw draw(chance_of(options.seed, "placement"));
  if (options.cluster_clients == 0 || draw.maybe(40, {1}) == 0) {
    return;
  }
  options.placed = 1;
  options.spares = draw.of({1, 2, 3});
  options.nodes = options.spares + draw.of({3, 4, 6});
  options.member_ms = draw.of({300, 1'500});
  options.late_table_ms = draw.maybe(50, {500, 2'000});
  options.corrupt_ms = draw.maybe(30, {4'000});
  options.faults_end_ms = 20'000;
  options.preview = draw.maybe(10, {1});
  draw_zones(draw, options);
}

// The ordinary clients last until the faults end.
void draw_forwarded_clients(Draw& draw, Options& options) {
  options.forwarding = 1;
  options.pipeline_clients = draw.maybe(60, {2});
  options.scope_clients = draw.maybe(50, {3});
  options.operations = std::min<std::int64_t>(options.operations, 2'000);
  options.think_us = 1'000 * options.faults_end_ms * options.clients / options.operations;
}

void draw_forwarding(Options& options) {
  Draw draw(chance_of(options.seed, "forwarding"));
  options.scope_clients = draw.maybe(5, {3});
  if (founders_of(options) > kMinPlacedReplicas && options.unmount_ms == 0 &&
      draw.maybe(30, {1}) != 0) {
    options.placed = draw.of({1, 2, 2});
    draw_forwarded_clients(draw, options);
  }
}

void draw_healing(Options& options, std::uint64_t percent) {
  Draw draw(chance_of(options.seed, "healing"));
  if (options.placed != 0 && draw.maybe(percent, {1}) != 0) {
    options.heal_ms = draw.of({1'000, 1'000, 2'000});
    options.absence_ms = draw.of({2'500, 5'000});
  }
}

void draw_disk_outages(Options& options) {
  options.disk_full_ms = Draw(chance_of(options.seed, "full disks")).maybe(20, {500, 3'000});
  Draw stalls(chance_of(options.seed, "stalled disks"));
  options.disk_stall_ms = stalls.maybe(12, {4'000, 10'000});
  if (options.disk_stall_ms > 0) {
    options.unwritten_kb = stalls.of({16, 256, 65'536});
  }
}

}  // namespace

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
  draw_expiry(options, 50);
  return options;
}

Options draw_placed_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  Draw draw(chance_of(seed, "placed run"));
  options.placed = draw.of({1, 2, 2, 2});
  options.preview = draw.maybe(10, {1});
  options.keys = 1;
  options.partitions = draw.of({1, 3, 4});
  options.spares = draw.of({0, 1, 2});
  options.nodes = options.spares + draw.of({4, 5, 6});
  options.member_ms = draw.of({300, 1'500});
  options.request_timeout_ms = 1'000;
  options.checkpoint_ms = draw.of({500, 5'000});
  options.log_keep_kb = draw.of({1, 16, 65'536});
  options.delay_mean_us = draw.of({100, 2'000});
  options.disk_mean_us = draw.of({200, 5'000});
  options.vote_again_ms = 200;
  draw_faults(draw, options);
  options.faults_end_ms = 7'000;
  options.disk_full_ms = draw.maybe(15, {3'000});
  options.late_table_ms = draw.maybe(30, {2'000});
  options.corrupt_ms = draw.maybe(10, {3'000});
  draw_memory(draw, options);
  draw_zones(draw, options);
  options.subscribers = draw.maybe(70, {5});
  options.consumers = draw.maybe(40, {4});
  options.catalog_clients = draw.maybe(40, {2});
  options.eviction = draw.maybe(30, {1, 1, 2, 3, 4, 5, 6, 7, 8});
  options.backup_ms = draw.maybe(40, {500});
  options.lose_majority_ms = draw.maybe(35, {2'000, 4'500});
  draw_healing(options, 20);
  return options;
}

Options draw_forwarded_run(std::uint64_t seed) {
  auto options = draw_placed_run(seed);
  Draw draw(chance_of(seed, "forwarded run"));
  draw_load(draw, options);
  draw_forwarded_clients(draw, options);
  options.cluster_clients = draw.maybe(20, {1});
  options.exec_percent = draw.maybe(60, {10, 40});
  options.script_percent = draw.maybe(60, {5, 30});
  options.list_percent = draw.maybe(30, {5, 30});
  options.lease_percent = draw.maybe(30, {50});
  options.policy_ms = draw.maybe(30, {200});
  options.slice_us = draw.of({10, 2000});
  options.part_bytes = draw.of({64, 1 << 20});
  return options;
}

Options draw_healing_run(std::uint64_t seed) {
  auto options = seed % 2 == 0 ? draw_placed_run(seed) : draw_forwarded_run(seed);
  draw_healing(options, 100);
  // Nothing is healed while over a third of the members are silent.
  Draw draw(chance_of(seed, "healing run"));
  options.nodes += draw.of({0, 1});
  const auto rarity = draw.of({1, 4, 8});
  for (const auto kind : {&Options::crash_ms, &Options::cut_ms, &Options::pause_ms,
                          &Options::zone_ms, &Options::member_ms}) {
    options.*kind *= rarity;
  }
  options.faults_end_ms = 10'000;
  return options;
}

Options draw_tenant_run(std::uint64_t seed) {
  auto options = draw_placed_run(seed);
  Draw draw(chance_of(seed, "tenant run"));
  options.tenants = options.partitions = 1;
  options.clients = options.subscribers = options.consumers = options.catalog_clients = 0;
  options.lose_majority_ms = options.corrupt_ms = options.preview = 0;
  options.forwarding = draw.maybe(60, {1});
  if (options.forwarding == 0) {
    options.placed = options.heal_ms = options.absence_ms = 0;
    options.nodes = options.spares + 3;
  }
  options.key_limit_kb = draw.maybe(65, {64});
  options.limited_nodes = draw.of({0, 1, 2});
  options.upgrade_ms = draw.maybe(20, {2'000, 3'500});
  options.backup_ms = draw.maybe(15, {1'500});
  options.request_timeout_ms = draw.of({700, 1'000});  // the clients wait for one second
  options.slice_us = draw.of({10, 2000});
  return options;
}

Options draw_slot_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  Draw draw(chance_of(seed, "slot run"));
  options.clients = 0;
  options.keys = 1;
  options.scan_clients = draw.of({1, 2});
  options.cluster_clients = draw.maybe(15, {1});
  options.partitions = draw.of({1, 2, 3, 4, 12});
  options.placed = draw.maybe(50, {1, 2, 2});
  options.forwarding = options.placed != 0 ? 1 : 0;  // else lists would rule out flushes
  options.spares = draw.maybe(30, {1});
  options.nodes = options.spares + draw.of({3, 4, 5}) + options.forwarding;
  options.member_ms = options.spares > 0 ? 1'000 : 0;
  options.request_timeout_ms = 1'000;
  options.delay_mean_us = draw.of({100, 2'000});
  options.disk_mean_us = draw.of({200, 5'000});
  options.slice_us = draw.of({10, 2000});
  options.vote_again_ms = 200;
  draw_faults(draw, options);
  options.stop_ms = draw.of({1'000, 3'000});
  options.late_table_ms = options.placed != 0 ? draw.maybe(30, {2'000}) : 0;
  options.faults_end_ms = 7'000;
  draw_memory(draw, options);
  return options;
}

Options draw_liveness_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  options.liveness = 1;
  Draw draw(chance_of(seed, "liveness run"));
  options.nodes = draw.of({3, 4, 5, 5, 6, 6});
  options.forwarding = options.nodes > 3 ? draw.maybe(75, {1}) : 0;
  options.partitions = draw.of({1, 1, 3});
  options.zones = draw.maybe(60, {3});
  options.distance_ms = draw.maybe(85, {20, 70, 150, 200, 200});
  options.bandwidth_kb = draw.of({4 << 10, 16 << 10, 128 << 10});
  options.crash_ms = draw.maybe(25, {1'000});
  options.cut_ms = draw.maybe(25, {1'000});
  options.faults_end_ms = options.crash_ms + options.cut_ms > 0 ? 4'000 : 0;
  for (auto count = draw.of({0, 1, 1, 1, 1, 2, 2}); count > 0; --count) {
    constexpr std::array kFaults = {&Options::dead_nodes, &Options::frozen_nodes,
                                    &Options::stalled_disks, &Options::full_disks,
                                    &Options::broken_link};
    options.*kFaults.at(bound_of(draw.of({0, 1, 2, 3, 4}))) = 1;
  }
  options.transfer = draw.maybe(30, {1, 2, 3, 4, 5});
  if (options.transfer != 0) {
    options.nodes = std::max<std::int64_t>(options.nodes, 4);
    options.log_keep_kb = 256;  // less than the data, so that a replica needs a snapshot
    options.zones = static_cast<Transfer>(options.transfer) == Transfer::kMove ? 0 : options.zones;
  }
  // Other clients check safety meanwhile.
  options.clients = 3;
  options.operations = 100;
  options.think_us = 300'000;
  options.other_percent = 0;
  options.free_keys = 1;
  options.consumers = draw.maybe(25, {2});
  options.subscribers = draw.maybe(25, {2});
  return options;
}

Options draw(std::uint64_t seed) {
  if (seed % kLivenessEvery == kLivenessEvery - 1) {
    return draw_liveness_run(seed);
  }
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
  draw_disk_outages(options);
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
  draw_placement(options);
  draw_forwarding(options);
  draw_healing(options, 20);
  draw_expiry(options, options.free_clients > 0 || options.merge_clients > 0 ? 20 : 0);
  return options;
}

}  // namespace kvorum::sim
