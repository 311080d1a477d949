#include "raft/grace.h"

#include <gtest/gtest.h>

namespace kvorum::raft {
namespace {

TEST(Grace, GrowsWithTheSizeUpToThreeTimeouts) {
  const Grace grace(300ms);
  EXPECT_EQ(grace.for_bytes(1000), 0ms);
  EXPECT_EQ(grace.for_bytes(2000 << 10), 200ms);
  EXPECT_EQ(grace.for_bytes(16 << 20), 900ms);
  EXPECT_EQ(grace.for_bytes(SIZE_MAX), 900ms);
}

TEST(Grace, ASmallerWriteReplacesOnlyAnOldAnnouncement) {
  Grace grace(300ms);
  const Instant start{};
  EXPECT_EQ(grace.for_large_writes(start), 0ms);
  grace.announce(8000 << 10, start);
  grace.announce(2000 << 10, start + 1s);
  EXPECT_EQ(grace.for_large_writes(start + 4s), 800ms);
  EXPECT_EQ(grace.for_large_writes(start + 5s), 0ms);
  grace.announce(2000 << 10, start + 4s);
  EXPECT_EQ(grace.for_large_writes(start + 8s), 200ms);
  EXPECT_EQ(grace.for_large_writes(start + 9s), 0ms);
}

TEST(Grace, ExtensionsOfOneTimerDoNotAddUp) {
  Grace grace(300ms);
  grace.start_timer(100ms);
  EXPECT_EQ(grace.extend_timer(800ms), 700ms);
  EXPECT_EQ(grace.extend_timer(200ms), 0ms);
  EXPECT_EQ(grace.extend_timer(800ms), 0ms);
  grace.start_timer(0ms);
  EXPECT_EQ(grace.extend_timer(800ms), 800ms);
}

}  // namespace
}  // namespace kvorum::raft
