// Until `upgrade_ms`, the nodes' handshakes offer only kOldestVersion. This then upgrades the first
// node, rolls it back, and upgrades all nodes in turn, after which they must reach the newest
// version.
#pragma once

#include <cstdint>
#include <string>

#include "sim/engine/load.h"

namespace kvorum::sim {

class RollingUpgrade final : public Load {
 public:
  explicit RollingUpgrade(World& world) : Load(world) {}

  void start() override;
  bool idle() const override { return !is_pending_; }
  std::string unfinished() const override;
  void on_disaster() override { is_paused_ = true; }  // a recovery expects no restarts
  void on_recovered() override { is_paused_ = false; }

 private:
  enum class Step : std::uint8_t { kTrial, kRollback, kUpgrade };

  void restart(NodeId node, Step step);

  bool is_pending_ = false;
  bool is_paused_ = false;
};

}  // namespace kvorum::sim
