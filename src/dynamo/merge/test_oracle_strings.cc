// Test support: the oracle's rules for strings, numbered as in docs/internals/merging.md#lifetimes.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <tuple>
#include <vector>

#include "dynamo/merge/test_model.h"

namespace kvorum::dynamo::test {

bool Model::is_value(std::size_t write) const {
  const Fact& one = fact(2 * write);
  return one.type == ValueType::kString && one.step.action == Edit::Step::Action::kPut;
}

bool Model::is_deleted(const Knowledge& known, std::size_t write) const {
  for (std::size_t i = 0; is_value(write) && i < writes_.size(); ++i) {
    if (known.tombstones[i] && writes_[i]->tombstone > stamp_of(write)) {
      return true;
    }
  }
  return false;
}

// A value is a run by itself.
std::size_t Model::last_of_run(const Knowledge& known, std::size_t write) const {
  std::size_t last = write;
  for (std::size_t i = write; i < writes_.size(); ++i) {
    last = known.facts[2 * i] && fact(2 * i).run_start == fact(2 * write).run_start ? i : last;
  }
  return last;
}

// Rules 3 and 5.
Model::Part Model::part_of(const Knowledge& known, std::size_t write) const {
  const std::size_t last = last_of_run(known, write);
  const Lifetime& lifetime = fact(2 * last).lifetime;
  std::vector<std::size_t> renewals;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    if (known.renewals[i] &&
        (lifetime.end.is_never() || writes_[i]->renewal.gaps_ms.contains(lifetime.id))) {
      renewals.push_back(i);
    }
  }
  if (renewals.empty()) {
    return {write, lifetime.end};
  }
  const std::size_t best = std::ranges::max(renewals, {}, [&](std::size_t i) {
    const Renewal& one = writes_[i]->renewal;
    return std::tuple(one.gaps_ms.contains(lifetime.id), one.end, stamp_of(i));
  });
  const Renewal& renewal = writes_[best]->renewal;
  Part part{write, renewal.end, best,
            renewal.gaps_ms.contains(lifetime.id) ? lifetime.id : renewal.gaps_ms.begin()->first};
  if (stamp_of(last) > stamp_of(best) && renewal.end.has_passed(stamp_of(last).wall())) {
    const EndTime again = EndTime::at(stamp_of(last).wall() + renewal.duration_ms);
    part.end = std::max(renewal.end, std::min(lifetime.end, again));
  }
  return part;
}

// Rule 4. The value is the first part.
void Model::extend_value(const Knowledge& known, std::vector<Part>& parts) const {
  const Part value = parts.front();
  const HybridTime written = stamp_of(value.write);
  std::vector<Part> extensions;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    const Renewal& renewal = writes_[i]->renewal;
    for (const auto& [lifetime, gap_ms] : renewal.gaps_ms) {
      if (known.renewals[i] && gap_ms && stamp_of(i) > written && renewal.end > value.end &&
          !value.end.has_passed(std::min(stamp_of(i).wall(), written.wall() + *gap_ms))) {
        extensions.push_back({value.write, renewal.end, i, lifetime});
      }
    }
  }
  if (extensions.empty()) {
    return;
  }
  const Part best = std::ranges::max(extensions, {}, [this](const Part& one) {
    return std::tuple(one.end, stamp_of(one.renewed_by.value_or(0)));
  });
  for (Part& part : parts) {
    if (fact(2 * part.write).lifetime.id == fact(2 * value.write).lifetime.id &&
        best.end > part.end) {
      part = {part.write, best.end, best.renewed_by, best.renewed_lifetime};
    }
  }
}

// The winning value comes first.
std::vector<Model::Part> Model::parts_of(const Knowledge& known) const {
  std::vector<std::size_t> live;
  std::optional<std::size_t> winner;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    if (known.facts[2 * i] && fact(2 * i).type == ValueType::kString && !is_deleted(known, i)) {
      live.push_back(i);
      winner = is_value(i) && (!winner || stamp_of(i) > stamp_of(*winner)) ? i : winner;
    }
  }
  std::ranges::sort(live, {},
                    [&](std::size_t i) { return std::tuple(i != winner, writes_[i]->writer.dot); });
  const auto unites = [this](std::size_t i) { return fact(2 * i).rule == Entry::Rule::kUnion; };
  std::vector<Part> parts;
  for (const std::size_t i : live) {
    if (!is_value(i) || i == winner || (unites(i) && unites(live.front()))) {
      parts.push_back(part_of(known, i));
    }
  }
  if (winner) {
    extend_value(known, parts);
  }
  for (Part& part : parts) {
    part.end = is_value(part.write) ? std::min(part.end, parts.front().end) : part.end;
  }
  return parts;
}

