#include "sim/loads/policy/policy_history.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/parse.h"

namespace kvorum::sim {

std::size_t PolicyHistory::on_sent(Settings settings, Instant now) {
  changes_.push_back({std::move(settings), now});
  return changes_.size() - 1;
}

void PolicyHistory::on_answer(std::size_t change, Answer answer, Instant now) {
  auto& answered = changes_.at(change);
  answered.answered = now;
  if (answer == Answer::kOk) {
    answered.confirmed = now;
  } else if (answer == Answer::kRefused) {
    answered.settings.clear();
  }
}

void PolicyHistory::forget_confirmations() {
  for (auto& change : changes_) {
    change.confirmed = Instant::max();
  }
}

Instant PolicyHistory::last_confirmed(const std::string& setting, Instant now) const {
  auto sent = Instant::min();
  for (const auto& change : changes_) {
    if (change.confirmed < now && change.settings.contains(setting)) {
      sent = change.sent;
    }
  }
  return sent;
}

PolicyHistory::Values PolicyHistory::values(const std::string& setting, Period period) const {
  const auto replaced_before = last_confirmed(setting, period.start);
  Values possible;
  if (replaced_before == Instant::min()) {
    possible.emplace();
  }
  for (const auto& change : changes_) {
    const auto value = change.settings.find(setting);
    if (value != change.settings.end() && change.sent <= period.end &&
        change.answered >= replaced_before) {
      possible.insert(value->second);
    }
  }
  return possible;
}

int PolicyHistory::min_count(const std::string& setting, Period period) const {
  auto count = std::numeric_limits<int>::max();
  for (const auto& value : values(setting, period)) {
    count = std::min(count, parse_number<int>(value).value_or(1));
  }
  return count;
}

Instant PolicyHistory::stored_until(Instant now) const { return last_confirmed(kUserSetting, now); }

int PolicyHistory::confirmed_w(Period period) const {
  int w = 0;
  for (const auto& change : changes_) {
    const auto value = change.settings.find(kWSetting);
    if (value != change.settings.end() && change.sent > period.start &&
        change.confirmed < period.end) {
      w = std::max(w, parse_number<int>(value->second).value_or(0));
    }
  }
  return w;
}

}  // namespace kvorum::sim
