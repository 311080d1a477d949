// The liveness phase of a run (docs/internals/liveness.md). Some faults become permanent, and the
// healthy core of the cluster must serve every request whose quorum it holds, in time.
#pragma once

#include "sim/engine/load.h"
#include "sim/loads/liveness/progress_check.h"
#include "sim/loads/liveness/progress_clients.h"

namespace kvorum::sim {

class Liveness final : public Load {
 public:
  explicit Liveness(World& world) : Load(world) {}

  // Ends the temporary faults, and runs the simulation. Nemesis::end() ends the permanent ones.
  void run_late() override;
  void report(Outcome&) override { counts_.insert(check_.counts().begin(), check_.counts().end()); }

 private:
  void create_keyspace(const Caller::Args& command);
  void await_health();

  Nemesis& nemesis_ = world_.nemesis();
  ProgressCheck check_{cluster_, nemesis_.outage()};
  ProgressClients clients_{caller_, check_};
};

}  // namespace kvorum::sim
