// A read of a counter includes every increment that was acknowledged before the read began, and
// none that began after it ended. The others give it a lower and an upper limit.
//
// With conflict=merge, only a final get or a get with R + W > N has to include acknowledged
// increments. Other gets, and the results of increments, may lack any that were made elsewhere.
#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "check/workload/invariants.h"
#include "model/keyspaces/keyspace.h"

namespace kvorum::check::workload {
namespace {

// The sum of the amounts up to a time.
class RunningSum {
 public:
  void add(std::int64_t time, std::int64_t amount) { sums_.emplace_back(time, amount); }

  // After the last add().
  void accumulate() {
    std::ranges::sort(sums_);
    for (std::size_t i = 1; i < sums_.size(); ++i) {
      sums_[i].second += sums_[i - 1].second;
    }
  }

  Sum until(std::int64_t time) const {
    const auto after =
        std::ranges::upper_bound(sums_, time, {}, [](const auto& sum) { return sum.first; });
    return after == sums_.begin() ? 0 : (after - 1)->second;
  }

 private:
  std::vector<std::pair<std::int64_t, Sum>> sums_;
};

struct CounterSums {
  RunningSum begun_up;
  RunningSum begun_down;
  RunningSum acknowledged_up;
  RunningSum acknowledged_down;
  std::uint8_t least_w = std::numeric_limits<std::uint8_t>::max();
};

bool may_be_stale(const Operation& read, const CounterSums& sums) {
  return read.quorum.conflict == Conflict::kMerge && !read.final &&
         (read.is_write() || read.quorum.replicas + sums.least_w <= read.quorum.n);
}

std::map<Text, CounterSums> counter_sums(const History& history) {
  std::map<Text, CounterSums> counters;
  for (const auto& op : history.operations) {
    auto& sums = counters[op.key];
    if (op.may_write()) {
      (op.by > 0 ? sums.begun_up : sums.begun_down).add(op.start_ns, op.by);
    }
    if (op.may_write() && op.quorum.lost_ns == kNever) {
      (op.by > 0 ? sums.acknowledged_up : sums.acknowledged_down).add(op.end_ns, op.by);
      sums.least_w = std::min(sums.least_w, op.quorum.replicas);
    }
  }
  for (auto& [key, sums] : counters) {
    for (auto* sum :
         {&sums.begun_up, &sums.begun_down, &sums.acknowledged_up, &sums.acknowledged_down}) {
      sum->accumulate();
    }
  }
  return counters;
}

}  // namespace

Verdict check_counter(const History& history) {
  const auto counters = counter_sums(history);
  std::size_t reads = 0;
  std::size_t wrong = 0;
  Verdict first;
  for (std::uint32_t i = 0; i < history.operations.size(); ++i) {
    const auto& op = history.operations[i];
    // An increment that returned a value is also a read, and includes its own amount.
    if (!op.has_result()) {
      continue;
    }
    ++reads;
    const auto& sums = counters.at(op.key);
    const Sum initial = number_of(history, history.initial_of(op.key));
    const std::int64_t own = op.is_write() ? op.by : 0;
    const auto seen_until =
        may_be_stale(op, sums) ? std::numeric_limits<std::int64_t>::min() : op.start_ns - 1;
    const auto lower = initial + std::max<std::int64_t>(own, 0) +
                       sums.acknowledged_up.until(seen_until) + sums.begun_down.until(op.end_ns);
    const auto upper = initial + std::min<std::int64_t>(own, 0) + sums.begun_up.until(op.end_ns) +
                       sums.acknowledged_down.until(seen_until);
    const auto value = number_of(history, op.value);
    if ((value < lower || value > upper) && wrong++ == 0) {
      first = violated(fmt::format("{}, but the increments allow only {} to {}",
                                   describe(history, op), lower, upper),
                       {i});
    }
  }
  if (reads == 0) {
    return unproven("unsupported", "nothing to check: no read of a counter succeeded");
  }
  if (wrong == 0) {
    return holds(fmt::format("reads: {}, all within their limits", reads));
  }
  first.sentence = fmt::format("{} of {} reads are out of range: {}", wrong, reads, first.sentence);
  return first;
}

}  // namespace kvorum::check::workload
