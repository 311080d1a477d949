// How long clients waited, and which share of them was served over time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/time.h"
#include "lab/runner/run_record.h"

namespace kvorum::lab {

// From a client's request until its next answer. A client whose request fails keeps waiting until
// a later one is answered, or until its last request ends.
struct ClientWait {
  std::uint32_t client = 0;
  std::int64_t from_ns = 0;
  std::int64_t to_ns = 0;
  bool has_failures = false;
  bool is_answered = false;
};
std::vector<ClientWait> client_waits(const RunRecord& record);

// A wait that the scenario's link delays do not explain.
Duration stall_threshold(const Scenario& scenario);

// Shares of all clients in one interval. The remaining clients have finished.
struct AvailabilitySlice {
  double served = 0;   // or between two requests
  double stalled = 0;  // in a wait above the threshold that ends in an answer
  double failing = 0;  // in a wait with failures
};
// Divides the run into `count` intervals of equal length.
std::vector<AvailabilitySlice> availability(const RunRecord& record, std::size_t count);

}  // namespace kvorum::lab
