// Where the leaders of whole clusters go, with and without leaders=.
#include "node/base/version.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::leader_zones_test {
namespace {

using testing::HasSubstr;
using testing::Not;

class LeaderZones : public PlacementFixture {
 protected:
  // Nodes get the zones z1, z2, ... in turn.
  void start_in_zones(std::uint32_t count, std::uint32_t zones) {
    start(count, [this, zones](Options& options) {
      options.zone = fmt::format("{}{}", zone_prefix, (options.self.value() - 1) % zones + 1);
      options.main.partitions = partitions;
      options.databases = 1;
    });
    settle();
  }
  std::string admin(const std::string& line) { return cluster->ask(any(), line); }
  std::string prefer(const std::string& zones) {
    return admin("KV.KEYSPACE ALTER main leaders=" + zones);
  }
  std::uint32_t led_by(std::uint32_t node) {
    std::uint32_t count = 0;
    for (std::uint32_t id = 1; id <= partitions; ++id) {
      count += group(node, id) != nullptr && group(node, id)->role() == raft::Role::kLeader ? 1 : 0;
    }
    return count;
  }
  bool gets_all(std::uint32_t node, Duration limit = 10s) {
    return cluster->run_until([&] { return led_by(node) == partitions; }, limit);
  }
  std::uint64_t terms() {
    std::uint64_t sum = 0;
    for (std::uint32_t id = 1; id <= partitions; ++id) {
      sum += group(holders(id).back(), id)->term().value();
    }
    return sum;
  }
  void expect_rest(Duration time = 12s) {
    cluster->run_for(1s);
    const auto before = terms();
    cluster->run_for(time);
    EXPECT_EQ(terms(), before);
  }
  void set_round_trip(std::uint32_t node, Duration time) {
    for (const auto other : nodes) {
      if (other != node) {
        cluster->delays[{NodeId(node), NodeId(other)}] = time / 2;
        cluster->delays[{NodeId(other), NodeId(node)}] = time / 2;
      }
    }
  }
  void break_link(std::uint32_t a, std::uint32_t b) {
    cluster->cut(a, b);
    cluster->node(a).node->peer_down(NodeId(b), cluster->now());
    cluster->node(b).node->peer_down(NodeId(a), cluster->now());
  }
  // Sends writes without waiting for their replies.
  void write_for(std::uint32_t node, Duration time) {
    for (const auto end = cluster->now().mono + time; cluster->now().mono < end;) {
      cluster->send(node, cluster->connect(node), {"INCR", "b"});
      cluster->run_for(10ms);
    }
  }

