// What a cluster does while a disk completes no writes. sim/drills/disk_drill.cc adds load.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/forwarding_fixture.h"

namespace kvorum::node {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class StalledDiskTest : public testing::Test {
 protected:
  void SetUp() override {
    cluster_.wait_leader();
    cluster_.run_for(3s);
    first_ = cluster_.leader();
    second_ = first_ % 3 + 1;
    third_ = second_ % 3 + 1;
  }
  void stall(std::uint32_t id) {
    cluster_.node(id).disk_held = true;
    cluster_.ask(first_, "SET k v");
    cluster_.run_for(7s);
  }

  TestCluster cluster_{3};
  std::uint32_t first_ = 0;  // leads at the start
  std::uint32_t second_ = 0;
  std::uint32_t third_ = 0;
};

TEST_F(StalledDiskTest, IsReportedUntilItEnds) {
  stall(second_);
  EXPECT_THAT(cluster_.ask(second_, "KV.READY"), HasSubstr("writes:disk-stalled"));
  EXPECT_THAT(cluster_.ask(second_, "KV.STATUS"), HasSubstr("disk:stalled"));
  EXPECT_THAT(cluster_.ask(second_, "INFO"), HasSubstr("disk_stalled:1"));
  EXPECT_THAT(cluster_.ask(first_, "INFO topology"), HasSubstr("alarms=disk-stalled"));
  EXPECT_THAT(cluster_.ask(first_, "KV.STATUS"), HasSubstr("has a stalled disk"));
  EXPECT_THAT(cluster_.node(second_).notes, HasSubstr("the disk has stalled"));
  EXPECT_THAT(cluster_.ask(second_, "DEL k"), StartsWith("-BUSY the disk of node"));
  cluster_.node(second_).disk_held = false;
  cluster_.run_for(1s);
  EXPECT_THAT(cluster_.ask(second_, "KV.READY"), HasSubstr("writes:ready"));
  EXPECT_EQ(cluster_.ask(second_, "DEL k"), "1");
}

TEST_F(StalledDiskTest, APinnedLeaderHandsOverAndMustWaitAfterwards) {
  ASSERT_EQ(cluster_.ask(first_, "KV.LEAD"), "OK");
  stall(first_);
  EXPECT_THAT(cluster_.leader(), testing::AnyOf(second_, third_));
  cluster_.node(first_).disk_held = false;
  cluster_.run_for(25s);
  EXPECT_THAT(cluster_.ask(first_, "KV.LEAD"), StartsWith("-REFUSED"));
  cluster_.run_for(7s);
  EXPECT_EQ(cluster_.ask(first_, "KV.LEAD"), "OK");
}

TEST_F(StalledDiskTest, ALeaderStaysIfNoOtherCouldBeElected) {
  cluster_.cut(second_, third_);
  stall(first_);
  EXPECT_THAT(cluster_.node(first_).notes, testing::Not(HasSubstr("has a working disk")));
  EXPECT_EQ(cluster_.ask(second_, "SET k w"), "OK");
}

TEST_F(StalledDiskTest, NothingMovesIfAllDisksStall) {
  cluster_.node(second_).disk_held = cluster_.node(third_).disk_held = true;
  stall(first_);
  EXPECT_THAT(cluster_.node(first_).notes, testing::Not(HasSubstr("has a working disk")));
  EXPECT_EQ(cluster_.leader(), first_);
}

TEST_F(StalledDiskTest, TheFirstLeaderlessWriteNamesTheDisk) {
  TestClient one(cluster_, second_);
  cluster_.run_for(10s);
  cluster_.node(second_).disk_held = true;
  EXPECT_THAT(one.ask("SET k v"), StartsWith("-BUSY the disk of node"));
}

TEST_F(StalledDiskTest, AQuorumReadNeedsNoSpaceAtItsNode) {
  TestClient writer(cluster_, first_);
  TestClient reader(cluster_, second_);
  cluster_.node(second_).disk_held = true;
  cluster_.node(second_).node->step(DiskSpace{{true, 0}}, cluster_.now());
  ASSERT_EQ(writer.ask("KV.AT quorum SET k new"), "OK");
  EXPECT_EQ(reader.ask("KV.AT quorum GET k"), "\"new\"");
}

TEST_F(StalledDiskTest, AWriteReplacesAValueThatItsNodeHadNoSpaceFor) {
  TestClient writer(cluster_, first_);
  TestClient reader(cluster_, second_);
  cluster_.node(second_).disk_held = true;
  cluster_.node(second_).node->step(DiskSpace{{true, 0}}, cluster_.now());
  ASSERT_EQ(writer.ask("KV.AT quorum SET k read"), "OK");
  ASSERT_EQ(reader.ask("KV.AT quorum GET k"), "\"read\"");
  cluster_.node(second_).disk_held = false;
  cluster_.node(second_).node->step(DiskSpace{{false, UINT64_MAX}}, cluster_.now());
  ASSERT_EQ(reader.ask("KV.AT quorum SET k later"), "OK");
  EXPECT_EQ(writer.ask("KV.AT all GET k"), "\"later\"");
}

TEST_F(StalledDiskTest, AQuorumReadKeepsItsOwnCopyIfThereIsRoom) {
  TestClient writer(cluster_, first_);
  TestClient reader(cluster_, second_);
  cluster_.node(second_).disk_held = true;
  cluster_.node(second_).node->step(DiskSpace{{true, 0}}, cluster_.now());
  ASSERT_EQ(writer.ask("KV.AT quorum SET k new"), "OK");
  cluster_.node(second_).node->step(DiskSpace{{true, 1000}}, cluster_.now());
  EXPECT_EQ(reader.ask("KV.AT quorum GET k"), "\"new\"");
  EXPECT_EQ(reader.ask("KV.AT eventual GET k"), "\"new\"");
}

// The stalled node has the lowest id among the followers, so it would otherwise be chosen.
class StalledSuccessorTest : public PlacementFixture {
 protected:
  void SetUp() override {
    start(4, [](Options& options) { options.faults = true; });
    settle();
    first_ = leader(1);
    ASSERT_EQ(cluster->ask(first_, "KV.LEAD"), "OK");
    cluster->run_for(2s);
    const auto voters = group(first_, 1)->config().voters;
    stalled_ = voters.at(voters.front() == NodeId(first_) ? 1 : 0).value();
    cluster->node(stalled_).disk_held = true;
    ASSERT_EQ(cluster->ask(first_, "SET b v"), "OK");
    cluster->run_for(7s);
    cluster->node(stalled_).disk_held = false;
    cluster->run_for(3s);
    ASSERT_EQ(leader(1), first_);
  }
  void expect_another_successor() {
    const auto known = [this] { return group(stalled_, 1)->leader().value(); };
    ASSERT_TRUE(cluster->run_until([&] { return known() != 0 && known() != first_; }));
    EXPECT_NE(known(), stalled_);
  }

  std::uint32_t first_ = 0;
  std::uint32_t stalled_ = 0;
};

TEST_F(StalledSuccessorTest, AQuarantinedLeaderAvoidsIt) {
  ASSERT_EQ(cluster->ask(first_, "KV.FAULT CORRUPT 1 b"), "OK");
  expect_another_successor();
}

TEST_F(StalledSuccessorTest, ALeaderThatIsBeingRemovedAvoidsIt) {
  ASSERT_EQ(cluster->ask(first_, fmt::format("KV.MEMBERS REMOVE {} FORCE", first_)), "OK");
  expect_another_successor();
}

using StalledHostTest = ForwardingFixture;

TEST_F(StalledHostTest, NoForwardedWriteFails) {
  auto one = plain(origin);
  const auto stalled = leader(1);
  cluster->node(stalled).disk_held = true;
  for (int count = 1; count <= 200; ++count) {
    ASSERT_EQ(one.ask("INCR b"), std::to_string(count));
    cluster->run_for(40ms);
  }
  EXPECT_NE(leader(1), stalled);
}

}  // namespace
}  // namespace kvorum::node
