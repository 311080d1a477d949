#include "sim/loads/upgrade/rolling_upgrade.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "model/command.h"

namespace kvorum::sim {
namespace {

constexpr Duration kUpgradePause = 200ms;

}  // namespace

Options draw_upgrade_run(std::uint64_t seed) {
  Draw draw(chance_of(seed, "upgrade run"));
  constexpr std::array kRuns = {draw_merge_run,     draw_placed_run, draw_forwarded_run,
                                draw_forwarded_run, draw_audit_run,  draw_slots_run};
  auto options = kRuns.at(seed % kRuns.size())(seed);
  options.upgrade_ms = draw.of({2'500, 4'500});
  draw_offers(options);
  return options;
}

void RollingUpgrade::start() {
  if (const auto ms = options_.upgrade_ms; ms > 0) {
    is_pending_ = true;
    cluster_.at(std::max(cluster_.now(), Instant(1ms * ms)), [this] {
      const auto& first = *cluster_.servers().at(NodeId(1));
      if (first.running() && first.hello().version == kOldestVersion) {
        ++counts_["upgrades from the last release"];
      }
      restart(NodeId(1), Step::kTrial);
    });
  }
}

void RollingUpgrade::restart(NodeId node, Step step) {
  const auto later = [this](NodeId next, Step next_step) {
    cluster_.events().after(kUpgradePause, [=, this] { restart(next, next_step); });
  };
  if (is_paused_) {
    return later(node, step);
  }
  auto& server = *cluster_.servers().at(node);
  server.run_last_release(step == Step::kRollback);
  if (cluster_.running(node) && !server.stopping()) {
    counts_["rollbacks"] += step == Step::kRollback ? 1 : 0;
    cluster_.kill(node);
    cluster_.start(node);
  }
  if (step != Step::kUpgrade) {
    return later(node, step == Step::kTrial ? Step::kRollback : Step::kUpgrade);
  }
  is_pending_ = cluster_.servers().contains(node.next());
  if (is_pending_) {
    later(node.next(), step);
  }
}

std::string RollingUpgrade::unfinished() const {
  if (options_.upgrade_ms == 0) {
    return {};
  }
  const auto newest = options_.preview != 0 ? kPreviewVersion : kNewestVersion;
  for (const auto& [id, server] : cluster_.servers()) {
    if (server->running() && server->hello().version < newest) {
      return fmt::format("node {} has not reached the newest cluster version", id.value());
    }
  }
  return {};
}

const LoadType kRollingUpgrade = {.create = create_load<RollingUpgrade>};

}  // namespace kvorum::sim
