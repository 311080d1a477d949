// The later write wins, at any distance.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "dynamo/core.h"
#include "model/cluster/meta.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::timestamps_test {
namespace {

constexpr std::uint32_t kNodes = 3;
using DelayMatrix = std::array<std::array<std::int64_t, kNodes>, kNodes>;  // in ms, by sender
constexpr DelayMatrix kRegions = {{{0, 35, 110}, {35, 0, 75}, {110, 75, 0}}};
constexpr DelayMatrix kAsymmetric = {{{0, 1000, 5000}, {2000, 0, 1000}, {3000, 4000, 0}}};

class Timestamps : public testing::TestWithParam<std::string> {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster.run_until([&] { return cluster.leader() != 0; }, 120s));
    cluster.run_for(1s);
    ASSERT_EQ(cluster.ask(1, "KV.KEYSPACE CREATE t leaderless partitions=1 " + GetParam()), "OK");
    cluster.run_for(5s);
  }

  void set_delays(const DelayMatrix& matrix) {
    for (std::uint32_t from = 1; from <= kNodes; ++from) {
      for (std::uint32_t to = 1; to <= kNodes; ++to) {
        cluster.delays[{NodeId(from), NodeId(to)}] = matrix[from - 1][to - 1] * 1ms;
      }
    }
  }
  std::uint32_t meta_leader(std::uint32_t node) {
    return cluster.node(node).node->group(kMetaPartition)->leader().value();
  }
  // Each write is acknowledged by its own node alone.
  void expect_later_writes_to_win(Duration gap = 5ms) {
    const int first_key = keys;
    for (std::uint32_t earlier = 1; earlier <= kNodes; ++earlier) {
      for (std::uint32_t later = 1; later <= kNodes; ++later) {
        TestClient first(cluster, earlier, "t");
        TestClient second(cluster, later, "t");
        const auto set = "KV.AT one SET k" + std::to_string(keys++);
        ASSERT_EQ(first.ask(set + " earlier"), "OK");
        cluster.run_for(gap);
        ASSERT_EQ(second.ask(set + " later"), "OK");
      }
    }
    cluster.run_for(30s);  // a restarted replica needs several round trips of 8 s to catch up
    TestClient reader(cluster, 1, "t");
    for (int key = first_key; key < keys; ++key) {
      EXPECT_EQ(reader.ask("KV.AT one GET k" + std::to_string(key)), "\"later\"") << key;
    }
  }

  TestCluster cluster{kNodes, 1, [](Options& options) { options.election_timeout = 20s; }};
  int keys = 0;
};

TEST_P(Timestamps, TheLaterWriteWinsWhileDelaysChange) {
  for (const auto& matrix : {kRegions, kAsymmetric, kRegions}) {
    set_delays(matrix);
    expect_later_writes_to_win();
    expect_later_writes_to_win();
  }
}

TEST_P(Timestamps, TheLaterWriteWinsAfterARestartAndANewLeader) {
  set_delays(kAsymmetric);
  cluster.run_for(15s);
  const auto leader = meta_leader(1);
  const auto follower = leader % kNodes + 1;
  cluster.crash(follower);
  cluster.start(follower);
  expect_later_writes_to_win();
  cluster.crash(leader);
  ASSERT_TRUE(cluster.run_until(
      [&] { return meta_leader(follower) != 0 && meta_leader(follower) != leader; }, 600s));
  cluster.start(leader);
  expect_later_writes_to_win();
  expect_later_writes_to_win();
}

TEST_P(Timestamps, AWrongClockCostsAtMostHalfOfASymmetricRoundTrip) {
  set_delays(kRegions);
  cluster.run_for(3s);
  const auto follower = meta_leader(1) % kNodes + 1;
  for (const std::int64_t error_ms : {-600'000, -100, 30, 100, 600'000}) {
    cluster.node(follower).clock_ms = error_ms;
    cluster.run_for(10s);
    expect_later_writes_to_win(125ms);
  }
}

TEST_P(Timestamps, AKeyLivesAsLongAsItsTtlAtAFarNode) {
  set_delays(kAsymmetric);
  cluster.run_for(15s);
  for (std::uint32_t node = 1; node <= kNodes; ++node) {
    TestClient writer(cluster, node, "t");
    TestClient reader(cluster, node % kNodes + 1, "t");
    ASSERT_EQ(writer.ask("KV.AT one SET short v PX 50"), "OK");
    EXPECT_EQ(writer.ask("KV.AT one GET short"), "\"v\"");
    ASSERT_EQ(writer.ask("KV.AT one SET long v PX 8000"), "OK");
    cluster.run_for(7960ms);
    EXPECT_EQ(reader.ask("KV.AT one GET long"), "\"v\"") << node;
    cluster.run_for(60ms);
    EXPECT_EQ(reader.ask("KV.AT one GET long"), "nil") << node;
    cluster.run_for(5s);
  }
}

TEST_P(Timestamps, DelaysAreReportedAsPossibleErrorAndNotAsSkew) {
  set_delays(kAsymmetric);
  cluster.run_for(60s);  // until the short round trips are forgotten
  const auto leader = meta_leader(1);
  for (std::uint32_t node = 1; node <= kNodes; ++node) {
    EXPECT_THAT(cluster.node(node).notes, testing::Not(testing::HasSubstr("clock skew")));
    const auto info = cluster.ask(node, "INFO everything");
    const std::string field = "\nclock_error_ms:";
    ASSERT_THAT(info, testing::HasSubstr(field));
    const auto longer_ms =
        std::max(kAsymmetric[leader - 1][node - 1], kAsymmetric[node - 1][leader - 1]);
    EXPECT_NEAR(std::stod(info.substr(info.find(field) + field.size())),
                static_cast<double>(longer_ms), 30);
  }
}

INSTANTIATE_TEST_SUITE_P(, Timestamps,
                         testing::Values("conflict=lww", "conflict=merge", "level=causal"),
                         [](const auto& test) { return std::to_string(test.index); });

}  // namespace
}  // namespace kvorum::node::timestamps_test
