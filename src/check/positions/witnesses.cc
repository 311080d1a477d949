#include "check/positions/witnesses.h"

#include <algorithm>

namespace kvorum::check::positions {
namespace {

// Finds the version that was written last among those above a timestamp.
class LatestWrites {
 public:
  struct Write {
    std::int64_t start = 0;
    RequestId seen_by = kNoRequest;
  };

  void add(std::uint64_t timestamp, const Write& write) {
    auto at = writes_.lower_bound(timestamp);
    if (at != writes_.end() && at->second.start >= write.start) {
      return;
    }
    at = writes_.insert_or_assign(at, timestamp, write);
    while (at != writes_.begin() && std::prev(at)->second.start <= write.start) {
      writes_.erase(std::prev(at));
    }
  }

  const Write* above(std::uint64_t timestamp) const {
    const auto at = writes_.upper_bound(timestamp);
    return at == writes_.end() ? nullptr : &at->second;
  }

 private:
  std::map<std::uint64_t, Write> writes_;  // the starts fall as the timestamps rise
};

}  // namespace

Witnesses::Witnesses(const History& history, std::span<const RequestId> ids) : history_(history) {
  for (const auto id : ids) {
    const auto& request = history.requests[id];
    const auto note = [&](Versions& versions, Clock clock) {
      auto& times = versions[request.position];
      times.first_end = std::min(times.first_end, end_of(request, clock));
      if (history.group_of(id).is_write) {
        times.write_start = std::max(times.write_start, start_of(request, clock));
      }
    };
    note(clocks_[std::nullopt], Clock::kAuditor);
    note(clocks_[request.recording], Clock::kCounter);
  }
}

Witnesses::Times Witnesses::times_of(const Versions& versions, RequestId id) const {
  const auto at = versions.find(history_.requests[id].position);
  return at == versions.end() ? Times() : at->second;
}

Witnesses::Pairs Witnesses::confirm(const Events& ends, const Events& starts) const {
  Pairs pairs;
  for (const auto& [recording, versions] : clocks_) {
    LatestWrites writes;
    auto end = ends.begin();
    for (const auto& [start, read] : starts) {
      for (; end != ends.end() && end->first < start; ++end) {
        const auto id = end->second;
        writes.add(history_.requests[id].position, {times_of(versions, id).write_start, id});
      }
      const auto* write = writes.above(history_.requests[read].position);
      if (write != nullptr && times_of(versions, read).first_end < write->start) {
        pairs.emplace_back(write->seen_by, read);
      }
    }
  }
  return pairs;
}

}  // namespace kvorum::check::positions
