#include "node/base/resources/write_window.h"

#include <gtest/gtest.h>

#include <string>

namespace kvorum::node {
namespace {

class WriteWindowTest : public testing::Test {
 protected:
  bool request(std::int64_t number, std::size_t bytes) {
    return window_.request({NodeId(1), number}, bytes, now_);
  }
  void release(std::int64_t number) { window_.release({NodeId(1), number}); }
  std::string admit(bool is_behind = false, std::size_t room = SIZE_MAX) {
    std::string numbers;
    for (const auto& id : window_.admit(room, is_behind, now_)) {
      numbers += std::to_string(id.number);
    }
    return numbers;
  }

  WriteWindow window_{100};
  Instant now_{1s};
};

TEST_F(WriteWindowTest, AWriteOfAnySizeGetsItsTurn) {
  request(1, 50);
  request(2, SIZE_MAX);
  request(3, 50);
  request(4, 50);
  EXPECT_EQ(admit(), "1");
  release(1);
  EXPECT_EQ(admit(), "2");
  release(2);
  EXPECT_EQ(admit(), "34");
  EXPECT_FALSE(window_.has_waiting());
}

TEST_F(WriteWindowTest, ARequestEndsUnlessItIsRenewed) {
  request(1, 100);
  EXPECT_EQ(admit(), "1");
  EXPECT_TRUE(request(1, 100));
  request(2, 100);
  now_ += WriteWindow::kLease;
  EXPECT_FALSE(request(2, 100));
  window_.expire(now_);
  EXPECT_EQ(admit(), "2");
}

TEST_F(WriteWindowTest, ANodeThatStaysBehindAdmitsOneWindowPerInterval) {
  request(1, 50);
  EXPECT_EQ(admit(true), "");
  now_ += WriteWindow::kSlowInterval;
  EXPECT_EQ(admit(true), "1");
  release(1);
  request(2, 50);
  request(3, 50);
  EXPECT_EQ(admit(true), "2");
  EXPECT_EQ(admit(false), "3");
}

TEST_F(WriteWindowTest, OnlyTheOldestWriteMayExceedTheFreeMemory) {
  for (const auto number : {1, 2, 3, 4}) {
    request(number, 20);
  }
  EXPECT_EQ(admit(false, 0), "1");
  EXPECT_EQ(admit(false, 19), "");
  EXPECT_EQ(admit(false, 59), "23");
  EXPECT_EQ(window_.admitted_bytes(), 60U);
  window_.release_all(NodeId(1));
  EXPECT_EQ(window_.admitted_bytes(), 0U);
}

TEST_F(WriteWindowTest, ANodeThatIsBehindAndHasNoMemoryAdmitsNothing) {
  request(1, 50);
  EXPECT_EQ(admit(true), "");
  now_ += WriteWindow::kSlowInterval;
  EXPECT_EQ(admit(true, 49), "");
  EXPECT_EQ(admit(true, 50), "1");
}

TEST_F(WriteWindowTest, TheNumberOfRequestsIsLimited) {
  for (std::size_t i = 0; i <= WriteWindow::kMaxRequests; ++i) {
    request(static_cast<std::int64_t>(i), 0);
  }
  EXPECT_EQ(window_.admit(0, false, now_).size(), WriteWindow::kMaxRequests);
}

}  // namespace
}  // namespace kvorum::node
