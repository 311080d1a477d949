// What a node reports about itself: why it is not ready, and its alarms. Nodes and tools exchange
// these as words. All other code uses the enum.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "base/bytes.h"

namespace kvorum::status {

enum class Condition : std::uint8_t {
  kUnknown,  // not reported, or a word of a later release
  kReady,
  kNotFormed,
  kJoining,
  kLeaving,
  kNoLeader,
  kNoQuorum,
  kNoVote,
  kNoLink,
  kCatchingUp,
  kQuarantined,
  kDiverged,
  // These are also alarms, which are listed in this order.
  kIntegrity,
  kDiskFull,
  kDiskStalled,
  kDiskLost,
  kAboveBudget,
  kClockSkew,
  kRefilling,
  kInDoubt,
  kWorkersPaused,
};

using Alarms = std::set<Condition>;

const char* to_string(Condition condition);
Condition parse_condition(ByteView word);
// "disk-full+refilling", or "none".
std::string to_string(const Alarms& alarms);
Alarms parse_alarms(ByteView text);

}  // namespace kvorum::status
