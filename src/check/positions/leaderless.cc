#include "check/positions/leaderless.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <utility>

#include "check/positions/witnesses.h"

namespace kvorum::check::positions {
namespace {

using KeyRequests = std::span<const RequestId>;

// The greatest value so far, as a function of time.
class RunningMax {
 public:
  struct Step {
    std::int64_t time = 0;
    std::uint64_t value = 0;
    RequestId id = kNoRequest;
  };

  void add(const Step& step) { steps_.push_back(step); }
  // After the last add().
  void finish() {
    std::ranges::stable_sort(steps_, {}, &Step::time);
    for (const auto& step : std::exchange(steps_, {})) {
      if (step.value > (steps_.empty() ? 0 : steps_.back().value)) {
        steps_.push_back(step);
      }
    }
  }
  // Null if there is none.
  const Step* before(std::int64_t time) const {
    const auto next = std::ranges::lower_bound(steps_, time, {}, &Step::time);
    return next == steps_.begin() ? nullptr : &*std::prev(next);
  }
  // The first step above the value. There must be one.
  const Step& above(std::uint64_t value) const {
    return *std::ranges::upper_bound(steps_, value, {}, &Step::value);
  }

 private:
  std::vector<Step> steps_;
};

bool provably_precedes(const Request& a, const Request& b) {
  return a.end < b.start || (a.recording == b.recording && a.end_event < b.start_event);
}

// Orders the writes of a key. Those of a merging keyspace have no timestamps.
std::uint64_t rank_of(const Request& write) {
  return write.is_merged ? static_cast<std::uint64_t>(write.estimated_start().count()) + 1
                         : write.position;
}

// When the writes may have left the key deleted or expired. Its tombstone is dropped later, so a
// read can then find no version at all.
class Removals {
 public:
  Removals(const History& history, KeyRequests ids, Clock clock) : clock_(clock) {
    for (const auto id : ids) {
      if (const auto& write = history.requests[id]; write.lifetime_ms >= 0) {
        const Duration lifetime = write.lifetime_ms * 1ms;
        ranks_.add({start_of(write, clock) + lifetime.count(), rank_of(write), id});
      }
    }
    ranks_.finish();
  }

  // The read need not find writes up to this rank.
  std::uint64_t rank_at(const Request& read) const {
    const auto* const step = ranks_.before(end_of(read, clock_) + 1);
    return step != nullptr ? step->value : 0;
  }

 private:
  Clock clock_;
  RunningMax ranks_;
};

class StaleReadCounter {
 public:
  StaleReadCounter(const History& history, KeyRequests ids)
      : history_(history), removals_(history, ids, Clock::kEstimate) {
    for (const auto id : ids) {
      if (history.group_of(id).is_write) {
        const auto end = end_of(history.requests[id], Clock::kEstimate);
        timestamps_.add({end, history.requests[id].position, id});
        for (const auto& dot : history.dots_of(id)) {
          counters_[dot.replica].add({end, dot.counter, id});
        }
      }
    }
    timestamps_.finish();
    for (auto& [replica, counters] : counters_) {
      counters.finish();
    }
  }

  void check(RequestId id, RequestResult& result) const {
    const auto& read = history_.requests[id];
    if (!read.is_merged) {
      return compare(id, timestamps_, read.position, result);
    }
    const auto seen = history_.dots_of(id);
    for (const auto& [replica, counters] : counters_) {
      const auto own = std::ranges::find(seen, replica, &AuditDot::replica);
      compare(id, counters, own != seen.end() ? own->counter : 0, result);
    }
  }

 private:
  // `seen` is 0 if the read found none of these writes.
  void compare(RequestId id, const RunningMax& writes, std::uint64_t seen,
               RequestResult& result) const {
    const auto& read = history_.requests[id];
    const auto start = start_of(read, Clock::kEstimate);
    const auto* const latest = writes.before(start);
    const bool is_behind = latest != nullptr && latest->value > seen;
    if (result.missed == kNoRequest && (!is_behind || !counts_as_missed(latest->id, id))) {
      return;
    }
    const auto removed = is_behind && seen == 0 ? removals_.rank_at(read) : 0;
    if (removed != 0 && removed >= rank_of(history_.requests[latest->id])) {
      return;
    }
    result.is_stale = true;
    if (is_behind) {
      const auto since = writes.above(read.is_merged ? seen : std::max(seen, removed)).time;
      result.age = std::max(result.age, Duration(start - since));
    }
  }

