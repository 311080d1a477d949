#include "node/auth/cluster_password.h"

#include <gtest/gtest.h>

namespace kvorum::node::cluster_password_test {
namespace {

class ClusterPasswordTest : public testing::Test {
 protected:
  // Returns the password that the node then requires.
  Bytes start(std::uint32_t node, const Bytes& hash, bool joining = false) {
    const PasswordSetting setting{NodeId(node), hash, joining};
    state_ = ClusterPassword::decode(state_.with(setting).encode()).value();
    EXPECT_TRUE(state_.with(setting) == state_) << "the node would report again and again";
    return state_.required_at(setting);
  }

 private:
  ClusterPassword state_;
};

TEST_F(ClusterPasswordTest, ChangesWhenNoFileHasTheOldOne) {
  start(1, "old");
  start(2, "old");
  EXPECT_EQ(start(1, "new"), "new");
  EXPECT_EQ(start(3, ""), "old");
  EXPECT_EQ(start(2, "new"), "new");
  EXPECT_EQ(start(3, ""), "new");
}

TEST_F(ClusterPasswordTest, IsRemovedWithTheLastFile) {
  start(1, "old");
  start(2, "old");
  EXPECT_EQ(start(1, ""), "old");
  EXPECT_EQ(start(2, ""), "");
}

TEST_F(ClusterPasswordTest, IsNotRemovedByAJoiningNode) {
  start(1, "old");
  EXPECT_EQ(start(1, "", true), "old");
  EXPECT_EQ(start(1, ""), "old");
}

TEST_F(ClusterPasswordTest, OverridesTheFileOfAJoiningNodeUntilItIsEdited) {
  start(2, "right");
  EXPECT_EQ(start(1, "stale", true), "right");
  EXPECT_EQ(start(1, "stale"), "right");
  start(2, "next");
  EXPECT_EQ(start(1, "stale"), "next");
  EXPECT_EQ(start(1, "edited"), "edited");
}

}  // namespace
}  // namespace kvorum::node::cluster_password_test
