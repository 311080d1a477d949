// Several placed keyspaces, on nodes without the Cluster port. Database n is partition n + 1.
#include "node/tests/placement_fixture.h"

namespace kvorum::node::placed_databases_test {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class PlacedDatabasesTest : public PlacementFixture {
 protected:
  // Each database gets the key k.
  void start_with(std::uint32_t node_count, std::uint32_t databases) {
    start(node_count, [databases](Options& options) {
      options.main.partitions = 1;
      options.databases = databases;
      options.redis_cluster_port = 0;
      options.sentinel_port = 26379;
      options.sentinel_name = "m";
      options.faults = true;
    });
    for (std::uint32_t db = 0; db < databases; ++db) {
      ASSERT_EQ(ask_in(db, 1, "SET k v"), "OK");
    }
    settle();
  }
  std::string ask_in(std::uint32_t db, std::uint32_t at, const std::string& line) {
    return TestClient(*cluster, at, std::to_string(db)).ask(line);
  }
  void place_databases(std::uint32_t first, std::uint32_t last) {
    for (auto db = first; db <= last; ++db) {
      ASSERT_EQ(cluster->ask(any(), fmt::format("KV.KEYSPACE ALTER {} replicas=3", db)), "OK");
    }
    settle();
  }
  std::size_t copies_of_key(std::uint32_t partition) {
    return static_cast<std::size_t>(std::ranges::count_if(holders(partition), [&](auto at) {
      return cluster->node(at).node->machine(PartitionId(partition))->get("k") == "v";
    }));
  }
  void expect_each_node_holds(int count, std::uint32_t databases) {
    std::map<std::uint32_t, int> held;
    for (std::uint32_t id = 1; id <= databases; ++id) {
      EXPECT_EQ(copies_of_key(id), 3U) << id;
      std::ranges::for_each(holders(id), [&](auto at) { ++held[at]; });
    }
    EXPECT_THAT(held, testing::Each(testing::Pair(testing::_, count)));
  }
  void quarantine(std::uint32_t damaged) {
    ASSERT_EQ(cluster->ask(damaged, "KV.FAULT CORRUPT 2 k"), "OK");
    ASSERT_TRUE(cluster->run_until(
        [&] { return cluster->node(damaged).notes.find("is quarantined") != std::string::npos; },
        60s));
  }
  std::string sentinel(std::uint32_t at, const std::string& line) {
    return call(at, words("SENTINEL " + line), cluster->connect(at, Door::kSentinel));
  }
  std::uint32_t primary(const std::string& name) {
    const auto address = sentinel(any(), "GET-MASTER-ADDR-BY-NAME " + name);
    return address.starts_with("[\"h") ? static_cast<std::uint32_t>(address[3] - '0') : 0;
  }
};

TEST_F(PlacedDatabasesTest, SixNodesShareTwelveDatabasesAndTheirLeaders) {
  start_with(6, 12);
  place_databases(0, 11);
  expect_each_node_holds(6, 12);
  cluster->run_for(30s);
  std::map<std::uint32_t, int> led;
  for (std::uint32_t id = 1; id <= 12; ++id) {
    EXPECT_LE(++led[leader(id)], 2);
  }
}

TEST_F(PlacedDatabasesTest, DatabasesFollowJoiningAndLeavingNodes) {
  start_with(3, 4);
  place_databases(0, 3);
  join(4);
  settle();
  expect_each_node_holds(3, 4);
  cluster->crash(1);
  remove(1);
  expect_each_node_holds(4, 4);
}

TEST_F(PlacedDatabasesTest, SmallDatabasesAvoidALargeOne) {
  start_with(6, 4);
  ASSERT_EQ(ask_in(0, 1, "SET large " + std::string(500'000, 'x')), "OK");
  place_databases(0, 3);
  for (const auto id : {2U, 3U, 4U}) {
    EXPECT_THAT(holders(id), Not(Contains(testing::AnyOfArray(holders(1)))));
  }
}

TEST_F(PlacedDatabasesTest, ANodeWithoutReplicasIsReadyAndReportsTheKeys) {
  start_with(7, 2);
  ASSERT_EQ(ask_in(1, 1, "SET e v EX 1000"), "OK");
  place_databases(0, 1);
  const auto at =
      *std::ranges::find_if(nodes, [this](auto id) { return !group(id, 1) && !group(id, 2); });
  EXPECT_THAT(cluster->ask(at, "INFO keyspace"), HasSubstr("db1:keys=2,expires=1"));
  EXPECT_THAT(cluster->ask(at, "INFO topology"), HasSubstr("keyspace=db1,partition=2"));
  EXPECT_THAT(cluster->ask(at, "INFO everything"), HasSubstr("writes:ready"));
  cluster->isolate(at);
  cluster->run_for(3s);
  EXPECT_THAT(cluster->ask(at, "INFO everything"), HasSubstr("writes:no-leader"));
  EXPECT_THAT(cluster->ask(at, "KV.STATUS"), testing::ContainsRegex("'db1'.* have no quorum"));
}

TEST_F(PlacedDatabasesTest, ConnectedSlavesIsWhatWaitCanReach) {
  start_with(5, 2);
  place_databases(1, 1);
  const auto replicas = holders(2);
  const auto without = outsider(2);
  const auto expect_count = [this](std::uint32_t at, const std::string& keyspace, int count) {
    TestClient client(*cluster, at, keyspace);
    EXPECT_THAT(client.ask("INFO replication"),
                HasSubstr(fmt::format("connected_slaves:{}", count)))
        << keyspace << " at " << at;
    ASSERT_EQ(client.ask("SET k w"), "OK");
    EXPECT_EQ(client.ask(fmt::format("WAIT {} 1000", count)), std::to_string(count));
  };
  for (const auto at : {replicas.front(), without}) {
    expect_count(at, "0", 4);
    expect_count(at, "1", 2);
    expect_count(at, "fast", 2);
  }
  cluster->crash(replicas.back());
  cluster->run_for(3s);
  expect_count(replicas.front(), "1", 1);
  expect_count(without, "1", 1);
}

TEST_F(PlacedDatabasesTest, OnlyAVoterCanTakeTheLead) {
  start_with(4, 2);
  place_databases(1, 1);
  for (const auto at : holders(2)) {
    EXPECT_EQ(ask_in(1, at, "KV.LEAD"), "OK");
    cluster->run_for(1s);
    EXPECT_EQ(leader(2), at);
  }
  EXPECT_THAT(ask_in(1, outsider(2), "KV.LEAD"), HasSubstr("no voting replica"));
}

TEST_F(PlacedDatabasesTest, ADropDuringAMoveLeavesNothingBehind) {
  start_with(5, 2);
  ASSERT_EQ(ask_in(1, 1, "SET large " + std::string(500'000, 'x')), "OK");
  place_databases(1, 1);
  ASSERT_EQ(cluster->ask(1, "CONFIG SET replica-move-rate 64kb maxmemory 400000"), "OK");
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER db1 replicas=4"), "OK");
  ASSERT_TRUE(cluster->run_until([this] { return holders(2).size() == 4; }));
  const auto tombstones = [this](std::uint32_t at) {
    return cluster->node(at).store->record("deleted-replicas")->value_or("");
  };
  EXPECT_NE(tombstones(outsider(2)), "");
  EXPECT_THAT(cluster->ask(outsider(2), "SET a b"), StartsWith("-OOM"));
  ASSERT_TRUE(is_changing(table()));
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE DROP db1"), "OK");
  settle();
  for (const auto at : nodes) {
    EXPECT_EQ(cluster->ask(at, "SET a b"), "OK");
    EXPECT_EQ(tombstones(at), "");
    EXPECT_THAT(*cluster->node(at).store->partitions(), Not(Contains(PartitionId(2))));
  }
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE db1"), "OK");
  place_databases(1, 1);
  EXPECT_EQ(holders(table().find(KeyspaceId(1))->first_partition.value()).size(), 3U);
}

TEST_F(PlacedDatabasesTest, AFunctionChangeWaitsForEveryDatabase) {
  start_with(6, 3);
  place_databases(1, 2);
  const auto load = [this](const std::string& name) {
    const auto code =
        fmt::format("#!lua name={0}\nredis.register_function('{0}', function() end)", name);
    return call(outsider(3), {"FUNCTION", "LOAD", code}, cluster->connect(outsider(3)));
  };
  EXPECT_EQ(load("f"), "\"f\"");
  for (const auto at : holders(3)) {
    cluster->deaf.emplace(NodeId(at), PartitionId(3));
  }
  EXPECT_THAT(load("g"), StartsWith("-UNKNOWN"));
}

TEST_F(PlacedDatabasesTest, ARestoreSpreadsTheDatabases) {
  start_with(6, 4);
  place_databases(0, 3);
  restore(download(1));
  expect_each_node_holds(2, 4);
}

TEST_F(PlacedDatabasesTest, RecoveryKeepsUnplacedDatabasesUnplaced) {
  start_with(6, 3);
  place_databases(1, 2);
  auto lost = holders(2);
  lost.push_back(holders(3).front());
  EXPECT_THAT(recover_without(lost).emptied, ElementsAre(PartitionId(2)));
  EXPECT_FALSE(table().keyspaces.front().is_placed());
  EXPECT_EQ(copies_of_key(1), 2U);
  EXPECT_EQ(holders(2).size(), 2U);
  EXPECT_EQ(copies_of_key(3), 2U);
}

TEST_F(PlacedDatabasesTest, RecoveryEmptiesAQuarantinedLastReplica) {
  start_with(5, 2);
  place_databases(1, 1);
  auto lost = holders(2);
  const auto damaged = lost[lost.front() == leader(2) ? 1 : 0];
  std::erase(lost, damaged);
  quarantine(damaged);
  EXPECT_THAT(recover_without(lost).emptied, ElementsAre(PartitionId(2)));
  restart_all();
  EXPECT_EQ(group(damaged, 2)->config().voters.size(), 3U);
  EXPECT_EQ(cluster->node(damaged).node->machine(PartitionId(2))->size(), 0U);
  EXPECT_THAT(cluster->ask(damaged, "KV.STATUS"), Not(HasSubstr("quarantined")));
}

TEST_F(PlacedDatabasesTest, RecoveryRepairsAQuarantinedReplicaFromAnotherSurvivor) {
  start_with(6, 2);
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER db1 replicas=5"), "OK");
  settle();
  const auto all = holders(2);
  quarantine(all.front());
  EXPECT_THAT(recover_without({all.begin() + 2, all.end()}).emptied, ElementsAre());
  EXPECT_TRUE(cluster->run_until([this] { return copies_of_key(2) == 3; }, 120s));
}

TEST_F(PlacedDatabasesTest, ANodeWithoutAReplicaFailsOverToTheLeader) {
  start_with(5, 1);
  place_databases(0, 0);
  auto others = holders(1);
  ASSERT_EQ(std::erase(others, primary("m")), 1U);
  ASSERT_EQ(cluster->ask(others.back(), "KV.LEAD"), "OK");
  cluster->run_for(1s);
  ASSERT_EQ(leader(1), others.back());
  ASSERT_EQ(sentinel(outsider(1), "FAILOVER m"), "OK");
  cluster->run_for(1s);
  EXPECT_EQ(primary("m"), others.back());
}

TEST_F(PlacedDatabasesTest, SentinelNamesAReplicaOfEachDatabase) {
  start_with(6, 3);
  const auto first = primary("m");
  first > 3 ? place_databases(1, 1) : void();  // so that main leaves that node
  place_databases(0, 1);
  ASSERT_THAT(holders(1), Not(Contains(first)));
  const auto of_main = primary("m");
  const auto of_db1 = primary("db1");
  ASSERT_THAT(holders(1), Contains(of_main));
  ASSERT_THAT(holders(2), Contains(of_db1));
  EXPECT_THAT(sentinel(1, "MASTERS"), testing::AllOf(HasSubstr("\"db1\""), Not(HasSubstr("db2"))));

  const auto listener = cluster->connect(of_main, Door::kSentinel);
  call(of_main, {"SUBSCRIBE", "+switch-master"}, listener);
  cluster->crash(of_db1);
  const auto successor = primary("db1");
  EXPECT_THAT(holders(2), Contains(successor));
  cluster->start(of_db1);
  cluster->run_for(5s);
  EXPECT_THAT(cluster->replies(of_main, listener).back(),
              HasSubstr(fmt::format("db1 h{} 1 h{} 1", of_db1, successor)));
  EXPECT_EQ(primary("db1"), successor);

  EXPECT_EQ(sentinel(1, "FAILOVER db1"), "OK");
  cluster->run_for(1s);
  EXPECT_NE(primary("db1"), successor);
  EXPECT_EQ(primary("m"), of_main);
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE DROP db1"), "OK");
  EXPECT_THAT(sentinel(1, "MASTER db1"), HasSubstr("No such master"));
}

}  // namespace
}  // namespace kvorum::node::placed_databases_test
