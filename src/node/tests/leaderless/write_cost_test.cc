// How many iterations and batches the pipelined writes of a leaderless keyspace take.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "node/tests/test_client.h"

namespace kvorum::node::write_cost_test {
namespace {

using testing::AllOf;
using testing::Each;
using testing::SizeIs;

class LeaderlessWriteCost : public testing::Test {
 protected:
  static constexpr std::size_t kWrites = 20;

  LeaderlessWriteCost() { cluster_.wait_leader(); }

  TestClient client_of(const std::string& options) {
    EXPECT_EQ(cluster_.ask(1, "KV.KEYSPACE CREATE talk leaderless " + options), "OK");
    cluster_.run_for(3s);
    TestClient client(cluster_, 1, "talk");
    EXPECT_EQ(client.ask("SET first 0"), "OK");
    return client;
  }
  // The number of each write replaces the placeholders of `line`.
  std::uint64_t iterations_of(TestClient& client, const std::string& line) {
    std::vector<std::string> lines(kWrites);
    for (std::size_t i = 0; i < kWrites; ++i) {
      lines[i] = fmt::format(fmt::runtime(line), i);
    }
    const auto before = cluster_.turns();
    EXPECT_THAT(client.packet(lines), AllOf(SizeIs(kWrites), Each("OK")));
    return cluster_.turns() - before;
  }

  TestCluster cluster_{3};
};

TEST_F(LeaderlessWriteCost, PipelinedCausalWritesShareABatch) {
  auto writer = client_of("level=causal");
  EXPECT_LE(iterations_of(writer, "SET k{0} {0}"), 4U);
  cluster_.run_for(10ms);
  EXPECT_THAT(TestClient(cluster_, 2, "talk").packet({"KV.AT one GET k19", "KV.AT one GET k0"}),
              testing::ElementsAre(R"("19")", R"("0")"));
}

TEST_F(LeaderlessWriteCost, ACausalWriteWaitsBehindOneThatNeedsAnotherReplica) {
  auto writer = client_of("level=causal");
  EXPECT_GE(iterations_of(writer, "KV.AT quorum SET k{0} {0}"), 2 * kWrites);
}

// The writes of several keys in a session do not overlap.
TEST_F(LeaderlessWriteCost, AWriteIsLoggedInTheIterationThatAnswersTheOneAheadOfIt) {
  auto writer = client_of("level=causal");
  EXPECT_LE(iterations_of(writer, "MSET a{0} 1 b{0} 2"), kWrites + 3);
}

}  // namespace
}  // namespace kvorum::node::write_cost_test
