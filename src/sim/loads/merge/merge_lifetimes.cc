#include "sim/loads/merge/merge_lifetimes.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace kvorum::sim {
namespace {

// Checks one observation of a string or set.
class LifetimeChecker {
 public:
  LifetimeChecker(const MergeHistory& key, const std::vector<std::optional<ShownExpiry>>& left_by,
                  const Observation& observation)
      : key_(key), left_by_(left_by), observation_(observation) {}

  // Returns the invariant that is broken if the write is visible until `end`, or null.
  const char* broken(std::size_t index, dynamo::EndTime end) const {
    if (!key_.writes[index].is_binding() || !left_by_[index]) {
      return nullptr;
    }
    const auto known = known_of(key_.writes[index]);
    const auto renewals = reflected(MergeWrite::Action::kRenewal);
    if (key_.writes[index].action == MergeWrite::Action::kPut) {
      return renewals && end > end_of_member(index, *renewals) ? "a member ends with its lifetime"
                                                               : nullptr;
    }
    if (key_.writes[index].action == MergeWrite::Action::kAdd) {
      return renewals && end > end_of_increment(known, *renewals)
                 ? "an increment ends with its lifetime"
                 : nullptr;
    }
    if (is_overwritten(known)) {
      return "the last SET or DEL wins";
    }
    return renewals && end > end_of_value(known, *renewals)
               ? "only a timely renewal extends a value"
               : nullptr;
  }

 private:
  // An acknowledged write, with its timestamp and the key's deadline right after it.
  struct Known {
    const MergeWrite* write = nullptr;
    HybridTime stamp;
    dynamo::EndTime end;
  };

  const std::optional<ShownExpiry>& left_by(const MergeWrite& write) const {
    return left_by_[static_cast<std::size_t>(&write - key_.writes.data())];
  }
  Known known_of(const MergeWrite& write) const {
    const ShownExpiry& left = left_by(write).value();
    return {&write, left.written, dynamo::EndTime::at(left.deadline)};
  }

  // The writes of this kind that the observation may reflect. Empty if one of them is not known.
  std::optional<std::vector<Known>> reflected(MergeWrite::Action action) const {
    std::vector<Known> all;
    for (const MergeWrite& write : key_.writes) {
      const bool is_covered =
          observation_.context.covers(write.dot) || key_.forgotten.covers(write.dot);
      if (write.action != action || write.sent > observation_.at || write.changed_nothing ||
          write.ended == Ended::kFailed || (write.ended == Ended::kOk && !is_covered)) {
        continue;
      }
      if (!left_by(write)) {
        return std::nullopt;
      }
      all.push_back(known_of(write));
    }
    return all;
  }

  bool is_overwritten(const Known& value) const {
    return std::ranges::any_of(key_.writes, [&](const MergeWrite& other) {
      return (other.action == MergeWrite::Action::kSet ||
              other.action == MergeWrite::Action::kDelete) &&
             other.is_binding() && left_by(other) && observation_.context.covers(other.dot) &&
             !value.write->may_have_seen(other) && known_of(other).stamp > value.stamp;
    });
  }

  static dynamo::EndTime latest_of(dynamo::EndTime end, const std::vector<Known>& writes) {
    for (const Known& write : writes) {
      end = std::max(end, write.end);
    }
    return end;
  }

  static dynamo::EndTime end_of_value(const Known& value, const std::vector<Known>& renewals) {
    dynamo::EndTime end = value.end;
    for (const Known& renewal : renewals) {
      end = renewal.write->may_have_seen(*value.write) ? std::max(end, renewal.end) : end;
    }
    const auto is_timely = [&](const Known& renewal) {
      return renewal.stamp.wall() >= value.stamp.wall() && !end.has_passed(renewal.stamp.wall());
    };
    return std::ranges::any_of(renewals, is_timely) ? latest_of(end, renewals) : end;
  }

  // A member that has created its set begins a lifetime, so all renewals of that have seen it.
  dynamo::EndTime end_of_member(std::size_t index, const std::vector<Known>& renewals) const {
    const MergeWrite& member = key_.writes[index];
    bool is_renewed = false;
    dynamo::EndTime end{0};
    for (const Known& renewal : renewals) {
      is_renewed = is_renewed || (renewal.write->is_binding() &&
                                  observation_.context.covers(renewal.write->dot) &&
                                  left_by(*renewal.write).value().ends.contains(index));
      end = renewal.write->may_have_seen(member) ? std::max(end, renewal.end) : end;
    }
    return is_renewed && left_by(member).value().ends.size() == 1 ? end : dynamo::EndTime();
  }

  // An increment shares its total with the later ones of its replica.
  dynamo::EndTime end_of_increment(const Known& increment,
                                   const std::vector<Known>& renewals) const {
    auto later = reflected(MergeWrite::Action::kAdd);
    if (!later) {
      return {};
    }
    const Dot& dot = increment.write->dot;
    std::erase_if(*later, [&dot](const Known& other) {
      return other.write->dot.replica != dot.replica || other.write->dot.counter < dot.counter;
    });
    const auto is_unseen = [&](const Known& renewal) {
      return !increment.write->seen.covers(renewal.write->dot);
    };
    const dynamo::EndTime end = latest_of(increment.end, *later);
    return std::ranges::any_of(renewals, is_unseen) ? latest_of(end, renewals) : end;
  }

  const MergeHistory& key_;
  const std::vector<std::optional<ShownExpiry>>& left_by_;
  const Observation& observation_;
};

}  // namespace

std::optional<Violation> check_lifetimes(const MergeHistory& key) {
  for (const MergeWrite& write : key.writes) {
    if (write.changed_nothing && key.entry_dots.contains(write.dot)) {
      return Violation{"a command that changes nothing removes nothing",
                       fmt::format("{} of {} has left an entry", write.command, key.title())};
    }
  }
  const auto left_by = key.states_left();
  for (const Observation& observation : key.observations) {
    if (!observation.expiry) {
      continue;
    }
    const LifetimeChecker checker(key, left_by, observation);
    for (const auto& [index, end] : observation.expiry->ends) {
      if (const char* invariant = checker.broken(index, end)) {
        return Violation{
            invariant,
            fmt::format("at {} ms, {} shows {} of {} {}", observation.at.time_since_epoch() / 1ms,
                        observation.who, key.writes[index].command, key.title(),
                        end.is_never() ? "forever" : fmt::format("until {}", end.ms))};
      }
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::sim
