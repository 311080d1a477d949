// Whether a replica that may have lost records has got them back, and so for which reads its
// answers count (core.h).
#pragma once

#include <cstdint>

#include "dynamo/core.h"

namespace kvorum::dynamo {

struct Partition;

// Invariants:
//  - If sure_of() is kAnyRead, is_done() is true.
//  - Neither goes back until the partition's records are dropped.
class Refill {
 public:
  explicit Refill(Partition& partition) : partition_(&partition) {}

  // Whether the replica answers reads like any other.
  bool is_done() const { return is_done_; }
  // The largest R for which its answers count where R + W > N is promised.
  std::uint8_t sure_of() const { return sure_of_; }

  void set_done() { is_done_ = true; }
  // The replica lacks nothing that it ever had.
  void set_complete();
  // After a finished round, or a change of the replicas.
  void update();

 private:
  bool has_synced_with_reachable() const;
  bool can_be_sure_of(int r) const;

  Partition* partition_;
  bool is_done_ = false;
  std::uint8_t sure_of_ = 0;
};

}  // namespace kvorum::dynamo
