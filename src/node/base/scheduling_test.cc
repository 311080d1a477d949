#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <optional>

#include "base/prng.h"
#include "base/ready_list.h"
#include "node/base/timer_queue.h"

namespace kvorum::node::scheduling_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

struct TimerQueueTest : testing::Test {
  Timer::Callback note(int number) {
    return [this, number] { fired.push_back(number); };
  }
  std::vector<int> fire(Duration now) {
    queue.fire_due(Instant(now));
    return std::exchange(fired, {});
  }
  TimerQueue queue;
  std::vector<int> fired;
};

TEST_F(TimerQueueTest, AgreesWithASortedListUnderRandomChanges) {
  Prng prng(1);
  std::deque<Timer> timers;
  std::vector<Instant> due(200, Instant::max());
  for (int i = 0; i < 200; ++i) {
    timers.emplace_back(queue, note(i));
  }
  for (Duration now = 1ms; now < 2s; now += 1ms) {
    for (int change = 0; change < 5; ++change) {
      const auto i = prng.below(timers.size());
      const auto delay = static_cast<std::int64_t>(prng.below(50)) * 1ms;
      due[i] = prng.chance(1, 5) ? Instant::max() : Instant(now + delay);
      timers[i].set(due[i]);
    }
    ASSERT_EQ(queue.next(), std::ranges::min(due));
    std::vector<int> expected;
    for (auto first = std::ranges::min_element(due); *first <= Instant(now);
         first = std::ranges::min_element(due)) {
      expected.push_back(static_cast<int>(first - due.begin()));
      *first = Instant::max();
    }
    ASSERT_EQ(fire(now), expected);
  }
}

TEST_F(TimerQueueTest, FiresOnceAndKeepsItsTime) {
  Timer timer(queue, note(1));
  timer.set(Instant(5s));
  EXPECT_THAT(fire(4s), IsEmpty());
  EXPECT_THAT(fire(6s), ElementsAre(1));
  EXPECT_THAT(fire(7s), IsEmpty());
  EXPECT_TRUE(timer.is_due(Instant(7s)));
  EXPECT_EQ(queue.next(), Instant::max());
  timer.set(Instant(5s));
  EXPECT_THAT(fire(7s), ElementsAre(1));
}

TEST_F(TimerQueueTest, CallbackMayDestroyOrMoveOtherDueTimers) {
  std::optional<Timer> destroyed;
  std::optional<Timer> moved;
  Timer first(queue, [&] {
    destroyed.reset();
    moved->set(Instant(2s));
  });
  destroyed.emplace(queue, note(1)).set(Instant(1s));
  moved.emplace(queue, note(2)).set(Instant(1s));
  first.set(Instant(1s));
  EXPECT_THAT(fire(3s), IsEmpty());
  EXPECT_THAT(fire(3s), ElementsAre(2));
}

struct Item {
  Item(ReadyList<Item>& list, int name) : number(name), entry(list, *this) {}
  int number;
  ReadyList<Item>::Entry entry;
};

std::vector<int> numbers(const ReadyList<Item>& list) {
  std::vector<int> all;
  list.each([&all](const Item& item) { all.push_back(item.number); });
  return all;
}

TEST(ReadyList, HoldsEachItemOnceUntilItIsDroppedOrDestroyed) {
  ReadyList<Item> list;
  Item one(list, 1);
  Item two(list, 2);
  {
    Item three(list, 3);
    for (auto* const item : {&two, &three, &two, &one}) {
      item->entry.add();
    }
    EXPECT_THAT(numbers(list), ElementsAre(2, 3, 1));
  }
  list.retain([](const Item& item) { return item.number == 1; });
  EXPECT_THAT(numbers(list), ElementsAre(1));
  std::vector<int> visited;
  list.each([&](const Item& item) {
    visited.push_back(item.number);
    two.entry.add();
  });
  EXPECT_THAT(visited, ElementsAre(1, 2));
}

}  // namespace
}  // namespace kvorum::node::scheduling_test
