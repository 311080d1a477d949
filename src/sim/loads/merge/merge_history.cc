#include "sim/loads/merge/merge_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "base/check.h"
#include "sim/loads/merge/merge_expiry.h"
#include "sim/loads/merge/merge_lifetimes.h"

namespace kvorum::sim {
namespace {

constexpr std::size_t kMaxDigits = 24;  // so that a double holds every sum exactly

double power_of_four(std::size_t exponent) {
  return static_cast<double>(std::uint64_t{1} << (2 * exponent));
}

// Whether `write` removes `other` if it has seen it.
bool resets(const MergeWrite& write, const MergeWrite& other) {
  using enum MergeWrite::Action;
  return write.action == kSet || write.action == kDelete ||
         ((write.action == kPut || write.action == kRemove) && write.element == other.element);
}

}  // namespace

bool MergeHistory::is_full() const {
  return writes.size() == kMaxKeyWrites || std::ranges::any_of(digits_, [](const auto& element) {
           return element.second.size() == kMaxDigits;
         });
}

double MergeHistory::add(MergeWrite write) {
  CHECK(!is_full());
  double value = 0;
  if (write.has_value()) {
    auto& digits = digits_[write.element];
    value = unit * power_of_four(digits.size());
    digits.push_back(writes.size());
  }
  writes.push_back(std::move(write));
  return value;
}

std::optional<WriteSet> MergeHistory::writes_in(const ElementValues& values) const {
  WriteSet found;
  for (const auto& [element, value] : values) {
    const auto digits = digits_.find(element);
    const double units = element.first == dynamo::ValueType::kSet ? value : value / unit;
    if (digits == digits_.end() || units != std::floor(units) || units < 1 ||
        units >= power_of_four(digits->second.size())) {
      return std::nullopt;
    }
    auto rest = static_cast<std::uint64_t>(units);
    for (const auto write : digits->second) {
      if (rest % 4 > 1) {
        return std::nullopt;
      }
      found[write] = rest % 4 == 1;
      rest /= 4;
    }
  }
  return found;
}

WriteSet MergeHistory::hidden_by(const WriteSet& shown) const {
  const auto is_base = [](const MergeWrite& one) { return one.action != MergeWrite::Action::kAdd; };
  WriteSet hidden;
  for (std::size_t winner = 0; winner < writes.size(); ++winner) {
    for (std::size_t i = 0; shown[winner] && i < writes.size(); ++i) {
      const auto& element = writes[winner].element;
      if (writes[i].element.first != element.first ||
          (writes[i].element == element && is_base(writes[i]) && is_base(writes[winner]))) {
        hidden.set(i);
      }
    }
  }
  return hidden;
}

WriteSet MergeHistory::in_quorum(std::size_t r, std::size_t n) const {
  WriteSet found;
  for (std::size_t i = 0; i < writes.size(); ++i) {
    found[i] = writes[i].replicas > 0 && writes[i].replicas + r > n;
  }
  return found;
}

bool MergeHistory::expires() const { return std::ranges::any_of(writes, &MergeWrite::expires); }

std::vector<std::optional<ShownExpiry>> MergeHistory::states_left() const {
  std::vector<std::optional<ShownExpiry>> states;
  states.reserve(writes.size());
  for (const MergeWrite& write : writes) {
    const auto at = std::ranges::find_if(observations, [&write](const Observation& one) {
      return write.ended == Ended::kOk && one.expiry && one.context == write.seen;
    });
    states.push_back(at != observations.end() ? at->expiry : std::nullopt);
  }
  return states;
}

std::string MergeHistory::describe(const WriteSet& set) const {
  std::vector<ByteView> commands;
  for (std::size_t i = 0; i < writes.size(); ++i) {
    if (set[i]) {
      commands.emplace_back(writes[i].command);
    }
  }
  return fmt::format("[{}]", fmt::join(commands, ", "));
}

std::vector<MergeHistory::Effects> MergeHistory::effects() const {
  std::vector<Effects> all(writes.size());
  const bool keeps_expired = expires();
  for (std::size_t r = 0; r < writes.size(); ++r) {
    const auto& remover = writes[r];
    for (std::size_t i = 0; remover.ended != Ended::kFailed && i < writes.size(); ++i) {
      const auto& write = writes[i];
      const bool has_seen = write.is_binding() && remover.seen.covers(write.dot);
      const bool may_have_seen =
          has_seen || remover.ended == Ended::kUnknown || remover.forgotten.covers(write.dot);
      // Any write first removes the types that have lost a conflict.
      const bool may_reset =
          resets(remover, write) ||
          (type == dynamo::ValueType::kNone && remover.element.first != write.element.first);
      // A tombstone also hides the earlier values that its write has not seen.
      const bool may_hide = write.action == MergeWrite::Action::kSet &&
                            remover.action != MergeWrite::Action::kSet &&
                            (!remover.is_binding() || !write.seen.covers(remover.dot));
      if (remover.expires || (i != r && may_reset && (may_have_seen || may_hide))) {
        all[i].removable_at = std::min(all[i].removable_at, remover.sent);
      }
      all[r].removes[i] = i != r && write.is_binding() && resets(remover, write) &&
                          (has_seen || remover.must_see[i]) &&
                          !(remover.changed_nothing && keeps_expired);
    }
  }
  return all;
}

std::optional<Violation> MergeHistory::check_one(const Observation& observation,
                                                 const std::vector<Effects>& all) const {
  const auto violation = [&](const char* invariant, const std::string& what) {
    return Violation{
        invariant,
        fmt::format("at {} ms, {} shows {} of {}, {}", observation.at.time_since_epoch() / 1ms,
                    observation.who, describe(observation.shown), title(), what)};
  };
  const auto unless_read = [&observation](const char* invariant) {
    return observation.guarantee != nullptr ? observation.guarantee : invariant;
  };
  for (std::size_t i = 0; i < writes.size(); ++i) {
    const auto& write = writes[i];
    if (observation.shown[i] && write.ended == Ended::kFailed) {
      return violation("a refused write has no effect", "although " + write.command + " failed");
    }
    if (!write.is_binding() ||
        (!observation.required[i] && !observation.context.covers(write.dot))) {
      continue;
    }
    if (const auto back = all[i].removes & observation.shown; back.any()) {
      return violation(unless_read("a write removes what it has seen"),
                       fmt::format("although {} has removed {}", write.command, describe(back)));
    }
    if (write.has_value() && !observation.shown[i] && !observation.hidden[i] &&
        observation.at < all[i].removable_at) {
      return violation(
          unless_read(observation.shown_before[i] ? "a write leaves what it has not seen"
                      : observation.required[i]   ? "acknowledged writes stay"
                                                  : "no write is skipped"),
          fmt::format("without {}, which no removal has seen", write.command));
    }
  }
  return std::nullopt;
}

std::optional<Violation> MergeHistory::check_reads_before_writes() const {
  for (const auto& write : writes) {
    for (std::size_t i = 0; write.is_binding() && i < writes.size(); ++i) {
      const auto& earlier = writes[i];
      if (write.must_see[i] && earlier.is_binding() && !write.seen.covers(earlier.dot) &&
          !write.forgotten.covers(earlier.dot)) {
        return Violation{
            "a write sees what its level promises",
            fmt::format("{} of {} has not seen {}", write.command, title(), earlier.command)};
      }
    }
  }
  return std::nullopt;
}

std::optional<Violation> MergeHistory::check() {
  if (auto violation = check_expiry_times(*this)) {
    return violation;
  }
  if (auto violation = check_lifetimes(*this)) {
    return violation;
  }
  const auto all = effects();
  for (const auto& observation : std::exchange(observations, {})) {
    if (auto violation = check_one(observation, all)) {
      return violation;
    }
  }
  return check_reads_before_writes();
}

}  // namespace kvorum::sim
