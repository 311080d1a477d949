#include "check/workload/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include "base/parse.h"
#include "check/judge.h"
#include "check/workload/invariants.h"

namespace kvorum::check {
namespace workload {

std::int64_t number_of(const History& history, Text value) {
  return parse_number<std::int64_t>(history.texts[value]).value_or(0);
}

Verdict violated(std::string sentence, std::vector<std::uint32_t> core) {
  Verdict verdict;
  verdict.answer = Answer::kViolation;
  verdict.sentence = std::move(sentence);
  std::ranges::sort(core);
  core.erase(std::unique(core.begin(), core.end()), core.end());
  verdict.core = std::move(core);
  return verdict;
}

Verdict holds(std::string detail) {
  Verdict verdict;
  verdict.detail = std::move(detail);
  return verdict;
}

Verdict unproven(std::string reason, std::string detail) {
  auto verdict = holds(std::move(detail));
  verdict.answer = Answer::kUnknown;
  verdict.reason = std::move(reason);
  return verdict;
}

namespace {

// Each method returns what is wrong with an operation, or null.
class OperationRules {
 public:
  explicit OperationRules(const History& history) : history_(history) {}

  const char* check(const Operation& op, WorkloadKind workload) {
    switch (workload) {
      case WorkloadKind::kBank:
      case WorkloadKind::kCounter:
        return numbers(op);
      case WorkloadKind::kSet:
        return set(op);
      case WorkloadKind::kLongFork:
        return long_fork(op);
      case WorkloadKind::kMutex:
        return op.op == HistoryOp::kCas ? nullptr : "it has only acquire and release (cas)";
      case WorkloadKind::kGeneral:
        break;
    }
    return nullptr;
  }

 private:
  bool is_number(Text value) const {
    return value == kAbsent || parse_number<std::int64_t>(history_.texts[value]).has_value();
  }

  const char* numbers(const Operation& op) const {
    if (op.op != HistoryOp::kIncr && op.op != HistoryOp::kGet) {
      return "it has only increments and reads";
    }
    if (!is_number(history_.initial_of(op.key))) {
      return "the initial value must be a whole number";
    }
    return !op.observes() || is_number(op.value) ? nullptr : "results must be whole numbers";
  }

  const char* set(const Operation& op) const {
    const auto& text = history_.texts[op.value];
    if (op.op == HistoryOp::kAppend) {
      const bool one = !text.empty() && text.find(',') == text.size() - 1;
      return one ? nullptr : "an add is one element, followed by a comma";
    }
    if (op.op != HistoryOp::kGet) {
      return "it has only adds (append) and reads";
    }
    return text.empty() || text.ends_with(',') ? nullptr : "a comma must follow each element";
  }

  const char* long_fork(const Operation& op) {
    if (op.op != HistoryOp::kPut && op.op != HistoryOp::kGet) {
      return "it has only writes and reads";
    }
    if (!op.may_write() && (!op.observes() || op.value == history_.initial_of(op.key))) {
      return nullptr;
    }
    const bool again = op.may_write() && !written_.insert(op.key).second;
    const bool same = values_.try_emplace(op.key, op.value).first->second == op.value;
    return same && !again ? nullptr : "each key is written once, with one value";
  }

  const History& history_;
  std::unordered_set<Text> written_;
  std::unordered_map<Text, Text> values_;
};

Verdict check_invariant(const History& history, ModelKind model, const Budget& budget) {
  const auto workload = workload_of(model);
  if (const auto mismatch = find_mismatch(history, workload)) {
    return unproven("unsupported", mismatch->why);
  }
  if (std::ranges::none_of(history.operations, &Operation::observes)) {
    return unproven("unsupported", "nothing to check: no operation has a result");
  }
  switch (workload) {
    case WorkloadKind::kBank:
      return check_bank(history);
    case WorkloadKind::kCounter:
      return check_counter(history);
    case WorkloadKind::kSet:
      return check_set(history, model == ModelKind::kSetFull, budget);
    case WorkloadKind::kLongFork:
      return check_long_fork(history, budget);
    case WorkloadKind::kMutex:
    case WorkloadKind::kGeneral:
      break;
  }
  return judge_linearizable(history, budget);
}

}  // namespace
}  // namespace workload

WorkloadKind workload_of(ModelKind model) {
  switch (model) {
    case ModelKind::kBank:
      return WorkloadKind::kBank;
    case ModelKind::kCounter:
      return WorkloadKind::kCounter;
    case ModelKind::kSet:
    case ModelKind::kSetFull:
      return WorkloadKind::kSet;
    case ModelKind::kLongFork:
      return WorkloadKind::kLongFork;
    case ModelKind::kMutex:
      return WorkloadKind::kMutex;
    default:
      return WorkloadKind::kGeneral;
  }
}

const char* to_string(WorkloadKind workload) {
  constexpr std::array kWorkloadNames = {"general", "bank", "counter", "set", "long-fork", "mutex"};
  return kWorkloadNames[static_cast<std::size_t>(workload)];
}

std::optional<Mismatch> find_mismatch(const History& history, WorkloadKind workload) {
  workload::OperationRules rules(history);
  for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
    if (const char* why = rules.check(history.operations[i], workload)) {
      return Mismatch{i, fmt::format("'{}' is not part of the {} workload: {}",
                                     describe_action(history, history.operations[i]),
                                     to_string(workload), why)};
    }
  }
  return std::nullopt;
}

Verdict check_workload(const History& history, ModelKind model, const Budget& budget) {
  auto verdict = workload::check_invariant(history, model, budget);
  verdict.model = {model, 0};
  return verdict;
}

}  // namespace kvorum::check
