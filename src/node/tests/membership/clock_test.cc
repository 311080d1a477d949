// Clocks that are wrong, and deadlines that stay right.
#include <gmock/gmock.h>

#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

constexpr std::int64_t kMinutes = 60'000;

std::int64_t number(const std::string& reply) { return std::atoll(reply.c_str()); }

// Log time may be steered by 5 % while the lock is held.
void expect_lock_for_a_second(TestCluster& cluster, std::uint32_t at, const std::string& name) {
  ASSERT_EQ(cluster.ask(at, "SET " + name + " me NX PX 1000"), "OK") << name;
  cluster.run_for(900ms);
  EXPECT_EQ(cluster.ask(at, "SET " + name + " you NX PX 1000"), "nil") << name;
  cluster.run_for(250ms);
  EXPECT_EQ(cluster.ask(at, "SET " + name + " you NX PX 1000"), "OK") << name;
}

TEST(Clocks, AStepThatIsTakenBackHoldsNoLock) {
  for (const std::int64_t step : {20'000, -20'000}) {
    TestCluster cluster(3);
    const auto leader = cluster.wait_leader();
    cluster.node(leader).clock_ms = step;
    cluster.run_for(2s);
    ASSERT_EQ(cluster.ask(leader, "SET during me PX 1000"), "OK");
    cluster.node(leader).clock_ms = 0;
    expect_lock_for_a_second(cluster, leader, "lock");
    EXPECT_EQ(cluster.leader(), leader) << "there is no reason to hand over";
  }
}

TEST(Clocks, AClockThatStaysWrongMovesNoDeadline) {
  for (const std::int64_t step : {10 * kMinutes, -10 * kMinutes}) {
    for (const bool leads : {true, false}) {
      TestCluster cluster(3);
      const auto leader = cluster.wait_leader();
      const auto victim = leads ? leader : leader % 3 + 1;
      ASSERT_EQ(cluster.ask(1, "SET k v EX 300"), "OK");
      cluster.node(victim).clock_ms = step;
      cluster.run_for(5s);
      for (std::uint32_t id = 1; id <= 3; ++id) {
        EXPECT_THAT(number(cluster.ask(id, "PTTL k")),
                    testing::AllOf(testing::Gt(293'000), testing::Lt(296'000)));
      }
      expect_lock_for_a_second(cluster, victim, "lock");
      EXPECT_NE(cluster.node(victim).notes.find("ms " + std::string(step > 0 ? "ahead" : "behind")),
                std::string::npos);
      const auto told = number(status_word(cluster.ask(victim, "KV.STATUS"), "clock-ahead-ms"));
      EXPECT_LT(std::abs(told - step), 10) << "the others' clocks are heard of a moment late";
    }
  }
}

TEST(Clocks, ANewLeaderContinuesWhateverItsOwnClockSays) {
  for (const std::int64_t step : {10 * kMinutes, -10 * kMinutes}) {
    TestCluster cluster(3);
    const auto first = cluster.wait_leader();
    ASSERT_EQ(cluster.ask(first, "SET k v EX 300"), "OK");
    for (std::uint32_t id = 1; id <= 3; ++id) {
      cluster.node(id).clock_ms = id == first ? 0 : step;
    }
    cluster.crash(first);
    const auto second = cluster.wait_leader();
    expect_lock_for_a_second(cluster, second, "lock");
    cluster.start(first);  // knows nothing of log time but what the others tell
    cluster.crash(second);
    const auto third = cluster.wait_leader();
    EXPECT_THAT(number(cluster.ask(third, "PTTL k")),
                testing::AllOf(testing::Gt(285'000), testing::Lt(300'000)));
    expect_lock_for_a_second(cluster, third, "other");
  }
}

