#include <gmock/gmock.h>

#include "node/tests/cluster_port_fixture.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::moving_slots_test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// Of keys with one letter.
struct Scan {
  void step(TestClient& client) {
    const auto reply = client.ask("SCAN " + cursor + " COUNT 100000");
    cursor = reply.starts_with('[') ? reply.substr(2, reply.find('"', 2) - 2) : "0";
    std::ranges::copy_if(reply, std::back_inserter(keys), [](char c) { return c >= 'a'; });
  }
  std::string finish(TestClient& client) {
    for (step(client); cursor != "0" && keys.size() < 10;) {
      step(client);
    }
    return keys;
  }

  std::string cursor = "0";
  std::string keys;
};

std::string scan(TestClient client) { return Scan().finish(client); }

void fill(TestCluster& cluster) {
  for (const std::string key : {"a", "b", "c", "d"}) {
    ASSERT_EQ(cluster.ask(1, "SET " + key + " 1"), "OK");
  }
}

class MovingSlotsTest : public ClusterPortFixture {
 protected:
  void SetUp() override {
    start({1, 1, 2, 1});
    fill(*cluster);
  }
  void move(std::uint32_t partition, std::uint32_t from, std::uint32_t to) {
    transfer(partition, from, to);
    cluster->run_for(300ms);
    ASSERT_EQ(cluster->node(from).node->group(PartitionId(partition))->leader(), NodeId(to));
  }
  std::uint64_t epoch(std::uint32_t at) {
    const std::string field = "cluster_my_epoch:";
    const auto info = client(at).ask("CLUSTER INFO");
    return std::stoull(info.substr(info.find(field) + field.size()));
  }
};

TEST_F(MovingSlotsTest, AFailedMemberStaysListedEvenAfterARestart) {
  cluster->crash(3);
  for (int round = 0; round < 2; ++round) {
    cluster->run_for(3s);
    EXPECT_THAT(
        client(2).packet({"CLUSTER NODES", "CLUSTER SHARDS", "CLUSTER INFO", "CLUSTER SLOTS"}),
        ElementsAre(AllOf(HasSubstr("h3:7003@2 slave,fail 0"), HasSubstr(" disconnected\n")),
                    HasSubstr(R"("health" "fail")"),
                    AllOf(HasSubstr("state:ok"), HasSubstr("known_nodes:3")),
                    AllOf(StartsWith("[[0 "), Not(HasSubstr("h3")))));
    cluster->crash(2);
    cluster->start(2);
  }
  cluster->start(3);
  cluster->run_for(3s);
  EXPECT_THAT(client(2).ask("CLUSTER NODES"), AllOf(HasSubstr("h3:7003"), Not(HasSubstr("fail"))));
}

TEST_F(MovingSlotsTest, AMasterWithoutASuccessorIsFlaggedAsFailed) {
  stall(3);
  cluster->crash(2);
  cluster->run_for(3s);
  EXPECT_THAT(client(1).packet({"CLUSTER NODES", "CLUSTER INFO"}),
              ElementsAre(HasSubstr("h2:7002@2 master,fail -"),
                          AllOf(HasSubstr("state:ok"), HasSubstr("slots_fail:4096"))));
}

TEST_F(MovingSlotsTest, AnEpochRisesWithEachGain) {
  move(3, 2, 3);
  move(3, 3, 2);  // this partition now has the highest term
  const auto before = epoch(2);
  move(2, 1, 2);
  EXPECT_GT(epoch(2), before);
  EXPECT_NE(epoch(1), epoch(2));
  EXPECT_EQ(epoch(3), epoch(1));
}

TEST_F(MovingSlotsTest, AnEpochRisesWhenAStandInGainsSlots) {
  start({1, 3}, [](Options& options) {
    if (options.self == NodeId(1)) {
      options.redis_cluster_port = 0;
    }
  });
  ASSERT_THAT(client(3).ask("GET b"), HasSubstr("h2:7002"));
  const auto before = epoch(3);
  cluster->crash(2);
  cluster->run_for(3s);
  ASSERT_EQ(client(3).ask("SET b 1"), "OK");
  EXPECT_GT(epoch(3), before);
}

