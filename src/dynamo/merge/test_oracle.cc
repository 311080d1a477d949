// Test support: what the replicas of test_model.h must show.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "dynamo/merge/test_commands.h"
#include "dynamo/merge/test_model.h"

namespace kvorum::dynamo::test {
namespace {

HybridTime just_after(HybridTime stamp) { return {stamp.packed + 1}; }

// The TTL that the writer of a key with a deadline leaves behind, if its command sets none.
Expiry inherited_expiry(Expiry expiry, bool has_lapsed, std::optional<WallMs> deadline,
                        WallMs now) {
  if (has_lapsed && deadline) {
    expiry = {deadline, HybridTime::at(*deadline), expiry.duration_ms, true};
  } else if (has_lapsed) {
    expiry.duration_ms = 0;
  }
  if (deadline ? *deadline <= now : has_lapsed) {
    expiry.is_fallback = expiry.has_passed = true;
  }
  return expiry;
}

}  // namespace

Model::FactSet Model::facts_of(const WriteSet& seen) const {
  FactSet stated;
  FactSet retracted;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    if (seen[i]) {
      stated |= writes_[i]->states;
      retracted |= writes_[i]->retracts;
    }
  }
  return stated & ~retracted;
}

Model::FactSet Model::select(const FactSet& facts,
                             const std::function<bool(const Fact&)>& predicate) const {
  FactSet selected;
  for (std::size_t i = 0; i < 2 * writes_.size(); ++i) {
    selected[i] = facts[i] && predicate(fact(i));
  }
  return selected;
}

ValueType Model::type_of(const FactSet& facts) const {
  std::pair<HybridTime, ValueType> latest;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    if (facts[2 * i]) {
      latest = std::max(latest, {writes_[i]->writer.stamp, fact(2 * i).type});
    }
  }
  return latest.second;
}

// An increment counts as written when its replica last incremented the element.
HybridTime Model::written_at(const FactSet& facts, std::size_t write) const {
  const auto is_increment = [&](std::size_t i) {
    return facts[2 * i] && fact(2 * i).step.action == Edit::Step::Action::kAdd &&
           fact(2 * i).type == fact(2 * write).type &&
           fact(2 * i).step.name == fact(2 * write).step.name &&
           writes_[i]->writer.dot.replica == writes_[write]->writer.dot.replica;
  };
  HybridTime stamp = writes_[write]->writer.stamp;
  for (std::size_t i = write; is_increment(write) && i < writes_.size(); ++i) {
    stamp = is_increment(i) ? std::max(stamp, writes_[i]->writer.stamp) : stamp;
  }
  return stamp;
}

std::optional<Expiry> Model::winner_of(const FactSet& facts) const {
  const auto rank = [](const Expiry& one) {
    return std::tuple(!one.is_fallback, !one.deadline, one.deadline, one.horizon, one.duration_ms,
                      one.has_passed);
  };
  std::optional<Expiry> winner;
  for (std::size_t i = 1; i < 2 * writes_.size(); i += 2) {
    if (facts[i] && (!winner || rank(*winner) < rank(fact(i).expiry))) {
      winner = fact(i).expiry;
    }
  }
  return winner;
}

Model::View Model::view_of(const FactSet& facts) const {
  View view;
  view.winner = winner_of(facts);
  const Expiry expiry = view.winner.value_or(Expiry());
  FactSet later;
  std::optional<WallMs> renewed;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    view.visible[2 * i] = facts[2 * i];
    later[2 * i] = facts[2 * i] && written_at(facts, i) >= expiry.horizon;
    if (later[2 * i] && fact(2 * i).type == ValueType::kString && expiry.duration_ms > 0 &&
        fact(2 * i).step.action == Edit::Step::Action::kAdd) {
      renewed = std::max(renewed, std::optional(written_at(facts, i).wall() + expiry.duration_ms));
    }
  }
  view.has_lapsed = later.any();
  view.visible = view.has_lapsed ? later : view.visible;
  view.type = type_of(view.visible);
  if (view.type != ValueType::kNone && !view.has_lapsed) {
    view.deadline = expiry.deadline;
  } else if (view.type == ValueType::kString) {
    view.deadline = renewed;
  }
  return view;
}

