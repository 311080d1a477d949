#include "node/tests/placement_fixture.h"

namespace kvorum::node {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

class PlacedFeaturesTest : public PlacementFixture {
 protected:
  bool is_closed(std::uint32_t at, const TestClient& one) {
    return cluster->node(at).connections->closed.contains(one.conn());
  }
  void publish(int number) {
    ASSERT_EQ(ask(fmt::format("EVAL redis.call('publish','news','{}') 1 b", number)), "nil");
  }
  int count_keys() {
    int keys = 0;
    for (const auto at : nodes) {
      keys += listed_master(at) == at ? std::stoi(client(at).ask("DBSIZE")) : 0;
    }
    return keys;
  }
};

TEST_F(PlacedFeaturesTest, MessagesReachEveryNodeOnceThroughAMove) {
  start(6);
  place();
  const auto leaving = leader(1);
  std::map<std::uint32_t, TestClient> subscribers;
  for (const auto at : nodes) {
    subscribers.emplace(at, client(at)).first->second.ask("SUBSCRIBE news");
  }
  subscribers.erase(leaving);
  publish(1);
  remove(leaving);
  publish(2);
  cluster->run_for(3s);
  for (const auto& [at, one] : subscribers) {
    EXPECT_THAT(cluster->replies(at, one.conn()),
                ElementsAre("OK", HasSubstr("subscribe"), HasSubstr("\"1\""), HasSubstr("\"2\"")));
    EXPECT_FALSE(is_closed(at, one)) << at;
  }
}

TEST_F(PlacedFeaturesTest, NotificationsReachANodeWithoutAReplica) {
  start(6);
  place();
  ASSERT_EQ(cluster->ask(1, "CONFIG SET notify-keyspace-events EA"), "OK");
  TestClient subscriber(*cluster, outsider(1), "0");
  subscriber.ask("SUBSCRIBE __keyevent@0__:expired");
  ASSERT_EQ(ask("SET b 1 PX 10"), "OK");
  cluster->run_for(1s);
  EXPECT_EQ(subscriber.count(), 3U);
  EXPECT_THAT(subscriber.last(), HasSubstr("\"b\""));
}

TEST_F(PlacedFeaturesTest, AFunctionChangeWaitsForPartitionsOnOtherNodes) {
  start(6);
  place();
  const auto load = [this](int result) {
    return call(
        outsider(1),
        {"FUNCTION", "LOAD", "REPLACE",
         fmt::format("#!lua name=lib\nredis.register_function('f', function() return {} end)",
                     result)});
  };
  for (const int result : {1, 2}) {
    ASSERT_EQ(load(result), "\"lib\"");
    EXPECT_EQ(ask("FCALL f 1 b"), std::to_string(result));
  }
  for (const auto at : holders(1)) {
    cluster->deaf.emplace(NodeId(at), PartitionId(1));
  }
  EXPECT_THAT(load(3), StartsWith("-UNKNOWN"));
}

TEST_F(PlacedFeaturesTest, MaxmemoryCountsAllPartitions) {
  start(6);
  place();
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(ask(fmt::format("SET key{} {}", i, std::string(10'000, 'v'))), "OK");
  }
  ASSERT_EQ(cluster->ask(1, "CONFIG SET maxmemory 1500000"), "OK");
  cluster->run_for(500ms);
  EXPECT_THAT(ask("SET b 1"), StartsWith("-OOM"));
  ASSERT_EQ(cluster->ask(1, "CONFIG SET maxmemory-policy allkeys-lru"), "OK");
  cluster->run_for(2s);
  EXPECT_THAT(count_keys(), testing::AllOf(testing::Ge(138), testing::Le(147)));
  for (const auto at : nodes) {
    EXPECT_THAT(cluster->ask(at, "INFO stats"),
                testing::HasSubstr(fmt::format("evicted_keys:{}", 200 - count_keys())))
        << at;
  }
  EXPECT_EQ(ask("SET b 1"), "OK");
}

TEST_F(PlacedFeaturesTest, ABackupRestoresWithItsPlacement) {
  start(6, in_three_zones);
  place();
  increment_to(1);
  const auto file = download(1);
  increment_to(2);
  restore(file);
  expect_replicas(3);
  increment_to(2);
}

TEST_F(PlacedFeaturesTest, ABackupFailsIfASourceRestarts) {
  start(6);
  place();
  const auto at = outsider(1);
  const auto source = leader(1);
  const auto conn = cluster->connect(at);
  auto piece = call(at, {"KV.BACKUP", "START"}, conn);
  cluster->crash(source);
  cluster->start(source);
  while (piece.starts_with('"')) {
    piece = call(at, {"KV.BACKUP", "NEXT"}, conn);
  }
  EXPECT_THAT(piece, HasSubstr("has restarted"));
}

TEST_F(PlacedFeaturesTest, RecoveryContinuesFromOneReplica) {
  start(6, in_three_zones);
  place();
  increment_to(1);
  EXPECT_TRUE(recover_without({1, 2, 3, 4}).emptied.empty());
  expect_replicas(2);
  increment_to(2);
  join(7);
  settle();
  expect_replicas(3);
  increment_to(3);
}

TEST_F(PlacedFeaturesTest, RecoveryNamesThePartitionsWithoutASurvivor) {
  start(6);
  for (const auto* key : {"b", "c"}) {
    ASSERT_EQ(ask(std::string("INCR ") + key), "1");
  }
  place();
  ASSERT_NE(holders(1), holders(2));
  const auto emptied = recover_without(holders(1)).emptied;
  EXPECT_THAT(emptied, testing::AllOf(testing::Contains(PartitionId(1)),
                                      testing::Not(testing::Contains(PartitionId(2)))));
  expect_replicas(3);
  EXPECT_EQ(ask("INCR b"), "1");
  EXPECT_EQ(ask("INCR c"), "2");
  restart_all();
  EXPECT_EQ(ask("INCR b"), "2");
}

TEST_F(PlacedFeaturesTest, EveryGroupSurvivesAnyZone) {
  start(8, in_three_zones);
  settle();
  place();
  int value = 0;
  for (const auto& zone : {std::vector{1U, 2U, 7U, 8U}, {3U, 4U}, {5U, 6U}}) {
    std::ranges::for_each(zone, [this](auto id) { cluster->crash(id); });
    cluster->run_for(3s);
    increment_to(++value);
    EXPECT_EQ(TestClient(*cluster, any(), "1").ask("INCR k"), std::to_string(value));
    TestClient fast(*cluster, any());
    for (int i = 0; i < kKeys; ++i) {
      ASSERT_EQ(fast.ask(fmt::format("KV.AT quorum SET key{} v", i)), "OK");
    }
    std::ranges::for_each(zone, [this](auto id) { cluster->start(id); });
    cluster->run_for(2s);
  }
}

TEST_F(PlacedFeaturesTest, WarnsOfTwoZonesAndUsesAThirdOne) {
  start(4, in_three_zones);
  settle();
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE ALTER main replicas=3"),
              HasSubstr("OK, but replicas=3 may not survive the loss of a zone"));
  settle();
  expect_replicas(3);
  EXPECT_THAT(cluster->ask(2, "KV.STATUS"), HasSubstr("the nodes are in 2"));
  join(5);
  settle();
  for (std::uint32_t id = 1; id <= kPartitions; ++id) {
    EXPECT_THAT(holders(id), testing::ElementsAre(testing::Le(2U), testing::Ge(3U), 5U));
  }
  EXPECT_THAT(cluster->ask(2, "KV.STATUS"), testing::Not(HasSubstr("loss of a zone")));
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE ALTER main replicas=4"), HasSubstr("too few zones"));
  EXPECT_THAT(cluster->ask(1, "KV.MEMBERS REMOVE 5"), HasSubstr("too few zones"));
  remove(4);
  EXPECT_EQ(table().members.voters().size(), 3U);
}

}  // namespace

}  // namespace kvorum::node