TEST_F(MovingSlotsTest, AReplicaAnswersForItsMaster) {
  EXPECT_EQ(scan(client(3)), "bcda");
  EXPECT_THAT(client(3).packet({"DBSIZE", "INFO keyspace", "FLUSHALL"}),
              ElementsAre("3", HasSubstr("db0:keys=3"), StartsWith("-READONLY")));
}

TEST_F(MovingSlotsTest, AFormerMasterFlushesUntilTheMapIsReloaded) {
  auto two = client(2);
  move(3, 2, 3);
  EXPECT_THAT(two.packet({"CLUSTER INFO", "FLUSHALL"}).back(), "OK");
  EXPECT_EQ(cluster->ask(1, "DBSIZE"), "0");
  fill(*cluster);
  two.ask("CLUSTER NODES");
  EXPECT_THAT(two.ask("FLUSHALL"), StartsWith("-READONLY"));
  EXPECT_EQ(cluster->ask(1, "DBSIZE"), "4");
}

TEST_F(MovingSlotsTest, ANewConnectionWithAnOldMapMissesNoKey) {
  auto one = client(1);
  Scan begun;
  begun.step(one);
  move(4, 1, 3);
  auto pooled = client(1);
  pooled.ask("CLUSTER SHARDS");
  EXPECT_EQ(begun.finish(pooled), "bcda");
  EXPECT_EQ(scan(client(1)), "bcda");
  EXPECT_EQ(client(1).ask("KEYS *"), R"(["b" "c" "d" "a"])");
  EXPECT_EQ(client(1).ask("FLUSHDB"), "OK");
  EXPECT_EQ(cluster->ask(1, "DBSIZE"), "0");
}

TEST_F(MovingSlotsTest, ACountFailsOnceAfterALoss) {
  auto counts = client(1);
  auto reloads = client(1);
  auto regains = client(1);
  auto gains = client(2);
  move(4, 1, 2);
  const auto error = StartsWith("-CLUSTERDOWN slots have moved");
  EXPECT_THAT(counts.packet({"DBSIZE", "DBSIZE"}), ElementsAre(error, "2"));
  reloads.ask("CLUSTER SLOTS");
  EXPECT_EQ(reloads.ask("DBSIZE"), "2");
  EXPECT_EQ(gains.ask("DBSIZE"), "2");
  move(4, 2, 1);
  EXPECT_EQ(regains.ask("DBSIZE"), "3");
  auto demoted = client(2);
  move(3, 2, 1);
  EXPECT_THAT(demoted.ask("DBSIZE"), error);
}

TEST_F(MovingSlotsTest, OnlyTheSubscriptionsOfLostSlotsEnd) {
  auto one = client(1);
  TestClient ordinary(*cluster, 1, "0");
  for (const auto* line : {"CLIENT SETINFO LIB-NAME node-redis", "SSUBSCRIBE a", "SSUBSCRIBE b",
                           "SSUBSCRIBE d", "SUBSCRIBE a"}) {
    one.ask(line);
  }
  ordinary.ask("SSUBSCRIBE a");
  const auto before = one.count();
  move(4, 1, 2);
  EXPECT_EQ(one.count(), before + 1);
  EXPECT_THAT(one.last(), HasSubstr(R"("sunsubscribe" "a" 2)"));
  EXPECT_THAT(client(2).packet({"SPUBLISH a m", "SPUBLISH b m", "SPUBLISH d m", "PUBLISH a m"}),
              ElementsAre("1", "1", "1", "1"));
}

