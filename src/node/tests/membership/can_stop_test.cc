#include "node/control/members/stop_command.h"
#include "node/control/planning/stop_check.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::can_stop_test {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class CanStopTest : public PlacementFixture {
 protected:
  std::string can_stop(const std::string& args) {
    return cluster->ask(any(), "KV.MEMBERS CANSTOP " + args);
  }
  bool allows(const std::string& args) { return can_stop(args).find("\"yes\"") != Bytes::npos; }
};

TEST_F(CanStopTest, TheAnswerPredictsWhetherAllKeysStayWritable) {
  start(6);
  place();
  int allowed = 0;
  for (std::uint32_t other = 1; other < 6; ++other) {
    const bool is_allowed = allows(fmt::format("6 {}", other));
    allowed += is_allowed ? 1 : 0;
    cluster->crash(6);
    cluster->crash(other);
    cluster->run_for(2s);
    const auto is_writable = [this](char key) {
      return cluster->ask(any(), fmt::format("SET {} v", key)) == "OK";
    };
    EXPECT_EQ(std::ranges::all_of(ByteView("abcd"), is_writable), is_allowed) << other;
    cluster->start(6);
    cluster->start(other);
    cluster->run_for(3s);
  }
  EXPECT_GT(allowed, 0);
  EXPECT_LT(allowed, 5);
}

TEST_F(CanStopTest, ANodeWithANewDiskCountsOnceItVotesAgain) {
  start(3);
  cluster->wipe(3);
  EXPECT_THAT(can_stop("2"), HasSubstr("node 3 is down"));
  cluster->start(3);
  cluster->run_for(500ms);
  EXPECT_THAT(can_stop("2"), HasSubstr("node 3 reports"));
  cluster->run_for(10s);
  EXPECT_TRUE(allows("2")) << can_stop("2");
}

TEST_F(CanStopTest, ANodeThatHasJustFrozenDoesNotCount) {
  start(3);
  cluster->node(3).stalled = true;
  EXPECT_THAT(can_stop("2"), HasSubstr("node 3 does not answer"));
}

TEST_F(CanStopTest, AStalledDiskDoesNotCount) {
  start(3);
  cluster->node(3).disk_held = true;
  cluster->ask(1, "SET k v");
  cluster->run_for(15s);
  EXPECT_THAT(can_stop("2"), HasSubstr("node 3 has a stalled disk"));
  EXPECT_TRUE(allows("3")) << can_stop("3");
}

TEST_F(CanStopTest, TheLevelOfAUserCounts) {
  start(3);
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER audit on level=all"), "OK");
  EXPECT_THAT(can_stop("2"), HasSubstr("a user's level all"));
  EXPECT_TRUE(allows("2 IGNOREUNAVOIDABLE"));
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER audit resetdbs db=1"), "OK");
  EXPECT_TRUE(allows("2"));
}

TEST_F(CanStopTest, BadArgumentsAreErrors) {
  start(3);
  for (const auto* args : {"IGNOREFULLDISKS", "0", "1 x", "1000", "1 4"}) {
    EXPECT_THAT(can_stop(args), StartsWith("-ERR")) << args;
  }
  EXPECT_TRUE(allows("2 2"));
  EXPECT_THAT(cluster->node(1).notes, Not(HasSubstr("CANSTOP")));
}

TEST(NodeConditionTest, AMalformedOneIsRejected) {
  NodeCondition condition{7, status::Condition::kRefilling, true, {NodeId(2)}, {}};
  auto& replica = condition.replicas[PartitionId(3)];
  replica = {NodeId(1), Term(4), status::Condition::kDiverged, {{NodeId(1), NodeId(2)}}};
  const auto encoded = encode_condition(condition);
  EXPECT_EQ(decode_condition(encoded), condition);
  EXPECT_FALSE(decode_condition(encoded.substr(0, encoded.size() - 1)));
  EXPECT_FALSE(decode_condition(""));
  replica.voter_sets.resize(5);
  EXPECT_FALSE(decode_condition(encode_condition(condition)));
}

}  // namespace
}  // namespace kvorum::node::can_stop_test
