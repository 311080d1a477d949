// For tests and benchmarks: histories of a simulated multi-version store.
#pragma once

#include <cstdint>
#include <vector>

#include "model/history.h"

namespace kvorum::check::isolation {

struct Workload {
  std::uint32_t transactions = 0;
  std::uint32_t clients = 1;
  std::uint32_t keys = 1;             // in use at any time
  std::uint32_t writes_per_key = 32;  // then the key is replaced by a new one
  bool registers = false;             // puts instead of appends
  // Transactions read a snapshot from their start, and abort if they conflict. Otherwise they are
  // strictly serializable.
  bool snapshots = false;
  std::uint32_t unknown_percent = 0;
  // The chance of a stale snapshot, and of a missed conflict. Less often, a read ignores the
  // snapshot.
  std::uint32_t fault_percent = 0;
};

// The operations of a transaction are adjacent, and `exec` is the transaction's index.
std::vector<HistoryRecord> simulate(const Workload& workload, std::uint64_t seed);

}  // namespace kvorum::check::isolation
