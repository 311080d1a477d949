// KV.KEYSPACE SPLIT: the plan, its counts, and what refuses or cancels a split.
#include "node/control/split/change.h"
#include "node/control/split/report.h"
#include "node/tests/placement_fixture.h"
#include "node/tests/split_reports.h"

namespace kvorum::node::split_plan_test {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// `main` has one partition. With four, the keys b, c, d and a would each have their own.
struct SplitPlan : PlacementFixture {
  void SetUp() override { start_with(3); }
  void start_with(std::uint32_t count, std::uint32_t partitions = 1) {
    start(count, [partitions](Options& options) { options.main.partitions = partitions; });
    settle();
    withhold_reports(*cluster, CopyState::kReady);
  }
  std::string split(const std::string& rest, std::uint32_t at = 1) {
    return cluster->ask(at, "KV.KEYSPACE SPLIT main " + rest);
  }
  void plan(const std::string& scope = "transaction") {
    ASSERT_EQ(split("PLAN partitions=4 scope=" + scope), "OK");
  }
  void plan_and_start() {
    plan();
    ASSERT_EQ(split("START FORCE"), "OK");
  }
  // After the reports have arrived.
  std::string describe(std::uint32_t at = 1) {
    cluster->run_for(300ms);
    return cluster->ask(at, "KV.KEYSPACE DESCRIBE main");
  }
  Split stored() { return table().find(KeyspaceId(0))->split.value_or(Split()); }
  void expect_counts(int refused, int divided, std::uint32_t at = 1) {
    EXPECT_THAT(describe(at), AllOf(HasSubstr(fmt::format(R"("split-crossslot" {} )", refused)),
                                    HasSubstr(fmt::format(R"("split-non-atomic" {} )", divided))));
  }
  void expect_refusal(const std::string& rest, const std::string& text) {
    const auto before = table();
    EXPECT_THAT(split(rest), AllOf(StartsWith("-"), HasSubstr(text))) << rest;
    EXPECT_EQ(table(), before) << rest;
  }
  void expect_cancelled(const std::string& reason) {
    ASSERT_TRUE(cluster->run_until([this] { return stored().phase == SplitPhase::kCancelled; }));
    EXPECT_THAT(describe(), AllOf(HasSubstr(R"("split" "cancelled")"), HasSubstr(reason)));
  }
  // From now on, the other nodes get only this report from that one.
  void report_from(std::uint32_t from, const PlanReport& report) {
    cluster->intercept = [from](const Query& query) {
      return query.from == NodeId(from) && Reader(query.command).fixed<PeerOp>() == PeerOp::kSplit;
    };
    SplitReport message;
    message.plans[stored().plan] = report;
    for (const auto to : nodes) {
      if (to != from) {
        cluster->node(to).node->step(make_query(NodeId(from), NodeId(to), message), cluster->now());
      }
    }
  }
};

TEST_F(SplitPlan, ABlpopOfSeveralQueuesIsCountedSucceedsAndMakesStartRefuse) {
  plan();
  ASSERT_EQ(cluster->ask(2, "RPUSH b job"), "1");
  EXPECT_EQ(cluster->ask(2, "BLPOP a b 0"), R"(["b" "job"])");
  expect_counts(1, 0, 3);
  EXPECT_THAT(describe(), HasSubstr(R"("split-crossslot-command" "BLPOP")"));
  expect_refusal("START", "BLPOP");
  EXPECT_EQ(split("START FORCE"), "OK");
}

TEST_F(SplitPlan, AScriptsUndeclaredKeyIsCountedSucceedsAndMakesStartRefuse) {
  plan();
  EXPECT_EQ(cluster->ask(2, "EVAL return(redis.call('INCR','b')+redis.call('INCR','c')) 1 a"), "2");
  expect_counts(1, 0);
  expect_refusal("START", "EVAL");
}

TEST_F(SplitPlan, AScriptRunsInThePartitionOfItsFirstKey) {
  plan();
  TestClient one(*cluster, 2, "main");
  EXPECT_EQ(one.ask("EVAL return(redis.call('INCR','{a}x')) 1 a"), "1");
  EXPECT_EQ(one.ask("EVAL return(redis.call('INCR','c')+redis.call('INCR','{c}x')) 0"), "2");
  EXPECT_EQ(one.ask("EVAL return(#redis.call('KEYS','{c}*')) 1 c"), "1");
  expect_counts(0, 0);
  EXPECT_EQ(one.ask("EVAL_RO return(redis.call('EXISTS','c')+redis.call('EXISTS','d')) 0"), "1");
  EXPECT_EQ(one.ask("EVAL return(redis.call('DBSIZE')) 0"), "3");
  EXPECT_EQ(one.ask("EVAL return(redis.call('INCR','b')) 2 a b"), "1");
  EXPECT_EQ(
      one.packet({"MULTI", "SET a 1", "EVAL return(redis.call('INCR','b')) 0", "EXEC"}).back(),
      "[OK 2]");
  expect_counts(4, 0);
}

TEST_F(SplitPlan, ThePlannedScopeDecidesWhetherACommandFailsOrIsDivided) {
  const auto run = [this](const std::string& scope) {
    plan(scope);
    TestClient one(*cluster, 2, "main");
    one.packet({"SET a 1", "MSET {a}x 1 {a}y 2", "MGET a b", "MGET a b", "MGET a b"});
    EXPECT_EQ(one.packet({"MULTI", "SET a 1", "SET b 1", "EXEC"}).back(), "[OK OK]");
  };
  run("keyspace");
  expect_counts(4, 0);
  run("transaction");
  expect_counts(1, 3);
  run("partition");
  expect_counts(0, 4);
}

TEST_F(SplitPlan, ASortIsCountedIfItsOptionsLeaveThePartition) {
  plan();
  TestClient one(*cluster, 2, "main");
  one.packet({"RPUSH a 1", "SORT a BY nosort GET # GET {a}v* STORE {a}x"});
  expect_counts(0, 0);
  one.packet({"SORT a BY w*", "SORT a STORE b"});
  expect_counts(2, 0);
}

TEST_F(SplitPlan, CommandsThatFailAlreadyAreNotCounted) {
  start_with(3, 2);
  ASSERT_EQ(split("PLAN partitions=4"), "OK");
  EXPECT_THAT(cluster->ask(1, "MSET a 1 b 1"), StartsWith("-CROSSSLOT"));
  expect_counts(0, 0);
  EXPECT_EQ(cluster->ask(1, "MSET b 1 c 1"), "OK");
  expect_counts(1, 0);
}

TEST_F(SplitPlan, ANodeLearnsItsCountsAgainAfterARestart) {
  plan();
  cluster->ask(2, "SUNION a b");
  expect_counts(1, 0);
  cluster->crash(2);
  cluster->start(2);
  cluster->run_for(3s);
  cluster->ask(2, "SUNION a b");
  expect_counts(2, 0, 2);
}

TEST_F(SplitPlan, StartNeedsAPlanThatIsAMinuteOldWhateverTheWallClocksSay) {
  expect_refusal("START", "has no plan");
  plan();
  cluster->node(1).clock_ms = 120'000;
  expect_refusal("START", "of 60 seconds");
  cluster->node(1).clock_ms = 0;
  cluster->run_for(PlanCounts::kMinAge);
  EXPECT_EQ(split("START"), "OK");
  EXPECT_THAT(describe(2), HasSubstr(R"("split" "copy")"));
  expect_refusal("START", "already being split");
  expect_refusal("PLAN partitions=2 scope=partition", "already being split");
}

TEST_F(SplitPlan, StartRefusesIfANodeHoldsTooManyKeys) {
  plan();
  PlanReport report;
  report.counts.age = PlanCounts::kMinAge;
  report.keys = SplitChange::kMaxKeys + 1;
  report_from(2, report);
  expect_refusal("START", "node 2 holds 5000001");
  --report.keys;
  report_from(2, report);
  EXPECT_EQ(split("START"), "OK");
}

TEST_F(SplitPlan, AnInvalidPlanGetsAClearErrorAndChangesNothing) {
  expect_refusal("PLAN partitions=4", "must name the scope");
  expect_refusal("PLAN partitions=4 scope=all", "must name the scope");
  expect_refusal("PLAN partitions=1 scope=partition", "2 to 8 times");
  expect_refusal("PLAN partitions=9 scope=partition", "2 to 8 times");
  expect_refusal("PLAN partitions=4 n=3", "'n=3' is not a valid option");
  expect_refusal("START NOW", "syntax error");
  expect_refusal("CANCEL", "has no plan");
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE four partitions=4"), "OK");
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE quick leaderless"), "OK");
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE SPLIT four PLAN partitions=10"),
              HasSubstr("multiple of the current 4"));
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE SPLIT quick PLAN partitions=24"),
              HasSubstr("is leaderless"));
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE SPLIT none CANCEL"), StartsWith("-NOKEYSPACE"));
  EXPECT_THAT(encode(table()), Not(HasSubstr("split")));
}

