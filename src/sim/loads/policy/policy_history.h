// The policy changes that an administrator has sent, and the values that a request may therefore
// meet. It is built from commands and replies alone.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/time.h"

namespace kvorum::sim {

inline constexpr const char* kTieredKeyspace = "tiered";    // ordered
inline constexpr const char* kTunableKeyspace = "tunable";  // leaderless
inline constexpr const char* kPolicyUser = "tenant";
inline constexpr const char* kPolicyPrefixes[] = {"ab", "a"};  // the longest first

// Names of settings. The value of a setting is empty if it is unset or was never changed.
inline constexpr const char* kUserSetting = "user";
inline constexpr const char* kWSetting = "w";
inline constexpr const char* kRSetting = "r";
inline constexpr const char* kDurabilitySetting = "durability";
// Without a prefix, the keyspace's own level.
inline std::string level_setting(const std::string& keyspace, const std::string& prefix = {}) {
  return keyspace + '/' + prefix;
}

struct Period {
  Instant start;
  Instant end;
};

class PolicyHistory {
 public:
  using Settings = std::map<std::string, std::string>;  // values by name
  using Values = std::set<std::string>;
  enum class Answer : std::uint8_t { kOk, kUnknown, kRefused };

  // Returns a number for on_answer(). A change without an answer may take effect at any time.
  std::size_t on_sent(Settings settings, Instant now);
  void on_answer(std::size_t change, Answer answer, Instant now);
  // A recovery has lost entries, so the outcome of every change is unknown again.
  void forget_confirmations();

  // The values that no change confirmed before the period has replaced.
  Values values(const std::string& setting, Period period) const;
  // The smallest of them as a number. W and R are 1 unless they were changed.
  int min_count(const std::string& setting, Period period) const;
  // Until when all nodes have stored the confirmed changes, weakening ones included. Only a change
  // of a user always waits for them.
  Instant stored_until(Instant now) const;
  // The largest W of the changes that were sent and confirmed within the period, or 0.
  int confirmed_w(Period period) const;

 private:
  struct Change {
    Settings settings;
    Instant sent;
    Instant answered = Instant::max();  // it cannot overtake a change that is sent later
    Instant confirmed = Instant::max();
  };

  // When the last change of the setting that was confirmed before `now` was sent.
  Instant last_confirmed(const std::string& setting, Instant now) const;

  std::vector<Change> changes_;
};

}  // namespace kvorum::sim
