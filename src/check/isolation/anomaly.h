// Turns the findings of the dependency check into violations that a person can follow.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "check/isolation/transaction.h"
#include "check/verdict.h"

namespace kvorum::check::isolation {

// A dependency between the transactions of two operations (indices into History::operations).
struct Link {
  DependencyKind kind = DependencyKind::kWriteWrite;
  std::uint32_t from = kNone;
  std::uint32_t to = kNone;
  std::uint32_t evidence = kNone;  // of kWriteWrite: the read that shows the order
  bool assumed = false;            // rests on an order of two writes that no read shows
};
using Cycle = std::vector<Link>;

// An anomaly that needs no cycle, such as a read of an aborted write. In `sentence`, {0} and {1}
// stand for the first and the last of `operations`, and {2} for the first one's transaction.
Verdict direct_violation(const History& history, std::string type, const std::string& sentence,
                         const std::vector<std::uint32_t>& operations);

// A cycle of dependencies that all follow from the history.
Verdict cycle_violation(const History& history, const Cycle& cycle);

// Two transactions read the same version of a key and both wrote the key.
Verdict lost_update(const History& history, const Cycle& cycle);

// Every order of some writes closes a cycle. `complete`: `cycles` has all cases of the proof.
Verdict write_order_violation(const History& history, const std::vector<Cycle>& cycles,
                              bool complete);

}  // namespace kvorum::check::isolation
