#include "node/resources/memory_plan.h"

#include <gtest/gtest.h>

#include "node/resources/work_memory.h"

namespace kvorum::node::memory_plan_test {
namespace {

constexpr std::size_t kMega = std::size_t{1} << 20;

TEST(MemoryPlan, ThePartsAddUpToTheShare) {
  for (auto share = 192 * kMega; share < 1'000'000 * kMega; share += share / 20 / kMega * kMega) {
    const auto shares = divide_memory(share);
    EXPECT_EQ(shares.budget + shares.clients + plan_memory(shares.budget).fixed_bytes() +
                  work_memory_limit(share, shares.budget),
              share);
  }
}

TEST(MemoryPlan, WorkMemoryFollowsAConfiguredBudget) {
  EXPECT_EQ(work_memory_limit(512 * kMega, 200 * kMega), 124 * kMega);
  EXPECT_EQ(work_memory_limit(8000 * kMega, 200 * kMega), 124 * kMega);
  EXPECT_EQ(work_memory_limit(512 * kMega, 256 * kMega), 61 * kMega);
  EXPECT_EQ(work_memory_limit(512 * kMega, SIZE_MAX), 16 * kMega);
  EXPECT_EQ(work_memory_limit(0, 200 * kMega), 25 * kMega);
  EXPECT_GE(work_memory_limit(512 * kMega, 0), SIZE_MAX / 8);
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

constexpr auto kRead = WorkMemory::Kind::kRead;
constexpr auto kScript = WorkMemory::Kind::kScript;

TEST(WorkMemory, WorkWaitsInOrderAndTheOldestAlwaysProceeds) {
  WorkMemory memory(100);
  int woken = 0;
  WorkMemory::Item first(memory, PartitionId(1), kRead);
  WorkMemory::Item second(memory, PartitionId(1), kRead, [&woken] { ++woken; });
  WorkMemory::Item third(memory, PartitionId(1), kRead);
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
  WorkMemory::Item oldest(memory, PartitionId(1), kRead);
  WorkMemory::Item large(memory, PartitionId(1), kRead);
  WorkMemory::Item first(memory, PartitionId(1), kRead);
  WorkMemory::Item second(memory, PartitionId(1), kRead);
  WorkMemory::Item third(memory, PartitionId(1), kRead);
  ASSERT_TRUE(oldest.admit(5000));
  EXPECT_FALSE(large.admit(101));
  EXPECT_TRUE(first.admit(100));
  EXPECT_TRUE(second.admit(100));
  EXPECT_FALSE(third.admit(1));
  first.release();
  EXPECT_TRUE(third.admit(1));
}

TEST(WorkMemory, OtherDatabasesShareHalfTheLimitBesideTheOldest) {
  WorkMemory memory(800);
  memory.set_databases([](PartitionId id) { return PartitionId(id.value() / 10); });
  WorkMemory::Item oldest(memory, PartitionId(10), kRead);
  WorkMemory::Item same(memory, PartitionId(11), kRead);
  WorkMemory::Item second(memory, PartitionId(20), kRead);
  WorkMemory::Item third(memory, PartitionId(30), kScript);
  ASSERT_TRUE(oldest.admit(5000));
  EXPECT_FALSE(same.admit(200));
  EXPECT_TRUE(second.admit(200));
  EXPECT_FALSE(third.admit(201));
  EXPECT_TRUE(third.admit(200));
  oldest.release();
  EXPECT_TRUE(same.admit(5000)) << "it has kept its place";
}

TEST(WorkMemory, OneLargeReadPassesScriptsThatLeaveRoom) {
  WorkMemory memory(800);
  memory.set_command_limit(3000);
  WorkMemory::Item script(memory, PartitionId(1), kScript);
  WorkMemory::Item first(memory, PartitionId(2), kRead);
  WorkMemory::Item second(memory, PartitionId(3), kRead);
  ASSERT_TRUE(script.admit(800));
  EXPECT_TRUE(first.admit(5000));
  EXPECT_FALSE(second.admit(500));
  first.release();
  ASSERT_TRUE(script.admit(1000));
  EXPECT_FALSE(second.admit(2001));
  EXPECT_TRUE(second.admit(2000));
}

TEST(WorkMemory, OneReadFromDiskPassesAllLongWork) {
  WorkMemory memory(800);
  WorkMemory::Item script(memory, PartitionId(1), kScript);
  WorkMemory::Item read(memory, PartitionId(2), kRead);
  WorkMemory::Item first(memory, PartitionId(3), WorkMemory::Kind::kFetch);
  WorkMemory::Item second(memory, PartitionId(4), WorkMemory::Kind::kFetch);
  ASSERT_TRUE(script.admit(5000));
  ASSERT_FALSE(read.admit(5000));
  EXPECT_TRUE(first.admit(600));
  EXPECT_FALSE(second.admit(600));
  first.release();
  EXPECT_TRUE(second.admit(600));
}

TEST(WorkMemory, TransfersYieldToOtherWorkButNeverStop) {
  WorkMemory memory(800);
  WorkMemory::Item read(memory, PartitionId(1), kRead);
  EXPECT_EQ(memory.transfer_limit(), 400U);
  read.force(600);
  EXPECT_EQ(memory.transfer_limit(), 200U);
  read.force(5000);
  EXPECT_EQ(memory.transfer_limit(), 100U);
}

}  // namespace
}  // namespace kvorum::node::memory_plan_test
