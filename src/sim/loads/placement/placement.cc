// Runs with placed keyspaces. The clients are those of the other loads.
#include <algorithm>

#include "sim/drills/cut_off_checks.h"
#include "sim/drills/forwarding_check.h"
#include "sim/engine/load.h"
#include "sim/loads/healing/healing.h"

namespace kvorum::sim {
namespace {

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
  draw_placement(options);
  Draw draw(chance_of(options.seed, "forwarding"));
  options.scope_clients = draw.maybe(5, {3});
  if (founders_of(options) > kMinPlacedReplicas && options.unmount_ms == 0 &&
      draw.maybe(30, {1}) != 0) {
    options.placed = draw.of({1, 2, 2});
    draw_forwarded_clients(draw, options);
  }
}

class PlacementLoad final : public Load {
 public:
  using Load::Load;

  void drill() override {
    if (options_.forwarding != 0) {
      check_forwarding(caller_);
      check_lower_bound(caller_);
      check_missed_invalidation(caller_);
    }
    if (hosts_lanes(options_)) {
      check_client_memory(caller_);
    }
    check_work_memory(caller_);
  }
  void report(Outcome&) override {
    if (caller_.calls_at_owner() > 0) {
      counts_["calls at the owner"] = caller_.calls_at_owner();
    }
  }
};

}  // namespace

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
  draw_offers(options);
  draw_leaseholders(options);
  return options;
}

const LoadType kPlacementLoad = {.draw = draw_forwarding, .create = create_load<PlacementLoad>};

}  // namespace kvorum::sim
