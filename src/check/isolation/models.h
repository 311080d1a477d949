// The models that treat a transaction as one operation.
#pragma once

#include "check/history.h"
#include "check/verdict.h"

namespace kvorum::check {

// Linearizability of whole transactions. Keys that no transaction joins are checked one by one.
Verdict check_strict_serializable(const History& history, const Budget& budget);
Verdict check_serializable(const History& history, const Budget& budget);
Verdict check_snapshot_isolation(const History& history, const Budget& budget);
// Adya's PL-2.99. It differs from serializability only in predicate reads, which histories lack.
Verdict check_repeatable_read(const History& history, const Budget& budget);
Verdict check_transactional_causal(const History& history, const Budget& budget);
// Adya's PL-2.
Verdict check_read_committed(const History& history, const Budget& budget);
// Sequential consistency of whole transactions: serializability that respects each session.
Verdict check_session_serializable(const History& history, const Budget& budget);

// For `bounded:T`, `prefix`, `durability` and `convergence`, given that the model holds for single
// operations: whether it is also proven for whole transactions. False for every other model.
// `prefix` requires that no client's transactions overlap.
bool holds_for_joined_keys(const History& history, const Model& model, const Budget& budget);

}  // namespace kvorum::check
