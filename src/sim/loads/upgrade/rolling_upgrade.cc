#include "sim/loads/upgrade/rolling_upgrade.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "model/command.h"

namespace kvorum::sim {
namespace {

constexpr Duration kUpgradePause = 200ms;

}  // namespace

// The cluster versions of the releases in docs/operating/upgrading.md, from 0.6.0 on.
void draw_release(Options& options) {
  options.upgrade_from = Draw(chance_of(options.seed, "release")).of({12, 12, 17});
}

Options draw_upgrade_run(std::uint64_t seed) {
  Draw draw(chance_of(seed, "upgrade run"));
  constexpr std::array kRuns = {draw_merge_run,     draw_placed_run, draw_forwarded_run,
                                draw_forwarded_run, draw_audit_run,  draw_slots_run};
  auto options = kRuns.at(seed % kRuns.size())(seed);
  options.upgrade_ms = draw.of({2'500, 4'500});
  draw_release(options);
  draw_offers(options);
  return options;
}

void RollingUpgrade::start() {
  if (const auto ms = options_.upgrade_ms; ms > 0) {
    is_pending_ = true;
    cluster_.at(std::max(cluster_.now(), Instant(1ms * ms)), [this] {
      const auto& first = *cluster_.servers().at(NodeId(1));
      if (first.running() && first.hello().version == options_.upgrade_from) {
        ++counts_[fmt::format("upgrades from version {}", options_.upgrade_from)];
      }
      restart(NodeId(1));
    });
  }
}

void RollingUpgrade::restart(NodeId node) {
  if (is_paused_) {
    return cluster_.events().after(kUpgradePause, [this, node] { restart(node); });
  }
  if (cluster_.running(node) && !cluster_.servers().at(node)->stopping()) {
    cluster_.kill(node);
    cluster_.start(node);
  }
  is_pending_ = cluster_.servers().contains(node.next());
  if (is_pending_) {
    cluster_.events().after(kUpgradePause, [this, node] { restart(node.next()); });
  }
}

std::string RollingUpgrade::unfinished() const {
  if (options_.upgrade_ms == 0) {
    return {};
  }
  for (const auto& [id, server] : cluster_.servers()) {
    if (server->running() && server->hello().version < kNewestVersion) {
      return fmt::format("node {} has not reached the newest cluster version", id.value());
    }
  }
  return {};
}

const LoadType kRollingUpgrade = {.draw = draw_release, .create = create_load<RollingUpgrade>};

}  // namespace kvorum::sim
