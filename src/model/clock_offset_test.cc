#include "model/clock_offset.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace kvorum::clock_offset_test {
namespace {

constexpr WallMs kStamp{1'700'000'000'000};
constexpr std::int64_t kHourMs = 3'600'000;

Bytes stored(const ClockOffset& offset) {
  Bytes record;
  offset.append_to(record);
  Reader reader(record);
  EXPECT_TRUE(ClockOffset::read(reader) == offset);
  EXPECT_TRUE(reader.done());
  return record;
}

TEST(ClockOffset, TheLastFourOffsetsGiveEstimates) {
  ClockOffset offset;
  for (const std::int64_t hours : {5, 4, 3, 2, 1}) {
    offset.apply({hours * kHourMs}, kStamp);
  }
  for (const std::int64_t hours : {1, 2, 3, 4}) {
    EXPECT_EQ(offset.estimate_log_time(kStamp + (hours * kHourMs + 700), kStamp), kStamp + 700);
  }
  EXPECT_EQ(offset.estimate_log_time(kStamp + 5 * kHourMs, kStamp), kStamp + kHourMs);
  EXPECT_EQ(offset.estimate_log_time(kStamp + (kHourMs - 700), kStamp), kStamp);
  EXPECT_EQ(stored(offset).size(), 48U);
}

TEST(ClockOffset, ZeroAndEarlierOffsetsNeverRaiseTheEstimate) {
  EXPECT_EQ(ClockOffset{-kHourMs}.estimate_log_time(kStamp + 700, kStamp), kStamp + 700);
  // The clocks are two hours slow, so neither offset is right.
  EXPECT_EQ(ClockOffset{3 * kHourMs}.estimate_log_time(kStamp + kHourMs, kStamp), kStamp);
}

TEST(ClockOffset, TimeAdvancesAtNineTenthsUntilTheClocksCatchUp) {
  ClockOffset offset;
  offset.apply({-1'000}, kStamp);
  const auto step_us = 1000 * kStamp.value();
  EXPECT_EQ(offset.rising_us(kStamp + 1'000), step_us + 900'000);
  EXPECT_EQ(offset.ordered_script_us(kStamp + 1'000), step_us + 900'000);
  EXPECT_EQ(offset.rising_us(kStamp + 20'000), step_us + 19'000'000);
  EXPECT_EQ(stored(offset).size(), 48U);
}

TEST(ClockOffset, AStepOfVersion21KeepsItsMeaningAndFormat) {
  ClockOffset offset;
  offset.apply({1'000, 0}, kStamp);
  EXPECT_EQ(stored(offset).size(), 8U);
  offset.apply({-kHourMs, 0}, kStamp);
  EXPECT_EQ(stored(offset).size(), 16U);
  const auto step_us = 1000 * (kStamp.value() + 1'000);
  EXPECT_EQ(offset.ordered_script_us(kStamp), 1000 * (kStamp.value() - kHourMs));
  offset.apply({5'000 - kHourMs}, kStamp);
  EXPECT_EQ(offset.rising_us(kStamp + 1'000), step_us + 50'000);
  offset.apply({-kHourMs}, kStamp + 1'000);
  EXPECT_EQ(offset.rising_us(kStamp + 2'000), step_us + 950'000);
}

}  // namespace
}  // namespace kvorum::clock_offset_test
