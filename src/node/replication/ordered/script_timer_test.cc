#include "node/replication/ordered/script_timer.h"

#include <gtest/gtest.h>

namespace kvorum::node::script_timer_test {

TEST(ScriptTimer, AddsUpScriptsButNotTheCommandsBetweenThem) {
  const Instant start;
  ScriptTimer timer(start);
  timer.set_in_script(true, start + 1ms);
  timer.set_in_script(false, start + 4ms);
  EXPECT_EQ(timer.script_time(start + 50ms), 3ms);
  timer.set_in_script(true, start + 50ms);
  EXPECT_EQ(timer.script_time(start + 54ms), 7ms);
}

TEST(ScriptTimer, AResetCountsOnlyTheRestOfTheRunningScript) {
  const Instant start;
  ScriptTimer timer(start);
  timer.set_in_script(true, start);
  timer.set_in_script(false, start + 80ms);
  timer.set_in_script(true, start + 80ms);
  timer.reset_script_time(start + 100ms);
  EXPECT_EQ(timer.script_time(start + 105ms), 5ms);
  timer.set_in_script(false, start + 105ms);
  timer.reset_script_time(start + 110ms);
  EXPECT_EQ(timer.script_time(start + 200ms), 0ms);
}

}  // namespace kvorum::node::script_timer_test
