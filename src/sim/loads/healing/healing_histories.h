// Scripted failures that test healing. docs/internals/simulating-healing.md has their language.
#pragma once

#include <cstdint>
#include <string>

#include "sim/engine/options.h"

namespace kvorum::sim {

// The values of `heal_history`.
enum class HistoryFamily : std::uint8_t { kNone, kRules, kReturns, kMoveFaults, kRandom };

struct HealingHistory {
  struct Shape {
    std::int64_t nodes = 0;
    std::int64_t zones = 0;
    std::int64_t partitions = 2;
    std::int64_t replicas = 3;
  };

  Shape shape;
  std::string events;
};

// Consecutive seeds go through the histories of the options' family.
HealingHistory healing_history(const Options& options);
// Gives the cluster that history's shape, and turns off the features that would change it.
void adapt_to_history(Options& options);

}  // namespace kvorum::sim
