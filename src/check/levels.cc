// A history in which each operation names the level that it was asked at: for every level named,
// all writes and the gets of that level, or of one that promises as much, must satisfy it.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "check/judge.h"
#include "check/quorum/quorum.h"
#include "check/shrink.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/level.h"
#include "model/levels/level_table.h"

namespace kvorum::check {
namespace {

constexpr ModelKind kJudged[] = {
#define KVORUM_LEVEL(kind, word, own, ordered, moves, judged) ModelKind::judged,
#include "model/levels/levels.def"
#undef KVORUM_LEVEL
};

// Whether a get at `a` guarantees what one at `b` does. From strong to weak: linearizable or lease,
// sequential, causal, session. Bounded and sequential both guarantee prefix.
bool promises(const Level& a, const Level& b) {
  if (a == b || is_linearizable(a)) {
    return true;
  }
  switch (b.kind) {
    case LevelKind::kBounded:
      return a.kind == LevelKind::kBounded &&
             (b.bound_ms >= 0 ? a.bound_ms >= 0 && a.bound_ms <= b.bound_ms
                              : a.bound_versions >= 0 && a.bound_versions <= b.bound_versions);
    case LevelKind::kPrefix:
      return a.kind == LevelKind::kBounded || a.kind == LevelKind::kSequential;
    case LevelKind::kCausal:
      return a.kind == LevelKind::kSequential;
    case LevelKind::kSession:
      return a.kind == LevelKind::kSequential || a.kind == LevelKind::kCausal;
    default:
      return false;
  }
}

std::optional<Level> level_of(const History& history, const Operation& op) {
  if (op.level == kAbsent) {
    return std::nullopt;
  }
  const auto level = parse_level(history.texts[op.level]);
  return level ? std::optional(*level) : std::nullopt;
}

// Only an ordered keyspace executes such an operation.
bool shows_ordered_key(const Operation& op, const std::optional<Level>& level) {
  return op.ended == Ended::kOk &&
         (op.op > HistoryOp::kDelete || op.exec >= 0 ||
          (level && (is_ordered(*level) || level->kind == LevelKind::kBounded)));
}

class Levels {
 public:
  Levels(const History& history, ModelCheck check) : history_(history), check_(check) {
    std::map<Text, std::optional<Level>> known;
    for (const auto& op : history.operations) {
      const auto [found, fresh] = known.try_emplace(op.level);
      if (fresh) {
        found->second = level_of(history, op);
      }
      levels_.push_back(found->second);
      if (found->second) {
        name(*found->second);
      } else if (op.level != kAbsent) {
        strange_ = history.texts[op.level];
      }
      if (shows_ordered_key(op, found->second)) {
        ordered_.insert(op.key);
      }
      note_sibling_delete(op);
    }
    for (std::size_t i = 0; i < levels_.size(); ++i) {
      const auto& op = history.operations[i];
      if (levels_[i] && counts_replicas(*levels_[i]) && !op.is_write() &&
          ordered_.contains(op.key)) {
        levels_[i] = served_when_ordered(*levels_[i]);
        name(*levels_[i]);
      }
    }
  }

  Verdict judge(const Budget& budget) const {
    if (!strange_.empty() || named_.empty()) {
      return unknown(named_.empty() ? "no operation names its level"
                                    : fmt::format("'{}' is not a consistency level", strange_));
    }
    Verdict verdict;
    std::vector<Model> done;
    // The one whose judge may take all the time there is comes last.
    auto levels = named_;
    std::stable_partition(levels.begin(), levels.end(),
                          [](const Level& level) { return level.kind != LevelKind::kSequential; });
    // Lease and linearizable reads are checked together, and a violation names the weaker level.
    std::stable_partition(levels.begin(), levels.end(),
                          [](const Level& level) { return level.kind == LevelKind::kLease; });
    for (const auto& level : levels) {
      for (const auto& model : models_for(level)) {
        if (std::find(done.begin(), done.end(), model) != done.end() || !can_check(level, model)) {
          continue;
        }
        done.push_back(model);
        auto found = judge_level(level, model, budget);
        if (found.answer == Answer::kViolation) {
          return found;
        }
        verdict.nodes += found.nodes;
        if (found.answer == Answer::kUnknown) {
          found.nodes = verdict.nodes;
          verdict = std::move(found);
        }
      }
    }
    if (verdict.answer == Answer::kOk) {
      for (const auto& model : done) {
        verdict.detail += (verdict.detail.empty() ? "judged: " : ", ") + to_string(model);
      }
    }
    return verdict;
  }

  // Also true without valid levels, for which judge() has a more specific message.
  bool cover_a_result() const {
    for (const auto& level : named_) {
      for (const auto& model : models_for(level)) {
        for (std::uint32_t i = 0; i < levels_.size(); ++i) {
          const auto& op = history_.operations[i];
          if (op.has_result() && concerns(i, level, model) &&
              (op.final || model.kind != ModelKind::kConvergence)) {
            return true;
          }
        }
      }
    }
    return named_.empty() || !strange_.empty();
  }

 private:
  void name(const Level& level) {
    if (std::ranges::find(named_, level) == named_.end()) {
      named_.push_back(level);
    }
  }

