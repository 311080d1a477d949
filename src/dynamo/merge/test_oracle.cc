// Test support: what the replicas of test_model.h must show.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "dynamo/merge/lifetimes.h"
#include "dynamo/merge/test_commands.h"
#include "dynamo/merge/test_model.h"

namespace kvorum::dynamo::test {
namespace {

HybridTime just_after(HybridTime stamp) { return {stamp.packed + 1}; }

// The TTL that the writer of a collection with a deadline leaves behind, if its command sets none.
Expiry inherited_expiry(Expiry expiry, bool has_lapsed, std::optional<WallMs> deadline,
                        WallMs now) {
  if (has_lapsed) {
    expiry.duration_ms = 0;
  }
  if (deadline ? *deadline <= now : has_lapsed) {
    expiry.is_fallback = expiry.has_passed = true;
  }
  return expiry;
}

}  // namespace

// A write retracts only what it has seen, which has a lower number.
Model::Knowledge Model::knowledge_of(const WriteSet& seen) const {
  Knowledge known;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    if (const Write& write = *writes_[i]; seen[i]) {
      known.facts = (known.facts & ~write.retracts.facts) | write.states.facts;
      known.tombstones = (known.tombstones & ~write.retracts.tombstones) | write.states.tombstones;
      known.renewals = (known.renewals & ~write.retracts.renewals) | write.states.renewals;
      std::erase_if(known.deadlines, [&write](const Deadline& one) {
        return write.retracts.deadlines.contains(one);
      });
      known.deadlines.insert(write.states.deadlines.begin(), write.states.deadlines.end());
    }
  }
  return known;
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
  return stamp_of(last_of_run({facts, {}, {}, {}}, write));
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

Model::View Model::view_of(const Knowledge& known) const {
  View view;
  view.winner = winner_of(known.facts);
  const Expiry expiry = view.winner.value_or(Expiry());
  FactSet with_lifetime;
  FactSet later;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    view.visible[2 * i] = known.facts[2 * i] && !is_deleted(known, i);
    with_lifetime[2 * i] = view.visible[2 * i] && fact(2 * i).lifetime.id != 0;
    later[2 * i] = view.visible[2 * i] && !with_lifetime[2 * i] &&
                   written_at(known.facts, i) >= expiry.horizon;
  }
  view.has_lapsed = later.any();
  view.visible = view.has_lapsed ? later | with_lifetime : view.visible;
  view.type = type_of(view.visible);
  if (view.type != ValueType::kNone && !view.has_lapsed) {
    view.key_deadline = expiry.deadline;
  }
  EndTime last{0};
  for (std::size_t i = 0; is_collection(view.type) && i < writes_.size(); ++i) {
    if (view.visible[2 * i] && fact(2 * i).type == view.type) {
      last = std::max(last, end_of(known, view, i));
    }
  }
  if (view.type == ValueType::kString) {
    last = std::ranges::max(parts_of(known), {}, &Part::end).end;
  }
  view.deadline = view.type != ValueType::kNone ? last.deadline() : std::nullopt;
  return view;
}

