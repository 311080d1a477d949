#include "health/condition.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "base/words.h"

namespace kvorum::status {
namespace {

constexpr std::array kConditionWords = {
    "unknown",   "ready",     "not-formed",    "joining",     "leaving",      "no-leader",
    "no-quorum", "no-vote",   "no-link",       "catching-up", "quarantined",  "diverged",
    "integrity", "disk-full", "disk-stalled",  "disk-lost",   "above-budget", "clock-skew",
    "refilling", "in-doubt",  "workers-paused"};
static_assert(kConditionWords.size() == static_cast<std::size_t>(Condition::kWorkersPaused) + 1);

constexpr ByteView kNoAlarms = "none";

}  // namespace

const char* to_string(Condition condition) {
  return kConditionWords.at(static_cast<std::size_t>(condition));
}

Condition parse_condition(ByteView word) {
  const auto found = std::ranges::find(kConditionWords, word);
  return found == kConditionWords.end() ? Condition::kUnknown
                                        : static_cast<Condition>(found - kConditionWords.begin());
}

std::string to_string(const Alarms& alarms) {
  std::string text;
  for (const auto alarm : alarms) {
    text.append(text.empty() ? "" : "+").append(to_string(alarm));
  }
  return text.empty() ? std::string(kNoAlarms) : text;
}

Alarms parse_alarms(ByteView text) {
  Alarms alarms;
  while (!text.empty() && text != kNoAlarms) {
    alarms.insert(parse_condition(take_until(text, '+')));
  }
  return alarms;
}

}  // namespace kvorum::status