TEST_F(MovingSlotsTest, ALibraryThatMayIgnoreSunsubscribeIsDisconnectedOnce) {
  const auto subscribe = [this](const std::string& channel) {
    auto one = client(1);
    one.packet({"CLIENT SETINFO LIB-NAME redis-py", "SSUBSCRIBE " + channel});
    return one;
  };
  const auto moved = subscribe("a").conn();
  subscribe("b");
  move(4, 1, 2);
  auto again = subscribe("a");
  move(3, 2, 1);
  EXPECT_THAT(connections(1).closed, ElementsAre(moved));
  EXPECT_EQ(client(2).ask("SPUBLISH a message"), "1");
  EXPECT_THAT(again.last(), HasSubstr(R"("a" "message")"));
}

TEST_F(MovingSlotsTest, AnIoredisSubscriberIsDisconnected) {
  const auto subscribe = [this](const std::string& channel) {
    auto one = client(1);
    one.packet({"CLIENT SETNAME ioredis-cluster(ssubscriber)", "SSUBSCRIBE " + channel});
    return one.conn();
  };
  const auto early = subscribe("a");
  subscribe("b");
  move(4, 1, 2);
  const auto late = subscribe("a");
  cluster->run_for(200ms);
  EXPECT_THAT(connections(1).closed, ElementsAre(early, late));
}

class PlacedSlotsTest : public PlacementFixture {};

TEST_F(PlacedSlotsTest, AReplicaForwardsWhatItLacks) {
  start(9);
  place();
  fill(*cluster);
  int forwarding = 0;
  for (const auto at : nodes) {
    if (const auto master = listed_master(at); master != at) {
      EXPECT_EQ(scan(client(at)), "bcda");
      const auto key = client(master).ask("RANDOMKEY").substr(1, 1);
      const std::vector<std::string> reads{"DBSIZE", "KEYS *",        "READONLY", "GET " + key,
                                           "MULTI",  "STRLEN " + key, "EXEC"};
      EXPECT_EQ(client(at).packet(reads), client(master).packet(reads));
      EXPECT_THAT(client(at).packet({"GET " + key, "READONLY", "DEL " + key, "RANDOMKEY"}),
                  ElementsAre(StartsWith("-MOVED"), "OK", StartsWith("-MOVED"), StartsWith("\"")));
      const auto partition = static_cast<std::uint32_t>(std::string("bcda").find(key)) + 1;
      forwarding += group(at, partition) == nullptr ? 1 : 0;
    }
  }
  EXPECT_GT(forwarding, 0);
}

TEST_F(PlacedSlotsTest, AScriptWithoutKeysGetsTheRedirectOfItsKeyEvenWithoutAReplica) {
  start(13);  // for 12 replicas
  place();
  int without_replica = 0;
  for (const auto at : nodes) {
    without_replica += group(at, 1) || group(at, 2) || group(at, 3) || group(at, 4) ? 0 : 1;
    for (const std::string key : {"a", "b"}) {
      const auto script = "EVAL return(redis.call('SET',ARGV[1],1)) 0 " + key;
      const auto plain = client(at).ask("SET " + key + " 1");
      EXPECT_THAT(client(at).ask(script), testing::AnyOf("OK", plain));
      EXPECT_THAT(client(at).packet({"MULTI", script, "EXEC"}).back(),
                  testing::AnyOf("[OK]", plain));
      EXPECT_THAT(client(at).packet({"CLIENT TRACKING ON", script}),
                  ElementsAre("OK", testing::AnyOf("OK", plain)));
    }
  }
  EXPECT_GT(without_replica, 0);
}

TEST_F(PlacedSlotsTest, AnOldConnectionReachesPartitionsThatHaveLeft) {
  start(6);
  ASSERT_EQ(cluster->ask(1, "KV.LEAD"), "OK");
  fill(*cluster);
  auto old = client(1);
  ASSERT_EQ(old.ask("DBSIZE"), "4");
  place();
  ASSERT_FALSE(group(1, 1) && group(1, 2) && group(1, 3) && group(1, 4));
  EXPECT_EQ(scan(old), "bcda");
  EXPECT_EQ(old.ask("FLUSHALL"), "OK");
  EXPECT_EQ(cluster->ask(1, "DBSIZE"), "0");
}

}  // namespace
}  // namespace kvorum::node::moving_slots_test
