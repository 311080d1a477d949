#include "net/iteration_meter.h"

#include <gtest/gtest.h>

namespace kvorum::net::iteration_meter_test {

struct IterationMeterTest : testing::Test {
  void iterate(Duration elapsed, Duration used) {
    meter.begin(now);
    now += elapsed;
    cpu += used;
    meter.begin(now);  // further input
    meter.end(now, [this] {
      ++samples;
      return cpu;
    });
  }

  IterationMeter meter;
  Instant now{1s};
  Duration cpu{};
  int samples = 0;
};

TEST_F(IterationMeterTest, KeepsTheLongestUntilItIsReset) {
  iterate(7ms, 6ms);
  now += 5s;  // idle
  iterate(30ms, 2ms);
  iterate(3ms, 3ms);
  EXPECT_EQ(meter.longest(), 30ms);
  EXPECT_EQ(meter.longest_cpu(), 6ms);
  meter.reset();
  iterate(2ms, 1ms);
  EXPECT_EQ(meter.longest(), 2ms);
  EXPECT_EQ(meter.longest_cpu(), 1ms);
}

TEST_F(IterationMeterTest, ShortIterationsShareOneSystemCall) {
  constexpr std::chrono::microseconds kShort(10);
  for (int i = 0; i < 1000; ++i) {
    iterate(kShort, kShort);
  }
  EXPECT_EQ(samples, 10);
  EXPECT_EQ(meter.longest_cpu(), kShort);
}

}  // namespace kvorum::net::iteration_meter_test
