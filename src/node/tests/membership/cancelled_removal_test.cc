// The ways out of a removal: KV.MEMBERS CANCEL, a replacement that joins meanwhile, and
// IGNOREZONES.
#include "node/base/version.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::cancelled_removal_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class CancelledRemovalTest : public PlacementFixture {
 protected:
  void start_placed(const std::function<void(Options&)>& tune = {}) {
    start(4, tune);
    place();
    write();
  }
  std::string members(const std::string& line) { return cluster->ask(any(), "KV.MEMBERS " + line); }
  ClusterMember member(std::uint32_t id) { return *table().members.find(NodeId(id)); }
  Placement placement(ByteView keyspace) { return table().find(keyspace)->placement; }

  // Also checks that placed, unplaced and leaderless keys have all earlier writes.
  void write() {
    const auto value = std::to_string(++writes_);
    TestClient fast(*cluster, any(), "fast");
    EXPECT_EQ(TestClient(*cluster, any(), "1").ask("INCR k"), value);
    for (const std::string key : {"a", "b", "c", "d"}) {
      EXPECT_EQ(cluster->ask(any(), "INCR " + key), value);
      EXPECT_EQ(fast.ask("KV.AT quorum GET " + key),
                writes_ == 1 ? "nil" : fmt::format("\"{}\"", writes_ - 1));
      EXPECT_EQ(fast.ask(fmt::format("KV.AT quorum SET {} {}", key, value)), "OK");
    }
  }
  void expect_settled_on(ByteView voters) {
    settle();
    cluster->run_for(2s);
    EXPECT_EQ(join_nodes(group(any(), 0)->config().voters), voters);
    expect_replicas(3);
    write();
  }
  void remove_4_and_lose_3() {
    ASSERT_EQ(members("REMOVE 4 FORCE"), "OK");
    ASSERT_TRUE(cluster->run_until([this] { return placement("main").is_moving(); }));
    lose({3});
    cluster->run_for(3s);
    ASSERT_EQ(member(4).state, MemberState::kLeaving);
  }

 private:
  int writes_ = 0;
};

TEST_F(CancelledRemovalTest, TheNodeGetsItsVoteAndDataBackInEveryPhase) {
  start_placed();
  for (const auto phase : {MovePhase::kStable, MovePhase::kCopy, MovePhase::kJoint,
                           MovePhase::kSync, MovePhase::kSwitch, MovePhase::kDrain}) {
    SCOPED_TRACE(to_string(phase));
    ASSERT_EQ(members("REMOVE 4"), "OK");
    ASSERT_TRUE(phase == MovePhase::kStable ||
                cluster->run_until([&] { return placement("fast").phase == phase; }, 60s));
    ASSERT_EQ(members("CANCEL 4"), "OK");
    write();
    expect_settled_on("1,2,3,4");
    EXPECT_TRUE(placement("main").names(NodeId(4)));
    EXPECT_TRUE(placement("fast").names(NodeId(4)));
  }
}

TEST_F(CancelledRemovalTest, ACopyThatIsNotCompleteIsAbandoned) {
  start_placed();
  const auto before = placement("main").replicas;
  ASSERT_EQ(members("REMOVE 4"), "OK");
  ASSERT_TRUE(cluster->run_until([this] { return placement("main").is_moving(); }));
  ASSERT_EQ(members("CANCEL"), "OK");
  EXPECT_EQ(placement("main").replicas, before);
  restart_all();
  expect_settled_on("1,2,3,4");
  EXPECT_EQ(placement("main").replicas, before);
}

TEST_F(CancelledRemovalTest, ARepeatedRemovalDoesNotMakeAnIncompleteReplicaResident) {
  start_placed();
  const PartitionId id(1);  // it has the key b
  const NodeId spare(outsider(1));
  const auto asked = leader(1);
  const auto victim = std::to_string(holders(1)[holders(1).front() == asked ? 1 : 0]);
  const auto await_residence = [&](Residence residence) {
    return cluster->run_until([&] { return placement("main").residence(0, spare) == residence; });
  };
  cluster->deaf = {{spare, id}};
  ASSERT_EQ(cluster->ask(asked, "KV.MEMBERS REMOVE " + victim), "OK");
  ASSERT_TRUE(await_residence(Residence::kArriving));
  ASSERT_THAT(TestClient(*cluster, asked, "0")
                  .packet({"KV.MEMBERS CANCEL " + victim, "KV.MEMBERS REMOVE " + victim}),
              testing::ElementsAre("OK", "OK"));
  cluster->run_for(3s);
  EXPECT_EQ(placement("main").residence(0, spare), Residence::kArriving);
  EXPECT_EQ(cluster->ask(spare.value(), "KV.AT sequential GET b"), "\"1\"");
  cluster->deaf.clear();
  EXPECT_TRUE(await_residence(Residence::kResident));
}

TEST_F(CancelledRemovalTest, TheLeavingNodeTakesThePlaceOfADeadOne) {
  start_placed();
  remove_4_and_lose_3();
  EXPECT_THAT(members("REMOVE 3 FORCE"), HasSubstr("or run `kvorum members cancel 4`"));
  ASSERT_EQ(members("CANCEL 4"), "OK");
  EXPECT_FALSE(member(4).forced);
  remove(3);
  expect_settled_on("1,2,4");
}

TEST_F(CancelledRemovalTest, ANodeWithAStalledDiskIsRemovedByForce) {
  start_placed();
  cluster->node(4).disk_held = true;
  TestClient(*cluster, 1, "1").ask("SET other v");
  cluster->run_for(15s);
  EXPECT_THAT(members("REMOVE 4"), HasSubstr("use FORCE"));
  remove(4);
  EXPECT_EQ(table().members.find(NodeId(4)), nullptr);
  write();
}

TEST_F(CancelledRemovalTest, BadInputChangesNothing) {
  start(4);
  remove(4);
  ASSERT_THAT(members("ADD h5 1 2"), StartsWith("["));
  const auto before = table().members;
  EXPECT_EQ(members("CANCEL 1"), "OK");
  EXPECT_EQ(members("CANCEL"), "-ERR no node is leaving");
  EXPECT_EQ(members("CANCEL 9"), "-ERR there is no node 9");
  EXPECT_THAT(members("CANCEL 0"), HasSubstr("must be a number"));
  EXPECT_THAT(members("CANCEL 4"), StartsWith("-REFUSED it is too late"));
  EXPECT_THAT(members("CANCEL 5"), HasSubstr("run `kvorum members remove 5`"));
  EXPECT_THAT(members("ADD h6 1 2"), HasSubstr("start it, or run `kvorum members remove 5`"));
  for (const auto* line : {"CANCEL 1 2", "REMOVE 5 FORCE FORCE", "REMOVE 5 IGNOREZONES NOW"}) {
    EXPECT_THAT(members(line), HasSubstr("syntax error"));
  }
  EXPECT_EQ(table().members, before);
}

TEST_F(CancelledRemovalTest, TheLastNodeOfAZoneLeavesOnlyIfZonesAreIgnored) {
  start_placed([](Options& options) {
    options.zone = std::string("aabc").substr(options.self.value() - 1, 1);
  });
  EXPECT_THAT(members("REMOVE 4 FORCE"), HasSubstr("--ignore-zones"));
  ASSERT_EQ(members("REMOVE 4 ignorezones FORCE"), "OK");
  expect_settled_on("1,2,3");
}

}  // namespace
}  // namespace kvorum::node::cancelled_removal_test
