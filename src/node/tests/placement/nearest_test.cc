// Which replica a node asks when replicas are distant, silent or not ready.
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::nearest_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr Duration kFarTrip = 80ms;
constexpr Duration kNearby = 20ms;  // the test network adds up to 10 ms to a delay

class NearestFixture : public ForwardingFixture {
 protected:
  void set_trip(std::uint32_t a, std::uint32_t b, Duration trip) {
    for (const auto& link : {std::pair(NodeId(a), NodeId(b)), std::pair(NodeId(b), NodeId(a))}) {
      cluster->delays[link] = trip / 2;
    }
  }
  // `origin` and `near_` are in one region, and all other nodes in another.
  void form_regions() {
    for (const auto other : nodes) {
      if (other != origin && other != near_) {
        set_trip(origin, other, kFarTrip);
        set_trip(near_, other, kFarTrip);
      }
    }
    cluster->run_for(3s);
  }
  void freeze(std::uint32_t at) {
    cluster->isolate(at);  // its links stay up
    cluster->run_for(1500ms);
  }
  // The longest of several runs, none of which may fail.
  Duration time_of(TestClient& asker, const std::string& line) {
    Duration longest{};
    for (int run = 0; run < 8; ++run) {
      const auto began = cluster->now().mono;
      EXPECT_THAT(asker.ask(line), Not(StartsWith("-"))) << line;
      longest = std::max(longest, cluster->now().mono - began);
    }
    return longest;
  }
  static std::uint32_t host_of(TestClient& asker, const std::string& line) {
    EXPECT_THAT(asker.ask(line), Not(StartsWith("-"))) << line;
    const auto receipt = asker.ask("KV.RECEIPT");
    const auto field = std::min(receipt.find("forwarded-to"), receipt.rfind("coordinator"));
    const auto digit = receipt.find_first_of("0123456789", field);
    return static_cast<std::uint32_t>(receipt.at(digit) - '0');
  }

  std::uint32_t near_ = 0;
};

class NearestHostTest : public NearestFixture {
 protected:
  void SetUp() override {
    NearestFixture::SetUp();
    leader_ = leader(1);
    near_ = holders(1).front() == leader_ ? holders(1).back() : holders(1).front();
    ASSERT_EQ(plain(leader_).ask("KV.LEAD"), "OK");
    form_regions();
  }

  std::uint32_t leader_ = 0;
};

TEST_F(NearestHostTest, TheReplicaNextDoorHostsEveryLevel) {
  auto one = plain(origin);
  for (const char* line : {"SET b 1", "GET b", "KV.AT lease GET b", "KV.AT bounded:5s GET b"}) {
    EXPECT_EQ(host_of(one, line), near_) << line;
  }
  for (const char* level : {"bounded:5s", "sequential", "prefix"}) {
    EXPECT_LT(time_of(one, fmt::format("KV.AT {} GET b", level)), kNearby) << level;
  }
  EXPECT_THAT(one.packet({"WATCH b", "MULTI", "INCR b", "EXEC"}),
              ElementsAre("OK", "OK", "QUEUED", "[2]"));
  one.ask("WATCH b");
  plain(leader_).ask("INCR b");
  EXPECT_EQ(one.packet({"MULTI", "INCR b", "EXEC"}).back(), "nil");

  cluster->delays.clear();
  cluster->run_for(1s);
  EXPECT_EQ(host_of(one, "KV.AT prefix GET b"), leader_) << "a tie";
}

TEST_F(NearestHostTest, OnlyWeakReadsUseAReplicaThatIsNotOnTheWayToTheLeader) {
  set_trip(origin, near_, kFarTrip / 2);
  cluster->run_for(3s);
  auto one = plain(origin);
  EXPECT_EQ(host_of(one, "KV.AT sequential GET b"), near_);
  EXPECT_EQ(host_of(one, "GET b"), leader_);
  cluster->deaf.insert({NodeId(near_), PartitionId(1)});
  EXPECT_EQ(host_of(one, "SET b new"), leader_);
  cluster->deaf.clear();
  EXPECT_EQ(one.ask("KV.AT sequential GET b"), "\"new\"");
}

TEST_F(NearestHostTest, LeaseReadsUseTheNearestReplicaIfItMayHoldALease) {
  set_trip(origin, near_, kFarTrip / 2);
  cluster->run_for(3s);
  auto one = plain(origin);
  EXPECT_EQ(host_of(one, "KV.AT lease GET b"), leader_);
  ASSERT_EQ(one.ask("KV.KEYSPACE ALTER main leaseholders=all"), "OK");
  cluster->run_for(1s);
  EXPECT_EQ(host_of(one, "KV.AT lease GET b"), near_);
  EXPECT_LT(time_of(one, "KV.AT lease GET b"), kFarTrip);
  EXPECT_EQ(host_of(one, "GET b"), leader_);
}

TEST_F(NearestHostTest, TrackedReadsStayInTheRegionAndAreInvalidated) {
  auto one = plain(origin);
  one.ask("HELLO 3");
  ASSERT_EQ(one.ask("CLIENT TRACKING ON"), "OK");
  plain(leader_).ask("SET b 1");
  cluster->run_for(200ms);
  EXPECT_LT(time_of(one, "KV.AT sequential GET b"), kNearby);
  const auto before = one.count();
  plain(leader_).ask("SET b 2");
  EXPECT_THAT(await(one, before), HasSubstr("invalidate"));
}

