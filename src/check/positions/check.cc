#include "check/positions/check.h"

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <functional>
#include <optional>
#include <set>
#include <span>

#include "check/positions/leaderless.h"
#include "check/positions/order.h"
#include "check/positions/witnesses.h"

namespace kvorum::check::positions {
namespace {

using Ids = std::span<RequestId>;

bool any_group(const Group&) { return true; }

bool follows_real_time(const Group& group) {
  return !group.is_leaderless() &&
         (group.is_write || group.level.kind == LevelKind::kLinearizable ||
          group.level.kind == LevelKind::kLease);
}

bool has_age_limit(const Group& group) {
  return !group.is_write && group.level.kind == LevelKind::kBounded && group.level.bound_ms >= 0;
}

bool follows_session(const Group& group) {
  const auto kind = group.level.kind;
  if (group.is_leaderless()) {
    return kind == LevelKind::kSession || kind == LevelKind::kCausal;
  }
  return follows_real_time(group) || kind == LevelKind::kSequential || kind == LevelKind::kBounded;
}

bool advances_session(const Group& group) {
  return group.is_leaderless() || follows_session(group);
}

// Adds records to tallies so that a request with several keys counts once in each.
class RequestCounter {
 public:
  // `tally` is any number that identifies the count or the tally.
  bool is_new(const Request& request, std::uint32_t tally) {
    return mark(request, tally, kChecked);
  }

  // Returns whether it is a further violation.
  bool add(const Request& request, const RequestResult& result, bool is_keyless_weak_read,
           std::uint32_t number, Tally& tally) {
    const auto count = [&](bool applies, Mark what, std::uint64_t& sum) {
      const bool counts = applies && mark(request, number, what);
      sum += counts ? 1 : 0;
      return counts;
    };
    count(true, kChecked, request.is_merged ? tally.merged : tally.checked);
    count(result.is_compared, kCompared, tally.compared);
    count(result.is_stale, kStale, tally.stale);
    tally.max_age = std::max(tally.max_age, result.age);
    tally.stale_unchecked += is_keyless_weak_read ? 1 : 0;
    return count(result.missed != kNoRequest, kViolation, tally.violations);
  }

 private:
  enum Mark : std::uint8_t { kChecked = 1, kCompared = 2, kStale = 4, kViolation = 8 };

  bool mark(const Request& request, std::uint32_t tally, Mark what) {
    if (!request.has_several_keys) {
      return true;
    }
    auto& marks = marks_[{request.recording, tally, request.start_event}];
    return (std::exchange(marks, static_cast<std::uint8_t>(marks | what)) & what) == 0;
  }

  boost::unordered_flat_map<std::tuple<std::uint32_t, std::uint32_t, std::uint64_t>, std::uint8_t>
      marks_;
};

class Checker {
 public:
  explicit Checker(const History& history)
      : history_(history), changes_(history.sorted_changes()), results_(history.requests.size()) {
    findings_.groups.resize(history.groups.size());
  }

  Findings run() && {
    std::vector<RequestId> positioned;
    std::vector<RequestId> leaderless;
    for (RequestId id = 0; id < results_.size(); ++id) {
      if (history_.requests[id].has_position() && !has_context(id)) {
        positioned.push_back(id);
      }
      if (history_.group_of(id).is_leaderless() && !has_context(id)) {
        leaderless.push_back(id);
      }
    }
    const auto scope_of = [this](const Request& request) {
      const bool per_key = history_.partitions[request.partition].is_leaderless;
      return std::pair(request.partition, per_key ? request.key : 0);
    };
    split(positioned, scope_of, [this](Ids scope) { check_scope(scope); });
    const auto lineage_of = [this](const Request& request) {
      const auto& partition = history_.partitions[request.partition];
      const auto lineage = history_.lineage_of(request.partition);
      return std::tuple(request.key, partition.id, lineage != 0 ? lineage : partition.epoch);
    };
    split(leaderless, lineage_of, [this](Ids key) {
      find_lost_writes(history_, key, results_, findings_.losses);
      count_stale_leaderless_reads(history_, key, results_);
    });
    summarize();
    return std::move(findings_);
  }