TEST(Clocks, WhileAllAreDownTimeGoesOn) {
  for (const std::int64_t step : {std::int64_t{0}, 10 * kMinutes, -10 * kMinutes}) {
    TestCluster cluster(3);
    ASSERT_EQ(cluster.ask(cluster.wait_leader(), "SET long v EX 300"), "OK");
    ASSERT_EQ(cluster.ask(1, "SET short v EX 30"), "OK");
    for (std::uint32_t id = 1; id <= 3; ++id) {
      cluster.crash(id);
    }
    cluster.run_for(60s);
    cluster.node(2).clock_ms = step;
    for (std::uint32_t id = 1; id <= 3; ++id) {
      cluster.start(id);
    }
    cluster.wait_leader();
    EXPECT_THAT(number(cluster.ask(2, "PTTL long")),
                testing::AllOf(testing::Gt(235'000), testing::Lt(241'000)))
        << step;
    EXPECT_EQ(cluster.ask(2, "GET short"), "nil");
    expect_lock_for_a_second(cluster, 2, "lock");
  }
}

TEST(Clocks, ARestartAfterAStepBackLosesNoIdleTime) {
  TestCluster cluster(1);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "SET k v EX 300"), "OK");
  cluster.node(1).clock_ms = -200'000;
  cluster.run_for(130s);
  cluster.crash(1);
  cluster.start(1);
  cluster.wait_leader();
  EXPECT_THAT(number(cluster.ask(1, "PTTL k")),
              testing::AllOf(testing::Gt(160'000), testing::Lt(171'000)));
}

TEST(Clocks, ALoneNodesClockSteersAndDoesNotLead) {
  TestCluster cluster(1);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "SET k v EX 300"), "OK");
  cluster.node(1).clock_ms = 900;
  cluster.run_for(10s);
  EXPECT_THAT(number(cluster.ask(1, "PTTL k")),
              testing::AllOf(testing::Gt(289'000), testing::Lt(289'700)));
}

// The seconds of the reply to TIME, or the milliseconds of a stream ID.
std::int64_t first_number(const std::string& reply) {
  return number(reply.substr(std::min(reply.find_first_of("0123456789"), reply.size())));
}

auto near(std::int64_t value, std::int64_t slack) {
  return testing::AllOf(testing::Ge(value - slack), testing::Le(value + slack));
}