TEST_F(NearestHostTest, AReplicaWithoutALeaderIsPassedOverUntilItHasOne) {
  auto one = plain(origin);
  cluster->deaf.insert({NodeId(near_), PartitionId(1)});
  cluster->run_for(1500ms);
  EXPECT_NE(host_of(one, "SET b 1"), near_);
  cluster->deaf.clear();
  cluster->run_for(2s);
  EXPECT_EQ(host_of(one, "SET b 2"), near_);
}

TEST_F(NearestHostTest, AReadLeavesAReplicaThatLosesItsLeader) {
  auto one = plain(origin);
  cluster->deaf.insert({NodeId(near_), PartitionId(1)});
  EXPECT_NE(host_of(one, "GET b"), near_);
}

TEST_F(NearestHostTest, AReplicaWithAStalledDiskIsPassedOverBeforeItFallsBehind) {
  cluster->node(near_).disk_held = true;
  plain(leader_).ask("SET b 1");
  cluster->run_for(3s);
  auto one = plain(origin);
  EXPECT_NE(host_of(one, "INCR b"), near_);
}

TEST_F(NearestHostTest, RequestsAndWaitersLeaveAFrozenReplica) {
  const auto waiting = blocked_in(origin, "BLPOP b 0");
  auto reader = plain(origin);
  reader.send("GET {b}other");
  freeze(near_);
  EXPECT_EQ(reader.last(), "nil");
  EXPECT_EQ(plain(origin).ask("RPUSH b job"), "1");
  cluster->run_for(500ms);
  EXPECT_THAT(waiting.last(), HasSubstr("job"));
}

class NearestLeaderlessTest : public NearestFixture {
 protected:
  void SetUp() override { start(5); }
  // Returns a client at `origin`, which has no replica.
  TestClient create(const std::string& options = "") {
    EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE CREATE loose leaderless partitions=1" + options),
                Not(StartsWith("-")));
    cluster->run_for(3s);
    const auto keyspace = *table().find(ByteView("loose"));
    replicas_ = keyspace.replicas(keyspace.first_partition,
                                  std::vector<NodeId>(nodes.begin(), nodes.end()));
    origin =
        *std::ranges::find_if(nodes, [&](auto at) { return !has_node(replicas_, NodeId(at)); });
    near_ = replicas_.back().value();
    form_regions();
    return {*cluster, origin, "loose"};
  }

  std::vector<NodeId> replicas_;
};

TEST_F(NearestLeaderlessTest, RequestsUseTheNearestReplicasThatAnswer) {
  auto one = create();
  const auto lines = {"KV.AT eventual SET k v",
                      "KV.AT eventual GET k",
                      "KV.AT session SET k v",
                      "KV.AT session GET k",
                      "DBSIZE",
                      "SCAN 0"};
  for (const char* line : lines) {
    EXPECT_LT(time_of(one, line), kNearby) << line;
  }
  EXPECT_GE(time_of(one, "KV.AT quorum GET k"), kFarTrip);
  TestClient at_replica(*cluster, replicas_.front().value(), "loose");
  EXPECT_LT(time_of(at_replica, "KV.AT quorum GET k"), kNearby);
  freeze(near_);
  for (const char* line : lines) {
    EXPECT_LT(time_of(one, line), 3 * kFarTrip) << line;
  }
}

TEST_F(NearestLeaderlessTest, AReplicaThatOnlySendsRanksLastButStillCounts) {
  auto one = create();
  cluster->intercept = [this](const Query& query) {
    return query.from == NodeId(origin) && query.to == NodeId(near_);
  };
  cluster->run_for(2s);
  EXPECT_NE(host_of(one, "KV.AT eventual SET k v"), near_);
  EXPECT_EQ(one.ask("KV.AT all GET k"), "\"v\"");
}

TEST_F(NearestLeaderlessTest, AReplicaWithAFullOrStalledDiskIsPassedOver) {
  auto one = create();
  for (const bool is_full : {true, false}) {
    cluster->node(near_).node->step(DiskSpace{{is_full, is_full ? 0 : UINT64_MAX}}, cluster->now());
    cluster->run_for(1s);
    EXPECT_EQ(host_of(one, "KV.AT eventual SET k v") != near_, is_full);
  }
  cluster->node(near_).disk_held = true;
  one.ask("KV.AT eventual SET k w");
  cluster->run_for(4s);
  EXPECT_NE(host_of(one, "KV.AT eventual SET k v"), near_);
}

TEST_F(NearestLeaderlessTest, AMergeableKeyKeepsItsReplicaUnlessThatIsSilent) {
  auto one = create(" conflict=merge");
  std::map<std::uint32_t, int> keys;  // one for each replica
  for (int key = 0; key < 20; ++key) {
    keys[host_of(one, fmt::format("KV.AT eventual INCR {}", key))] = key;
  }
  EXPECT_EQ(keys.size(), replicas_.size());
  freeze(near_);
  for (const auto& [before, key] : keys) {
    const auto after = host_of(one, fmt::format("KV.AT eventual INCR {}", key));
    EXPECT_EQ(after != before, before == near_);
    EXPECT_EQ(host_of(one, fmt::format("KV.AT eventual GET {}", key)), after);
  }
}

}  // namespace
}  // namespace kvorum::node::nearest_test