 private:
  // A write with KV.CONTEXT can replace a version with a higher timestamp, and then lose to an
  // older one.
  bool has_context(RequestId id) const {
    const auto& request = history_.requests[id];
    return history_.group_of(id).is_leaderless() && !request.is_merged &&
           history_.context_keys.contains(request.key);
  }

  // Sorts `ids` by a key, and visits each run of equal keys.
  template <class Key, class Visit>
  void split(Ids ids, Key key, Visit visit) const {
    const auto key_of = [&](RequestId id) { return std::invoke(key, history_.requests[id]); };
    const auto less = [&](RequestId a, RequestId b) { return key_of(a) < key_of(b); };
    if (!std::is_sorted(ids.begin(), ids.end(), less)) {
      std::stable_sort(ids.begin(), ids.end(), less);
    }
    for (auto begin = ids.begin(); begin != ids.end();) {
      const auto end = std::find_if(begin, ids.end(), [&](auto id) { return less(*begin, id); });
      visit(Ids(begin, end));
      begin = end;
    }
  }

  template <class Filter>
  Events sorted_ends(Ids ids, Clock clock, Filter filter) const {
    Events ends;
    for (const auto id : ids) {
      if (filter(history_.group_of(id))) {
        ends.emplace_back(end_of(history_.requests[id], clock), id);
      }
    }
    std::sort(ends.begin(), ends.end());
    return ends;
  }

  // A scope has the requests whose positions are comparable.
  void check_scope(Ids scope) {
    is_leaderless_ = history_.group_of(scope.front()).is_leaderless();
    scope_ = scope;
    witnesses_.reset();
    check_across_sessions(scope, Clock::kAuditor);
    if (!is_leaderless_) {
      apply(Rule::kBounded, scope, Clock::kAuditor, any_group, has_age_limit);
    }
    split(scope, &Request::recording, [this](Ids recording) {
      check_across_sessions(recording, Clock::kCounter);
      split(recording, &Request::session, [this](Ids session) {
        if (history_.requests[session.front()].session != 0) {
          apply(Rule::kSession, session, Clock::kCounter, advances_session, follows_session);
        }
      });
    });
    if (!is_leaderless_) {
      count_stale_reads();
    }
  }

  void check_across_sessions(Ids ids, Clock clock) {
    if (!is_leaderless_) {
      apply(Rule::kRealTime, ids, clock, any_group, follows_real_time);
      return;
    }
    const auto counts = [](const Group& group) { return std::pair(group.quorum, group.replicas); };
    std::set<std::pair<std::uint8_t, std::uint8_t>> done;
    for (const auto id : ids) {
      const auto& read = history_.group_of(id);
      if (!read.is_write && done.insert(counts(read)).second) {
        apply(
            Rule::kQuorum, ids, clock,
            [&](const Group& group) { return quorums_overlap(group, read); },
            [&](const Group& group) { return !group.is_write && counts(group) == counts(read); });
      }
    }
  }

  // Compares each request that `is_later` selects with those before it that `is_earlier` selects.
  template <class Earlier, class Later>
  void apply(Rule rule, Ids ids, Clock clock, Earlier is_earlier, Later is_later) {
    const auto is_bound = [&](RequestId id) { return is_later(history_.group_of(id)); };
    if (ids.size() < 2 || std::none_of(ids.begin(), ids.end(), is_bound)) {
      return;
    }
    const auto ends = sorted_ends(ids, clock, is_earlier);
    const HighWaterMark mark(history_, ends);
    Events suspects;
    for (const auto id : ids) {
      const auto& group = history_.group_of(id);
      const Duration allowed = (rule == Rule::kBounded ? group.level.bound_ms : 0) * 1ms;
      const auto start = start_of(history_.requests[id], clock) - allowed.count();
      const auto highest = is_later(group) ? mark.before(start) : kNoRequest;
      results_[id].is_compared |= highest != kNoRequest;
      if (highest == kNoRequest || !is_below(history_, id, highest)) {
        continue;
      }
      if (is_leaderless_ && !group.is_write) {
        results_[id].needs_witness = true;
        suspects.emplace_back(start, id);
      } else {
        add_violation(rule, highest, id);
      }
    }
    confirm(rule, ends, std::move(suspects));
  }