  std::uint32_t partitions = kPartitions;
  std::string zone_prefix = "z";
};

TEST_F(LeaderZones, InvalidPreferencesAreRefused) {
  start_in_zones(3, 3);
  EXPECT_EQ(prefer("z1,mars"), "-ERR unknown zone 'mars'; the zones are z1, z2, z3");
  for (const auto* zones :
       {"", ",", "z1,", ",z1", "z1,z1", "z1,any", "z\n1", "a,b,c,d,e,f,g,h,i"}) {
    EXPECT_THAT(prefer(zones), HasSubstr("is not a valid option")) << zones;
  }
  EXPECT_THAT(admin("KV.KEYSPACE CREATE k leaders=mars"), HasSubstr("unknown zone"));
  EXPECT_THAT(admin("KV.KEYSPACE ALTER fast leaders=z1"), HasSubstr("it has no leaders"));
  EXPECT_EQ(admin("KV.KEYSPACE CREATE k leaders=z2,z1"), "OK");
  EXPECT_THAT(admin("KV.KEYSPACE DESCRIBE k"), HasSubstr("\"z2,z1\""));
  EXPECT_EQ(admin("KV.KEYSPACE ALTER k leaders=any"), "OK");
  EXPECT_THAT(admin("KV.KEYSPACE DESCRIBE k"), Not(HasSubstr("leaders")));
}

TEST_F(LeaderZones, LeadersSpreadWithinTheirZone) {
  start_in_zones(5, 3);
  ASSERT_EQ(prefer("z2"), "OK");
  EXPECT_TRUE(cluster->run_until([&] { return led_by(2) == 2 && led_by(5) == 2; }));
  expect_rest();
  EXPECT_THAT(admin("KV.STATUS"), Not(HasSubstr("prefers")));
}

TEST_F(LeaderZones, ALostHomeCostsNoAvailabilityAndIsReported) {
  start_in_zones(3, 3);
  ASSERT_EQ(prefer("z3,z2"), "OK");
  ASSERT_TRUE(gets_all(3));
  expect_rest(1s);  // a balancer that has not seen node 3 lead would blame the leader before it
  cluster->crash(3);
  cluster->run_for(1500ms);
  increment_to(1);
  EXPECT_TRUE(gets_all(2));
  EXPECT_THAT(admin("KV.STATUS"),
              HasSubstr("zone 'z3', which leads 0 of its 4 partition(s). No node"));
  EXPECT_THAT(admin("KV.KEYSPACE DESCRIBE main"), testing::ContainsRegex("leaders-away.{1,3}4"));
  cluster->run_for(3s);
  cluster->start(3);
  expect_rest(25s);
  EXPECT_TRUE(gets_all(3));
}

TEST_F(LeaderZones, AZoneOfLearnersGetsAVoter) {
  start_in_zones(6, 6);
  const auto learner = group(1, 1)->config().learners.at(0).value();
  ASSERT_EQ(prefer(fmt::format("z{}", learner)), "OK");
  EXPECT_TRUE(gets_all(learner));
  EXPECT_EQ(table().members.voters().size(), kMaxVoters);
}

TEST_F(LeaderZones, EveryPlacedPartitionGetsAReplicaAtHome) {
  start_in_zones(5, 5);
  place();
  ASSERT_EQ(prefer("z4"), "OK");
  settle();
  EXPECT_TRUE(gets_all(4));
  expect_rest();
  expect_replicas(3);
}

TEST_F(LeaderZones, ARestoreIntoOtherZonesKeepsThePreferenceAndReportsIt) {
  start_in_zones(3, 3);
  ASSERT_EQ(prefer("z3"), "OK");
  increment_to(1);
  zone_prefix = "other";
  restore(download(1));
  increment_to(2);
  EXPECT_THAT(admin("KV.STATUS"), HasSubstr("No active member is in that zone"));
  EXPECT_EQ(admin("KV.KEYSPACE ALTER main scope=partition"), "OK");
}

TEST_F(LeaderZones, ADistantLeaderMovesUnlessItIsPinned) {
  partitions = 1;
  start_in_zones(3, 3);
  const auto far = leader(0);
  ASSERT_EQ(cluster->ask(far, "KV.LEAD"), "OK");
  ASSERT_TRUE(gets_all(far));
  set_round_trip(far, 150ms);
  expect_rest(70s);
  EXPECT_NE(leader(0), far);
}

TEST_F(LeaderZones, ATransferOverALongLinkSucceedsUnderLoad) {
  partitions = 1;
  start_in_zones(3, 3);
  set_round_trip(1, 200ms);
  set_round_trip(2, 200ms);
  for (int round = 0; round < 3; ++round) {
    const auto from = leader(1);
    const auto to = from % 3 + 1;
    const auto before = terms();
    write_for(from, 500ms);
    cluster->send(to, cluster->connect(to), {"KV.LEAD"});
    write_for(from, 1500ms);
    ASSERT_EQ(leader(1), to);
    EXPECT_EQ(terms(), before + 1);
  }
  ASSERT_EQ(prefer(fmt::format("z{}", leader(1) % 3 + 1)), "OK");
  expect_rest();
}

TEST_F(LeaderZones, ABrokenLinkIsRepairedBesideADeadNodeAndPinsNothing) {
  partitions = 1;
  start_in_zones(4, 4);
  ASSERT_EQ(prefer("z1"), "OK");
  ASSERT_TRUE(gets_all(1));
  cluster->crash(4);
  break_link(1, 2);
  EXPECT_TRUE(gets_all(3));
  expect_rest(40s);
  cluster->heal();
  EXPECT_TRUE(gets_all(1, 40s));
}

TEST_F(LeaderZones, ALearnerGetsALeaderThatItReaches) {
  partitions = 1;
  start_in_zones(6, 3);
  const auto learner = group(1, 1)->config().learners.at(0).value();
  break_link(learner, leader(1));
  cluster->run_for(5s);
  EXPECT_EQ(cluster->ask(learner, "SET k v"), "OK");
  expect_rest();
}

// The leader repairs a link only once its connection is down, which a mere cut does not report.
class IdleLearner : public LeaderZones {
 protected:
  void SetUp() override {
    partitions = 1;
    start_in_zones(6, 3);
    learner = group(1, 1)->config().learners.at(0).value();
    while (workers.size() < 3) {
      workers.emplace_back(*cluster, learner, "main");
    }
    workers[0].send("BLPOP q 0");
    cluster->run_for(200ms);
    former = leader(1);
    cluster->cut(learner, former);
    workers[1].send("BRPOP other 1");
    workers[2].send("XREAD BLOCK 1000 STREAMS s $");
  }
  const std::set<ConnId>& closed() { return cluster->node(learner).connections->closed; }

  std::uint32_t learner = 0;
  std::uint32_t former = 0;
  std::vector<TestClient> workers;
};

TEST_F(IdleLearner, WorkersWaitBeyondTheRequestTimeoutForALeaderThatTheirNodeReaches) {
  cluster->run_for(6s);
  break_link(learner, former);
  cluster->run_for(15s);
  ASSERT_EQ(cluster->ask(former, "RPUSH q a"), "1");
  cluster->run_for(1s);
  EXPECT_EQ(workers[0].last(), R"(["q" "a"])");
  EXPECT_EQ(workers[1].last(), "nil");
  EXPECT_EQ(workers[2].last(), "nil");
  EXPECT_THAT(closed(), testing::IsEmpty());
}

TEST_F(IdleLearner, WorkersAreDisconnectedIfNoLeadershipTransferFollows) {
  cluster->run_for(14s);
  EXPECT_THAT(closed(), testing::IsEmpty());
  cluster->run_for(2s);
  EXPECT_EQ(closed().size(), workers.size());
}

}  // namespace
}  // namespace kvorum::node::leader_zones_test
