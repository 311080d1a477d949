#include "node/reporting/stats/level_stats.h"

#include <fmt/format.h>

#include <chrono>
#include <string>

#include "node/dispatch/levels.h"

namespace kvorum::node {
namespace {

bool is_level_refusal(ErrorCode code) {
  switch (code) {
    case ErrorCode::kLevel:
    case ErrorCode::kNoLeader:
    case ErrorCode::kClusterDown:
    case ErrorCode::kNoQuorum:
    case ErrorCode::kStale:
    case ErrorCode::kLost:
    case ErrorCode::kLoading:
    case ErrorCode::kClock:
    case ErrorCode::kTimeout:
    case ErrorCode::kUnknown:
      return true;
    default:
      return false;
  }
}

std::string level_class_name(LevelKind kind) {
  return kind == LevelKind::kBounded ? "bounded" : to_string(Level{.kind = kind});
}

}  // namespace

void LevelStats::on_error(LevelClass level, ErrorCode code) {
  if (is_level_refusal(code)) {
    ++counters(level).refusals;
  }
}

std::vector<status::Record> LevelStats::records(const Levels& levels) const {
  std::vector<status::Record> lines;
  for (const auto& row : kLevelRows) {
    for (const bool write : {false, true}) {
      const auto& counted = counters_[static_cast<std::size_t>(row.kind)][write ? 1 : 0];
      const auto unqueued = levels.refusals(row.kind, write);
      const status::LevelStatistics line{
          .level = level_class_name(row.kind),
          .kind = write ? "write" : "read",
          .requests = counted.requests + unqueued,
          .waits = counted.waits,
          .wait_usec = counted.wait_time / std::chrono::microseconds(1),
          .refusals = counted.refusals + unqueued};
      if (line.requests > 0) {
        lines.push_back({status::kLevelRecord, fmt::format("{}_{}", line.level, line.kind),
                         status::fields_of(line)});
      }
    }
  }
  return lines;
}

}  // namespace kvorum::node