// The last writer's value, combined with the others of its rule.
std::string Model::base_of(const std::vector<std::size_t>& puts) const {
  const auto stamp_of = [this](std::size_t write) { return writes_[write]->writer.stamp; };
  const Fact& last = fact(2 * std::ranges::max(puts, {}, stamp_of));
  std::multiset<std::string> texts;
  std::set<double> scores;
  for (const std::size_t write : puts) {
    const Fact& one = fact(2 * write);
    if (&one == &last || (one.rule == last.rule && one.rule != Entry::Rule::kLast)) {
      texts.insert(one.step.value);
      scores.insert(Reader(one.step.value).fixed<double>());
    }
  }
  return last.type != ValueType::kSortedSet
             ? fmt::format("{}", fmt::join(texts, "+"))
             : fmt::format(
                   "{}", last.rule == Entry::Rule::kMinScore ? *scores.begin() : *scores.rbegin());
}

std::string Model::expected(const WriteSet& seen) const {
  const View view = view_of(facts_of(seen));
  std::map<std::string, ShownElement> elements;
  std::map<std::string, std::vector<std::size_t>> puts;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    if (!view.visible[2 * i] || fact(2 * i).type != view.type) {
      continue;
    }
    const Edit::Step& step = fact(2 * i).step;
    ShownElement& element = elements[step.name];
    if (step.action == Edit::Step::Action::kAdd) {
      element.sum = element.sum.value_or(0) + step.amount.to_integer().value();
    } else {
      puts[step.name].push_back(i);
      element.base = base_of(puts[step.name]);
    }
  }
  return show(view.type, elements, view.deadline);
}

void Model::interpret(const Edit& edit, const Replica& replica, Write& write) const {
  CHECK(edit.steps.size() <= 1);
  const FactSet before = facts_of(replica.now.seen);
  const View view = view_of(before);
  const bool starts_anew = edit.clears || (!edit.steps.empty() && edit.type != view.type) ||
                           (view.deadline && *view.deadline <= replica.clock);
  FactSet elements =
      select(view.visible, [&](const Fact& one) { return one.type == view.type && !starts_anew; });
  const std::size_t own = 2 * writes_.size();
  for (const Edit::Step& step : edit.steps) {
    if (step.action != Edit::Step::Action::kAdd) {
      elements = select(elements, [&](const Fact& one) { return one.step.name != step.name; });
    }
    write.facts[0] = {edit.type, step, {}, edit.rule};
    write.states[own] = step.action != Edit::Step::Action::kRemove;
  }

  const bool exists = elements.any() || write.states.any();
  const bool sets = exists && edit.expiry != Edit::Expiry::kKeep;
  const HybridTime after_write = just_after(write.writer.stamp);
  std::optional<Expiry> expiry = view.winner;
  if (sets && edit.expiry == Edit::Expiry::kSet) {
    expiry = {edit.deadline, std::max(HybridTime::at(edit.deadline), after_write),
              std::max<std::int64_t>(edit.deadline - replica.clock, 0)};
  } else if (sets) {
    expiry = Expiry();
  } else if (expiry && expiry->deadline && (exists || view.type != ValueType::kNone)) {
    expiry = inherited_expiry(*expiry, view.has_lapsed, view.deadline, replica.clock);
    if (expiry->has_passed && expiry->horizon > write.writer.stamp) {  // its own block has set it
      expiry->horizon = HybridTime::at(*expiry->deadline);
    }
    if (!exists) {
      expiry->is_fallback = true;
    } else if (starts_anew && expiry->has_passed) {
      expiry->duration_ms = 0;
    } else if (starts_anew) {
      expiry = Expiry{.is_fallback = true};
    } else if (view.deadline) {
      expiry->horizon = std::max(expiry->horizon, after_write);
    }
  } else if (expiry && !expiry->is_fallback &&
             (exists ? starts_anew : view.type != ValueType::kNone)) {
    expiry.reset();
  }
  const bool replaces = sets || expiry != view.winner;
  write.states[own + 1] = replaces && expiry;
  write.facts[1].expiry = expiry.value_or(Expiry());
  const FactSet times =
      select(before, [&](const Fact& one) { return one.type == ValueType::kNone && !replaces; });
  write.retracts = before & ~(elements | times);
}

}  // namespace kvorum::dynamo::test
