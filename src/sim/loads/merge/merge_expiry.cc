#include "sim/loads/merge/merge_expiry.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <ranges>
#include <vector>

namespace kvorum::sim {
namespace {

class ExpiryChecker {
 public:
  explicit ExpiryChecker(const MergeHistory& key)
      : key_(key), expires_(key.expires()), left_by_(key.states_left()) {}

  // Returns the invariant that the observation breaks with respect to this write, or null.
  const char* broken(const Observation& observation, std::size_t index) const {
    const MergeWrite& write = key_.writes[index];
    const auto& shown = observation.expiry;
    const auto& left = left_by_[index];
    if (!shown || !shown->has_elements || !left || !left->has_elements ||
        !observation.context.covers(write.dot) || shown->deadline == left->deadline) {
      return nullptr;
    }
    if (shown->last == write.dot && shown->deadline && *shown->deadline <= shown->written.wall()) {
      return "an expiry time hides only earlier writes";
    }
    const bool may_be_string =
        key_.type == dynamo::ValueType::kString || key_.type == dynamo::ValueType::kNone;
    if (expires_ || !left->deadline || may_be_string) {
      return nullptr;
    }
    const auto persists = [](const MergeWrite&, const ShownExpiry& state) {
      return state.has_elements && !state.deadline;
    };
    if (!shown->deadline && observation.shown[index] && !may_have(observation, index, persists) &&
        !has_lost_borrowed_deadline(observation, index)) {
      return "a write keeps the expiry time that it saw";
    }
    const auto replaces = [&](const MergeWrite& other, const ShownExpiry& state) {
      return state.deadline != left->deadline && other.may_have_seen(write);
    };
    const bool has_set_it =
        write.action == MergeWrite::Action::kRenewal || write.action == MergeWrite::Action::kSet;
    return has_set_it && shows_seen_by(observation, write) && shown->deadline &&
                   shown->deadline < left->deadline && !may_have(observation, index, replaces)
               ? "the latest expiry time wins"
               : nullptr;
  }

 private:
  // Otherwise all that is left may belong to another lifetime.
  bool shows_seen_by(const Observation& observation, const MergeWrite& write) const {
    for (std::size_t i = 0; i < key_.writes.size(); ++i) {
      if (observation.shown[i] && key_.writes[i].ended == Ended::kOk &&
          write.seen.covers(key_.writes[i].dot)) {
        return true;
      }
    }
    return false;
  }

  // An element without a deadline that no renewal has seen borrows that of another lifetime, until
  // a removal of the collection ends that one (docs/internals/merging.md).
  bool has_lost_borrowed_deadline(const Observation& observation, std::size_t index) const {
    const auto has_borrowed = [&](std::size_t i) {
      const auto renews_it = [&](const MergeWrite& other) {
        return other.action == MergeWrite::Action::kRenewal && other.ended == Ended::kOk &&
               other.seen.covers(key_.writes[i].dot) && observation.context.covers(other.dot);
      };
      return observation.shown[i] && !(left_by_[i] && left_by_[i]->deadline) &&
             std::ranges::none_of(key_.writes, renews_it);
    };
    const auto removes = [](const auto&, const ShownExpiry& state) { return !state.has_elements; };
    return std::ranges::any_of(std::views::iota(0uz, key_.writes.size()), has_borrowed) &&
           may_have(observation, index, removes);
  }

  // Whether the observation may reflect such a write, which the one at `index` has not seen.
  bool may_have(const Observation& observation, std::size_t index,
                const std::function<bool(const MergeWrite&, const ShownExpiry&)>& is_such) const {
    for (std::size_t i = 0; i < key_.writes.size(); ++i) {
      const MergeWrite& other = key_.writes[i];
      const auto& left = left_by_[i];
      const bool may_be_reflected =
          other.ended == Ended::kUnknown ||
          (other.ended == Ended::kOk && !key_.writes[index].seen.covers(other.dot) &&
           (observation.context.covers(other.dot) || key_.forgotten.covers(other.dot)));
      if (other.sent <= observation.at && may_be_reflected && (!left || is_such(other, *left))) {
        return true;
      }
    }
    return false;
  }

  const MergeHistory& key_;
  const bool expires_;
  std::vector<std::optional<ShownExpiry>> left_by_;  // by write; empty if it was not observed
};

}  // namespace

std::optional<Violation> check_expiry_times(const MergeHistory& key) {
  const ExpiryChecker checker(key);
  for (const Observation& observation : key.observations) {
    for (std::size_t i = 0; i < key.writes.size(); ++i) {
      if (const char* invariant = checker.broken(observation, i)) {
        const auto deadline = observation.expiry.value_or(ShownExpiry()).deadline;
        return Violation{invariant,
                         fmt::format("at {} ms, {} has the expiry time {} for {}, despite {}",
                                     observation.at.time_since_epoch() / 1ms, observation.who,
                                     deadline ? fmt::to_string(deadline->value()) : "none",
                                     key.title(), key.writes[i].command)};
      }
    }
  }
  return std::nullopt;
}

}  // namespace kvorum::sim
