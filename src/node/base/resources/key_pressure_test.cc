#include "node/base/resources/key_pressure.h"

#include <gtest/gtest.h>

#include <set>

namespace kvorum::node::key_pressure_test {

using enum KeyAdmission;

struct KeyPressureTest : testing::Test {
  // Of keyspaces with these sizes, under a limit of 1,000 bytes.
  std::vector<KeyAdmission> admissions(const std::vector<std::uint64_t>& sizes) {
    std::vector<KeyUsage> usage;
    std::uint64_t used = 0;
    for (const auto bytes : sizes) {
      const KeyspaceId id(static_cast<KeyspaceId::rep>(usage.size()));
      usage.push_back({id, bytes, caches.contains(id.value())});
      used += bytes;
    }
    pressure = assessor.assess(1000, used, usage, now, 1s);
    std::vector<KeyAdmission> all;
    all.reserve(usage.size());
    for (const auto& one : usage) {
      all.push_back(pressure.admission(one.keyspace));
    }
    return all;
  }

  std::uint64_t to_evict(KeyspaceId::rep id) const {
    const auto found = assessor.evictions().find(KeyspaceId(id));
    return found != assessor.evictions().end() ? found->second.bytes : 0;
  }

  std::set<KeyspaceId::rep> caches;
  Instant now;
  KeyAssessor assessor;
  KeyPressure pressure;
};

TEST_F(KeyPressureTest, OthersContinueForATenthOfTheLimit) {
  EXPECT_EQ(admissions({899, 100}), std::vector({kOpen, kOpen}));
  EXPECT_EQ(admissions({900, 100}), std::vector({kRefused, kOpen}));
  EXPECT_EQ(admissions({900, 199}), std::vector({kRefused, kOpen}));
  EXPECT_EQ(admissions({900, 200}), std::vector({kRefused, kRefused}));
  EXPECT_EQ(pressure.workers_reserve_used(true), 0U);
  admissions({900, 270});
  EXPECT_EQ(pressure.workers_reserve_used(false), 70U);
  admissions({900, 300});
  EXPECT_EQ(pressure.workers_reserve_used(true), kWholeReserve);
  EXPECT_EQ(admissions({600, 300}), std::vector({kOpen, kOpen}));
}

TEST_F(KeyPressureTest, TheLargestCannotTakeTheReserve) {
  admissions({890, 100});
  EXPECT_EQ(admissions({1000, 100}), std::vector({kRefused, kOpen}));
  EXPECT_EQ(admissions({1000, 199}), std::vector({kRefused, kOpen}));
  EXPECT_EQ(admissions({1000, 200}), std::vector({kRefused, kRefused}));
}

TEST_F(KeyPressureTest, AnOvertakenKeyspaceStaysRefused) {
  EXPECT_EQ(admissions({500, 490, 10}), std::vector({kRefused, kOpen, kOpen}));
  EXPECT_EQ(admissions({500, 505, 10}), std::vector({kRefused, kRefused, kOpen}));
}

TEST_F(KeyPressureTest, TheLargestEvicts) {
  caches = {0};
  EXPECT_EQ(admissions({860, 100}), std::vector({kOpen, kOpen}));
  EXPECT_EQ(to_evict(0), 20U);
  EXPECT_EQ(admissions({900, 100}), std::vector({kWait, kOpen}));
  EXPECT_EQ(admissions({2000, 100}), std::vector({kWait, kWait}));
  EXPECT_EQ(admissions({100, 900}), std::vector({kOpen, kRefused}));
  EXPECT_EQ(to_evict(0), 0U);
}

TEST_F(KeyPressureTest, ASmallerCacheEvictsOnlyItsOwnGrowth) {
  caches = {1, 2};
  admissions({600, 300, 60});
  EXPECT_EQ(admissions({600, 325, 65}), std::vector({kOpen, kOpen, kOpen}));
  EXPECT_EQ(to_evict(1), 10U);
  EXPECT_EQ(to_evict(2), 0U);
  EXPECT_EQ(admissions({600, 350, 65}), std::vector({kWait, kWait, kOpen}));
  EXPECT_EQ(admissions({600, 500, 65}), std::vector({kWait, kWait, kWait}));
  EXPECT_EQ(admissions({650, 315, 65}), std::vector({kRefused, kOpen, kOpen}));
  EXPECT_TRUE(assessor.evictions().empty());
}

TEST_F(KeyPressureTest, NobodyWaitsForAStuckCache) {
  caches = {1};
  admissions({600, 360});
  EXPECT_EQ(admissions({600, 420}), std::vector({kWait, kWait}));
  now += 1s;
  EXPECT_EQ(admissions({600, 420}), std::vector({kRefused, kOpen}));
  EXPECT_EQ(to_evict(1), 40U);
  EXPECT_EQ(admissions({600, 410}), std::vector({kWait, kWait}));
}

TEST_F(KeyPressureTest, DecodesOnlyAWholeReport) {
  pressure = {1000, 1010, 5, {KeyspaceId(3), KeyspaceId(0)}, true, NodeId(2), {KeyspaceId(4)}, 7};
  const auto encoded = encode_message(pressure);
  EXPECT_EQ(decode_message<KeyPressure>(encoded), pressure);
  EXPECT_FALSE(decode_message<KeyPressure>(encoded + 'x'));
  for (std::size_t size = 0; size < encoded.size(); ++size) {
    EXPECT_FALSE(decode_message<KeyPressure>(encoded.substr(0, size))) << size;
  }
}

}  // namespace kvorum::node::key_pressure_test
