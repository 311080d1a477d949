// The liveness phase of a run (docs/internals/liveness.md). Some faults become permanent, and the
// healthy core of the cluster must serve every request whose quorum it holds, in time.
#pragma once

#include "sim/engine/caller.h"
#include "sim/engine/nemesis.h"
#include "sim/loads/liveness/progress_check.h"
#include "sim/loads/liveness/progress_clients.h"

namespace kvorum::sim {

class Liveness {
 public:
  Liveness(Caller& caller, Nemesis& nemesis)
      : caller_(caller),
        cluster_(caller.cluster()),
        nemesis_(nemesis),
        check_(cluster_, nemesis.outage()),
        clients_(caller, check_) {}

  // Ends the temporary faults, and runs the simulation. Nemesis::end() ends the permanent ones.
  void run();
  const std::map<std::string, std::uint64_t>& counts() const { return check_.counts(); }

 private:
  void create_keyspace(const Caller::Args& command);
  void await_health();

  Caller& caller_;
  Cluster& cluster_;
  Nemesis& nemesis_;
  ProgressCheck check_;
  ProgressClients clients_;
};

}  // namespace kvorum::sim
