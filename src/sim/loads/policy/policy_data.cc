#include "sim/loads/policy/policy_data.h"

#include <algorithm>
#include <chrono>
#include <iterator>

#include "model/levels/level.h"

namespace kvorum::sim {

void CounterHistory::on_seen(const std::string& key, std::int64_t value, Instant now) {
  auto& maxima = maxima_[key];
  if (maxima.empty() || value > maxima.back().second) {
    maxima.emplace_back(now, value);
  }
}

std::int64_t CounterHistory::min_value(const std::string& key, const std::string& met,
                                       Instant start) const {
  const auto level = parse_level(met).value_or(Level{});
  const auto found = maxima_.find(key);
  if (found == maxima_.end() || level.kind == LevelKind::kSequential ||
      level.kind == LevelKind::kPrefix) {
    return 0;
  }
  const auto before = start - std::chrono::milliseconds(std::max<std::int64_t>(level.bound_ms, 0));
  const auto& maxima = found->second;
  const auto later = std::partition_point(
      maxima.begin(), maxima.end(), [before](const auto& seen) { return seen.first < before; });
  return later == maxima.begin() ? 0 : std::prev(later)->second;
}

Overlap overlap_of(const PolicyHistory& history, const QuorumWrite& write, const QuorumRead& read,
                   int replicas, bool keeps_overlap) {
  if (write.acknowledged >= read.start) {
    return Overlap::kNone;
  }
  if (write.w + read.r > replicas) {
    return Overlap::kCounts;
  }
  if (history.confirmed_w({write.acknowledged, read.start}) + read.r > replicas) {
    return Overlap::kLaterW;
  }
  return keeps_overlap && write.at_default_level && read.at_default_level ? Overlap::kByDefault
                                                                          : Overlap::kNone;
}

}  // namespace kvorum::sim
