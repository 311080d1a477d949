// The keyspace option leaseholders=, and what each request costs in three regions.
#include <array>

#include "node/base/version.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::leaseholders_test {
namespace {

using testing::AllOf;
using testing::Ge;
using testing::HasSubstr;
using testing::Lt;
using testing::Not;
using testing::StartsWith;

constexpr const char* kLeaseRead = "KV.AT lease GET k";

class Leaseholders : public PlacementFixture {
 protected:
  void start_nodes(std::uint32_t count = 3) {
    start(count, [](Options& options) { options.main.partitions = 1; });
  }
  std::string alter(const std::string& value) {
    auto reply = cluster->ask(any(), "KV.KEYSPACE ALTER main leaseholders=" + value);
    cluster->run_for(1s);
    return reply;
  }
  bool gets_lease(std::uint32_t at) {
    EXPECT_THAT(cluster->ask(at, kLeaseRead), Not(StartsWith("-")));
    cluster->run_for(500ms);
    return group(at, 1)->has_follower_lease(cluster->now().mono);
  }
  std::uint32_t follower() { return leader(1) == any() ? *nodes.rbegin() : any(); }
};

TEST_F(Leaseholders, AreAnOptionOfOrderedKeyspaces) {
  start_nodes();
  EXPECT_THAT(alter("some"), HasSubstr("use leader or all"));
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE ALTER fast leaseholders=all"),
              HasSubstr("it has no leases"));
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE k leaseholders=all"), "OK");
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE DESCRIBE k"), HasSubstr(R"("leaseholders" "all")"));
  EXPECT_THAT(cluster->ask(1, "INFO health"), HasSubstr("leaseholders=all"));
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER k leaseholders=leader"), "OK");
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE DESCRIBE k"), Not(HasSubstr("leaseholders")));
}

TEST_F(Leaseholders, FollowTheOption) {
  start_nodes();
  EXPECT_FALSE(gets_lease(follower()));
  ASSERT_EQ(alter("all"), "OK");
  EXPECT_TRUE(gets_lease(follower()));
  ASSERT_EQ(alter("leader"), "OK");
  EXPECT_FALSE(gets_lease(follower()));
}

TEST_F(Leaseholders, AnswerAloneUntilTheirLeaseEnds) {
  start_nodes();
  ASSERT_EQ(alter("all"), "OK");
  const auto reader = follower();
  ASSERT_TRUE(gets_lease(reader));
  ASSERT_EQ(cluster->ask(leader(1), "SET k 1"), "OK");
  cluster->run_for(5ms);
  TestClient client(*cluster, reader, "main");
  cluster->isolate(reader);
  EXPECT_THAT(client.ask("KV.RECEIPT KV.AT lease GET k"),
              AllOf(StartsWith(R"(["1")"), HasSubstr(R"("path" "lease")")));
  EXPECT_THAT(client.packet({"KV.AT lease KEYS *", kLeaseRead}),
              testing::ElementsAre(R"(["k"])", R"("1")"));
  cluster->run_for(700ms);
  EXPECT_THAT(client.ask(kLeaseRead), StartsWith("-NOLEADER"));
}

TEST_F(Leaseholders, OutlastARestartAndARestore) {
  start_nodes();
  ASSERT_EQ(alter("all"), "OK");
  restart_all();
  EXPECT_TRUE(gets_lease(follower()));
  restore(download(1));
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE DESCRIBE main"), HasSubstr("leaseholders"));
  EXPECT_TRUE(gets_lease(follower()));
}

TEST_F(Leaseholders, OutlastARecovery) {
  start_nodes(5);
  ASSERT_EQ(alter("all"), "OK");
  recover_without({1, 2, 3});
  EXPECT_TRUE(gets_lease(follower()));
}

// Nodes 1, 2 and 3 are in eu, us and ap, and node 1 leads.
class ThreeRegions : public Leaseholders {
 protected:
  // The clock may jump 10 ms after the reply. The shortest delay of a message is longer.
  static constexpr Duration kSlack = 20ms;

