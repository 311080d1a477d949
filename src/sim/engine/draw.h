// Picks the values of options at random.
#pragma once

#include <cstdint>
#include <initializer_list>

#include "base/prng.h"
#include "sim/engine/options.h"

namespace kvorum::sim {

class Draw {
 public:
  explicit Draw(std::uint64_t seed) : prng_(seed ^ 0x6f7074696f6e73) {}
  explicit Draw(Prng prng) : prng_(prng) {}

  std::int64_t of(std::initializer_list<std::int64_t> choices) {
    return *(choices.begin() + prng_.below(choices.size()));
  }
  // One of the choices in `percent` of the draws, else 0.
  std::int64_t maybe(std::uint64_t percent, std::initializer_list<std::int64_t> choices) {
    const auto value = of(choices);
    return prng_.chance(percent, 100) ? value : 0;
  }

 private:
  Prng prng_;
};

// Parts of the default draw that the runs of `--set load=NAME` reuse.
void draw_load(Draw& draw, Options& options);
void draw_faults(Draw& draw, Options& options);
void draw_memory(Draw& draw, Options& options);
void draw_offers(Options& options);
void draw_leaseholders(Options& options);

}  // namespace kvorum::sim
