#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/test_size.h"
#include "sim/invariants/loss.h"
#include "sim/sim.h"

namespace kvorum::sim::split_test {
namespace {

// The sums over the first seeds of the corner case, which must all pass. It stops early once
// `until` is counted.
std::map<std::string, std::uint64_t> run_corner(const std::string& name, std::uint64_t seeds,
                                                const std::string& until = "") {
  std::map<std::string, std::uint64_t> counts;
  for (std::uint64_t seed = 1; seed <= seeds && (until.empty() || counts[until] == 0); ++seed) {
    Options options;
    options.seed = seed;
    EXPECT_TRUE(set(options, "corner=" + name));
    const auto outcome = run(options);
    EXPECT_EQ(outcome.failure, Failure::kNone) << "seed " << seed << ": " << outcome.why;
    for (const auto& [what, count] : outcome.counts) {
      counts[what] += count;
    }
  }
  return counts;
}

TEST(SplitLoadTest, WithoutFaultsEveryRunSplitsAndNoClientGetsAnError) {
  const auto seeds = test_size<std::uint64_t>(1, 20);
  auto counts = run_corner("split-calm", seeds);
  EXPECT_GE(counts["splits without faults"], seeds);
  EXPECT_GT(counts["jobs delivered"], 0U);
}

TEST(SplitLoadTest, ACrashAfterTheChildrenAreStoredLosesNothing) {
  const std::string mark = "split faults when stored";
  EXPECT_GT(run_corner("split-crashes", 20, mark)[mark], 0U);
}

TEST(SplitLoadTest, ACancelledSplitLeavesNoRecords) {
  const std::string mark = "splits cancelled by the operator";
  EXPECT_GT(run_corner("split-cancels", 20, mark)[mark], 0U);
}

TEST(SplitLoadTest, AClusterRecoversInTheMiddleOfASplit) {
  const std::string mark = "recoveries during a split";
  EXPECT_GT(run_corner("split-disasters", 20, mark)[mark], 0U);
}

TEST(SplitLoadTest, AParentsLostEntriesConcernTheKeysOfItsChildren) {
  KeyspaceTable table;
  auto& main = table.keyspaces.emplace_back(main_keyspace());
  main.former_layouts = {{PartitionId(1), 1}};
  main.first_partition = PartitionId(5);
  main.partitions = 2;
  Loss loss;
  EXPECT_TRUE(main.has(loss.partition_of(table, "main", "key")));
  loss.placed_since[PartitionId(1)] = Instant();
  EXPECT_EQ(loss.partition_of(table, "main", "key"), PartitionId(1));
}

}  // namespace
}  // namespace kvorum::sim::split_test
