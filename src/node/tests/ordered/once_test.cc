// KV.ONCE writes that a node refuses: no attempt gets a definite error if another takes effect.
#include <gmock/gmock.h>

#include "node/tests/test_client.h"

namespace kvorum::node::once_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

struct OnceTest : testing::Test {
  void SetUp() override {
    cluster.run_for(1s);
    ASSERT_EQ(admin("KV.KEYSPACE CREATE wide ordered partitions=4"), "OK");
    ASSERT_EQ(admin("ACL SETUSER bob on >pw ~* +@all"), "OK");
    ASSERT_EQ(client(leader).ask("KV.ONCE OPEN 7"), "7");
  }

  std::string admin(const std::string& line) { return cluster.ask(leader, line); }

  TestClient client(std::uint32_t at) {
    TestClient bob(cluster, at, "wide");
    EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
    return bob;
  }

  std::string value_of(const std::string& key) {
    return TestClient(cluster, leader, "wide").ask("GET " + key);
  }

  void fill_disk(std::uint32_t id, bool low) {
    cluster.node(id).node->step(DiskSpace{{low, 1'000'000}}, cluster.now());
  }

  TestCluster cluster{3};
  std::uint32_t leader = cluster.wait_leader();
  std::uint32_t follower = leader % 3 + 1;
};

TEST_F(OnceTest, ARetryGetsTheFirstReplyAndANewWriteTheVerdict) {
  struct Gate {
    std::string close, open, error;
  };
  int seq = 0;
  for (const auto& gate : {Gate{"CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0", "-OOM"},
                           Gate{"ACL SETUSER bob -incr", "ACL SETUSER bob +incr", "-NOPERM"}}) {
    for (const std::string name : {"a", "b", "c", "d"}) {  // in several partitions
      const auto key = name + gate.error;
      const auto first = fmt::format("KV.ONCE 7 {} INCR {}", ++seq, key);
      const auto second = fmt::format("KV.ONCE 7 {} INCR {}", ++seq, key);
      ASSERT_EQ(client(leader).ask(first), "1");
      ASSERT_EQ(admin(gate.close), "OK");
      EXPECT_EQ(client(follower).ask(first), "1");
      EXPECT_THAT(client(follower).ask(second), StartsWith(gate.error));
      ASSERT_EQ(admin(gate.open), "OK");
      EXPECT_EQ(value_of(key), "\"1\"");
      EXPECT_EQ(client(leader).ask(second), "2") << "a refused number can be used again";
      EXPECT_EQ(client(follower).ask(second), "2");
    }
  }
}

TEST_F(OnceTest, ARetriedTransactionGetsTheFirstReplyThoughItsCommandsAreRefused) {
  int seq = 0;
  for (const std::string key : {"a", "b", "c", "d"}) {
    const std::vector<std::string> transaction = {"MULTI", "INCR " + key,
                                                  fmt::format("KV.ONCE 7 {} EXEC", ++seq)};
    ASSERT_EQ(client(leader).packet(transaction).back(), "[1]");
    cluster.run_for(100ms);  // until the follower has applied it, and so is above the limit
    ASSERT_EQ(admin("CONFIG SET maxmemory 1"), "OK");
    EXPECT_THAT(client(follower).packet(transaction), ElementsAre("OK", StartsWith("-OOM"), "[1]"));
    ASSERT_EQ(admin("CONFIG SET maxmemory 0"), "OK");
  }
}

TEST_F(OnceTest, AFullDiskReturnsTheFirstReplyAndLeavesNewNumbersFree) {
  auto bob = client(follower);
  ASSERT_EQ(client(leader).ask("KV.ONCE 7 1 INCR n"), "1");
  fill_disk(follower, true);
  EXPECT_EQ(bob.ask("KV.ONCE 7 1 INCR n"), "1");
  EXPECT_THAT(bob.ask("KV.ONCE 7 2 INCR n"), AllOf(StartsWith("-UNKNOWN"), HasSubstr("DISKFULL")));
  EXPECT_THAT(TestClient(cluster, follower, "wide").ask("KV.ONCE 7 1 INCR n"),
              StartsWith("-UNKNOWN"))
      << "another user";
  fill_disk(follower, false);
  EXPECT_EQ(bob.ask("KV.ONCE 7 2 INCR n"), "2");
}

