#include "store/table_pacer.h"

#include <gtest/gtest.h>

#include "base/time.h"

namespace kvorum::store::table_pacer_test {
namespace {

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

}  // namespace
}  // namespace kvorum::store::table_pacer_test