  void SetUp() override {
    start_nodes();
    ASSERT_EQ(cluster->ask(1, "KV.LEAD"), "OK");
    for (const auto from : nodes) {
      for (const auto to : nodes) {
        cluster->delays[{NodeId(from), NodeId(to)}] = from == 3 || to == 3 ? 75ms : 35ms;
      }
    }
    cluster->run_for(3s);  // the nodes measure the distances
    ASSERT_EQ(leader(1), 1U);
    for (const auto at : nodes) {
      ASSERT_EQ(cluster->ask(at, "SET k 0"), "OK");
    }
  }
  void read_everywhere() {
    ASSERT_EQ(alter("all"), "OK");
    ASSERT_TRUE(gets_lease(2) && gets_lease(3));
  }
  Duration time_of(std::uint32_t at, const std::string& line) {
    const auto began = cluster->now().mono;
    EXPECT_THAT(cluster->ask(at, line), Not(StartsWith("-"))) << line;
    return cluster->now().mono - began;
  }
  void expect_times(const std::string& line, const std::array<Duration, 3>& floors) {
    for (const auto at : nodes) {
      cluster->run_for(400ms);
      const auto floor = floors.at(at - 1);
      EXPECT_THAT(time_of(at, line), AllOf(Ge(floor), Lt(floor + kSlack))) << line << " at " << at;
    }
  }
};

TEST_F(ThreeRegions, EachStrongRequestTakesOneRoundTrip) {
  expect_times("GET k", {70ms, 70ms, 150ms});
  expect_times("SET k 1", {70ms, 70ms, 150ms});
  expect_times(kLeaseRead, {0ms, 70ms, 150ms});
  expect_times("SET k 2", {70ms, 140ms, 220ms});
}

TEST_F(ThreeRegions, LeaseReadsAreLocalAndWritesWaitForTheirNodes) {
  read_everywhere();
  expect_times(kLeaseRead, {0ms, 0ms, 0ms});
  expect_times("GET k", {70ms, 70ms, 150ms});
  expect_times("SET k 1", {150ms, 220ms, 300ms});
  expect_times(kLeaseRead, {0ms, 0ms, 0ms});
}

TEST_F(ThreeRegions, TheOptionCostsNothingWithoutLeaseReads) {
  ASSERT_EQ(alter("all"), "OK");
  expect_times("SET k 1", {70ms, 70ms, 150ms});
  ASSERT_TRUE(gets_lease(3));
  cluster->run_for(11s);
  EXPECT_LT(time_of(1, "SET k 2"), 70ms + kSlack);
}

TEST_F(ThreeRegions, ALeaseholderSeesAWriteBeforeItHearsOfTheCommit) {
  read_everywhere();
  ASSERT_EQ(cluster->ask(1, "SET k new"), "OK");
  ASSERT_LT(group(3, 1)->commit(), group(1, 1)->commit());
  EXPECT_EQ(cluster->ask(3, kLeaseRead), R"("new")");
}

TEST_F(ThreeRegions, ADeadLeaseholderPausesWritesOnce) {
  read_everywhere();
  cluster->crash(3);
  EXPECT_THAT(time_of(1, "SET k 1"), AllOf(Ge(600ms), Lt(1100ms + kSlack)));
  EXPECT_LT(time_of(1, "SET k 2"), 70ms + kSlack);
}

TEST_F(ThreeRegions, ALeaseholderWithAStalledDiskPausesWritesOnce) {
  read_everywhere();
  cluster->node(3).disk_held = true;
  EXPECT_THAT(time_of(1, "SET k 1"), AllOf(Ge(1s), Lt(1500ms + kSlack)));
  EXPECT_LT(time_of(1, "SET k 2"), 70ms + kSlack);
}

TEST_F(ThreeRegions, AFailoverTakesASecondLonger) {
  read_everywhere();
  cluster->crash(1);
  const auto leads = [this](std::uint32_t at) {
    return group(at, 1)->role() == raft::Role::kLeader;
  };
  ASSERT_TRUE(cluster->run_until([&] { return leads(2) || leads(3); }));
  EXPECT_THAT(time_of(leads(2) ? 2 : 3, "SET k 1"), AllOf(Ge(900ms), Lt(1150ms + kSlack)));
}

}  // namespace
}  // namespace kvorum::node::leaseholders_test
