// Combines backups, eviction, the script catalog, disk replacement and policies in one run, and
// gives them time to happen. With `lose_majority_ms`, a majority is destroyed meanwhile.
#include <algorithm>

#include "sim/drills/disaster.h"
#include "sim/engine/load.h"
#include "sim/invariants/probe.h"

namespace kvorum::sim {
namespace {

constexpr Duration kFeatureTime = 8s;  // also if the other clients finish sooner

// Most seeds have none, and the others several, so that they meet.
void draw_features(Options& options) {
  Draw draw(chance_of(options.seed, "features"));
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

void exclude_for_features(Options& options) {
  if (options.lose_majority_ms > 0 || options.replace_ms > 0) {
    options.unmount_ms = 0;
  }
}

class Features final : public Load {
 public:
  using Load::Load;

  void run_early() override;
  void check() override { disaster_.check_repairs(); }
  void check_last() override {
    if (has_features(options_)) {
      probe_cluster(caller_, world_.node_for_last_checks(), "finally");
    }
  }
  void report(Outcome&) override {
    counts_ = disaster_.counts();
    std::erase_if(counts_, [](const auto& count) { return count.second == 0; });
  }

 private:
  Disaster disaster_{world_};
};

void Features::run_early() {
  if (!has_features(options_)) {
    return;
  }
  auto end = std::min(cluster_.now() + kFeatureTime, world_.faults_end());
  // A repair is quick, so the disaster comes early if a replica has been found corrupt.
  const auto is_due = [this] {
    return (cluster_.now() >= Instant(1ms * options_.lose_majority_ms) ||
            cluster_.watch().first_alarm()) &&
           std::ranges::all_of(world_.loads(), &Load::allows_disaster) &&
           disaster_.choose_survivor();
  };
  if (options_.lose_majority_ms > 0 &&
      caller_.run_until(world_.faults_end() - cluster_.now(), is_due)) {
    const auto began = cluster_.now();
    world_.call_loads(&Load::on_disaster);
    disaster_.strike();
    world_.call_loads(&Load::on_majority_lost);
    disaster_.recover();
    world_.call_loads(&Load::on_recovered);
    world_.postpone_faults_end(cluster_.now() - began);
    end += cluster_.now() - began;
  }
  caller_.run_for(std::max(end - cluster_.now(), Duration()));
}

}  // namespace

const LoadType kFeatures = {
    .draw_first = draw_features, .exclude = exclude_for_features, .create = create_load<Features>};

}  // namespace kvorum::sim
