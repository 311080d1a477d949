#include "node/resources/memory_plan.h"

#include <gtest/gtest.h>

#include "node/resources/work_memory.h"

namespace kvorum::node::memory_plan_test {
namespace {

constexpr std::size_t kMega = std::size_t{1} << 20;

TEST(MemoryPlan, ThePartsAddUpToLessThanTheShare) {
  for (auto share = 192 * kMega; share < 1'000'000 * kMega; share += share / 20) {
    const auto shares = divide_memory(share);
    const auto plan = plan_memory(shares.budget);
    EXPECT_LT(shares.budget + shares.clients + plan.work_bytes + plan.unwritten_bytes +
                  plan.fixed_bytes(),
              share);
  }
}

TEST(MemoryPlan, LimitsFollowTheShareAndAConfiguredBudget) {
  EXPECT_EQ(divide_memory(1192 * kMega).budget, 625 * kMega);
  EXPECT_EQ(divide_memory(80 * kMega).budget, 10 * kMega);

  EXPECT_EQ(divide_memory(8000 * kMega, 0).command, 2000 * kMega);
  EXPECT_EQ(divide_memory(8000 * kMega, 500 * kMega).command, 500 * kMega);
  EXPECT_EQ(divide_memory(8000 * kMega, 10 * kMega).command, 256 * kMega);
  EXPECT_EQ(divide_memory(400 * kMega).command, 100 * kMega);

  EXPECT_EQ(divide_memory(8000 * kMega, 0).clients, 1000 * kMega);
  EXPECT_EQ(divide_memory(8000 * kMega, 500 * kMega).clients, 500 * kMega);
  EXPECT_EQ(divide_memory(8000 * kMega, 64 * kMega).clients, 128 * kMega);
  EXPECT_EQ(divide_memory(100 * kMega).clients, 32 * kMega);
  EXPECT_EQ(divide_memory(0).clients, 128 * kMega);
}

TEST(MemoryPlan, LimitsKeysByTheShareUnlessTheBudgetIsLargerOrOff) {
  EXPECT_EQ(divide_memory(1024 * kMega, 1).keys, 520 * kMega);
  EXPECT_EQ(divide_memory(1024 * kMega, 1024 * kMega).keys, 1024 * kMega);
  EXPECT_EQ(divide_memory(1024 * kMega, 0).keys, 0U);
  EXPECT_EQ(divide_memory(0, 1).keys, 0U);
}

TEST(WorkMemory, WorkWaitsInOrderAndTheOldestAlwaysProceeds) {
  WorkMemory memory(100);
  int woken = 0;
  WorkMemory::Item first(memory);
  WorkMemory::Item second(memory, [&woken] { ++woken; });
  WorkMemory::Item third(memory);
  EXPECT_TRUE(first.admit(60));
  EXPECT_FALSE(second.admit(60));
  EXPECT_FALSE(third.admit(20)) << "it fits, but came later";
  EXPECT_TRUE(first.admit(500));
  EXPECT_EQ(memory.used(), 500U);

  first.release();
  EXPECT_EQ(woken, 1);
  memory.set_reserved(90);
  EXPECT_TRUE(second.admit(60));
  EXPECT_FALSE(third.admit(20));
  memory.set_reserved(0);
  EXPECT_TRUE(third.admit(20));
  EXPECT_EQ(memory.used(), 80U);
}

TEST(WorkMemory, SmallWorkPassesLargeWorkWithinItsOwnLimit) {
  WorkMemory memory(800);
  WorkMemory::Item oldest(memory);
  WorkMemory::Item large(memory);
  WorkMemory::Item first(memory);
  WorkMemory::Item second(memory);
  WorkMemory::Item third(memory);
  ASSERT_TRUE(oldest.admit(5000));
  EXPECT_FALSE(large.admit(101));
  EXPECT_TRUE(first.admit(100));
  EXPECT_TRUE(second.admit(100));
  EXPECT_FALSE(third.admit(1));
  first.release();
  EXPECT_TRUE(third.admit(1));
}

}  // namespace
}  // namespace kvorum::node::memory_plan_test
