// Jepsen's workloads that have an invariant of their own. They are expressed in the ordinary
// operations (docs/reference/workloads.md):
//
//   bank       a transfer is a transaction of incrs, and a read is a transaction of gets
//   counter    incr and get
//   set        to add is to append an element and a comma; a get returns all elements
//   long-fork  one put per key, and transactions of gets
//   mutex      to acquire and to release are cas operations
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "check/history.h"
#include "check/verdict.h"

namespace kvorum::check {

enum class WorkloadKind : std::uint8_t { kGeneral, kBank, kCounter, kSet, kLongFork, kMutex };

WorkloadKind workload_of(ModelKind model);
const char* to_string(WorkloadKind workload);

struct Mismatch {
  std::uint32_t operation = 0;
  std::string why;
};
// The first operation that does not belong to the workload.
std::optional<Mismatch> find_mismatch(const History& history, WorkloadKind workload);

// Checks a model whose workload is not kGeneral. With a mismatch, the result is unknown.
Verdict check_workload(const History& history, ModelKind model, const Budget& budget);

}  // namespace kvorum::check
