// Transactions: MULTI, WATCH, EXEC.
#include "node/base/session/transaction.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/machine/machine.h"
#include "node/base/version.h"
#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr const char* kQ = "QUEUED";

TEST(Transaction, IsDoneAtOneMomentAtAnyNode) {
  TestCluster cluster(3);
  cluster.wait_leader();
  for (const std::uint32_t at : {1u, 2u, 3u}) {
    TestClient client(cluster, at, "main");
    EXPECT_THAT(client.packet({"MULTI", "SET a 1", "INCR a", "GET a", "MGET a b", "APPEND a x",
                               "INCR a", "PING", "ECHO e", "EXEC", "GET a", "DEL a"}),
                ElementsAre("OK", kQ, kQ, kQ, kQ, kQ, kQ, kQ, kQ,
                            "[OK 2 \"2\" [\"2\" nil] 2 -ERR value is not an integer or out of "
                            "range PONG \"e\"]",
                            "\"2x\"", "1"));
  }
  EXPECT_TRUE(same_digests(cluster, 3, "main"));
}

// So they cost one round of the cluster, and not one each.
TEST(Transaction, SeveralOfAPacketShareALogEntry) {
  TestCluster cluster(3);
  cluster.wait_leader();
  for (const std::uint32_t at : {1u, 2u}) {
    TestClient client(cluster, at, "main");
    const auto replies =
        client.packet({"MULTI", "SET a 1", "KV.RECEIPT EXEC", "GET a", "MULTI", "INCR a", "INCR a",
                       "KV.RECEIPT EXEC", "MULTI", "GET a", "INCR a", "KV.RECEIPT EXEC", "GET a"});
    ASSERT_EQ(replies.size(), 13U);
    const auto index_of = [](const std::string& receipt) {
      const auto from = receipt.find("\"index\" ");
      return receipt.substr(from, receipt.find(" \"version\"") - from);
    };
    EXPECT_THAT(replies[2], StartsWith("[[OK]"));
    EXPECT_EQ(replies[3], "\"1\"");
    EXPECT_THAT(replies[7], StartsWith("[[2 3]"));
    EXPECT_THAT(replies[11], StartsWith("[[\"3\" 4]"));
    EXPECT_EQ(replies[12], "\"4\"");
    EXPECT_THAT(index_of(replies[2]), HasSubstr("index"));
    EXPECT_EQ(index_of(replies[7]), index_of(replies[2]));
    EXPECT_EQ(index_of(replies[11]), index_of(replies[2]));
  }
}

TEST(Transaction, OfABadCommandDoesNothingAndOneThatFailsFailsAlone) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient client(cluster, 2, "main");
  for (const std::string bad : {"NOSUCH", "SET k", "KV.AT prefix GET k", "SELECT 1", "KV.STATUS",
                                "KV.SEARCH k", "KV.ONCE 1 1 SET k 2"}) {
    EXPECT_THAT(client.packet({"MULTI", "SET k 1", bad, "SET k 1", "EXEC", "GET k"}),
                ElementsAre("OK", kQ, StartsWith("-ERR "), kQ,
                            "-EXECABORT Transaction discarded because of previous errors.", "nil"))
        << bad;
  }
  EXPECT_THAT(
      client.packet({"MULTI", "SET k 1", "SET k 2 FOO", "INCRBY k x", "EXEC", "GET k"}),
      ElementsAre("OK", kQ, kQ, kQ,
                  "[OK -ERR syntax error -ERR value is not an integer or out of range]", "\"1\""));
  EXPECT_THAT(client.packet({"MULTI", "SET k 5", "DISCARD", "MULTI", "SET k 6", "RESET", "GET k"}),
              ElementsAre("OK", kQ, "OK", "OK", kQ, "RESET", "\"1\""));
  EXPECT_THAT(client.packet({"MULTI", "MULTI", "WATCH k", "EXEC", "EXEC", "DISCARD"}),
              ElementsAre("OK", "-ERR MULTI calls can not be nested",
                          "-ERR WATCH inside MULTI is not allowed", "[]", "-ERR EXEC without MULTI",
                          "-ERR DISCARD without MULTI"));
  EXPECT_THAT(client.packet({"MULTI", "SET k 7", "KV.ONCE x y EXEC", "GET k"}),
              ElementsAre("OK", kQ, StartsWith("-ERR KV.ONCE"), "\"1\""));
}

