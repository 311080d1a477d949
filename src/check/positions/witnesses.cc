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

bool covers(std::span<const AuditDot> vector, const AuditDot& dot) {
  return std::ranges::any_of(vector, [&dot](const AuditDot& entry) {
    return entry.replica == dot.replica && entry.counter >= dot.counter;
  });
}

}  // namespace

// The first dot of a record is that of its version. If the read has seen nothing new besides the
// two versions, the lower timestamp has won between them, which is a violation.
bool may_be_superseded(const History& history, RequestId write, RequestId read) {
  const auto written = history.dots_of(write);
  const auto seen = history.dots_of(read);
  if (written.empty() || seen.empty()) {
    return false;
  }
  const auto is_third_write = [written](const AuditDot& dot) { return !covers(written, dot); };
  return covers(seen, written.front()) && std::ranges::any_of(seen.subspan(1), is_third_write);
}

Witnesses::Witnesses(const History& history, std::span<const RequestId> ids) : history_(history) {
  for (const auto id : ids) {
    const auto& request = history.requests[id];
    const auto note = [&](Versions& versions, Clock clock) {
      auto& times = versions[request.position];
      times.first_end = std::min(times.first_end, end_of(request, clock));
      if (history.group_of(id).is_write && start_of(request, clock) > times.write_start) {
        times.write_start = start_of(request, clock);
        times.write = id;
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
      if (write == nullptr || times_of(versions, read).first_end >= write->start) {
        continue;
      }
      // Two writes can have the same timestamp, and the other one may not have ended yet.
      const auto earlier = write->seen_by;
      const auto writer =
          history_.group_of(earlier).is_write ? earlier : times_of(versions, earlier).write;
      if (!may_be_superseded(history_, writer, read)) {
        pairs.emplace_back(earlier, read);
      }
    }
  }
  return pairs;
}

}  // namespace kvorum::check::positions
