#include "node/features/eviction/access_table.h"

#include <gtest/gtest.h>

#include "base/checksum.h"
#include "model/keyspaces/eviction_policy.h"
#include "node/base/cluster/settings.h"

namespace kvorum::node::access_table_test {
namespace {

std::uint64_t hash_of(int key) { return checksum(std::to_string(key)); }

TEST(AccessTableTest, KeepsIdleTimesWhileItGrows) {
  constexpr int kKeys = 100'000;
  const Instant start(5s);
  AccessTable table(false, 1, start);
  for (int key = 0; key < kKeys; ++key) {
    table.expect(static_cast<std::size_t>(key));
    table.touch(hash_of(key), start + (key + 1) * 1s);
  }
  int exact = 0;
  for (int key = 0; key < kKeys; ++key) {
    exact += table.find(hash_of(key), start + kKeys * 1s).idle == (kKeys - key - 1) * 1s ? 1 : 0;
  }
  EXPECT_GT(exact, kKeys * 98 / 100);
  EXPECT_EQ(table.find(hash_of(-1), start + kKeys * 1s).idle, kKeys * 1s);
}

TEST(AccessTableTest, IdleTimesSurviveTheWrapOfTicks) {
  const Instant start;
  const Duration day = std::chrono::hours(24);
  AccessTable table(false, 1, start);
  table.touch(hash_of(0), start + 496 * day);
  EXPECT_EQ(table.find(hash_of(0), start + 498 * day).idle, 2 * day);
  EXPECT_EQ(table.find(hash_of(1), start + 498 * day).idle, 498 * day);
}

TEST(AccessTableTest, FrequentKeysOutlastAScanAndDecay) {
  const Instant now;
  AccessTable table(true, 1, now);
  for (int use = 0; use < 1000; ++use) {
    table.touch(hash_of(0), now);
  }
  for (int key = 1; key < 100'000; ++key) {
    table.touch(hash_of(key), now + 1s);
  }
  const int frequency = table.find(hash_of(0), now + 1s).frequency;
  EXPECT_NEAR(frequency, 19, 6);
  EXPECT_EQ(table.find(hash_of(0), now + 180s).frequency, frequency - 3);
}

TEST(EvictionPolicyTest, ReadsTheUnitsOfRedis) {
  EXPECT_EQ(parse_memory_value("2k"), 2000U);
  EXPECT_EQ(parse_memory_value("2KB"), 2048U);
  EXPECT_EQ(parse_memory_value("3gb"), std::uint64_t{3} << 30);
  EXPECT_EQ(parse_memory_value("1.5kb"), 1536U);
  for (const auto* bad : {"", "-1", "0.5", "mb", "99999999999999gb"}) {
    EXPECT_FALSE(parse_memory_value(bad)) << bad;
  }
}

}  // namespace
}  // namespace kvorum::node::access_table_test
