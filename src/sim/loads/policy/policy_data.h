// Checks that the values which the clients of sim/loads/policy/policy_load.h read honour their
// receipts.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "sim/loads/policy/policy_history.h"

namespace kvorum::sim {

// The ordered keyspace has counters that only increase, so a lower value is an older state.
class CounterHistory {
 public:
  // A reply has shown this value. `now` never decreases.
  void on_seen(const std::string& key, std::int64_t value, Instant now);
  // The least value that a read at the level `met` may return, if it began at `start`.
  std::int64_t min_value(const std::string& key, const std::string& met, Instant start) const;

 private:
  std::map<std::string, std::vector<std::pair<Instant, std::int64_t>>> maxima_;
};

// An acknowledged write in the leaderless keyspace, where each key is written once.
struct QuorumWrite {
  std::string key;
  Instant acknowledged;
  int w = 1;
  bool at_default_level = false;
};

enum class Overlap : std::uint8_t {
  kNone,       // the read may miss the write
  kCounts,     // R + W > N by the two receipts
  kLaterW,     // R + W > N by a W that was confirmed after the write
  kByDefault,  // every default level of the run has R + W > N, and so must each transition
};

struct QuorumRead {
  Instant start;
  int r = 1;
  bool at_default_level = false;
};

// Why the read must find the write, unless a replica has lost it.
Overlap overlap_of(const PolicyHistory& history, const QuorumWrite& write, const QuorumRead& read,
                   int replicas, bool keeps_overlap);

}  // namespace kvorum::sim
