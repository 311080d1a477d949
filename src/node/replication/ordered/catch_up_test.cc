#include "node/replication/ordered/catch_up.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace kvorum::node::catch_up_test {
namespace {

struct CatchUpTest : testing::Test {
  // One message of the leader after `pause`, and its result.
  bool step(Duration pause, std::uint64_t leader, std::uint64_t own, bool from_scratch = false) {
    now += pause;
    catch_up.on_leader_commit(term, Index(leader), from_scratch, now);
    catch_up.on_own_commit(term, Index(own), now);
    return catch_up.is_behind();
  }

  CatchUp catch_up;
  Term term{1};
  Instant now{10s};
};

TEST_F(CatchUpTest, AShortConstantLagIsNormalEvenAfterASilence) {
  for (std::uint64_t own = 0; own < 10'000; own += 100) {
    EXPECT_FALSE(step(own == 5000 ? 30s : 300ms, own + 200, own)) << own;
  }
}

TEST_F(CatchUpTest, AFollowerStaysBehindUntilItCoversItsLagQuickly) {
  EXPECT_FALSE(step(0s, 1000, 10));
  EXPECT_TRUE(step(2s, 1200, 500));
  EXPECT_TRUE(step(2s, 1400, 1000));
  EXPECT_TRUE(step(500ms, 1450, 1200));
  EXPECT_TRUE(step(1s, 1500, 1400));
  EXPECT_FALSE(step(300ms, 1530, 1500));
}

TEST_F(CatchUpTest, ASnapshotCountsFromItsFirstChunk) {
  EXPECT_TRUE(step(0s, 1000, 0, true));
  EXPECT_TRUE(step(5s, 1000, 0, true));
  EXPECT_FALSE(step(5s, 1000, 1000, true));
}

TEST_F(CatchUpTest, ALaterLeaderMayHaveCommittedLess) {
  EXPECT_TRUE(step(0s, 1000, 0, true));
  term = Term(2);
  EXPECT_FALSE(step(2s, 20, 20));
}

}  // namespace
}  // namespace kvorum::node::catch_up_test
