// Empties the disks of all members, one after another, as an orchestrator would: before each, it
// waits only until the last node reports that it is ready. The cluster must survive that.
#pragma once

#include <cstdint>
#include <vector>

#include "sim/engine/caller.h"
#include "sim/engine/load.h"
#include "sim/engine/nemesis.h"
#include "sim/loads/membership/operator.h"

namespace kvorum::sim {

class DiskReplacement final : public Load {
 public:
  DiskReplacement(Caller& caller, Nemesis& nemesis, const Operator& members);

  void start() override { wait(); }
  void stop() override { pause(); }
  // Abandons the current round, and begins none until resume().
  void pause();
  void resume() { paused_ = false; }

  std::uint64_t replaced() const { return replaced_; }

 private:
  void wait();
  void replace_next();
  void poll(NodeId node);

  Caller& caller_;
  Nemesis& nemesis_;
  const Operator& operator_;
  Prng random_;
  std::vector<NodeId> remaining_;
  NodeId awaited_;  // none between rounds
  std::uint64_t replaced_ = 0;
  bool paused_ = false;
};

}  // namespace kvorum::sim
