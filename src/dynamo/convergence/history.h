// Since when a partition has been stored without a break.
//
// A session needs no cover of the writes that have reached every replica, so it would not notice
// if all of those lost their disks. Tokens and covers therefore have one more entry, which names no
// replica. In a token, it says when the session first saw data. In a cover, it says since when the
// replica, or those that it has copied, have had the partition. An earlier time is a higher
// counter, so the entry merges and compares like all others. It never enters a record.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/time.h"
#include "dynamo/records/version.h"

namespace kvorum::dynamo {

inline constexpr ReplicaId kHistory = {};
inline constexpr std::uint64_t kWholeHistory = std::uint64_t{1} << 48;
// Only on disk, where it tells a replica that has no history yet from one of cluster version 20.
inline constexpr std::uint64_t kNoHistory = 1;

inline Dot history_since(WallMs time) {
  constexpr auto kLatest = static_cast<std::int64_t>(kWholeHistory - kNoHistory - 1);
  const auto ms = std::clamp<std::int64_t>(time.value(), 0, kLatest);
  return {kHistory, kWholeHistory - static_cast<std::uint64_t>(ms)};
}

inline void remove_history(Context& context) {
  context.leave_out([](const Context::Seen& seen) { return seen.replica == kHistory; });
}

}  // namespace kvorum::dynamo
