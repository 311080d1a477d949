// Until `upgrade_ms`, the nodes' handshakes offer only the cluster version `upgrade_from`. This
// then restarts the nodes in turn, after which all of them must reach the newest version.
#pragma once

#include <string>

#include "sim/engine/load.h"

namespace kvorum::sim {

void draw_release(Options& options);  // sets `upgrade_from`

class RollingUpgrade final : public Load {
 public:
  explicit RollingUpgrade(World& world) : Load(world) {}

  void start() override;
  bool idle() const override { return !is_pending_; }
  std::string unfinished() const override;
  void on_disaster() override { is_paused_ = true; }  // a recovery expects no restarts
  void on_recovered() override { is_paused_ = false; }

 private:
  void restart(NodeId node);

  bool is_pending_ = false;
  bool is_paused_ = false;
};

}  // namespace kvorum::sim
