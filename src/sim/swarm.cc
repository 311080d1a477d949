// Generates the options of a run from its seed.
#include <algorithm>

#include "sim/corners.h"
#include "sim/engine/load.h"

namespace kvorum::sim {
namespace {

constexpr std::uint64_t kLivenessEvery = 20;  // of the default seeds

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

// Disks that are not there when their machines come up, and lists that leave nodes out.
void draw_disks(Draw& draw, Options& options) {
  options.vote_again_ms = draw.of({0, 200, 1'000, 10'000});
  options.other_list = draw.maybe(10, {1});
  options.unmount_ms = draw.maybe(10, {2'000, 5'000});
  if (options.unmount_ms > 0) {
    options.disk_lost_ms = 0;  // what only a minority has would be gone for good
    options.fault_for_ms = 2'000;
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

void apply_to_options(void (*LoadType::*step)(Options&), Options& options) {
  for (const auto* type : kLoadTypes) {
    type->*step != nullptr ? (type->*step)(options) : void();
  }
}

}  // namespace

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

// Below what empty tables take, so that whatever may leave memory does.
void draw_memory(Draw& draw, Options& options) {
  options.memory_budget = draw.maybe(35, {1});
  if (options.memory_budget > 0) {
    options.checkpoint_ms = draw.of({50, 50, 500});  // what is not on disk stays
    options.value_bytes = std::max<std::int64_t>(options.value_bytes, 16);
  }
}

// Commit offers need links that are longer than those of a LAN.
void draw_offers(Options& options) {
  if (const auto distance_ms = Draw(chance_of(options.seed, "offers")).maybe(30, {6, 12})) {
    options.distance_ms = std::max(options.distance_ms, distance_ms);
  }
}

void draw_leaseholders(Options& options) {
  Draw draw(chance_of(options.seed, "leaseholders"));
  options.leaseholders_ms = options.lease_percent > 0 ? draw.maybe(60, {300, 1'000}) : 0;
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
  draw_memory(memory, options);
  Draw disks(chance_of(seed, "disk options"));
  draw_disks(disks, options);
  draw_disk_outages(options);
  apply_to_options(&LoadType::draw_first, options);
  apply_to_options(&LoadType::draw, options);
  draw_offers(options);
  draw_leaseholders(options);
  return options;
}

Options without_conflicts(Options options) {
  apply_to_options(&LoadType::require, options);
  if (options.forwarding != 0 && options.placed == 0) {
    options.placed = 2;
  }
  apply_to_options(&LoadType::exclude, options);
  return options;
}

}  // namespace kvorum::sim
