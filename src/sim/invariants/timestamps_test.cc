#include "sim/invariants/timestamps.h"

#include <gtest/gtest.h>

#include <string>

namespace kvorum::sim::timestamps_test {
namespace {

// The second write is sent `gap` after the first was acknowledged, and has the lower timestamp.
bool excuses(Duration gap, std::int64_t clock_error_ms) {
  bool has_failed = false;
  Timestamps timestamps([&](const char*, const std::string&) { has_failed = true; });
  const Instant first(1s);
  const auto wall = Timestamps::true_time(first);
  timestamps.on_wall_clock(wall + clock_error_ms, first);
  timestamps.on_acknowledged(NodeId(1), HybridTime::at(wall), first - 1ms, first);
  timestamps.on_acknowledged(NodeId(2), HybridTime::at(wall + -1), first + gap, first + 5s);
  return !has_failed;
}

TEST(Timestamps, OnlyWrongWallClocksExcuseALostLaterWrite) {
  EXPECT_TRUE(excuses(3ms, 0));
  EXPECT_FALSE(excuses(5ms, 0));
  EXPECT_TRUE(excuses(50ms, -20));
  EXPECT_FALSE(excuses(70ms, 20));
}

}  // namespace
}  // namespace kvorum::sim::timestamps_test
