// In a leaderless keyspace, a version can replace one with a higher timestamp: through KV.CONTEXT,
// or after a tombstone is gone. So a read of a lower timestamp is a violation only with a witness:
// a request that had the read's version, and ended before the higher version's write began.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "check/positions/order.h"

namespace kvorum::check::positions {

// A witness is not enough if a third write has superseded `write`, and then lost to the read's
// version. The audit may not have recorded that write, but the read's version vector shows it.
// Always false for records of release 0.7.0, which have no version vectors.
bool may_be_superseded(const History& history, RequestId write, RequestId read);

class Witnesses {
 public:
  // `ids` are all requests of one key.
  Witnesses(const History& history, std::span<const RequestId> ids);

  // Pairs of a request of `ends` and a later read of `starts` that provably returned an older
  // version. Each read is compared with the higher version that was written last. Both lists are
  // sorted.
  using Pairs = std::vector<std::pair<RequestId, RequestId>>;
  Pairs confirm(const Events& ends, const Events& starts) const;

 private:
  struct Times {
    std::int64_t first_end = std::numeric_limits<std::int64_t>::max();
    std::int64_t write_start = std::numeric_limits<std::int64_t>::min();
    RequestId write = kNoRequest;  // the one that began at `write_start`
  };
  using Versions = std::map<std::uint64_t, Times>;  // by timestamp

  Times times_of(const Versions& versions, RequestId id) const;

  const History& history_;
  // By the counter of each recording, and by the auditor's clock (nullopt).
  std::map<std::optional<std::uint32_t>, Versions> clocks_;
};

}  // namespace kvorum::check::positions