// The last writer's value, combined with the others of its rule.
std::string Model::base_of(const std::vector<std::size_t>& puts) const {
  const auto stamp = [this](std::size_t write) { return stamp_of(write); };
  const Fact& last = fact(2 * std::ranges::max(puts, {}, stamp));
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

std::string Model::expected(const WriteSet& seen, WallMs now) const {
  const Knowledge known = knowledge_of(seen);
  const View view = view_of(known);
  std::map<std::string, ShownElement> elements;
  std::map<std::string, std::vector<std::size_t>> puts;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    if (!view.visible[2 * i] || fact(2 * i).type != view.type ||
        (is_collection(view.type) && end_of(known, view, i).has_passed(now))) {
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
  return show(elements.empty() ? ValueType::kNone : view.type, elements, view.deadline);
}

// What a write that changes the key removes first.
void Model::remove_invisible(const View& view, bool starts_anew, WallMs now, Write& write,
                             Knowledge& known) const {
  const Knowledge before = known;
  const bool keeps_string = view.type == ValueType::kString && !starts_anew;
  const bool is_mixed =
      select(view.visible, [&view](const Fact& one) { return one.type != view.type; }).any();
  if (view.type != ValueType::kNone && !keeps_string && (starts_anew || is_mixed)) {
    known.facts &= ~deleted_values(known);
  }
  remove_ended(keeps_string ? EndTime::at(now) : EndTime(), write, known);
  for (std::size_t i = 0; i + 1 < writes_.size(); ++i) {
    if (is_collection(fact(2 * i).type) &&
        (!view.visible[2 * i] || fact(2 * i).type != view.type || starts_anew ||
         end_of(before, view, i).has_passed(now))) {
      known.facts.reset(2 * i);
    }
  }
}

void Model::interpret(const Edit& edit, const Replica& replica, Write& write) const {
  CHECK(edit.steps.size() <= 1);
  const Knowledge before = knowledge_of(replica.now.seen);
  const View view = view_of(before);
  const bool exists =
      view.type != ValueType::kNone && (!view.deadline || *view.deadline > replica.clock);
  const bool adds = !edit.steps.empty() && edit.steps[0].action != Edit::Step::Action::kRemove;
  if (!exists && !adds && !edit.clears) {
    return;  // it changes nothing, so it removes nothing
  }
  const bool starts_anew =
      edit.clears || (!edit.steps.empty() && edit.type != view.type) || !exists;
  const bool writes_string = edit.type == ValueType::kString;
  const std::size_t number = writes_.size() - 1;

  Knowledge known = before;
  remove_invisible(view, starts_anew, replica.clock, write, known);
  retire_deadlines(write, known);
  if (edit.clears && !writes_string) {
    delete_string(write, known);
  }
  for (const Edit::Step& step : edit.steps) {
    write.facts[0] = {edit.type, step, {}, edit.rule, {lifetime_id(write.writer.dot)}, number};
    if (writes_string && starts_anew) {
      known.renewals.reset();
    } else if (writes_string) {
      join_lifetime(known, write);
    } else {
      join_elements(known, view, starts_anew, write);
    }
    if (edit.rule == Entry::Rule::kUnion) {
      hide_overwritten(write, known);
    }
    if (step.action != Edit::Step::Action::kAdd) {
      known.facts = select(known.facts, [&](const Fact& one) {
        return one.type != edit.type || one.step.name != step.name;
      });
      if (writes_string && edit.rule != Entry::Rule::kUnion) {
        known.tombstones.reset();
      }
    }
    known.facts[2 * number] = adds;
  }
  retire_deadlines(write, known);
  if (edit.expiry != Edit::Expiry::kKeep) {
    const EndTime end = edit.expiry == Edit::Expiry::kSet ? EndTime::at(edit.deadline) : EndTime();
    renew(end, replica.clock, write, known);
    renew_elements(end, write, known);
  }
  const bool had_collection = select(before.facts, has_no_lifetime).any();
  interpret_expiry(edit, view, starts_anew, had_collection, replica.clock, write, known);

  const auto difference = [](const Knowledge& a, const Knowledge& b) {
    Knowledge rest{a.facts & ~b.facts, a.tombstones & ~b.tombstones, a.renewals & ~b.renewals,
                   a.deadlines};
    std::erase_if(rest.deadlines, [&b](const Deadline& one) { return b.deadlines.contains(one); });
    return rest;
  };
  write.states = difference(known, before);
  write.retracts = difference(before, known);
}

void Model::interpret_expiry(const Edit& edit, const View& view, bool starts_anew,
                             bool had_collection, WallMs now, Write& write,
                             Knowledge& known) const {
  const bool exists = select(known.facts, has_no_lifetime).any();
  const bool sets = exists && edit.expiry != Edit::Expiry::kKeep;
  const HybridTime after_write = just_after(write.writer.stamp);
  std::optional<Expiry> expiry = view.winner;
  if (sets && edit.expiry == Edit::Expiry::kSet) {
    expiry = {edit.deadline, std::max(HybridTime::at(edit.deadline), after_write),
              std::max<std::int64_t>(edit.deadline - now, 0)};
  } else if (sets) {
    expiry = Expiry();
  } else if (expiry && expiry->deadline && (exists || had_collection)) {
    expiry = inherited_expiry(*expiry, view.has_lapsed,
                              had_collection ? view.key_deadline : std::nullopt, now);
    if (expiry->has_passed && expiry->horizon > write.writer.stamp) {  // its own block has set it
      expiry->horizon = HybridTime::at(*expiry->deadline);
    }
    if (!exists) {
      expiry->is_fallback = true;
    } else if (starts_anew && expiry->has_passed) {
      expiry->duration_ms = 0;
    } else if (starts_anew) {
      expiry = Expiry{.is_fallback = true};
    } else if (view.key_deadline) {
      expiry->horizon = std::max(expiry->horizon, after_write);
    }
  } else if (expiry && !expiry->is_fallback && (exists ? starts_anew : had_collection)) {
    expiry.reset();
  }
  if (sets || expiry != view.winner) {
    known.facts = select(known.facts, [](const Fact& one) { return one.type != ValueType::kNone; });
    known.facts[2 * writes_.size() - 1] = expiry.has_value();
    write.facts[1].expiry = expiry.value_or(Expiry());
  }
}

}  // namespace kvorum::dynamo::test
