// Parts of judge_sequential.
#pragma once

#include "check/weak_consistency/causal_order.h"
#include "check/weak_consistency/certain.h"

namespace kvorum::check {

// The order that every sequential explanation must respect, as far as it follows in polynomial time
// (Zennou, Bouajjani, Enea, Erradi: Gradual consistency checking, CAV 2019).
struct ForcedOrder {
  ForcedOrder(const Certain& certain, const Budget& budget)
      : order(certain.frame, certain.given, budget) {}

  // Why there is none, or that the budget is spent; empty if nothing speaks against it so far.
  std::optional<Reasons> saturate(const Certain& certain);

  CausalOrder order;

 private:
  void force(const Frame& frame, Node reader, const Chain& chain, bool first);
};

}  // namespace kvorum::check
