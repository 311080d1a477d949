#include "load_generator/timeline.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "load_generator/lane.h"

namespace kvorum::load::timeline_test {
namespace {

using testing::ElementsAre;

std::vector<std::uint64_t> counts(const Timeline& timeline) {
  std::vector<std::uint64_t> result;
  result.reserve(timeline.intervals().size());
  for (const auto& latency : timeline.intervals()) {
    result.push_back(latency.count());
  }
  return result;
}

TEST(Timeline, EachIntervalHasItsOwnMedianAndMaximum) {
  Timeline timeline;
  timeline.record(0ms, 900'000);
  timeline.record(50ms, 1'000'000);
  timeline.record(100ms - Duration(1), 250'000'001);
  timeline.record(100ms, 5'000);
  timeline.record(399ms, 6'000);
  ASSERT_THAT(counts(timeline), ElementsAre(3U, 1U, 0U, 1U));
  const auto& first = timeline.intervals()[0];
  EXPECT_GE(first.percentile(50), 1'000'000U);
  EXPECT_LE(first.percentile(50), 1'032'000U);
  EXPECT_EQ(first.max(), 250'000'001U);
  EXPECT_EQ(timeline.intervals()[1].max(), 5'000U);
}

TEST(Timeline, ALongRunGetsLongerIntervalsAndLosesNoRequest) {
  Timeline timeline;
  for (Duration offset{}; offset < 120s; offset += 100ms) {
    timeline.record(offset, 1'000);
  }
  EXPECT_EQ(timeline.interval(), 100ms);
  EXPECT_EQ(timeline.intervals().size(), Timeline::kMaxIntervals);

  timeline.record(240s, 9'000);
  EXPECT_EQ(timeline.interval(), 400ms);
  std::vector<std::uint64_t> expected(300, 4);
  expected.resize(601);
  expected.back() = 1;
  EXPECT_EQ(counts(timeline), expected);
}

TEST(Timeline, MergingUsesTheLongerInterval) {
  Timeline fine;
  fine.record(100ms, 1'000);
  fine.record(200ms, 1'000);
  Timeline coarse;
  coarse.record(0ms, 1'000);
  coarse.record(120s, 1'000);
  std::vector<std::uint64_t> expected{2, 1};
  expected.resize(601);
  expected.back() = 1;

  auto merged = fine;
  merged.merge(coarse);
  coarse.merge(fine);
  EXPECT_EQ(merged.interval(), 200ms);
  EXPECT_EQ(counts(merged), expected);
  EXPECT_EQ(counts(coarse), expected);
}

TEST(Timeline, ARequestCountsWhenItWasScheduledNotWhenItWasAnswered) {
  Tally tally;
  tally.begin = Instant(10s);
  Plan plan(PlanOptions(), 0);
  Lane lane(plan, tally, 1);
  Bytes request;
  lane.send(tally.begin + 150ms, request);
  ASSERT_TRUE(lane.take("+OK\r\n", tally.begin + 950ms));

  Tally total;
  total.merge(tally);
  ASSERT_THAT(counts(total.timeline), ElementsAre(0U, 1U));
  EXPECT_EQ(total.timeline.intervals()[1].max(), 800'000'000U);
}

}  // namespace
}  // namespace kvorum::load::timeline_test
