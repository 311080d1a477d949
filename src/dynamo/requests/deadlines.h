// Quorums agree on expiry (docs/internals/leaderless.md#expiry-at-a-quorum): a reply about a key
// with a deadline needs R replicas whose time is on the same side of it as the coordinator's.
#pragma once

#include <algorithm>
#include <optional>

#include "base/time.h"
#include "dynamo/message.h"

namespace kvorum::dynamo {

// The two deadlines of a record that are nearest to a time.
class Deadlines {
 public:
  explicit Deadlines(WallMs time) : time_(time) {}

  void add(WallMs deadline) {
    if (deadline <= time_) {
      passed_ = std::max(passed_, deadline);
    } else if (!next_ || deadline < *next_) {
      next_ = deadline;
    }
  }
  void add(const Row& row) {
    for (const Sibling& sibling : row.siblings) {
      if (sibling.deadline && !sibling.deleted) {
        add(*sibling.deadline);
      }
    }
  }

  bool empty() const { return !passed_ && !next_; }
  WallMs passed() const { return passed_; }  // 0 if none has passed
  bool agree_with(const TimeRange& replica) const {
    return replica.earliest >= passed_ && (!next_ || replica.latest < *next_);
  }

 private:
  WallMs time_;
  WallMs passed_;
  std::optional<WallMs> next_;
};

}  // namespace kvorum::dynamo
