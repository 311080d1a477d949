// What KV.MEMBERS and INFO health report about a split.
#include "node/tests/placement_fixture.h"

namespace kvorum::node::split_status_test {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

struct SplitStatus : PlacementFixture {
  void SetUp() override {
    start(3);
    settle();
    ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE SPLIT main PLAN partitions=8"), "OK");
  }
  std::string members() { return cluster->ask(1, "KV.MEMBERS"); }
  std::string health() { return cluster->ask(1, "INFO health"); }
};

TEST_F(SplitStatus, APlanIsReportedAndLeavesTheClusterSettled) {
  EXPECT_THAT(health(), HasSubstr("split-plan"));
  EXPECT_THAT(members(), AllOf(HasSubstr(R"("settled" 1)"), Not(HasSubstr("splits"))));
}

TEST_F(SplitStatus, TheClusterIsSettledOnlyAfterTheSwitch) {
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE SPLIT main START FORCE"), "OK");
  cluster->crash(3);
  EXPECT_THAT(members(), AllOf(HasSubstr(R"("settled" 0)"), HasSubstr(R"("split-replicas" 12)"),
                               HasSubstr(R"("keyspace" "main")")));
  EXPECT_THAT(health(), HasSubstr("split-running"));
  cluster->start(3);
  for (int i = 0; i < 600 && !members().contains(R"("settled" 1)"); ++i) {
    cluster->run_for(100ms);
  }
  EXPECT_THAT(members(), HasSubstr(R"("settled" 1)"));
  EXPECT_EQ(table().keyspaces.front().partitions, 8U);
  EXPECT_THAT(health(), Not(HasSubstr("split-")));
}

}  // namespace kvorum::node::split_status_test
