// What a connection at a node without a replica keeps when its lane changes its host.
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node {
namespace {

class HostChangeTest : public ForwardingFixture {
 protected:
  void SetUp() override {
    ForwardingFixture::SetUp();
    first_leader_ = leader(1);
    followers_ = holders(1);
    std::erase(followers_, first_leader_);
  }
  // The first follower stays at b = old, and answers bounded reads by itself.
  void let_follower_lag() {
    ASSERT_EQ(plain(followers_[0]).ask("SET b old"), "OK");
    ASSERT_EQ(plain(followers_[0]).ask(kBoundedRead), "\"old\"");
    cluster->deaf.insert({NodeId(followers_[0]), PartitionId(1)});
  }
  void reach_only_lagging_follower() {
    for (const auto at : {first_leader_, followers_[1]}) {
      cluster->cut(origin, at);
      cluster->node(origin).node->peer_down(NodeId(at), cluster->now());
    }
  }
  // The read waits until that follower has caught up.
  void expect_new_value(TestClient& reader, const std::string& read) {
    reach_only_lagging_follower();
    const auto before = reader.count();
    reader.send(read);
    cluster->run_for(200ms);
    cluster->deaf.clear();
    EXPECT_EQ(await(reader, before), "\"new\"");
  }
  void set_disk_full(std::uint32_t at, bool is_full = true) {
    cluster->node(at).node->step(DiskSpace{{is_full, is_full ? 1'000'000 : UINT64_MAX}},
                                 cluster->now());
  }

  static constexpr const char* kBoundedRead = "KV.AT bounded:30s GET b";
  std::uint32_t first_leader_ = 0;
  std::vector<std::uint32_t> followers_;
};

TEST_F(HostChangeTest, ABoundedReadSeesTheOwnWriteAfterAnotherPartitionWasUsed) {
  let_follower_lag();
  auto one = plain(origin);
  EXPECT_THAT(one.packet({"SET b new", "GET c"}), testing::ElementsAre("OK", "nil"));
  expect_new_value(one, kBoundedRead);
}

TEST_F(HostChangeTest, ASequentialReadIsNoOlderThanAPrefixRead) {
  let_follower_lag();
  ASSERT_EQ(plain(first_leader_).ask("SET b new"), "OK");
  auto one = plain(origin);
  EXPECT_EQ(one.ask("KV.AT prefix GET b"), "\"new\"");
  expect_new_value(one, "KV.AT sequential GET b");
}

TEST_F(HostChangeTest, APrefixReadNeverWaits) {
  let_follower_lag();
  auto one = plain(origin);
  one.packet({"SET b new", "GET c"});
  reach_only_lagging_follower();
  EXPECT_EQ(one.ask("KV.AT prefix GET b"), "\"old\"");
}

TEST_F(HostChangeTest, ANewSessionForgetsItsBounds) {
  let_follower_lag();
  auto one = plain(origin);
  one.packet({"SET b new", "GET c", "KV.SESSION NEW"});
  reach_only_lagging_follower();
  EXPECT_EQ(one.ask(kBoundedRead), "\"old\"");
}

TEST_F(HostChangeTest, ALocalReplicaKeepsTheBoundOfAToken) {
  let_follower_lag();
  auto writer = plain(origin);
  ASSERT_EQ(writer.ask("SET b new"), "OK");
  const auto token = writer.ask("KV.SESSION");
  auto one = plain(followers_[0]);
  EXPECT_THAT(one.packet({"KV.SESSION " + token.substr(1, token.size() - 2), "GET c"}),
              testing::ElementsAre("OK", "nil"));
  expect_new_value(one, kBoundedRead);
}

TEST_F(HostChangeTest, WritesAvoidAHostWithAFullDiskAndKeepTheirOrder) {
  auto one = plain(origin);
  set_disk_full(first_leader_);
  EXPECT_THAT(one.packet({"GET b", "INCR b", "DEL b", "INCRBY b 5", "GET b"}),
              testing::ElementsAre("nil", "1", "1", "5", "\"5\""));
  cluster->run_for(5s);
  EXPECT_EQ(one.ask("INCR b"), "6");
  expect_nothing_held();
}

TEST_F(HostChangeTest, TheErrorComesOnlyWhenAllDisksAreFull) {
  auto one = plain(origin);
  ASSERT_EQ(one.ask("KV.ONCE OPEN 7"), "7");
  set_disk_full(first_leader_);
  set_disk_full(followers_[0]);
  EXPECT_EQ(one.ask("KV.ONCE 7 1 INCR b"), "1");
  set_disk_full(followers_[1]);
  EXPECT_THAT(one.packet({"INCR b", "KV.ONCE 7 1 INCR b", "GET b", "DEL b"}),
              testing::ElementsAre(testing::StartsWith("-DISKFULL"), "1", "\"1\"", "1"));
  set_disk_full(followers_[0], false);
  cluster->run_for(3s);
  EXPECT_EQ(one.ask("INCR b"), "1");
}

}  // namespace
}  // namespace kvorum::node
