// Test support: the oracle's rules for fields and members, numbered as in
// docs/internals/merging.md#lifetimes-of-collections.
#include <algorithm>
#include <set>
#include <tuple>

#include "dynamo/merge/test_model.h"

namespace kvorum::dynamo::test {

// Rule 1.
std::optional<Model::Deadline> Model::deadline_of(const Knowledge& known, std::uint64_t lifetime) {
  std::optional<Deadline> winner;
  for (const Deadline& one : known.deadlines) {
    // The set has the latest one last, and a fallback after an equal deadline.
    if (one.lifetime == lifetime && (!winner || winner->is_fallback || !one.is_fallback)) {
      winner = one;
    }
  }
  return winner;
}

// Rules 2 and 3.
EndTime Model::end_of(const Knowledge& known, const View& view, std::size_t write) const {
  const std::size_t last = last_of_run(known, write);
  const Lifetime& lifetime = fact(2 * last).lifetime;
  const HybridTime written = stamp_of(last);
  if (lifetime.id == 0) {
    return EndTime::at(view.key_deadline);
  }
  if (const auto own = deadline_of(known, lifetime.id)) {
    const bool is_late = written > own->stamp && own->end.has_passed(written.wall());
    return is_late ? std::max(own->end, lifetime.end) : own->end;
  }
  EndTime end = lifetime.end;
  for (const Deadline& other : known.deadlines) {
    if (lifetime.end.is_never() && other == deadline_of(known, other.lifetime) &&
        !other.is_fallback && !other.end.has_passed(written.wall())) {
      end = std::min(end, other.end);
    }
  }
  return end;
}

// An increment continues the run of its replica's previous one, if that is in the lifetime.
void Model::join_elements(const Knowledge& known, const View& view, bool starts_anew,
                          Write& write) const {
  Fact& own = write.facts[0];
  if (starts_anew) {
    own.lifetime.id = write.writer.may_begin_lifetime ? own.lifetime.id : 0;
    return;
  }
  std::tuple<EndTime, bool, std::uint64_t> last{EndTime{0}, false, 0};
  std::optional<std::size_t> previous;
  for (std::size_t i = 0; i + 1 < writes_.size(); ++i) {
    const Fact& one = fact(2 * i);
    if (known.facts[2 * i] && one.type == own.type) {
      last = std::max(last, {end_of(known, view, i),
                             deadline_of(known, one.lifetime.id).has_value(), one.lifetime.id});
    }
    if (one.type == own.type && one.step.name == own.step.name &&
        one.step.action == Edit::Step::Action::kAdd &&
        writes_[i]->writer.dot.replica == write.writer.dot.replica) {
      previous = i;
    }
  }
  const auto& [end, is_renewed, id] = last;
  own.lifetime = {id, end};
  if (own.step.action == Edit::Step::Action::kAdd && previous && known.facts[2 * *previous] &&
      fact(2 * *previous).lifetime.id == id) {
    own.run_start = fact(2 * *previous).run_start;
  }
}

void Model::set_deadline(const Deadline& deadline, Knowledge& known) {
  std::erase_if(known.deadlines,
                [&deadline](const Deadline& one) { return one.lifetime == deadline.lifetime; });
  known.deadlines.insert(deadline);
}

void Model::renew_elements(EndTime end, const Write& write, Knowledge& known) const {
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    if (const Fact& one = fact(2 * i);
        known.facts[2 * i] && is_collection(one.type) && one.lifetime.id != 0) {
      set_deadline({one.lifetime.id, end, false, write.writer.stamp}, known);
    }
  }
}

// Rule 4. No history of the model reaches the limit of unused renewals.
void Model::retire_deadlines(const Write& write, Knowledge& known) const {
  if (select(known.facts, [](const Fact& one) { return is_collection(one.type); }).any()) {
    return;
  }
  for (const Deadline& one : std::set(known.deadlines)) {
    const auto winner = deadline_of(known, one.lifetime);
    if (!winner) {
      continue;
    }
    if (winner->end.is_never() || one.lifetime == lifetime_id(write.writer.dot)) {
      std::erase_if(known.deadlines,
                    [&one](const Deadline& other) { return other.lifetime == one.lifetime; });
    } else if (!winner->is_fallback && !winner->end.has_passed(write.writer.stamp.wall())) {
      set_deadline({one.lifetime, winner->end, true, write.writer.stamp}, known);
    }
  }
}

}  // namespace kvorum::dynamo::test
