#include "node/replication/scripts/cache.h"

#include <gtest/gtest.h>

#include "node/replication/query/test_query.h"

namespace kvorum::node::script_cache_test {
namespace {

struct ScriptCacheTest : QueryFixture {
  ScriptCache& cache = scripts.cache;
};

TEST_F(ScriptCacheTest, EvictsTheLeastRecentlyUsedTextAtItsLimitOfEntries) {
  for (std::size_t i = 0; i <= kv::Scripts::kMostTexts; ++i) {
    cache.keep(std::to_string(i), "return");
    cache.find("0");
  }
  EXPECT_NE(cache.find("0"), nullptr);
  EXPECT_EQ(cache.find("1"), nullptr);
  EXPECT_NE(cache.find("2"), nullptr);
}

TEST_F(ScriptCacheTest, CountsItsBytesAndStaysWithinTheirLimit) {
  const Bytes text(kv::Scripts::kLongest, 'x');
  for (int i = 0; i < 20; ++i) {
    cache.keep(std::to_string(i), text);
  }
  EXPECT_LE(cache.memory_bytes(), kv::Scripts::kMostBytes);
  EXPECT_GT(cache.memory_bytes(), kv::Scripts::kMostBytes - text.size());
}

TEST_F(ScriptCacheTest, AnotherEvalForgetsWhichPartitionsHaveTheScript) {
  cache.keep("id", "return");
  cache.note_cached_in("id", PartitionId(2));
  EXPECT_TRUE(cache.is_cached_in("id", PartitionId(2)));
  EXPECT_FALSE(cache.is_cached_in("id", PartitionId(3)));
  cache.keep("id", "return");
  EXPECT_FALSE(cache.is_cached_in("id", PartitionId(2)));
}

}  // namespace
}  // namespace kvorum::node::script_cache_test
