// The simulator reaches commit offers.
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>

#include "sim/sim.h"

namespace kvorum::sim::offers_test {
namespace {

std::uint64_t commits_by_offer(std::initializer_list<const char*> settings) {
  std::uint64_t commits = 0;
  for (std::uint64_t seed = 1; seed <= 2; ++seed) {
    auto options = draw(seed);
    for (const char* setting : settings) {
      EXPECT_TRUE(set(options, setting)) << setting;
    }
    auto outcome = run(options);
    EXPECT_EQ(outcome.failure, Failure::kNone) << seed << ": " << outcome.why;
    commits += outcome.counts["commits by offer"];
  }
  return commits;
}

TEST(SimulatedOffers, CommitEntriesAtDistantFollowers) {
  EXPECT_GT(commits_by_offer({"corner=offers"}), 0U);
}

}  // namespace
}  // namespace kvorum::sim::offers_test