TEST(Transaction, WatchedKeysMustBeAsTheyWere) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient client(cluster, 2, "main"), other(cluster, 3, "main");
  ASSERT_EQ(other.ask("SET k 1"), "OK");
  const std::vector<std::string> transaction = {"MULTI", "SET k 9", "EXEC"};
  const auto fails = ElementsAre("OK", kQ, "nil"), works = ElementsAre("OK", kQ, "[OK]");
  EXPECT_EQ(client.ask("WATCH k absent"), "OK");
  EXPECT_THAT(client.packet(transaction), works);
  EXPECT_THAT(client.packet(transaction), works) << "EXEC ends the watching";
  for (const std::string change : {"SET k 1", "DEL k", "SET k 1", "EXPIRE k 100", "SET absent 1"}) {
    EXPECT_EQ(client.ask("WATCH k absent"), "OK");
    ASSERT_THAT(other.ask(change), ::testing::AnyOf("OK", "1"));
    EXPECT_THAT(client.packet(transaction), fails) << change;
  }
  EXPECT_EQ(client.ask("WATCH k"), "OK");
  EXPECT_EQ(client.ask("SET k 3"), "OK") << "its own write counts, too";
  EXPECT_THAT(client.packet(transaction), fails);
  EXPECT_EQ(client.ask("WATCH k"), "OK");
  EXPECT_EQ(other.ask("SET k 4"), "OK");
  EXPECT_EQ(client.ask("UNWATCH"), "OK");
  EXPECT_THAT(client.packet(transaction), works);
  // All in one packet; of reads alone.
  EXPECT_THAT(client.packet({"WATCH k", "GET k", "MULTI", "GET k", "EXEC"}),
              ElementsAre("OK", "\"9\"", "OK", kQ, "[\"9\"]"));
  EXPECT_THAT(client.packet({"WATCH k", "SET k 1", "MULTI", "GET k", "EXEC"}),
              ElementsAre("OK", "OK", "OK", kQ, "nil"));
}

TEST(Transaction, AbortsIfAnAbsentKeyWasCreatedAndRemoved) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient client(cluster, 2, "main"), other(cluster, 3, "main");
  const auto id = client.ask("KV.ONCE OPEN");
  int seq = 0;
  for (const std::string removal : {"DEL k", "GETDEL k", "RENAME k j", "PEXPIRE k 5", "FLUSHDB"}) {
    const auto once = fmt::format("KV.ONCE {} {} EXEC", id, ++seq);
    for (const auto& transaction :
         std::vector<std::vector<std::string>>{{"MULTI", "SET n 1", "EXEC"},
                                               {"MULTI", "GET n", "EXEC"},
                                               {"MULTI", "SET n 1", once}}) {
      EXPECT_EQ(client.ask("WATCH k"), "OK");
      other.packet({"SET k 1", removal});
      cluster.run_for(200ms);
      EXPECT_EQ(client.ask("WATCH k"), "OK") << "the first WATCH still counts";
      EXPECT_THAT(client.packet(transaction), ElementsAre("OK", kQ, "nil")) << removal;
    }
  }
}

TEST(Transaction, RemembersTheFirstWatchOfEachOfManyKeys) {
  TestCluster cluster(1);
  cluster.wait_leader();
  TestClient client(cluster, 1, "main");
  std::string watch = "WATCH";
  for (int i = 0; i < 5000; ++i) {
    watch += fmt::format(" k{} k{}", i, i / 2);
  }
  EXPECT_EQ(client.packet({watch, watch, "MULTI", "GET k7", "EXEC"}).back(), "[nil]");
  EXPECT_EQ(client.packet({watch, "SET k7 1", watch, watch, "MULTI", "GET k7", "EXEC"}).back(),
            "nil");
}

TEST(Transaction, IgnoresEarlierDeletionsAndThoseOfOtherKeys) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE wide ordered partitions=4"), "OK");
  TestClient client(cluster, 2, "wide"), other(cluster, 3, "wide");
  for (int round = 0; round < 2; ++round) {
    EXPECT_THAT(client.packet({"SET k 1", "DEL k", "WATCH k"}), ElementsAre("OK", "1", "OK"));
    EXPECT_THAT(other.packet({"SET {k}2 1", "DEL {k}2", "DEL k"}), ElementsAre("OK", "1", "0"));
    EXPECT_THAT(client.packet({"MULTI", "SET k 2", "EXEC"}), ElementsAre("OK", kQ, "[OK]"));
  }
  EXPECT_EQ(client.ask("WATCH a b c d e f"), "OK") << "starts tracking in several partitions";
}

TEST(Transaction, AWatchThatFailedLetsNothingThrough) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient client(cluster, 2, "main");
  cluster.isolate(2);
  EXPECT_THAT(client.packet({"WATCH k"}), ElementsAre(StartsWith("-NOLEADER")));
  cluster.heal();
  cluster.run_for(5s);
  EXPECT_THAT(client.packet({"MULTI", "SET k 1", "EXEC", "GET k", "MULTI", "SET k 1", "EXEC"}),
              ElementsAre("OK", kQ, "nil", "nil", "OK", kQ, "[OK]"));
}