  void confirm(Rule rule, const Events& ends, Events suspects) {
    if (suspects.empty()) {
      return;
    }
    if (!witnesses_) {
      witnesses_.emplace(history_, scope_);
    }
    std::sort(suspects.begin(), suspects.end());
    for (const auto& [earlier, later] : witnesses_->confirm(ends, suspects)) {
      add_violation(rule, earlier, later);
    }
  }

  void add_violation(Rule rule, RequestId earlier, RequestId later) {
    auto& result = results_[later];
    if (result.missed == kNoRequest || is_below(history_, result.missed, earlier)) {
      result.missed = earlier;
      result.rule = rule;
    }
  }

  void count_stale_reads() {
    const HighWaterMark mark(history_, sorted_ends(scope_, Clock::kEstimate, any_group));
    for (const auto id : scope_) {
      const auto& read = history_.requests[id];
      const auto& group = history_.groups[read.group];
      if (group.is_write || read.key == 0) {
        continue;
      }
      const auto start = start_of(read, Clock::kEstimate);
      auto highest = mark.before(start);
      // Where a stale read would be a violation, an estimate is not enough.
      if (highest == kNoRequest || follows_real_time(group) || !is_below(history_, id, highest)) {
        highest = results_[id].missed;
      }
      const auto change = highest == kNoRequest ? std::nullopt : next_change(read);
      if (change && *change <= history_.requests[highest].position) {
        results_[id].is_stale = true;
        results_[id].age = std::max(Duration(), Duration(start - mark.reached(*change)));
      }
    }
  }

  // The lowest position at which the read's key differed from what it returned.
  std::optional<std::uint64_t> next_change(const Request& read) const {
    std::optional<std::uint64_t> first;
    for (const auto key : {read.key, std::uint64_t{0}}) {
      const auto next = std::upper_bound(changes_.begin(), changes_.end(),
                                         Change{read.partition, key, read.position});
      if (next != changes_.end() && next->partition == read.partition && next->key == key) {
        first = std::min(first.value_or(next->index), next->index);
      }
    }
    return first;
  }

  void summarize() {
    // The groups have the lower numbers.
    enum Count : std::uint32_t { kTotal = UINT32_MAX - 3, kRecorded, kWithContext, kUnwitnessed };
    RequestCounter counter;
    for (RequestId id = 0; id < results_.size(); ++id) {
      const auto& request = history_.requests[id];
      const auto& group = history_.groups[request.group];
      const auto& result = results_[id];
      findings_.recorded += counter.is_new(request, kRecorded) ? 1 : 0;
      if (has_context(id)) {
        findings_.with_context += counter.is_new(request, kWithContext) ? 1 : 0;
      } else if (result.is_unwitnessed()) {
        findings_.unwitnessed += counter.is_new(request, kUnwitnessed) ? 1 : 0;
      } else {
        const bool is_keyless = request.key == 0 && !follows_real_time(group);
        counter.add(request, result, is_keyless, request.group, findings_.groups[request.group]);
        if (counter.add(request, result, is_keyless, kTotal, findings_.total)) {
          findings_.violations.push_back({result.missed, id, result.rule});
        }
      }
    }
    std::ranges::stable_sort(findings_.violations, {}, [this](const Violation& violation) {
      return history_.requests[violation.later].end;
    });
    if (const auto& total = findings_.total; total.compared > 0) {
      findings_.answer = total.violations > 0 ? Answer::kViolation : Answer::kOk;
    }
  }

  const History& history_;
  std::vector<Change> changes_;
  std::vector<RequestResult> results_;
  Findings findings_;
  // Of the current scope.
  Ids scope_;
  bool is_leaderless_ = false;
  std::optional<Witnesses> witnesses_;
};

}  // namespace

Findings check(const History& history) { return Checker(history).run(); }

}  // namespace kvorum::check::positions
