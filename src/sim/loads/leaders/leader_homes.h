// Changes leaders= while faults last, and checks afterwards that the leaders come home and stay.
#pragma once

#include <cstdint>
#include <string>

#include "base/prng.h"
#include "sim/engine/caller.h"
#include "sim/engine/load.h"

namespace kvorum::sim {

class LeaderHomes final : public Load {
 public:
  explicit LeaderHomes(Caller& caller);

  void start() override;
  void on_faults_end() override { stop(); }
  void report(Outcome& outcome) override;
  // After the other checks, because it can take minutes of simulated time.
  void check_arrival();

 private:
  bool is_enabled() const;
  void schedule_change();
  void change_preference();

  Caller& caller_;
  Cluster& cluster_;
  Prng random_;
  std::uint64_t changes_ = 0;
};

// With `leader_probes`: fails, cuts and delays node 1, and checks where the leaders of `main` go.
void probe_leaders(Caller& caller);

}  // namespace kvorum::sim