TEST(Clocks, AbsoluteTimesFollowAStepOfAllClocks) {
  for (const std::int64_t step : {10 * kMinutes, -10 * kMinutes}) {
    TestCluster cluster(3);
    const auto at = cluster.wait_leader();
    cluster.run_for(2s);  // for the newest cluster version
    ASSERT_EQ(cluster.ask(at, "SET relative v EX 300"), "OK");
    const auto before_step = cluster.now().wall.value();
    for (std::uint32_t id = 1; id <= 3; ++id) {
      cluster.node(id).clock_ms = step;
    }
    cluster.run_for(5s);
    EXPECT_THAT(number(cluster.ask(at, "PTTL relative")), near(295'000, 300));
    EXPECT_EQ(cluster.ask(at, "KV.STATUS").find("stepped back") != std::string::npos, step < 0);
    ASSERT_EQ(cluster.ask(at, "KV.KEYSPACE CREATE later ordered"), "OK");
    ASSERT_EQ(cluster.ask(at, "KV.KEYSPACE CREATE merged leaderless conflict=merge"), "OK");
    const auto wall = [&] { return cluster.now(cluster.node(at)).wall.value(); };
    for (const auto* const keyspace : {"later", "main", "fast", "merged"}) {
      TestClient client(cluster, at, keyspace);
      const auto deadline = std::to_string(wall() + kMinutes);
      ASSERT_EQ(client.ask("SET k v PXAT " + deadline), "OK") << keyspace;
      EXPECT_THAT(number(client.ask("PTTL k")), near(kMinutes, 1000)) << keyspace;
      EXPECT_EQ(client.ask("PEXPIRETIME k"), deadline) << keyspace;
      EXPECT_THAT(client.ask("KV.SEARCH k"), testing::HasSubstr(deadline)) << keyspace;
      EXPECT_THAT(client.ask("KV.DUMP"), testing::HasSubstr(deadline)) << keyspace;
    }
    const auto deadline = std::to_string(wall() + kMinutes);
    ASSERT_EQ(cluster.ask(at, "HSETEX h PXAT " + deadline + " FIELDS 1 f v"), "1");
    EXPECT_THAT(first_number(cluster.ask(at, "HPTTL h FIELDS 1 f")), near(kMinutes, 1000));
    EXPECT_EQ(cluster.ask(at, "HPEXPIRETIME h FIELDS 1 f"), "[" + deadline + "]");
    EXPECT_THAT(first_number(cluster.ask(at, "TIME")), near(wall() / 1000, 2));
    const auto slowed = before_step + (wall() - step - before_step) * 9 / 10;
    EXPECT_THAT(first_number(cluster.ask(at, "EVAL return(redis.call('TIME')) 0")),
                near(std::max(wall(), slowed) / 1000, 2));  // it never falls
    EXPECT_THAT(first_number(cluster.ask(at, "XADD s * f v")), near(wall(), 1000));
  }
}

TEST(Clocks, TheTimeOfLeaderlessScriptsRisesAcrossStepsBackNodesAndRestarts) {
  TestCluster cluster(3);
  ASSERT_EQ(cluster.ask(cluster.wait_leader(),
                        "KV.KEYSPACE CREATE web leaderless conflict=merge conditions=local"),
            "OK");
  cluster.run_for(2s);
  std::int64_t last_us = 0;
  const auto expect_later = [&](std::uint32_t at) {
    cluster.run_for(1s);
    const auto us =
        number(TestClient(cluster, at, "web")
                   .ask("EVAL return(redis.call('TIME')[1]*1e6+redis.call('TIME')[2]) 1 k"));
    EXPECT_GT(us, last_us) << "node " << at;
    last_us = us;
  };
  const auto set_clocks = [&](std::int64_t ms) {
    for (std::uint32_t id = 1; id <= 3; ++id) {
      cluster.node(id).clock_ms = ms;
    }
    cluster.run_for(5s);
  };
  expect_later(1);
  for (const std::int64_t ms : {-20'000, -40'000}) {
    set_clocks(ms);
    for (const std::uint32_t at : {2U, 3U, 2U}) {
      expect_later(at);
    }
    ASSERT_EQ(cluster.ask(2, "SAVE"), "OK");
    cluster.crash(2);
    cluster.start(2);
    cluster.run_for(5s);
    expect_later(2);
  }
  const auto before_us = last_us;
  cluster.run_for(9s);
  expect_later(1);
  EXPECT_THAT((last_us - before_us) / 1000, near(9'000, 500));
}

TEST(Clocks, ALeaderlessReplicaThatIsAheadDropsNothingThatLives) {
  TestCluster cluster(3);
  cluster.wait_leader();
  TestClient one(cluster, 1), two(cluster, 2), three(cluster, 3);
  ASSERT_EQ(one.ask("KV.AT all SET before v EX 300"), "OK");
  cluster.node(1).clock_ms = 10 * kMinutes;
  ASSERT_EQ(one.ask("KV.AT all SET during v EX 300"), "OK");
  cluster.run_for(90s);  // in which an idle cluster drops what it may
  for (auto* client : {&one, &two, &three}) {
    for (const std::string key : {"before", "during"}) {
      EXPECT_EQ(client->ask("GET " + key), "\"v\"");
      EXPECT_THAT(number(client->ask("PTTL " + key)),
                  testing::AllOf(testing::Gt(205'000), testing::Lt(211'000)));
    }
  }
  cluster.node(1).clock_ms = 0;
  for (auto* client : {&one, &two, &three}) {
    EXPECT_EQ(client->ask("KV.AT all SET during w PX 1000"), "OK");
  }
  cluster.run_for(1100ms);
  EXPECT_EQ(one.ask("GET during"), "nil");
  EXPECT_EQ(two.ask("GET during"), "nil");
}

// A node that starts alone has no clock but its own. What it took by that is no trap later.
TEST(Clocks, ALeaderlessReplicaThatStartedAloneIsFollowed) {
  for (const std::int64_t step : {10 * kMinutes, -10 * kMinutes}) {
    TestCluster cluster(3);
    cluster.wait_leader();
    ASSERT_EQ(TestClient(cluster, 1).ask("KV.AT all SET lives v EX 300"), "OK");
    cluster.run_for(1s);
    cluster.crash(3);
    cluster.isolate(3);
    cluster.node(3).clock_ms = step;
    cluster.start(3);
    cluster.run_for(5s);
    ASSERT_EQ(TestClient(cluster, 3).ask("SET k alone"), "OK");
    cluster.run_for(60s);
    cluster.heal();
    cluster.run_for(20s);
    cluster.node(3).clock_ms = 0;
    for (std::uint32_t id = 1; id <= 3; ++id) {
      TestClient client(cluster, id);
      EXPECT_EQ(client.ask("GET lives"), "\"v\"") << step;
      EXPECT_EQ(client.ask("GET k"), "\"alone\"") << step;
    }
    for (std::uint32_t id = 1; id <= 3; ++id) {
      const auto value = std::to_string(id);
      EXPECT_EQ(TestClient(cluster, id).ask("KV.AT all SET k " + value), "OK") << step;
      EXPECT_EQ(TestClient(cluster, id % 3 + 1).ask("GET k"), '"' + value + '"') << step;
    }
  }
}

// Node `ahead` keeps running with its log time while the others restart with an earlier one.
TEST(Clocks, ANodeThatKeptAnotherLogTimeDoesNotBringItBack) {
  TestCluster cluster(3);
  const auto ahead = cluster.wait_leader();
  const auto second = ahead % 3 + 1, third = second % 3 + 1;
  cluster.isolate(ahead);
  cluster.crash(second);
  cluster.crash(third);
  cluster.run_for(60s);
  for (const auto id : {second, third}) {
    cluster.node(id).clock_ms = -60'000;
    cluster.start(id);
  }
  cluster.isolate(ahead);
  cluster.run_for(5s);
  cluster.heal();
  cluster.run_for(3s);
  cluster.isolate(third);  // so that only `ahead` can win the last election
  ASSERT_EQ(cluster.ask(second, "SET k v EX 300"), "OK");
  cluster.run_for(100ms);
  cluster.crash(second);
  cluster.heal();
  ASSERT_EQ(cluster.wait_leader(), ahead);
  ASSERT_EQ(cluster.ask(ahead, "SET other v"), "OK");
  EXPECT_GT(number(cluster.ask(ahead, "PTTL k")), 290'000);
}

TEST(Clocks, AWrongClockAtAStartDecidesNoConflict) {
  for (const bool restarts_again : {true, false}) {
    TestCluster cluster(3);
    cluster.wait_leader();
    cluster.run_for(5s);
    cluster.crash(1);
    cluster.node(1).clock_ms = 10 * kMinutes;
    cluster.isolate(1);
    cluster.start(1);
    cluster.isolate(1);
    cluster.run_for(5s);
    ASSERT_EQ(TestClient(cluster, 1).ask("SET other alone"), "OK");
    if (restarts_again) {
      cluster.crash(1);
      cluster.node(1).clock_ms = 0;
      cluster.start(1);
    }
    cluster.heal();
    cluster.run_for(10s);
    cluster.isolate(1);
    ASSERT_EQ(TestClient(cluster, 1).ask("SET k earlier"), "OK");
    cluster.run_for(100ms);
    ASSERT_EQ(TestClient(cluster, 2).ask("SET k later"), "OK");
    cluster.heal();
    cluster.run_for(5s);
    EXPECT_EQ(TestClient(cluster, 1).ask("KV.AT all GET k"), "\"later\"") << restarts_again;
  }
}

}  // namespace
}  // namespace kvorum::node
