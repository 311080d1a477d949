#include "node/base/resources/disk_queue.h"

#include <gtest/gtest.h>

namespace kvorum::node {
namespace {

class DiskQueueTest : public testing::Test {
 protected:
  void pass(Duration time) {
    for (const auto end = now_ + time; now_ < end;) {
      queue_.tick(now_ += 100ms);
    }
  }

  Instant now_;
  DiskQueue queue_{4096, now_};
};

TEST_F(DiskQueueTest, AStallLastsUntilNoWriteIsOverdue) {
  queue_.on_submitted(1, {});
  pass(2s);
  EXPECT_TRUE(queue_.is_overdue());
  queue_.on_submitted(2, {});
  pass(2900ms);
  EXPECT_FALSE(queue_.is_stalled());
  pass(100ms);
  for (const std::uint64_t ticket : {1, 2}) {
    EXPECT_TRUE(queue_.is_stalled());
    queue_.on_written(ticket);
    pass(100ms);
  }
  EXPECT_FALSE(queue_.is_stalled());
  EXPECT_EQ(queue_.bytes(), 0U);
}

TEST_F(DiskQueueTest, AFrozenProcessDoesNotBlameItsDisk) {
  queue_.on_submitted(1, {});
  queue_.tick(now_ + 60s);
  EXPECT_FALSE(queue_.is_overdue());
}

TEST_F(DiskQueueTest, AFullDiskIsNotStalledButBlocksAtTheLimit) {
  for (std::uint64_t ticket = 1; !queue_.is_at_limit(); ++ticket) {
    EXPECT_FALSE(queue_.is_blocked());
    queue_.on_submitted(ticket, {});
    queue_.on_full();
    pass(1s);
  }
  EXPECT_FALSE(queue_.is_stalled());
  EXPECT_TRUE(queue_.is_blocked());
}

}  // namespace
}  // namespace kvorum::node
