// Changes leaders= while faults last, and checks afterwards that the leaders come home and stay.
#pragma once

#include <cstdint>

#include "sim/engine/load.h"

namespace kvorum::sim {

class LeaderHomes final : public Load {
 public:
  explicit LeaderHomes(World& world) : Load(world, "leader homes") {}

  void start() override;
  void on_faults_end() override { stop(); }
  void report(Outcome& outcome) override;
  // With `leader_probes`, it also fails, cuts and delays node 1, and checks where leaders go.
  void drill() override;

 private:
  bool is_enabled() const;
  void change_preference();

  std::uint64_t changes_ = 0;
};

}  // namespace kvorum::sim
