#include "node/base/resources/work_memory.h"

#include <gtest/gtest.h>

namespace kvorum::node::work_memory_test {

using Item = WorkMemory::Item;
using enum WorkMemory::Kind;

constexpr std::size_t kMega = std::size_t{1} << 20;

struct WorkMemoryTest : testing::Test {
  WorkMemory memory{80 * kMega};
  Item first{memory, kCommand};
  Item second{memory, kCommand};
  Item third{memory, kCommand};
  Item script{memory, kScript};
};

TEST_F(WorkMemoryTest, OthersShareHalfOfTheLimitBesideAnOverdraftOfAnySize) {
  EXPECT_TRUE(first.admit(500 * kMega));
  EXPECT_TRUE(second.admit(30 * kMega));
  EXPECT_FALSE(third.admit(11 * kMega));
  EXPECT_TRUE(third.admit(10 * kMega));
  EXPECT_TRUE(script.admit(kMega)) << "small work never waits";
  EXPECT_TRUE(first.admit(900 * kMega));
}

TEST_F(WorkMemoryTest, TheOldestWaiterGetsTheOverdraftNext) {
  ASSERT_TRUE(first.admit(50 * kMega));
  ASSERT_FALSE(second.admit(50 * kMega));
  ASSERT_FALSE(third.admit(50 * kMega));
  EXPECT_FALSE(memory.drain(Instant()));
  first.release();
  EXPECT_FALSE(first.admit(50 * kMega)) << "it is the youngest now";
  EXPECT_TRUE(memory.drain(Instant()));
  EXPECT_TRUE(second.is_woken());
  EXPECT_FALSE(third.is_woken());
  EXPECT_FALSE(memory.drain(Instant())) << "a waiter is woken once";
  EXPECT_TRUE(second.admit(50 * kMega));
}

TEST_F(WorkMemoryTest, APausedItemDelaysNobodyAndKeepsItsAge) {
  ASSERT_TRUE(first.admit(50 * kMega));
  ASSERT_FALSE(second.admit(50 * kMega));
  second.pause();
  first.release();
  ASSERT_TRUE(third.admit(50 * kMega));
  ASSERT_FALSE(first.admit(50 * kMega));
  ASSERT_FALSE(second.admit(50 * kMega));
  third.release();
  EXPECT_FALSE(first.admit(50 * kMega));
  EXPECT_TRUE(second.admit(50 * kMega));
}

TEST_F(WorkMemoryTest, OnlyWhatIsAllocatedIsUsedAndADeniedItemGivesItUp) {
  ASSERT_TRUE(first.admit(50 * kMega));
  ASSERT_TRUE(second.admit(20 * kMega));
  EXPECT_EQ(memory.used(), 0U);
  second.charge(20 * kMega);
  third.charge(100 * kMega);
  EXPECT_EQ(memory.used(), 120 * kMega);
  EXPECT_FALSE(second.admit(21 * kMega));
  EXPECT_EQ(memory.used(), 100 * kMega);
  for (auto* item : {&first, &second, &third}) {
    EXPECT_FALSE(memory.is_idle());
    item->release();
  }
  EXPECT_TRUE(memory.is_idle());
}

TEST_F(WorkMemoryTest, WorkThatCannotWaitTakesTheOverdraftAheadOfTheWaiters) {
  first.charge(50 * kMega);
  EXPECT_FALSE(second.admit(50 * kMega));
  third.charge(50 * kMega);
  first.release();
  EXPECT_FALSE(memory.drain(Instant()));
  EXPECT_FALSE(second.admit(50 * kMega));
  third.release();
  EXPECT_TRUE(second.admit(50 * kMega));
}

TEST_F(WorkMemoryTest, ChargedWorkThatDoesNotFitRunsOneAtATime) {
  ASSERT_TRUE(script.admit(500 * kMega));
  first.charge(50 * kMega);
  second.charge(50 * kMega);
  third.charge(4 * kMega);
  EXPECT_TRUE(first.may_run()) << "it does not wait for the script";
  EXPECT_FALSE(second.may_run());
  EXPECT_TRUE(third.may_run()) << "it is small";
  first.step_aside();
  EXPECT_TRUE(second.may_run());
  EXPECT_FALSE(first.may_run());
  second.release();
  EXPECT_TRUE(first.may_run());
}

TEST_F(WorkMemoryTest, ChargedWorkThatIsHeldBackIsNotOvertaken) {
  ASSERT_TRUE(script.admit(500 * kMega));
  for (Item* item : {&first, &second, &third}) {
    item->charge(50 * kMega);
    EXPECT_EQ(item->may_run(), item == &first);
  }
  first.release();
  first.charge(50 * kMega);
  EXPECT_FALSE(first.may_run());
  EXPECT_FALSE(third.may_run());
  EXPECT_TRUE(second.may_run());
  second.release();
  EXPECT_FALSE(first.may_run());
  EXPECT_TRUE(third.may_run());
}

TEST_F(WorkMemoryTest, ChargedWorkThatFitsRunsTogether) {
  first.charge(15 * kMega);
  second.charge(15 * kMega);
  EXPECT_TRUE(first.may_run());
  EXPECT_TRUE(second.may_run());
}

TEST_F(WorkMemoryTest, BacklogsTakeAtMostHalfOfWhatIsShared) {
  ASSERT_TRUE(first.admit(50 * kMega));
  memory.set_reserved(1000 * kMega);
  EXPECT_FALSE(second.admit(21 * kMega));
  EXPECT_TRUE(second.admit(20 * kMega));
}

TEST_F(WorkMemoryTest, RepliesMustFitIntoClientMemory) {
  memory.set_limits({.client_bytes = 20 * kMega});
  EXPECT_TRUE(first.admit(11 * kMega));
  EXPECT_FALSE(second.admit(11 * kMega));
  EXPECT_TRUE(second.admit(10 * kMega));
}

TEST_F(WorkMemoryTest, OneCommandUsesWhatAScriptLeavesOfTheOverdraft) {
  memory.set_limits({.command_bytes = 300 * kMega});
  ASSERT_TRUE(script.admit(100 * kMega));
  EXPECT_FALSE(first.admit(201 * kMega));
  EXPECT_TRUE(first.admit(200 * kMega));
  EXPECT_FALSE(second.admit(50 * kMega));
}

TEST_F(WorkMemoryTest, FetchesWaitOnlyForEachOther) {
  Item fetch(memory, kFetch);
  Item later(memory, kFetch);
  ASSERT_TRUE(script.admit(500 * kMega));
  ASSERT_FALSE(first.admit(500 * kMega));
  EXPECT_TRUE(fetch.admit(60 * kMega));
  EXPECT_FALSE(later.admit(60 * kMega));
  fetch.release();
  EXPECT_TRUE(later.admit(60 * kMega));
}

TEST_F(WorkMemoryTest, OnlyTheHolderOfTheOverdraftMakesProgress) {
  EXPECT_FALSE(memory.is_stalled_since(Instant(9s)));
  ASSERT_TRUE(first.admit(50 * kMega));
  ASSERT_TRUE(second.admit(2 * kMega));
  memory.drain(Instant(1s));
  second.note_progress();
  memory.drain(Instant(3s));
  EXPECT_TRUE(memory.is_stalled_since(Instant(2s)));
  first.note_progress();
  memory.drain(Instant(4s));
  EXPECT_FALSE(memory.is_stalled_since(Instant(2s)));
}

TEST_F(WorkMemoryTest, TransfersYieldToOtherWorkButNeverStop) {
  EXPECT_EQ(memory.transfer_limit(), 40 * kMega);
  first.charge(60 * kMega);
  EXPECT_EQ(memory.transfer_limit(), 20 * kMega);
  first.charge(500 * kMega);
  EXPECT_EQ(memory.transfer_limit(), 10 * kMega);
}

}  // namespace kvorum::node::work_memory_test
