#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/calls.h"
#include "node/base/resources/disk_budget.h"
#include "node/base/resources/memory_budget.h"
#include "node/base/test_runtime.h"

namespace kvorum::node::budgets_test {
namespace {

struct DiskBudgetTest : RuntimeFixture {
  DiskBudgetTest() { disk.on_space({.low = true, .room = 100}); }
  DiskBudget disk{runtime};
};

TEST_F(DiskBudgetTest, LowDiskAcceptsOnlyWritesThatFreeSpace) {
  const Command set{.op = Op::kSet, .args = {"k", "v"}};
  EXPECT_FALSE(disk.accepts(set));
  EXPECT_TRUE(disk.accepts({.op = Op::kDel, .args = {"k"}}));
  disk.on_space({});
  EXPECT_TRUE(disk.accepts(set));
}

TEST_F(DiskBudgetTest, LowDiskAcceptsRemovalsFromCollections) {
  const auto accepts = [this](Call call, ByteView first = "k") {
    return disk.accepts({.op = Op::kCall, .number = static_cast<int>(call), .args = {first}});
  };
  EXPECT_TRUE(accepts(Call::lpop) && accepts(Call::hdel) && accepts(Call::xtrim));
  EXPECT_TRUE(accepts(Call::xgroup, "destroy"));
  EXPECT_FALSE(accepts(Call::xgroup, "create"));
  EXPECT_FALSE(accepts(Call::lpush) || accepts(Call::lmove) || accepts(Call::eval));
}

TEST_F(DiskBudgetTest, ReservationsUseUpRemainingSpace) {
  EXPECT_TRUE(disk.reserve(60));
  EXPECT_FALSE(disk.reserve(41));
  EXPECT_TRUE(disk.reserve(40));
  EXPECT_TRUE(disk.reserve(raft::Message())) << "a vote needs no space";
}

TEST_F(DiskBudgetTest, RetriesOncePerReport) {
  disk.drain(out);
  EXPECT_TRUE(out.disk.empty());
  elapse(runtime.timers().next() - now().mono);
  disk.drain(out);
  disk.drain(out);
  EXPECT_EQ(out.disk.size(), 1U);
}

struct FakeMemoryUser final : MemoryUser {
  std::size_t memory_bytes() const override { return pinned + evictable; }
  std::size_t key_bytes() const override { return pinned; }
  std::size_t partitions() const override { return 1; }
  void fetch(WorkMemory&, Output&) override {}
  bool evict(std::size_t) override { return std::exchange(evictable, 0) > 0; }
  std::size_t pinned = 0;
  std::size_t evictable = 0;
};

struct MemoryBudgetTest : RuntimeFixture {
  MemoryBudgetTest() {
    options.memory_budget = 100;
    memory.add(user);
  }
  FakeMemoryUser user;
  MemoryBudget memory{runtime};
};

TEST_F(MemoryBudgetTest, EvictsOnlyWhenBudgetIsUsedUp) {
  user.evictable = 70;
  memory.drain(out);
  EXPECT_EQ(memory.available(), 30U);
  user.pinned = 40;
  memory.drain(out);
  EXPECT_EQ(memory.available(), 60U);
}

TEST_F(MemoryBudgetTest, ReportsOnlySustainedExcess) {
  user.pinned = 200;
  memory.drain(out);
  EXPECT_FALSE(memory.is_exceeded());
  elapse(30s);
  EXPECT_TRUE(memory.is_exceeded());
  user.pinned = 50;
  memory.drain(out);
  EXPECT_FALSE(memory.is_exceeded());
}

}  // namespace
}  // namespace kvorum::node::budgets_test
