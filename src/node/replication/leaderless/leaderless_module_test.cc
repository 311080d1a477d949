#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/base/cluster/test_metadata.h"
#include "node/replication/leaderless/module.h"

namespace kvorum::node::leaderless_module_test {
namespace {

struct LeaderlessFixture : ClusterFixture {
  void SetUp() override {
    form();
    ASSERT_TRUE(leaderless.replica.open(*storage, now()));
    fencing.on_start();
  }

  ScriptCache script_cache{runtime.options(), meta};
  LeaderlessModule leaderless{{runtime, sessions, pipeline, handlers, meta, cluster, script_cache}};
  Fencing& fencing = leaderless.fencing;
  SessionTokens& tokens = leaderless.tokens;
};
using SessionTokensTest = LeaderlessFixture;
using FencingTest = LeaderlessFixture;

TEST_F(SessionTokensTest, RoundTripsOnlyWithinCluster) {
  session.leaderless.token.stamp.packed = 12345;
  const auto text = tokens.format(session);
  const auto parsed = tokens.parse(text);
  ASSERT_TRUE(parsed);
  EXPECT_EQ(parsed->stamp.packed, 12345U);
  options.cluster = ClusterId(8);
  EXPECT_EQ(error_of(tokens.parse(text)), ErrorCode::kToken);
}

TEST_F(SessionTokensTest, RejectsEveryTruncation) {
  auto text = tokens.format(session);
  ASSERT_TRUE(SessionTokens::is_token(text));
  for (text.pop_back(); SessionTokens::is_token(text); text.pop_back()) {
    EXPECT_EQ(error_of(tokens.parse(text)), ErrorCode::kToken) << text;
  }
}

TEST_F(FencingTest, IsolatedNodeStopsServingBeforeItCanBeFenced) {
  elapse(options.fence_after / 8 * 7 - 1ms);
  fencing.tick();
  EXPECT_TRUE(fencing.check_doubt());
  elapse(1ms);
  fencing.tick();
  EXPECT_EQ(error_of(fencing.check_doubt()), ErrorCode::kNoQuorum);
}

TEST_F(FencingTest, LeaderCountsOnlySilenceDuringItsTerm) {
  for (const auto id : {2U, 3U}) {
    meta.set(replica_row_key(NodeId(id)), encode(ReplicaRow{Incarnation(id), WallMs(), false}));
  }
  commit();
  peer_up(hello(2));
  elapse(options.fence_after);
  meta.become_leader();
  fencing.fence_silent();
  elapse(options.fence_after - 1ms);
  fencing.fence_silent();
  EXPECT_FALSE(meta.has_proposals());
  elapse(1ms);
  fencing.fence_silent();
  commit();
  EXPECT_FALSE(cluster.metadata.replicas().at(NodeId(2)).fenced);
  EXPECT_TRUE(cluster.metadata.replicas().at(NodeId(3)).fenced);
}

}  // namespace
}  // namespace kvorum::node::leaderless_module_test
