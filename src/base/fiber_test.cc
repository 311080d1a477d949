#include "base/fiber.h"

#include <gtest/gtest.h>

#include <string>

#include "base/work.h"

namespace kvorum::fiber_test {
namespace {

TEST(Fiber, YieldsWhenItsSliceIsUsedAndInterleavesWithOthers) {
  std::string order;
  const auto count = [&order](char name) {
    for (int i = 0; i < 3; ++i) {
      order += name;
      work::charge(60);
    }
  };
  Fiber a;
  Fiber b;
  EXPECT_FALSE(a.start([&] { count('a'); }, 100));
  EXPECT_FALSE(b.start([&] { count('b'); }, 100));
  work::charge(1000);  // outside a fiber
  EXPECT_TRUE(a.resume());
  EXPECT_TRUE(b.resume());
  EXPECT_EQ(order, "aabbab");
}

TEST(Fiber, NoYieldPostponesTheSuspension) {
  int reached = 0;
  Fiber fiber;
  const auto function = [&reached] {
    {
      const Fiber::NoYield no_yield;
      work::charge(1000);
    }
    reached = 1;
    work::charge(1);
    reached = 2;
  };
  EXPECT_FALSE(fiber.start(function, 100));
  EXPECT_EQ(reached, 1);
  EXPECT_TRUE(fiber.resume());
}

}  // namespace
}  // namespace kvorum::fiber_test
