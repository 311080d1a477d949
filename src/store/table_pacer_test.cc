#include "store/table_pacer.h"

#include <gtest/gtest.h>

#include "base/time.h"

namespace kvorum::store::table_pacer_test {
namespace {

using namespace std::chrono_literals;
using Work = TablePacer::Work;

TEST(TablePacer, ACompactionStaysPacedBetweenTheWritesOfASlowCatchUp) {
  TablePacer pacer;
  const auto written = TablePacer::Clock::now();
  pacer.on_log_write(written);
  EXPECT_EQ(pacer.sleep_of(Work::kCheckpoint, written + 10ms), TablePacer::kUsualSleep);
  EXPECT_EQ(pacer.sleep_of(Work::kCheckpoint, written + 1s), 0);
  EXPECT_EQ(pacer.sleep_of(Work::kCompaction, written + 1s), TablePacer::kUsualSleep);
  EXPECT_EQ(pacer.sleep_of(Work::kCompaction, written + 5s), 0);
}

// The percentage of a processor that a thread gets if it waits so long for one after each
// millisecond of work.
std::int64_t share_with_wait(Duration wait) {
  constexpr Duration kStep = 200us;
  TablePacer::Account account;
  const auto began = TablePacer::Clock::time_point(1h);
  auto now = began;
  Duration used{};
  while (used < 1s) {
    used += kStep;
    now += kStep + (used % 1ms == 0ms ? wait : 0ms);
    now += account.charge(now, used, TablePacer::kUsualSleep);
  }
  return 100 * used / (now - began);
}

TEST(TablePacer, AWaitForAProcessorCountsAsRest) {
  EXPECT_EQ(share_with_wait(0ms), 25);
  EXPECT_EQ(share_with_wait(3ms), 25);
  EXPECT_EQ(share_with_wait(9ms), 10);
}

TEST(TablePacer, AnIdlePeriodAllowsOnlyAShortBurst) {
  TablePacer::Account account;
  const auto woken = TablePacer::Clock::time_point(1h);
  Duration used = 200us;
  while (account.charge(woken + used, used, TablePacer::kUsualSleep) == 0ms) {
    used += 200us;
  }
  EXPECT_EQ(used, 2200us);
}

}  // namespace
}  // namespace kvorum::store::table_pacer_test