TEST(Transaction, AWatchThatFailedAbortsExecInAnyPartition) {
  TestCluster cluster(3, 1, [](Options& options) { options.main.partitions = 4; });
  cluster.wait_leader();
  TestClient client(cluster, 2, "main");
  cluster.isolate(2);
  EXPECT_THAT(client.packet({"WATCH a"}), ElementsAre(StartsWith("-NOLEADER")));
  cluster.heal();
  cluster.run_for(5s);
  EXPECT_THAT(client.packet({"MULTI", "SET a 1", "EXEC"}), ElementsAre("OK", kQ, "nil"));
}

TEST(Transaction, HasAReceiptAndANumberForTheWhole) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient client(cluster, 2, "main");
  const auto id = client.ask("KV.ONCE OPEN");
  const auto once = "KV.ONCE " + id + " 1 EXEC";
  EXPECT_THAT(client.packet({"MULTI", "INCR n", "INCR m", once}),
              ElementsAre("OK", kQ, kQ, "[1 1]"));
  TestClient again(cluster, 3, "main");
  EXPECT_THAT(again.packet({"MULTI", "INCR n", "INCR m", once, "GET n"}),
              ElementsAre("OK", kQ, kQ, "[1 1]", "\"1\""));
  EXPECT_THAT(client.packet({"MULTI", "INCR n", "KV.RECEIPT EXEC"}),
              ElementsAre("OK", kQ, AllOf(StartsWith("[[2] ["), HasSubstr("\"path\" \"log\""))));
  EXPECT_THAT(
      client.packet({"MULTI", "GET n", "GET m", "KV.RECEIPT EXEC"}),
      ElementsAre("OK", kQ, kQ,
                  AllOf(StartsWith("[[\"2\" \"1\"] ["), HasSubstr("\"path\" \"readindex\""))))
      << "reads alone need no log";
  EXPECT_THAT(client.packet({"MULTI", "GET n", "KV.AT prefix EXEC"}),
              ElementsAre("OK", kQ, StartsWith("[\"")));
}

TEST(Transaction, HasKeysOfOnePartition) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE wide ordered partitions=8"), "OK");
  TestClient client(cluster, 2, "wide");
  EXPECT_THAT(client.packet({"MULTI", "SET a 1", "SET b 1", "EXEC", "MGET a", "GET b"}),
              ElementsAre("OK", kQ, kQ, StartsWith("-CROSSSLOT"), "[nil]", "nil"));
  EXPECT_THAT(client.packet({"MULTI", "SET {t}a 1", "SET {t}b 1", "EXEC"}),
              ElementsAre("OK", kQ, kQ, "[OK OK]"));
  EXPECT_THAT(client.packet({"WATCH a", "MULTI", "SET b 1", "EXEC", "GET b"}),
              ElementsAre("OK", "OK", kQ, StartsWith("-CROSSSLOT"), "nil"));
  EXPECT_THAT(client.packet({"WATCH a b", "MULTI", "GET a", "DBSIZE", "EXEC"}),
              ElementsAre("OK", "OK", kQ, kQ, StartsWith("-CROSSSLOT")));
}

TEST(Transaction, OfALeaderlessKeyspaceDoesNothingWhateverEndsIt) {
  TestCluster cluster(3);
  cluster.wait_leader();
  const auto refused = StartsWith("-ERR transactions are not available in a leaderless keyspace");
  const auto aborted = StartsWith("-EXECABORT");
  TestClient client(cluster, 2, "fast");
  ASSERT_EQ(client.ask("SET k 1"), "OK");
  EXPECT_THAT(client.packet({"MULTI", "SET k 2", "SELECT 1", "KV.RECEIPT SET k 9", "NOSUCH",
                             "MULTI", "EXEC", "GET k"}),
              ElementsAre("OK", refused, refused, refused, refused,
                          "-ERR MULTI calls can not be nested", aborted, "\"1\""));
  EXPECT_THAT(client.packet({"MULTI", "EXEC", "MULTI", "MULTI", "EXEC"}),
              ElementsAre("OK", "[]", "OK", "-ERR MULTI calls can not be nested", "[]"));
  EXPECT_THAT(client.packet({"MULTI", "SET k 2", "DISCARD", "MULTI", "SET k 2", "RESET", "GET k"}),
              ElementsAre("OK", refused, "OK", "OK", refused, "RESET", "nil"));
  // Behind a setting that waits for a write, it is understood later.
  EXPECT_THAT(client.packet({"SET k 5", "SELECT fast", "MULTI", "SET k 6", "EXEC", "WATCH k"}),
              ElementsAre("OK", "OK", "OK", refused, aborted, StartsWith("-REFUSED")));
}

}  // namespace
}  // namespace kvorum::node
