// Numbers that nothing else has: names of clusters and of disks, seeds.
#pragma once

#include <cstdint>
#include <random>

namespace kvorum::app {

inline std::uint64_t draw() {  // never 0
  std::random_device random;
  std::uint64_t value = 0;
  while (value == 0) {
    value = std::uint64_t{random()} << 32 | random();
  }
  return value;
}

}  // namespace kvorum::app
