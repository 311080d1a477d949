// Generates the options of `--set load=split`.
#include "sim/engine/chance.h"
#include "sim/engine/draw.h"

namespace kvorum::sim {
namespace {

constexpr std::uint64_t kCalmSplitEvery = 4;
constexpr std::int64_t kSplitRunMs = 4'000;
constexpr std::int64_t kOnlyAimedMs =
    60'000;  // a mean time at which a fault rarely comes by itself

void draw_split_clients(Draw& draw, Options& options) {
  draw_load(draw, options);
  options.clients = draw.of({3, 8});
  options.operations = draw.of({400, 800});
  options.think_us =
      1'000 * kSplitRunMs * options.clients / options.operations * (options.pipeline + 1) / 2;
  options.keys = draw.of({4, 16, 64});
  options.exec_percent = draw.maybe(50, {10, 30});
  options.script_percent = draw.maybe(60, {5, 30});
  options.list_percent = draw.maybe(60, {10, 30});
  options.lease_percent = draw.maybe(40, {50, 100});
  options.slice_us = draw.of({10, 2000});
  options.part_bytes = draw.of({64, 1 << 20, 1 << 20});
  options.split_clients = draw.maybe(70, {1, 2});
  options.consumers = draw.maybe(40, {2, 4});
  options.catalog_clients = draw.maybe(10, {1});
  options.audit = draw.maybe(10, {1});
  draw_memory(draw, options);
  draw_leaseholders(options);
}

// A split needs every member, so most runs have few faults apart from the aimed ones.
void draw_split_faults(Draw& draw, Options& options) {
  options.split_fault_percent = draw.of({50, 100});
  options.request_timeout_ms = draw.of({1'000, 5'000});
  options.vote_again_ms = 200;
  if (draw.maybe(15, {1}) != 0) {
    return draw_faults(draw, options);
  }
  options.crash_ms = draw.of({3'000, kOnlyAimedMs});
  options.power_percent = draw.of({50, 100});
  for (const auto kind :
       {&Options::stop_ms, &Options::pause_ms, &Options::cut_ms, &Options::clog_ms,
        &Options::late_table_ms, &Options::disk_slow_ms, &Options::disk_fail_ms,
        &Options::disk_full_ms, &Options::disk_lost_ms, &Options::clock_ms}) {
    options.*kind = draw.maybe(30, {4'000, kOnlyAimedMs});
  }
  options.fault_for_ms = draw.of({30, 200, 1'500});
  options.loss_ppm = draw.maybe(25, {1'000, 20'000});
  options.duplicate_ppm = draw.maybe(25, {50'000});
  options.reorder_ppm = draw.maybe(25, {50'000});
  options.drift_ppm = draw.of({100, 100, 200'000});
  options.short_scan_percent = draw.maybe(10, {10});
}

}  // namespace

Options draw_split_run(std::uint64_t seed) {
  Options options;
  options.seed = seed;
  Draw draw(chance_of(seed, "split run"));
  options.split_ms = draw.of({100, 400});
  options.split_cancel_percent = draw.maybe(50, {20, 50});
  options.partitions = draw.of({1, 1, 1, 2, 3});
  options.placed = draw.maybe(30, {2});
  options.nodes = options.placed != 0 ? draw.of({4, 5}) : draw.of({1, 3, 3, 3, 3, 5});
  options.checkpoint_ms = draw.of({10, 50, 500, 5'000});
  options.log_keep_kb = draw.of({1, 1, 65'536});
  options.delay_mean_us = draw.of({100, 2'000});
  options.disk_mean_us = draw.of({200, 5'000});
  draw_split_clients(draw, options);
  draw_offers(options);
  if (seed % kCalmSplitEvery == 0) {
    options.split_calm = 1;
    options.give_up_ms = 8'000;
    options.hang_up_ppm = 0;
  } else {
    draw_split_faults(draw, options);
    options.spares = draw.maybe(20, {1, 2});
    options.nodes += options.spares;
    options.member_ms = options.spares > 0 ? 2'000 : options.placed != 0 ? 6'000 : 0;
    options.split_outage_ms = draw.maybe(10, {3'000});
    options.backup_ms = draw.maybe(10, {500});
    options.lose_majority_ms = options.nodes > 1 ? draw.maybe(20, {500, 1'500}) : 0;
  }
  options.faults_end_ms = kSplitRunMs;
  return options;
}

}  // namespace kvorum::sim
