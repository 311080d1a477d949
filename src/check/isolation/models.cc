#include "check/isolation/models.h"

#include <algorithm>
#include <utility>

#include "check/isolation/dependencies.h"
#include "check/linearizability/linearizable.h"
#include "check/linearizability/transactions.h"
#include "check/shrink.h"

namespace kvorum::check {
namespace {

constexpr std::int64_t kDistantPast = -kNever / 2;
constexpr std::int64_t kDistantFuture = kNever / 2;

// The operations on the keys for which `keys` has the value `wanted`.
std::vector<std::uint32_t> operations_on(const History& history, const std::vector<bool>& keys,
                                         bool wanted) {
  std::vector<std::uint32_t> found;
  for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
    if (keys[history.operations[i].key] == wanted) {
      found.push_back(i);
    }
  }
  return found;
}

void mark_keys(const History& history, const std::vector<Transaction>& group,
               std::vector<bool>& keys) {
  for (const auto& transaction : group) {
    for (const auto i : transaction.operations) {
      keys[history.operations[i].key] = true;
    }
  }
}

// Handles every kind of operation, but only small or nearly serial sets of transactions.
Verdict search_linearization(const History& history, const Budget& budget) {
  auto verdict = judge_by_key(history, {}, budget);
  return verdict.answer == Answer::kOk ? judge_transactions(history, budget) : verdict;
}

// Serializability is strict serializability of transactions that are all concurrent.
Verdict search_serialization(const History& history, const Budget& budget) {
  auto verdict = check_strict_serializable(history, budget.part(2));
  if (verdict.answer == Answer::kOk) {
    return verdict;
  }
  auto concurrent = history;
  for (auto& op : concurrent.operations) {
    op.start_ns = 0;
    op.end_ns = op.ended == Ended::kUnknown ? kNever : 1;
  }
  verdict = search_linearization(concurrent, budget);
  if (verdict.answer == Answer::kViolation) {
    verdict.sentence = "no serial order of these operations explains their results";
    verdict.edges.clear();
    verdict.prefix.clear();
    verdict.state.clear();
  }
  return verdict;
}

Verdict with_model(ModelKind kind, Verdict verdict) {
  verdict.model = {kind, 0};
  return verdict;
}

bool is_unsupported(const Verdict& verdict) {
  return verdict.answer == Answer::kUnknown && verdict.reason == "unsupported";
}

Verdict check_below_serializable(const History& history, const IsolationRules& rules,
                                 const Budget& budget) {
  auto verdict = check_dependencies(history, transactions_of(history), rules, budget);
  if (is_unsupported(verdict) && search_serialization(history, budget).answer == Answer::kOk) {
    verdict = {};
    verdict.detail = "follows from serializable";
  }
  return verdict;
}

}  // namespace

Verdict check_strict_serializable(const History& history, const Budget& budget) {
  std::vector<bool> proven(history.texts.size(), false);
  std::uint64_t nodes = 0;
  const auto graph_budget = budget.part(2);
  for (const auto& group : joined_transactions(history)) {
    auto verdict = check_dependencies(history, group, {.real_time = true}, graph_budget);
    if (verdict.answer == Answer::kViolation) {
      return with_model(ModelKind::kStrictSerializable, std::move(verdict));
    }
    if (verdict.answer == Answer::kOk) {
      mark_keys(history, group, proven);
    }
    nodes += verdict.nodes;
  }
  const auto rest = operations_on(history, proven, false);
  Verdict verdict;
  if (rest.size() == history.operations.size()) {
    verdict = search_linearization(history, budget);
  } else if (!rest.empty()) {
    verdict = search_linearization(part_of(history, rest), budget);
    in_whole(rest, verdict);
  }
  verdict.nodes += nodes;
  return with_model(ModelKind::kStrictSerializable, std::move(verdict));
}

Verdict check_serializable(const History& history, const Budget& budget) {
  auto verdict = check_dependencies(history, transactions_of(history), {}, budget);
  if (is_unsupported(verdict)) {
    verdict = search_serialization(history, budget);
  }
  return with_model(ModelKind::kSerializable, std::move(verdict));
}

Verdict check_snapshot_isolation(const History& history, const Budget& budget) {
  return with_model(ModelKind::kSnapshotIsolation,
                    check_below_serializable(history, {.snapshots = true}, budget));
}

Verdict check_repeatable_read(const History& history, const Budget& budget) {
  return with_model(ModelKind::kRepeatableRead, check_serializable(history, budget));
}

Verdict check_read_committed(const History& history, const Budget& budget) {
  return with_model(ModelKind::kReadCommitted,
                    check_below_serializable(history, {.read_committed = true}, budget));
}

Verdict check_session_serializable(const History& history, const Budget& budget) {
  return with_model(ModelKind::kSequential, check_dependencies(history, transactions_of(history),
                                                               {.sessions = true}, budget));
}

// Each of these models follows from linearizability of a history whose gets are relaxed.
bool holds_for_joined_keys(const History& history, const Model& model, const Budget& budget) {
  const bool final_only =
      model.kind == ModelKind::kDurability || model.kind == ModelKind::kConvergence;
  if (!final_only && model.kind != ModelKind::kPrefix && model.kind != ModelKind::kBoundedTime) {
    return false;
  }
  std::vector<bool> joined(history.texts.size(), false);
  for (const auto& group : joined_transactions(history)) {
    mark_keys(history, group, joined);
  }
  auto relaxed = part_of(history, operations_on(history, joined, true));
  std::erase_if(relaxed.operations, [final_only](const Operation& op) {
    return final_only && op.op == HistoryOp::kGet && !op.final;
  });
  for (auto& op : relaxed.operations) {
    if (op.op != HistoryOp::kGet || op.ended != Ended::kOk) {
      continue;
    }
    if (model.kind == ModelKind::kBoundedTime) {
      op.start_ns -= model.bound;
    } else if (model.kind == ModelKind::kPrefix) {
      op.start_ns = kDistantPast;
    } else if (model.kind == ModelKind::kConvergence) {
      // All final gets form one last transaction.
      op.client = 0;
      op.exec = kNever;
      op.start_ns = op.end_ns = kDistantFuture;
    }
  }
  return check_strict_serializable(relaxed, budget).answer == Answer::kOk;
}

}  // namespace kvorum::check
