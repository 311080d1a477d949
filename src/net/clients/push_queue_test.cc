#include "net/clients/push_queue.h"

#include <gtest/gtest.h>

#include <vector>

namespace kvorum::net::push_queue_test {

struct Subscriber : std::enable_shared_from_this<Subscriber> {
  bool has_queued_push = false;
  std::size_t unsent = 0;
};

struct PushQueueTest : testing::Test {
  static constexpr std::size_t kLagBytes = std::size_t{1} << 20;

  PushQueueTest() {
    std::ranges::generate(subscribers, [] { return std::make_shared<Subscriber>(); });
  }
  void publish(std::size_t bytes) {
    for (const auto& one : subscribers) {
      queue.add(*one, bytes, one->unsent >= kLagBytes);
      one->unsent += bytes;
    }
  }
  // Returns how many it has flushed.
  std::size_t iterate() {
    std::size_t flushed = 0;
    queue.flush_slice([&flushed](Subscriber& one) {
      ++flushed;
      return std::exchange(one.unsent, 0);
    });
    return flushed;
  }

  std::vector<std::shared_ptr<Subscriber>> subscribers = decltype(subscribers)(1000);
  PushQueue<Subscriber> queue;
};

TEST_F(PushQueueTest, AnIterationSendsOneSlice) {
  for (const auto& [bytes, most] : {std::pair(10U, 128U), std::pair(100'000U, 7U)}) {
    publish(bytes);
    publish(bytes / 2);
    std::size_t total = 0;
    while (!queue.empty()) {
      const auto flushed = iterate();
      ASSERT_LE(flushed, most);
      total += flushed;
    }
    EXPECT_EQ(total, subscribers.size());
  }
}

TEST_F(PushQueueTest, ItKeepsUpWithAFastPublisher) {
  for (int i = 0; i < 200; ++i) {
    publish(100'000);
    iterate();
    for (const auto& one : subscribers) {
      ASSERT_LT(one->unsent, 3 * kLagBytes);
    }
  }
}

}  // namespace kvorum::net::push_queue_test