TEST_F(OnceTest, AQuotaOrALostPermissionForOnceStillReturnsTheFirstReply) {
  auto bob = client(follower);
  ASSERT_EQ(client(leader).ask("KV.ONCE 7 1 INCR n"), "1");
  ASSERT_EQ(admin("ACL SETUSER bob max-commands=1"), "OK");
  EXPECT_THAT(bob.packet({"PING", "KV.ONCE 7 1 INCR n", "KV.ONCE 7 2 INCR n"}),
              ElementsAre(testing::_, "1", AllOf(StartsWith("-UNKNOWN"), HasSubstr("BUSY"))));
  EXPECT_THAT(bob.packet({"MULTI", "INCR n", "KV.ONCE 7 1 EXEC"}),
              ElementsAre("OK", StartsWith("-BUSY"), "1"));
  ASSERT_EQ(admin("ACL SETUSER bob max-commands=0 -kv.once"), "OK");
  EXPECT_EQ(bob.ask("KV.ONCE 7 1 INCR n"), "1");
  EXPECT_THAT(bob.ask("KV.ONCE 7 2 INCR n"), AllOf(StartsWith("-UNKNOWN"), HasSubstr("NOPERM")));
  EXPECT_EQ(value_of("n"), "\"1\"");
}

TEST_F(OnceTest, AnAttemptInFlightGetsTheRefusalThatItsRetryGot) {
  auto slow = client(follower);
  cluster.isolate(follower);
  slow.send("KV.ONCE 7 1 INCR n");
  cluster.run_for(1500ms);
  ASSERT_THAT(admin("ACL SETUSER bob -incr"), StartsWith("-UNKNOWN")) << "one node has not heard";
  EXPECT_THAT(client(leader).ask("KV.ONCE 7 1 INCR n"), StartsWith("-NOPERM"));
  cluster.heal();
  cluster.run_for(10s);
  EXPECT_THAT(slow.last(), testing::AnyOf(StartsWith("-NOPERM"), StartsWith("-UNKNOWN")));
  EXPECT_EQ(value_of("n"), "nil");
}

TEST_F(OnceTest, ASecondRefusalBindsTheAttemptThatKnewOnlyTheFirst) {
  auto slow = client(follower);
  ASSERT_EQ(admin("ACL SETUSER bob -del"), "OK");
  ASSERT_THAT(slow.ask("KV.ONCE 7 2 DEL other"), StartsWith("-NOPERM"));
  ASSERT_EQ(admin("ACL SETUSER bob +del"), "OK");
  ASSERT_EQ(client(leader).ask("SET other kept"), "OK");
  cluster.isolate(follower);
  slow.send("KV.ONCE 7 2 DEL other");
  cluster.run_for(1500ms);
  ASSERT_THAT(admin("ACL SETUSER bob -del"), StartsWith("-UNKNOWN")) << "one node has not heard";
  EXPECT_THAT(client(leader).ask("KV.ONCE 7 2 DEL other"), StartsWith("-NOPERM"));
  cluster.heal();
  cluster.run_for(10s);
  EXPECT_EQ(value_of("other"), "\"kept\"");
}

TEST_F(OnceTest, AScriptReplacesARefusalThatWasReadFromDisk) {
  const auto* const script = "KV.ONCE 7 1 EVAL return(redis.call('INCR',KEYS[1])) 1 n";
  ASSERT_EQ(admin("ACL SETUSER bob -eval"), "OK");
  ASSERT_THAT(client(follower).ask(script), StartsWith("-NOPERM"));
  ASSERT_EQ(admin("ACL SETUSER bob +eval"), "OK");
  cluster.run_for(20s);  // past a checkpoint
  cluster.crash(follower);
  cluster.start(follower);
  cluster.run_for(3s);
  EXPECT_EQ(client(follower).ask(script), "1");
  EXPECT_EQ(client(leader).ask(script), "1");
}

TEST_F(OnceTest, ANodeWithoutALeaderDoesNotClaimThatNothingWasDone) {
  auto bob = client(follower);
  ASSERT_EQ(client(leader).ask("KV.ONCE 7 1 INCR n"), "1");
  cluster.isolate(follower);
  cluster.run_for(5s);
  EXPECT_THAT(bob.ask("INCR n"), StartsWith("-NOLEADER"));
  EXPECT_THAT(bob.ask("KV.ONCE 7 1 INCR n"), StartsWith("-UNKNOWN"));
}

TEST_F(OnceTest, AFullWindowLeavesTheNumberFree) {
  auto bob = client(leader);
  ASSERT_EQ(bob.ask("SETRANGE big 2000000 x"), "2000001");
  ASSERT_GT(bob.ask("KV.ONCE 7 1:1 GETDEL big").size(), 2'000'000U);
  EXPECT_THAT(bob.ask("KV.ONCE 7 2:1 INCR big"), StartsWith("-BUSY"));
  EXPECT_EQ(bob.ask("KV.ONCE 7 2:2 INCR big"), "1");
}

}  // namespace
}  // namespace kvorum::node::once_test
