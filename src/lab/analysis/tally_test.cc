#include "lab/analysis/tally.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "check/test_history.h"

namespace kvorum::lab::tally_test {
namespace {

using testing::HasSubstr;

constexpr std::chrono::seconds kBudget(10);
constexpr std::int64_t kMs = 1'000'000;

// Times in ms.
RunRecord played(std::string_view operations) {
  RunRecord record;
  record.history = check::small_records(operations);
  for (auto& operation : record.history) {
    operation.start_ns *= kMs;
    operation.end_ns *= kMs;
    record.took_ns = std::max(record.took_ns, operation.end_ns);
    if (operation.final) {
      record.rest.push_back(operation);
    }
  }
  return record;
}

Tally tally_of(std::string_view operations) {
  Tally tally;
  add_play(played(operations), kBudget, tally);
  return tally;
}

TEST(LostWrites, None) {
  EXPECT_EQ(tally_of("0 put x 1 0-10; 0 put x 2 20-30; 9 get x 2 90-91 final").lost, 0);
  EXPECT_EQ(tally_of("0 put x 1 0-10; 0 put x 2 20-30 err; 9 get x 1 90-91 final").lost, 0);
  EXPECT_EQ(tally_of("0 put x 1 0-10; 0 put x 2 20-?; 9 get x 1 90-91 final").lost, 0);
  EXPECT_EQ(tally_of("0 put x 1 0-10; 1 put x 2 5-15; 9 get x 1 90-91 final").lost, 0) << "at once";
}

TEST(LostWrites, TheLatest) {
  EXPECT_EQ(
      tally_of("0 put x 1 0-10; 0 put x 2 20-30; 0 put x 3 40-50; 9 get x 1 90-91 final").lost, 2);
  EXPECT_EQ(tally_of("0 put x 1 0-10; 0 delete x 20-30; 9 get x 1 90-91 final").lost, 1);
  EXPECT_EQ(tally_of("0 put x 1 0-10; 0 put x 2 20-30; 9 get x - 90-91 final").lost, 2);
}

TEST(LostWrites, OneInTheMiddle) {
  EXPECT_EQ(tally_of("0 append x a 0-10; 0 append x b 20-30; 0 append x c 40-50;"
                     "9 get x ac 90-91 final")
                .lost,
            1);
}

TEST(LostWrites, Counts) {
  EXPECT_EQ(tally_of("0 incr x +1=1 0-10; 0 incr x +1=2 20-30; 0 incr x +1=3 40-50;"
                     "9 get x 1 90-91 final")
                .lost,
            2);
}

TEST(LostWrites, OfEachKey) {
  EXPECT_EQ(tally_of("0 put x 1 0-10; 0 put y 1 20-30; 9 get x - 90-91 final;"
                     "9 get y - 90-91 final")
                .lost,
            2);
}

TEST(LostWrites, AreNotKnownIfNodesDidNotComeToRest) {
  EXPECT_EQ(tally_of("0 put x 1 0-10").lost, std::nullopt);
  EXPECT_EQ(tally_of("0 get x - 0-10").lost, 0) << "nothing was written";
}

TEST(Tally, CountsWhatBecameOfEachRequest) {
  const auto tally = tally_of(
      "0 put x 1 0-10; 0 put x 2 20-30; 1 get x 1 40-41; 1 get x 2 50-51; 0 put x 3 60-?;"
      "0 put x 4 70-71 err; 9 get x 2 90-91 final");
  EXPECT_EQ(tally.writes, 2);
  EXPECT_EQ(tally.reads, 2);
  EXPECT_EQ(tally.stale, 1);
  EXPECT_EQ(tally.refused, 1);
  EXPECT_EQ(tally.unknown, 1);
}

TEST(Tally, TheLongestGapIsATimeInWhichSomebodyWaited) {
  const auto idle = tally_of("0 put x 1 0-10; 0 put x 2 500-530; 9 get x 2 900-901 final");
  EXPECT_EQ(idle.gap_from_ns, 500 * kMs);
  EXPECT_EQ(idle.gap_ns, 30 * kMs);
  const auto shared = tally_of("0 put x 1 0-100; 1 put y 1 10-60; 1 put y 2 61-90");
  EXPECT_EQ(shared.gap_from_ns, 0);
  EXPECT_EQ(shared.gap_ns, 60 * kMs) << "then client 1 was served";
}

TEST(Tally, WhoIsRefusedGoesOnWaiting) {
  const auto refused = tally_of("0 put x 1 0-10; 0 put x 2 20-30 err; 0 put x 2 200-210");
  EXPECT_EQ(refused.gap_from_ns, 20 * kMs);
  EXPECT_EQ(refused.gap_ns, 190 * kMs);
  auto unserved = played("0 put x 1 0-10; 0 put x 2 20-?");
  unserved.took_ns = 3000 * kMs;
  Tally tally;
  add_play(unserved, kBudget, tally);
  EXPECT_EQ(tally.gap_ns, 2980 * kMs) << "to the end";
}

TEST(Tally, Text) {
  Tally tally;
  add_play(played("0 put x 1 0-10; 0 put x 2 20-50; 1 get x 1 60-61; 9 get x 1 90-91 final"),
           kBudget, tally);
  EXPECT_EQ(tally_text(tally),
            "acknowledged  2 writes, 1 read; 1 stale\n"
            "lost          1 acknowledged write\n"
            "refused       0 requests\n"
            "unknown       0 requests\n"
            "longest gap   30 ms without an answer, from 20 ms on\n");
  add_play(played("0 put x 1 0-7; 0 put x 1 9-?"), kBudget, tally);
  EXPECT_THAT(tally_text(tally), HasSubstr("unknown       1 request that may have taken effect"));
  EXPECT_THAT(tally_text(tally), HasSubstr("lost          not known"));
  EXPECT_THAT(tally_text(tally), HasSubstr("longest gap   30 ms without an answer\n"));
}

}  // namespace
}  // namespace kvorum::lab::tally_test