void Model::leave_tombstone(HybridTime stamp, Write& write, Knowledge& known) const {
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    known.facts[2 * i] = known.facts[2 * i] && !is_value(i);
  }
  known.tombstones.reset().set(writes_.size() - 1);
  write.tombstone = stamp;
}

// Rule 6. With "never", it removes the whole string.
void Model::remove_ended(EndTime now, Write& write, Knowledge& known) const {
  const std::vector<Part> parts = parts_of(known);
  for (const Part& part : parts) {
    if (part.end > now) {
      continue;
    }
    known.facts.reset(2 * part.write);
    if (&part == parts.data() && is_value(part.write)) {
      leave_tombstone(stamp_of(part.write), write, known);
    }
  }
}

// A SET that has not seen them may still remove their tombstone, so it matters who removes them.
Model::FactSet Model::deleted_values(const Knowledge& known) const {
  FactSet deleted;
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    deleted[2 * i] = known.facts[2 * i] && is_deleted(known, i);
  }
  return deleted;
}

// Rule 6, for a PFADD.
void Model::hide_overwritten(Write& write, Knowledge& known) const {
  const std::vector<Part> parts = parts_of(known);
  if (!parts.empty() && is_value(parts.front().write) &&
      fact(2 * parts.front().write).rule != Entry::Rule::kUnion) {
    leave_tombstone(stamp_of(parts.front().write), write, known);
  }
}

// Rule 1.
void Model::delete_string(Write& write, Knowledge& known) const {
  leave_tombstone(write.writer.stamp, write, known);
  for (std::size_t i = 0; i < writes_.size(); ++i) {
    known.renewals[i] = known.renewals[i] && !writes_[i]->renewal.end.is_never();
  }
}

// Rule 5. An increment continues the run of its replica's previous one, if that is in the lifetime.
void Model::join_lifetime(const Knowledge& known, Write& write) const {
  std::optional<std::size_t> previous;
  for (std::size_t i = 0; i + 1 < writes_.size(); ++i) {
    if (writes_[i]->writer.dot.replica == write.writer.dot.replica &&
        fact(2 * i).type == ValueType::kString && !is_value(i)) {
      previous = i;
    }
  }
  const Part last = std::ranges::max(parts_of(known), {}, [&](const Part& part) {
    return std::tuple(part.end, part.write == previous, fact(2 * part.write).lifetime.id);
  });
  Fact& own = write.facts[0];
  const bool is_increment = own.step.action == Edit::Step::Action::kAdd;
  own.lifetime = {
      !is_increment && last.renewed_by ? last.renewed_lifetime : fact(2 * last.write).lifetime.id,
      last.end};
  if (is_increment && previous && known.facts[2 * *previous] &&
      fact(2 * *previous).lifetime.id == own.lifetime.id) {
    own.run_start = fact(2 * *previous).run_start;
  }
}

void Model::renew(EndTime end, WallMs now, Write& write, Knowledge& known) const {
  Renewal renewal{end, std::max<std::int64_t>(end.deadline().value_or(now) - now, 0), {}};
  const auto since = [&](std::size_t earlier) {
    return write.writer.stamp.wall() - stamp_of(earlier).wall();
  };
  for (const Part& part : parts_of(known)) {
    auto gap_ms = is_value(part.write) ? std::optional(since(part.write)) : std::nullopt;
    if (part.renewed_by) {
      if (const auto before =
              writes_[*part.renewed_by]->renewal.gaps_ms.at(part.renewed_lifetime)) {
        gap_ms = std::max(*before, since(*part.renewed_by));
      }
    }
    renewal.gaps_ms.emplace(fact(2 * part.write).lifetime.id, gap_ms);
  }
  if (!renewal.gaps_ms.empty()) {
    write.renewal = renewal;
    known.renewals.reset().set(writes_.size() - 1);
  }
}

}  // namespace kvorum::dynamo::test
