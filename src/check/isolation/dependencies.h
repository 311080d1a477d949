// Decides isolation levels by cycles in the graph of dependencies between transactions (Adya, Weak
// consistency, MIT 1999).
#pragma once

#include <vector>

#include "check/isolation/transaction.h"
#include "check/verdict.h"

namespace kvorum::check {

// Without any of these: serializability.
struct IsolationRules {
  bool snapshots = false;  // a transaction reads at its begin, and writes at a later commit
  bool real_time = false;
  bool sessions = false;
  bool read_committed = false;  // each get may see another committed version
};

// Returns `unknown` with the reason "unsupported" if there is no violation, but some reads do not
// identify the writes that they saw. `transactions` must include all that touch their keys.
Verdict check_dependencies(const History& history, const std::vector<Transaction>& transactions,
                           const IsolationRules& rules, const Budget& budget);

}  // namespace kvorum::check
