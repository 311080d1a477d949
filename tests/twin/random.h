// The source of a run's decisions: a fuzzer's input while it lasts, then a seeded generator.
#pragma once

#include <cstdint>
#include <initializer_list>

#include "base/bytes.h"
#include "base/prng.h"

namespace kvorum::twin {

class Random {
 public:
  explicit Random(std::uint64_t seed, ByteView input = {}) : prng_(seed), input_(input) {}

  std::uint64_t below(std::uint64_t limit) {
    // The input shifts the generator's choice, so that repeated bytes do not make rare events
    // common.
    auto value = prng_.below(limit);
    if (!input_.empty()) {
      value = (value + static_cast<unsigned char>(input_.front())) % limit;
      input_.remove_prefix(1);
    }
    return value;
  }
  bool one_in(std::uint64_t count) { return below(count) == 0; }
  std::uint64_t seed() { return prng_.next(); }
  ByteView pick(std::initializer_list<ByteView> choices) {
    return choices.begin()[below(choices.size())];
  }
  bool has_input() const { return !input_.empty(); }

 private:
  Prng prng_;
  ByteView input_;
};

}  // namespace kvorum::twin