TEST_F(SplitPlan, ForceOverridesNeitherAFeedNorAMissingMember) {
  ASSERT_EQ(cluster->ask(1, "KV.FEED CREATE changes"), "OK");
  plan();
  expect_refusal("START FORCE", "has a change feed");
  cluster->crash(3);
  cluster->run_for(3s);
  expect_refusal("START FORCE", "node 3 is unreachable");
}

TEST_F(SplitPlan, ItNeedsAnAdministrator) {
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER u on nopass ~* +@all -@admin"), "OK");
  TestClient user(*cluster, 1, "main");
  ASSERT_EQ(user.ask("AUTH u any"), "OK");
  EXPECT_THAT(user.ask("KV.KEYSPACE SPLIT main CANCEL"), StartsWith("-NOPERM"));
}

TEST_F(SplitPlan, EachAttemptReservesNewIdsThatNoNodeOpens) {
  const auto first = table().next_partition;
  plan_and_start();
  restart_all();
  Metadata metadata;
  metadata.begin(table(), {});
  EXPECT_TRUE(metadata.is_reserved(first));
  EXPECT_FALSE(metadata.is_dropped(first));
  EXPECT_EQ(group(1, first.value()), nullptr);
  ASSERT_EQ(split("CANCEL"), "OK");
  EXPECT_THAT(describe(), Not(HasSubstr("split")));
  plan_and_start();
  metadata.begin(table(), {});
  EXPECT_TRUE(metadata.is_dropped(first));
  EXPECT_EQ(stored().first_child, PartitionId(first.value() + 4));
}