  void note_sibling_delete(const Operation& op) {
    if (op.op == HistoryOp::kDelete && op.may_write() &&
        op.quorum.conflict == Conflict::kSiblings) {
      auto& first = first_sibling_delete_.try_emplace(op.key, op.start_ns).first->second;
      first = std::min(first, op.start_ns);
    }
  }

  // A get shows a sibling, but not the deletes that are concurrent with it. So the value need not
  // be the last write that the get has seen, in any one order of the writes.
  bool may_hide_delete(const Operation& op) const {
    const auto first = first_sibling_delete_.find(op.key);
    return !op.is_write() && op.value != kAbsent && first != first_sibling_delete_.end() &&
           first->second <= op.end_ns;
  }

  // cc needs no order of concurrent writes, so it also covers the gets that may hide a delete.
  std::vector<Model> models_for(const Level& level) const {
    auto models = models_of(level);
    if (level.kind == LevelKind::kCausal && !first_sibling_delete_.empty()) {
      models.push_back({ModelKind::kCc, 0});
    }
    return models;
  }

  // Convergence needs final gets. Without them it is left out, unless it is the main guarantee of
  // the only level.
  bool can_check(const Level& level, const Model& model) const {
    return model.kind != ModelKind::kConvergence ||
           (named_.size() == 1 && model == models_of(level).front()) ||
           std::ranges::any_of(history_.operations,
                               [](const Operation& op) { return op.final && !op.is_write(); });
  }

  bool concerns(std::uint32_t i, const Level& level, const Model& model) const {
    const auto& op = history_.operations[i];
    if (model.kind == ModelKind::kQuorum) {
      return !ordered_.contains(op.key) && (op.is_write() || op.final || levels_[i]);
    }
    if ((model.kind == ModelKind::kCausal || level.kind == LevelKind::kSession) &&
        may_hide_delete(op)) {
      return false;
    }
    return op.is_write() || model.kind == ModelKind::kConvergence ||
           (levels_[i] && promises(*levels_[i], level));
  }

  static Verdict unknown(std::string detail) {
    Verdict verdict;
    verdict.answer = Answer::kUnknown;
    verdict.reason = "unsupported";
    verdict.detail = std::move(detail);
    return verdict;
  }

  Verdict judge_level(const Level& level, const Model& model, const Budget& budget) const {
    std::vector<std::uint32_t> chosen;
    for (std::uint32_t i = 0; i < levels_.size(); ++i) {
      if (concerns(i, level, model)) {
        chosen.push_back(i);
      }
    }
    auto part = part_of(history_, chosen);
    for (auto& op : part.operations) {
      if (model.kind == ModelKind::kConvergence && op.may_write() && op.quorum.lost_ns != kNever) {
        op.ended = Ended::kUnknown;
        op.end_ns = kNever;
      }
    }
    auto verdict = check_(part, model, budget);
    if (level.kind == LevelKind::kBounded && verdict.answer != Answer::kViolation) {
      if (auto back = check_connections(part); back.answer == Answer::kViolation) {
        verdict = std::move(back);
      }
    }
    // The quorum model covers all levels that are given as counts.
    const auto name = model.kind == ModelKind::kQuorum ? to_string(model) : to_string(level);
    verdict.sentence = fmt::format("level {}: {}", name, verdict.sentence);
    verdict.detail = fmt::format("level {}: {}", name, verdict.detail);
    in_whole(chosen, verdict);
    return verdict;
  }

  const History& history_;
  ModelCheck check_;
  std::vector<std::optional<Level>> levels_;  // per operation
  std::vector<Level> named_;
  std::set<Text> ordered_;                             // keys
  std::map<Text, std::int64_t> first_sibling_delete_;  // its start, by key
  std::string strange_;
};

}  // namespace

std::vector<Model> models_of(const Level& level) {
  if (counts_replicas(level)) {
    constexpr Model kConvergence{ModelKind::kConvergence, 0};
    constexpr Model kQuorum{ModelKind::kQuorum, 0};
    const bool one = level.sloppy || (level.w == 1 && level.r == 1) ||
                     kJudged[static_cast<std::size_t>(level.kind)] == ModelKind::kConvergence;
    return one ? std::vector{kConvergence, kQuorum} : std::vector{kQuorum, kConvergence};
  }
  switch (level.kind) {
    case LevelKind::kBounded:
      return level.bound_ms >= 0
                 ? std::vector<Model>{{ModelKind::kBoundedTime,
                                       std::int64_t{level.bound_ms} * 1'000'000}}
                 : std::vector<Model>{{ModelKind::kBoundedVersions, level.bound_versions}};
    case LevelKind::kSession:
      return {{ModelKind::kReadYourWrites, 0},
              {ModelKind::kMonotonicReads, 0},
              {ModelKind::kMonotonicWrites, 0},
              {ModelKind::kWritesFollowReads, 0}};
    default:
      return {{kJudged[static_cast<std::size_t>(level.kind)], 0}};
  }
}

bool levels_cover_a_result(const History& history) {
  return Levels(history, settle).cover_a_result();
}

Verdict judge_levels(const History& history, const Budget& budget, ModelCheck check) {
  auto verdict = Levels(history, check).judge(budget);
  verdict.model = {ModelKind::kLevels, 0};
  return verdict;
}

}  // namespace kvorum::check
