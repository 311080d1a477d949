// The twin test: state machines with different histories apply the same random commands. Replies,
// script steps and digests must agree, and every state must reload (docs/internals/testing.md).
#pragma once

#include <vector>

#include "twin/workload.h"

namespace kvorum::twin {

// Any difference is a failed CHECK, which prints the seed and the commands of the step.
class Run {
 public:
  // `input` is a fuzzer's, and outlives the run.
  Run(std::uint64_t seed, Events& events, ByteView input = {});
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;

  void step();
  // Reloads every twin, and compares all their data.
  void finish();

  bool has_input() const { return random_.has_input(); }
  const Workload& workload() const { return workload_; }

 private:
  void compare(const Step& step);

  std::uint64_t seed_;
  Random random_;
  kv::Options options_;
  Workload workload_;
  std::vector<Twin> twins_;  // the first one is the reference
};

}  // namespace kvorum::twin
