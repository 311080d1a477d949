// The limits in bytes of what the core keeps besides its records.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "dynamo/records/conflict_list.h"
#include "dynamo/test_cluster.h"

namespace kvorum::dynamo::test::limits_test {

struct LimitedConflicts : testing::Test {
  static constexpr std::size_t kLimit = 25'000;

  void add(const Bytes& key, std::size_t bytes) {
    Loss loss;
    loss.key = key;
    loss.lost.value = Bytes(bytes, 'v');
    list.add(std::move(loss));
    std::size_t allocated = 0;
    for (const auto& entry : list.entries()) {
      allocated += entry.lost.value.capacity();
    }
    EXPECT_LE(allocated, list.memory_bytes());
    EXPECT_LE(list.memory_bytes(), kLimit);
  }
  Bytes keys() const {
    Bytes all;
    for (const auto& entry : list.entries()) {
      all += entry.key;
    }
    return all;
  }

  ConflictList list{{.self = {}, .ledger_bytes = kLimit}};
};

TEST_F(LimitedConflicts, TheOldestLargeValuesGoFirst) {
  add("a", 1);
  for (const auto* key : {"B", "C", "D", "E"}) {
    add(key, 10'000);
  }
  add("f", 1);
  EXPECT_EQ(keys(), "aDEf");
}

TEST_F(LimitedConflicts, AValueAboveTheLimitDisplacesNothing) {
  add("a", 20'000);
  add("b", kLimit);
  EXPECT_EQ(keys(), "a");
}

TEST(LimitedHints, TheirKeysCount) {
  ClusterSetup setup;
  setup.options.hint_bytes = 55'000;
  Cluster cluster(setup);
  cluster.run_for(2s);
  cluster.isolate(3);
  for (int i = 0; i < 20; ++i) {
    cluster.put_now(1, fmt::format("{:10000}", i), "v");
  }
  cluster.run_for(3s);
  EXPECT_EQ(cluster.core(1).stats().hints, 5U);
  EXPECT_GT(cluster.core(1).hint_and_conflict_bytes(), 50'000U);
  cluster.heal();
  ASSERT_TRUE(cluster.converge());
  EXPECT_EQ(cluster.core(1).hint_and_conflict_bytes(), 0U);
}

}  // namespace kvorum::dynamo::test::limits_test