TEST_F(SplitPlan, ANewFeedCancelsTheSplitWhichCanStartAgain) {
  plan_and_start();
  ASSERT_EQ(cluster->ask(1, "KV.FEED CREATE changes"), "OK");
  expect_cancelled("has a change feed");
  cluster->ask(1, "KV.FEED DROP changes");
  cluster->run_for(1s);
  EXPECT_EQ(split("START FORCE"), "OK");
}

TEST_F(SplitPlan, ANewMemberCancelsTheSplit) {
  plan_and_start();
  join(4);
  expect_cancelled("members changed");
}

TEST_F(SplitPlan, ANewPlacementCancelsTheSplit) {
  plan_and_start();
  place();
  expect_cancelled("placement");
}

TEST_F(SplitPlan, AFailureCancelsOnlyTheAttemptThatItNames) {
  plan_and_start();
  const auto follower = leader(0) % 3 + 1;
  PlanReport report;
  report.copies.push_back(
      {PartitionId(1), stored().first_child.next(), CopyState::kFailed, "no\nspace"});
  report_from(follower, report);
  EXPECT_THAT(describe(), HasSubstr(R"("split" "copy")"));
  report.copies.front().first_child = stored().first_child;
  report_from(follower, report);
  expect_cancelled(fmt::format("node {}, partition 1: no", follower));
}

TEST_F(SplitPlan, ARestoreRemovesThePlan) {
  ASSERT_EQ(cluster->ask(1, "SET a 1"), "OK");
  plan_and_start();
  restore(download(1));
  EXPECT_THAT(describe(), Not(HasSubstr("split")));
  EXPECT_EQ(cluster->ask(1, "GET a"), R"("1")");
}

TEST(SplitRecord, ATableWithAMalformedSplitIsRejected) {
  const Bytes table = "2 1 6\n0 main ordered 1 1\n";
  const auto valid = table + "+split 2 4 transaction copy 2 1 0 0 %\n";
  EXPECT_EQ(encode(decode_keyspaces(table).value_or(KeyspaceTable())), table);
  EXPECT_EQ(encode(decode_keyspaces(valid).value_or(KeyspaceTable())), valid);
  for (const auto* line :
       {"2 4 transaction copy 0 1 0 0 %", "2 9 transaction copy 2 1 0 0 %",
        "2 4 transaction other 2 1 0 0 %", "2 4 transaction copy 2 x 0 0 %", "2"}) {
    EXPECT_FALSE(decode_keyspaces(table + "+split " + line + "\n")) << line;
  }
}

}  // namespace kvorum::node::split_plan_test
