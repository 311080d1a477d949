#include "node/base/resources/memory_plan.h"

#include <gtest/gtest.h>

namespace kvorum::node::memory_plan_test {
namespace {

constexpr std::size_t kMega = std::size_t{1} << 20;

TEST(MemoryPlan, ThePartsAddUpToTheShare) {
  for (auto share = 256 * kMega; share < 1'000'000 * kMega; share += share / 20 / kMega * kMega) {
    const auto shares = divide_memory(share);
    EXPECT_EQ(shares.budget + shares.clients + plan_memory(shares.budget).fixed_bytes() +
                  work_memory_limit(share, shares.budget),
              share);
  }
}

TEST(MemoryPlan, WorkMemoryFollowsAConfiguredBudget) {
  EXPECT_EQ(work_memory_limit(512 * kMega, 160 * kMega), 121 * kMega);
  EXPECT_EQ(work_memory_limit(8000 * kMega, 160 * kMega), 121 * kMega);
  EXPECT_EQ(work_memory_limit(512 * kMega, 200 * kMega), 76 * kMega);
  EXPECT_EQ(work_memory_limit(512 * kMega, SIZE_MAX), 16 * kMega);
  EXPECT_EQ(work_memory_limit(0, 200 * kMega), 25 * kMega);
  EXPECT_GE(work_memory_limit(512 * kMega, 0), SIZE_MAX / 8);
}

TEST(MemoryPlan, LimitsFollowTheShareAndAConfiguredBudget) {
  EXPECT_EQ(divide_memory(1256 * kMega).budget, 625 * kMega);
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
  EXPECT_EQ(divide_memory(1024 * kMega, 1).keys, 480 * kMega);
  EXPECT_EQ(divide_memory(1024 * kMega, 1024 * kMega).keys, 1024 * kMega);
  EXPECT_EQ(divide_memory(1024 * kMega, 0).keys, 0U);
  EXPECT_EQ(divide_memory(0, 1).keys, 0U);
}

}  // namespace
}  // namespace kvorum::node::memory_plan_test
