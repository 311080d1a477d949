// Durability: what was acknowledged is there in the end. The writes, with the gets after everything
// had come to rest, are linearizable; gets before may have been as stale as they liked. Counters
// and sets that merge have no order of writes, so they only have to include every one of them.
#include <algorithm>
#include <set>
#include <vector>

#include "check/judge.h"
#include "check/linearizability/linearizable.h"
#include "check/shrink.h"

namespace kvorum::check {
namespace {

Verdict judge_final_values(const History& history, const Budget& budget) {
  LinearRules rules;
  rules.only_final_gets = true;
  std::set<Text> merged_keys;
  for (const auto& op : history.operations) {
    if (op.is_merged_addition()) {
      merged_keys.insert(op.key);
    }
  }
  if (merged_keys.empty()) {
    return judge_by_key(history, rules, budget);
  }
  std::vector<std::uint32_t> merged;
  std::vector<std::uint32_t> others;
  for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
    (merged_keys.contains(history.operations[i].key) ? merged : others).push_back(i);
  }
  auto of_merged = judge_convergence(part_of(history, merged), budget);
  in_whole(merged, of_merged);
  if (of_merged.answer == Answer::kViolation || others.empty()) {
    return of_merged;
  }
  auto of_others = judge_by_key(part_of(history, others), rules, budget);
  in_whole(others, of_others);
  return of_others.answer == Answer::kOk ? of_merged : of_others;
}

}  // namespace

Verdict judge_durability(const History& history, const Budget& budget) {
  const bool any_final =
      std::any_of(history.operations.begin(), history.operations.end(), [](const Operation& op) {
        return op.op == HistoryOp::kGet && op.final && op.ended == Ended::kOk;
      });
  Verdict verdict;
  if (any_final) {
    verdict = judge_final_values(history, budget);
  } else {
    verdict.answer = Answer::kUnknown;
    verdict.reason = "unsupported";
    verdict.detail = "no get is marked as final";
  }
  verdict.model = {ModelKind::kDurability, 0};
  return verdict;
}

}  // namespace kvorum::check
