#include "sim/loads/upgrade/rolling_upgrade.h"

#include <fmt/format.h>

#include <algorithm>

#include "model/command.h"

namespace kvorum::sim {
namespace {

constexpr Duration kUpgradePause = 200ms;

}  // namespace

void RollingUpgrade::start() {
  if (const auto ms = options_.upgrade_ms; ms > 0) {
    is_pending_ = true;
    cluster_.at(std::max(cluster_.now(), Instant(1ms * ms)), [this] { restart(NodeId(1)); });
  }
}

void RollingUpgrade::restart(NodeId node) {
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

const LoadType kRollingUpgrade = {.create = create_load<RollingUpgrade>};

}  // namespace kvorum::sim
