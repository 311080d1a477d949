#include "sim/loads/liveness/liveness.h"

#include <algorithm>
#include <array>

#include "node/control/members/member_plan.h"
#include "sim/drills/disk_drill.h"
#include "sim/drills/report_drill.h"
#include "sim/drills/timed_overlap.h"
#include "sim/drills/timed_transfer.h"

namespace kvorum::sim {
namespace {

constexpr const char* kPlainKeyspace = "plain";  // placed only by a timed transfer
constexpr const char* kLooseKeyspace = "loose";  // leaderless
constexpr Duration kHealthTimeout = 60s;
constexpr Duration kRegistrationTime = 2s;  // of all addresses, which can move replicas
constexpr Duration kTimeBeforeOutage = 500ms;
constexpr Duration kSettlingTime = 10s;
constexpr Duration kMeasuringTime = 4s;

void adapt_to_transfer(Options& options) {
  const auto transfer = static_cast<Transfer>(options.transfer);
  if (transfer > Transfer::kSnapshot && transfer < Transfer::kCatchUp) {
    options.forwarding = 1;  // these transfers place a keyspace
  }
}

void draw_slow_links(Options& options) {
  constexpr std::int64_t kTenMbitInKb = 1220;
  Draw draw(chance_of(options.seed, "slow links"));
  const auto bandwidth_kb = draw.maybe(25, {kTenMbitInKb, kTenMbitInKb, 10 * kTenMbitInKb});
  if (bandwidth_kb == 0) {
    return;
  }
  options.bandwidth_kb = bandwidth_kb;
  if (options.transfer == 0 && draw.maybe(65, {1}) != 0) {
    options.transfer = static_cast<std::int64_t>(Transfer::kCatchUp);
    options.transfer_kb = 8 << 10;
    options.memory_budget = draw.maybe(75, {16 << 20});  // most of the log is then only on disk
  } else if (options.transfer == 0) {
    options.transfer = static_cast<std::int64_t>(Transfer::kLongWrite);
  }
}

}  // namespace

void Liveness::create_keyspace(const Caller::Args& command) {
  caller_.run_until(kHealthTimeout, [&] {
    caller_.await({NodeId(1)}, command);
    return cluster_.table().find(ByteView(command.at(2))) != nullptr;
  });
}

void Liveness::await_health() {
  const auto is_healthy = [this] {
    const auto knows_table = [this](NodeId node) {
      return cluster_.running(node) &&
             cluster_.servers().at(node)->table().version == cluster_.table().version;
    };
    return cluster_.table().find(ByteView(kLooseKeyspace)) != nullptr &&
           (cluster_.members().version == 0 || !node::is_changing(cluster_.table())) &&
           std::ranges::all_of(cluster_.nodes_in_service(), knows_table) &&
           std::ranges::all_of(cluster_.partitions(),
                               [this](PartitionId id) { return cluster_.leader(id).has_value(); });
  };
  if (!caller_.run_until(kHealthTimeout, is_healthy)) {
    cluster_.fail(Failure::kLiveness, "not converged",
                  "before the permanent faults, " + cluster_.unrest());
  }
}

// The preparations run without distances, so that only timed operations can fail because of them.
void Liveness::run_late() {
  if (options_.liveness == 0) {
    return;
  }
  nemesis_.pause();
  nemesis_.heal();
  create_keyspace(create_command(kPlainKeyspace));
  create_keyspace({"KV.KEYSPACE", "CREATE", kLooseKeyspace, "leaderless", "partitions=4"});
  caller_.run_for(kRegistrationTime);
  await_health();
  if (cluster_.failure() != Failure::kNone) {
    return;
  }
  if (options_.disk_drill != 0) {
    return run_disk_drill(caller_);
  }
  if (options_.transfer == 0) {
    time_overlap(caller_, kPlainKeyspace);
  }
  time_transfer(caller_, check_, kPlainKeyspace);
  await_health();
  clients_.connect_waiters(kPlainKeyspace);
  cluster_.network().resume();
  caller_.run_for(kTimeBeforeOutage);
  nemesis_.begin_outage();
  clients_.start_requests();
  caller_.run_for(kSettlingTime);
  clients_.measure(kMeasuringTime);
  check_.conclude();
  if (options_.report_drill != 0) {
    run_report_drill(caller_, nemesis_, counts_);
  }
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
  draw_slow_links(options);
  // Other clients check safety meanwhile.
  options.clients = 3;
  options.operations = 100;
  options.think_us = 300'000;
  options.other_percent = 0;
  options.free_keys = 1;
  options.consumers = draw.maybe(25, {2});
  options.subscribers = draw.maybe(25, {2});
  options.report_drill = options.transfer == 0 ? draw.maybe(60, {1}) : 0;
  return options;
}

const LoadType kLiveness = {.require = adapt_to_transfer, .create = create_load<Liveness>};

}  // namespace kvorum::sim