  // Where the level forbids a stale read, an estimate of the times is not enough.
  bool counts_as_missed(RequestId write_id, RequestId read_id) const {
    const auto& write = history_.requests[write_id];
    const auto& read = history_.requests[read_id];
    const bool has_rule = read.has_position() && read.partition == write.partition;
    return !quorums_overlap(history_.group_of(write_id), history_.group_of(read_id)) ||
           (!has_rule && provably_precedes(write, read));
  }

  const History& history_;
  Removals removals_;
  RunningMax timestamps_;
  std::map<std::uint64_t, RunningMax> counters_;  // with conflict=merge, by replica
};

// Within one epoch, no replica loses data, so its first read with each R decides.
class LossFinder {
 public:
  LossFinder(const History& history, KeyRequests ids)
      : history_(history), removals_(history, ids, Clock::kAuditor) {
    for (const auto id : ids) {
      const auto& request = history.requests[id];
      const auto& group = history.group_of(id);
      auto& version = versions_[request.position];
      version.first_end = std::min(version.first_end, request.end);
      if (!group.is_write) {
        version.last_read = std::max(version.last_read, request.start);
        auto& first = first_reads_.try_emplace({request.partition, group.quorum}, id).first->second;
        first = request.start < history.requests[first].start ? id : first;
      }
    }
  }

  // Returns whether a read after a restart has shown that the write was kept or lost.
  bool check(RequestId id, std::vector<RequestResult>& results, Losses& losses) const {
    const auto& write = history_.requests[id];
    bool is_verified = false;
    for (const auto& [kind, read_id] : first_reads_) {
      const auto& read = history_.requests[read_id];
      if (read.partition == write.partition || !provably_precedes(write, read) ||
          !quorums_overlap(history_.group_of(id), history_.group_of(read_id))) {
        continue;
      }
      is_verified = results[read_id].is_compared = true;
      if (is_lost(write, read)) {
        count(id, read_id, results[read_id], losses);
        break;
      }
    }
    return is_verified;
  }

 private:
  struct Version {
    Duration first_end = Duration::max();
    Duration last_read = Duration::min();
  };

  bool is_lost(const Request& write, const Request& read) const {
    const bool has_returned = versions_.at(write.position).last_read > read.end;
    return read.position < write.position && !has_returned &&
           (!read.is_miss || removals_.rank_at(read) < write.position);
  }

  void count(RequestId write_id, RequestId read_id, RequestResult& result, Losses& losses) const {
    const auto& write = history_.requests[write_id];
    const auto& read = history_.requests[read_id];
    const bool is_proven = !read.is_miss && versions_.at(read.position).first_end < write.start &&
                           !may_be_superseded(history_, write_id, read_id);
    ++(!write.is_synced ? losses.permitted : is_proven ? losses.forbidden : losses.suspected);
    losses.permitted_misses += !write.is_synced && read.is_miss ? 1 : 0;
    if (write.is_synced && is_proven && result.missed == kNoRequest) {
      result.missed = write_id;
      result.rule = Rule::kDurability;
    }
  }

  const History& history_;
  Removals removals_;
  std::map<std::uint64_t, Version> versions_;                                // by timestamp
  std::map<std::pair<std::uint32_t, std::uint8_t>, RequestId> first_reads_;  // by epoch and R
};

}  // namespace

void count_stale_leaderless_reads(const History& history, KeyRequests ids,
                                  std::vector<RequestResult>& results) {
  const StaleReadCounter counter(history, ids);
  for (const auto id : ids) {
    if (!history.group_of(id).is_write && !results[id].is_unwitnessed()) {
      counter.check(id, results[id]);
    }
  }
}

void find_lost_writes(const History& history, KeyRequests ids, std::vector<RequestResult>& results,
                      Losses& losses) {
  const LossFinder finder(history, ids);
  const Request* last = nullptr;
  bool is_last_verified = false;
  for (const auto id : ids) {
    const auto& write = history.requests[id];
    if (!history.group_of(id).is_write || write.is_merged) {
      continue;
    }
    losses.is_checked = true;
    const bool is_verified = finder.check(id, results, losses);
    if (last == nullptr || write.position > last->position) {
      last = &write;
      is_last_verified = is_verified;
    }
  }
  const auto follows_last = [last](const Gap& gap) { return gap.end > last->end; };
  if (last != nullptr && !is_last_verified && !last->is_synced &&
      std::ranges::any_of(history.coverage.gaps, follows_last)) {
    ++losses.unverified;
  }
}

}  // namespace kvorum::check::positions
