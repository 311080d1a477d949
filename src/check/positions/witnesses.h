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

class Witnesses {
 public:
  // `ids` are all requests of one key.
  Witnesses(const History& history, std::span<const RequestId> ids);

  // Pairs of a request of `ends` and a later read of `starts` that provably returned an older
  // version. It has at least one pair for each such read. Both lists are sorted.
  using Pairs = std::vector<std::pair<RequestId, RequestId>>;
  Pairs confirm(const Events& ends, const Events& starts) const;

 private:
  struct Times {
    std::int64_t first_end = std::numeric_limits<std::int64_t>::max();
    std::int64_t write_start = std::numeric_limits<std::int64_t>::min();
  };
  using Versions = std::map<std::uint64_t, Times>;  // by timestamp

  Times times_of(const Versions& versions, RequestId id) const;

  const History& history_;
  // By the counter of each recording, and by the auditor's clock (nullopt).
  std::map<std::optional<std::uint32_t>, Versions> clocks_;
};

}  // namespace kvorum::check::positions
