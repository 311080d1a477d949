// One session's transactions on keys that only grow: a maximum, a minimum and a HyperLogLog. A
// session never sees less than before, whatever was merged in meanwhile.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "sim/engine/caller.h"
#include "sim/loads/merge/merge_history.h"

namespace kvorum::sim {

class MergeExtremes {
 public:
  // MULTI and its commands.
  std::vector<Caller::Args> transaction(Prng& random, Instant now);
  // Takes the reply of EXEC for that transaction.
  std::optional<Violation> check(const wire::Reply& reply);

 private:
  std::int64_t sent_score_ = 0;
  std::string sent_element_;
  // What the session has seen. The minimum is negated.
  double maximum_ = 0;
  double minimum_ = 0;
  std::string element_;
};

}  // namespace kvorum::sim
