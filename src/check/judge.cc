#include "check/judge.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <iterator>
#include <unordered_map>
#include <utility>

#include "check/isolation/models.h"
#include "check/isolation/transaction.h"
#include "check/quorum/quorum.h"
#include "check/workload/workload.h"

namespace kvorum::check {
namespace {

constexpr std::int64_t kMs = 1'000'000;

// Strongest first, as far as they can be compared:
//
//   linearizable > bounded > nothing else    linearizable > sequential > ccv, cm > cc
//   linearizable > prefix, durability        ccv > the four session guarantees
//
// Where two cannot be compared, the one that says more about what programs may rely on comes first:
// ccv before cm, and what holds across keys before what holds for each key alone. Convergence and
// durability speak of the end alone.
const std::array<Model, 17> kRanking = {{
    {ModelKind::kLinearizable, 0},
    {ModelKind::kSequential, 0},
    {ModelKind::kCcv, 0},
    {ModelKind::kCm, 0},
    {ModelKind::kCc, 0},
    {ModelKind::kBoundedTime, 100 * kMs},
    {ModelKind::kBoundedTime, 1'000 * kMs},
    {ModelKind::kBoundedTime, 10'000 * kMs},
    {ModelKind::kBoundedVersions, 1},
    {ModelKind::kBoundedVersions, 10},
    {ModelKind::kPrefix, 0},
    {ModelKind::kWritesFollowReads, 0},
    {ModelKind::kMonotonicWrites, 0},
    {ModelKind::kMonotonicReads, 0},
    {ModelKind::kReadYourWrites, 0},
    {ModelKind::kDurability, 0},
    {ModelKind::kConvergence, 0},
}};

// Whether the model can say anything about such a history: a bound that is wider than the history,
// or than any key's writes, forbids nothing, and without final gets the last two have none to
// judge.
bool worthwhile(const History& history, const Model& model) {
  const auto& operations = history.operations;
  switch (model.kind) {
    case ModelKind::kBoundedTime: {
      const auto [first, last] = std::minmax_element(
          operations.begin(), operations.end(),
          [](const Operation& a, const Operation& b) { return a.start_ns < b.start_ns; });
      return first != operations.end() && last->start_ns - model.bound > first->start_ns;
    }
    case ModelKind::kBoundedVersions: {
      std::unordered_map<Text, std::int64_t> writes;
      return std::any_of(operations.begin(), operations.end(), [&](const Operation& op) {
        return op.may_write() && ++writes[op.key] > model.bound;
      });
    }
    case ModelKind::kDurability:
    case ModelKind::kConvergence:
      return std::any_of(operations.begin(), operations.end(),
                         [](const Operation& op) { return op.final; });
    default:
      return true;
  }
}

bool is_guarantee(ModelKind kind) {
  return kind == ModelKind::kReadYourWrites || kind == ModelKind::kMonotonicReads ||
         kind == ModelKind::kMonotonicWrites || kind == ModelKind::kWritesFollowReads;
}

bool is_isolation_level(ModelKind kind) {
  return kind == ModelKind::kStrictSerializable || kind == ModelKind::kSerializable ||
         kind == ModelKind::kSnapshotIsolation || kind == ModelKind::kRepeatableRead ||
         kind == ModelKind::kReadCommitted;
}

// Whether the model is judged for each key alone.
bool is_key_by_key(ModelKind kind) {
  return kind == ModelKind::kLinearizable || kind == ModelKind::kBoundedTime ||
         kind == ModelKind::kBoundedVersions || kind == ModelKind::kPrefix ||
         kind == ModelKind::kDurability || kind == ModelKind::kConvergence;
}

// Whether every client began an operation only when its last one had ended, in real time. Without
// that, the order of a session says more than real time does.
bool one_at_a_time(const History& history) {
  std::vector<const Operation*> order;
  for (const auto& op : history.operations) {
    if (op.may_write() || op.observes()) {
      order.push_back(&op);
    }
  }
  std::sort(order.begin(), order.end(),
            [](const Operation* a, const Operation* b) { return a->start_ns < b->start_ns; });
  std::vector<const Operation*> last(history.clients.size(), nullptr);
  for (const auto* op : order) {
    auto& before = last[op->client];
    if (before != nullptr && before->end_ns >= op->start_ns && !op->is_with(*before)) {
      return false;
    }
    // Nothing is ordered after an operation of unknown outcome, by its session or by real time.
    before = op->ended == Ended::kUnknown ? before : op;
  }
  return true;
}

// Whether, by the definitions, `weak` holds wherever `strong` does.
bool implies(const Model& strong, const Model& weak, bool orderly) {
  const auto kind = weak.kind;
  switch (strong.kind) {
    case ModelKind::kLinearizable:
      // Real time orders no less than the sessions do, if they are orderly. One order for all keys
      // exists because linearizability is local (Herlihy & Wing, theorem 1). Not convergence: a
      // write of unknown outcome may take effect between two final gets.
      return kind == ModelKind::kBoundedTime || kind == ModelKind::kBoundedVersions ||
             kind == ModelKind::kDurability ||
             (orderly && (kind == ModelKind::kSequential || kind == ModelKind::kPrefix));
    case ModelKind::kSequential:
      // Take the one order as causal order, as arbitration, and its beginnings as what is seen. Not
      // prefix, which forbids to read a write that began only later.
      return kind == ModelKind::kCcv || kind == ModelKind::kCm || kind == ModelKind::kCc ||
             is_guarantee(kind);
    case ModelKind::kCcv:
      return kind == ModelKind::kCc || kind == ModelKind::kTransactionalCausal ||
             is_guarantee(kind);
    case ModelKind::kCm:
      return kind == ModelKind::kCc;
    case ModelKind::kBoundedTime:
    case ModelKind::kBoundedVersions:
      return kind == strong.kind && weak.bound >= strong.bound;
    default:
      return false;
  }
}

// The same over models between the two.
bool follows(const Model& weak, const Model& strong, bool orderly) {
  return implies(strong, weak, orderly) ||
         std::any_of(kRanking.begin(), kRanking.end(), [&](const Model& between) {
           return between != strong && implies(strong, between, orderly) &&
                  follows(weak, between, orderly);
         });
}

Verdict implied(const Model& model, const Model& by) {
  Verdict verdict;
  verdict.model = model;
  verdict.detail = "follows from " + to_string(by);
  return verdict;
}

// What breaks a weaker model breaks this one.
Verdict broken(const Model& model, Verdict weaker) {
  weaker.sentence = fmt::format("not even {}: {}", to_string(weaker.model), weaker.sentence);
  weaker.model = model;
  return weaker;
}

Verdict nothing_to_judge(const Model& model) {
  Verdict verdict;
  verdict.model = model;
  verdict.answer = Answer::kUnknown;
  verdict.reason = "unsupported";
  verdict.detail = "nothing to check: no result shows the value of a key";
  return verdict;
}

bool has_queue_ops(const History& history) {
  return std::any_of(history.operations.begin(), history.operations.end(),
                     [](const Operation& operation) { return is_queue_op(operation.op); });
}

// The models that are checked for whole transactions directly, strongest first.
constexpr std::array<Model, 4> kTransactional = {{
    {ModelKind::kLinearizable, 0},
    {ModelKind::kSequential, 0},
    {ModelKind::kSerializable, 0},
    {ModelKind::kSnapshotIsolation, 0},
}};

// Checks a history with transactions. Most checks look at single operations, which can refute a
// model for whole transactions but cannot prove it.
class WholeTransactions {
 public:
  explicit WholeTransactions(const History& history)
      : history_(history), orderly_(one_at_a_time(history)) {}

  Verdict check(const Model& model, const Budget& budget) {
    const auto begin = std::chrono::steady_clock::now();
    auto verdict = decide(model, budget);
    verdict.seconds =
        std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
    return verdict;
  }

 private:
  Verdict decide(const Model& model, const Budget& budget) {
    constexpr auto kLinearizable = kTransactional[0];
    constexpr auto kSequential = kTransactional[1];
    if (model == kLinearizable) {
      return linearizable(budget);
    }
    if (model.kind == ModelKind::kLevels) {
      return judge_levels(history_, budget,
                          [](const auto& part, const auto& one, const auto& rest) {
                            return has_transactions(part) ? WholeTransactions(part).check(one, rest)
                                                          : settle(part, one, rest);
                          });
    }
    if (model.kind == ModelKind::kProgramOrder || model.kind == ModelKind::kQueue ||
        is_isolation_level(model.kind)) {
      return judge(history_, model, budget);
    }
    const Model itself = model.kind == ModelKind::kCausal ? Model{ModelKind::kCcv, 0} : model;
    if (follows(itself, kLinearizable, orderly_) &&
        linearizable(budget.part(3)).answer == Answer::kOk) {
      return implied(model, kLinearizable);
    }
    if (model == kSequential && sequential(budget.part(2)).answer != Answer::kUnknown) {
      return *sequential_;
    }
    if (follows(itself, kSequential, orderly_) &&
        sequential(budget.part(2)).answer == Answer::kOk) {
      return implied(model, kSequential);
    }
    // For whole transactions, ccv is transactional causal consistency.
    constexpr Model kCcv{ModelKind::kCcv, 0};
    if (itself == kCcv || follows(itself, kCcv, orderly_)) {
      auto causal = check_transactional_causal(history_, budget.part(2));
      if (model == causal.model) {
        return causal;
      }
      if (causal.answer == Answer::kOk) {
        return implied(model, causal.model);
      }
      if (causal.answer == Answer::kViolation && itself == kCcv) {
        causal.model = model;
        return causal;
      }
    }
    auto verdict = settle(history_, model, budget);
    const bool provable = orderly_ || model.kind != ModelKind::kPrefix;
    if (verdict.answer == Answer::kOk &&
        !(provable && holds_for_joined_keys(history_, model, budget))) {
      verdict.answer = Answer::kUnknown;
      verdict.reason = "unsupported";
      verdict.detail =
          "holds for each operation separately, but is not proven for whole transactions";
    }
    return verdict;
  }

  const Verdict& linearizable(const Budget& budget) {
    if (!linearizable_) {
      linearizable_ = judge_linearizable(history_, budget);
    }
    return *linearizable_;
  }

  const Verdict& sequential(const Budget& budget) {
    if (!sequential_) {
      sequential_ = check_session_serializable(history_, budget);
    }
    return *sequential_;
  }

  const History& history_;
  bool orderly_;
  std::optional<Verdict> linearizable_;
  std::optional<Verdict> sequential_;
};

std::vector<Verdict> rank_transactions(const History& history, const Budget& budget) {
  std::vector<Model> models(kTransactional.begin(), kTransactional.end());
  std::ranges::copy_if(kRanking, std::back_inserter(models), [&history](const Model& model) {
    return std::ranges::count(kTransactional, model) == 0 && worthwhile(history, model);
  });
  WholeTransactions whole(history);
  std::vector<Verdict> verdicts;
  for (std::size_t i = 0; i < models.size(); ++i) {
    const auto share = i < kTransactional.size() ? kTransactional.size() : models.size() - i;
    verdicts.push_back(whole.check(models[i], budget.part(static_cast<int>(share))));
  }
  return verdicts;
}

std::optional<Model> first_that_holds(const std::vector<Verdict>& verdicts) {
  const auto found = std::ranges::find(verdicts, Answer::kOk, &Verdict::answer);
  return found == verdicts.end() ? std::nullopt : std::optional(found->model);
}

// What is known of one history, model by model: an answer settles what follows from it.
class Verdicts {
 public:
  explicit Verdicts(const History& history) : history_(history), orderly_(one_at_a_time(history)) {}

  void ask(const Model& model, const Budget& budget) {
    const auto begin = std::chrono::steady_clock::now();
    auto verdict = from_others(model);
    if (const char* reason = verdict ? nullptr : budget.spent(0)) {
      // Each model makes a pass over the history before it looks at its budget.
      verdict.emplace();
      verdict->model = model;
      verdict->answer = Answer::kUnknown;
      verdict->reason = reason;
      verdict->detail = "the budget was spent on other models";
    } else if (!verdict) {
      verdict = judge(history_, model, budget);
    }
    auto& place = found_[place_of(model)];
    verdict->seconds =
        (place ? place->seconds : 0) +
        std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
    place = std::move(verdict);
  }

  bool ran_out(const Model& model) const {
    const auto& verdict = found_[place_of(model)];
    return verdict->answer == Answer::kUnknown && verdict->reason == "time";
  }

  // Strongest first.
  std::vector<Verdict> take() {
    std::vector<Verdict> all;
    for (std::size_t i = 0; i < found_.size(); ++i) {
      if (!found_[i]) {
        continue;
      }
      if (auto settled = from_others(kRanking[i]);
          settled && found_[i]->answer == Answer::kUnknown) {
        settled->seconds = found_[i]->seconds;
        found_[i] = std::move(settled);
      }
      all.push_back(*found_[i]);
    }
    return all;
  }

 private:
  static std::size_t place_of(const Model& model) {
    return static_cast<std::size_t>(std::find(kRanking.begin(), kRanking.end(), model) -
                                    kRanking.begin());
  }

  std::optional<Verdict> from_others(const Model& model) const {
    for (const auto& other : found_) {
      if (other && other->answer == Answer::kOk && follows(model, other->model, orderly_)) {
        return implied(model, other->model);
      }
      if (other && other->answer == Answer::kViolation && follows(other->model, model, orderly_)) {
        return broken(model, *other);
      }
    }
    return std::nullopt;
  }

  const History& history_;
  bool orderly_;
  std::array<std::optional<Verdict>, kRanking.size()> found_;
};

}  // namespace

Verdict judge(const History& history, const Model& model, const Budget& budget) {
  switch (model.kind) {
    case ModelKind::kLinearizable:
      return judge_linearizable(history, budget);
    case ModelKind::kSequential:
      return judge_sequential(history, budget);
    case ModelKind::kCausal: {
      auto verdict = judge_causal(history, ModelKind::kCcv, budget);
      verdict.model = model;
      verdict.detail = "checked as ccv, causal convergence" +
                       (verdict.detail.empty() ? "" : "; " + verdict.detail);
      if (!verdict.sentence.empty()) {
        verdict.sentence = "not causally convergent (ccv): " + verdict.sentence;
      }
      return verdict;
    }
    case ModelKind::kCc:
    case ModelKind::kCcv:
    case ModelKind::kCm:
      return judge_causal(history, model.kind, budget);
    case ModelKind::kReadYourWrites:
    case ModelKind::kMonotonicReads:
    case ModelKind::kMonotonicWrites:
    case ModelKind::kWritesFollowReads:
      return judge_session(history, model.kind, budget);
    case ModelKind::kPrefix:
      return judge_prefix(history, budget);
    case ModelKind::kBoundedTime:
      return judge_bounded_time(history, model.bound, budget);
    case ModelKind::kBoundedVersions:
      return judge_bounded_versions(history, model.bound, budget);
    case ModelKind::kConvergence:
      return judge_convergence(history, budget);
    case ModelKind::kDurability:
      return judge_durability(history, budget);
    case ModelKind::kProgramOrder:
      return judge_program_order(history);
    case ModelKind::kQueue:
      return judge_queue(history);
    case ModelKind::kLevels:
      return judge_levels(history, budget);
    case ModelKind::kStrictSerializable:
      return check_strict_serializable(history, budget);
    case ModelKind::kSerializable:
      return check_serializable(history, budget);
    case ModelKind::kSnapshotIsolation:
      return check_snapshot_isolation(history, budget);
    case ModelKind::kRepeatableRead:
      return check_repeatable_read(history, budget);
    case ModelKind::kTransactionalCausal:
      return check_transactional_causal(history, budget);
    case ModelKind::kReadCommitted:
      return check_read_committed(history, budget);
    case ModelKind::kQuorum:
      return check_quorum(history, budget);
    case ModelKind::kBank:
    case ModelKind::kCounter:
    case ModelKind::kSet:
    case ModelKind::kSetFull:
    case ModelKind::kLongFork:
    case ModelKind::kMutex:
      return check_workload(history, model.kind, budget);
  }
  return {};
}

Verdict settle(const History& history, const Model& model, const Budget& budget) {
  const Model itself = model.kind == ModelKind::kCausal ? Model{ModelKind::kCcv, 0} : model;
  const bool orderly = one_at_a_time(history);
  constexpr Model kStrongest;
  // Most histories of a good store are linearizable, and that is proved much sooner than others.
  if (follows(itself, kStrongest, orderly) && is_linearizable(history, budget.part(10))) {
    return implied(model, kStrongest);
  }
  auto verdict = judge(history, model, budget.part(2));
  for (const auto& other : kRanking) {
    const bool stronger = follows(itself, other, orderly);
    if (verdict.answer != Answer::kUnknown || budget.spent(0) != nullptr || other == itself ||
        !worthwhile(history, other) || (!stronger && !follows(other, itself, orderly))) {
      continue;
    }
    auto found = judge(history, other, budget.part(4));
    if (stronger && found.answer == Answer::kOk) {
      return implied(model, other);
    }
    if (!stronger && found.answer == Answer::kViolation) {
      return broken(model, std::move(found));
    }
  }
  return verdict;
}

bool observes_nothing(const History& history) {
  return std::ranges::none_of(history.operations, &Operation::has_result);
}

std::optional<Verdict> nothing_to_check(const History& history, const Model& model) {
  if (model.kind != ModelKind::kProgramOrder && observes_nothing(history)) {
    return nothing_to_judge(model);
  }
  if (model.kind == ModelKind::kLevels && !levels_cover_a_result(history)) {
    auto verdict = nothing_to_judge(model);
    verdict.detail = "nothing to check: no read at a named level succeeded";
    return verdict;
  }
  return std::nullopt;
}

Verdict judge_recording(const History& history, const Model& model, const Budget& budget) {
  if (workload_of(model.kind) != WorkloadKind::kGeneral) {
    return judge(history, model, budget);
  }
  if (model.kind != ModelKind::kQueue && has_queue_ops(history)) {
    auto verdict = nothing_to_judge(model);
    verdict.detail = "enqueue and dequeue need --model queue";
    return verdict;
  }
  if (auto verdict = nothing_to_check(history, model)) {
    return std::move(*verdict);
  }
  return has_transactions(history) ? WholeTransactions(history).check(model, budget)
                                   : settle(history, model, budget);
}

Ranking judge_all(const History& history, const Budget& budget) {
  Ranking ranking;
  if (has_queue_ops(history)) {
    const auto verdict = judge_recording(history, {ModelKind::kQueue, 0}, budget);
    return {{verdict}, verdict.answer == Answer::kOk ? std::optional(verdict.model) : std::nullopt};
  }
  if (observes_nothing(history)) {
    std::transform(kRanking.begin(), kRanking.end(), std::back_inserter(ranking.verdicts),
                   nothing_to_judge);
    return ranking;
  }
  if (has_transactions(history)) {
    ranking.verdicts = rank_transactions(history, budget);
    ranking.strongest = first_that_holds(ranking.verdicts);
    return ranking;
  }
  std::vector<Model> models;
  std::copy_if(kRanking.begin(), kRanking.end(), std::back_inserter(models),
               [&history](const Model& model) { return worthwhile(history, model); });
  // Each key alone takes less time.
  std::stable_partition(models.begin(), models.end(),
                        [](const Model& model) { return is_key_by_key(model.kind); });
  Verdicts found(history);
  // A hard model must not use up the time of those behind it: each gets a small part first, and
  // what is left then goes to those that need more.
  for (const auto& model : models) {
    found.ask(model, budget.part(2 * static_cast<int>(models.size())));
  }
  std::erase_if(models, [&found](const Model& model) { return !found.ran_out(model); });
  for (auto left = static_cast<int>(models.size()); left > 0; --left) {
    found.ask(models[models.size() - static_cast<std::size_t>(left)], budget.part(left));
  }
  ranking.verdicts = found.take();
  ranking.strongest = first_that_holds(ranking.verdicts);
  return ranking;
}

std::optional<Model> strongest_model(const History& history, const Budget& budget) {
  if (!has_transactions(history) || has_queue_ops(history) || observes_nothing(history)) {
    return judge_all(history, budget).strongest;
  }
  WholeTransactions whole(history);
  std::vector<Model> models(kTransactional.begin(), kTransactional.end());
  models.push_back({ModelKind::kTransactionalCausal, 0});
  models.push_back({ModelKind::kReadCommitted, 0});
  const auto found = std::ranges::find_if(models, [&](const Model& model) {
    return whole.check(model, budget.part(2)).answer == Answer::kOk;
  });
  return found == models.end() ? std::nullopt : std::optional(*found);
}

}  // namespace kvorum::check
