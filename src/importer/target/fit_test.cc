#include "importer/target/fit.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kvorum::app::importer::fit_test {
namespace {

using testing::HasSubstr;
using Kind = LastWrite::Kind;

// Keys of 100 bytes, half of which stay in memory.
Footprint source_of(std::initializer_list<std::uint64_t> keys_by_partition) {
  Footprint source(0, false);
  for (const auto keys : keys_by_partition) {
    source.partitions.push_back({keys, 100 * keys, 50 * keys});
    const auto all = source.total.keys + keys;
    source.total = {all, 100 * all, 50 * all};
  }
  source.largest_write = source.largest_string_bytes = 100;
  return source;
}

Capacity db2_with(const std::string& lines, std::uint64_t keys = 0) {
  return Capacity::parse(lines, "db2", 2, keys);
}

Capacity limited(const std::string& policy) {
  return db2_with(
      "shared_maxmemory:0\r\nlimit2:keyspace=db2,scope=own,used_memory=9000,maxmemory=10000,"
      "maxmemory_policy=" +
      policy + "\r\n");
}

template <class T>
std::string refusal(const Result<T>& result) {
  return result ? "" : result.error().detail;
}

constexpr FitRules kRules{};
constexpr FitRules kOwnBackup{.original_limit = 10'000};

TEST(RestoreFit, TheKeysOfALiveDestinationTakeRoom) {
  constexpr FitRules kLive{.may_exceed = false};
  auto capacity = limited("noeviction");
  EXPECT_TRUE(fit_maxmemory(source_of({10}), capacity, kLive));
  capacity.keep_present_keys();
  EXPECT_TRUE(fit_maxmemory(source_of({9}), capacity, kLive));
  EXPECT_THAT(refusal(fit_maxmemory(source_of({10}), capacity, kLive)),
              HasSubstr("needs 1,000 bytes beside the 9,000 of the present keys"));
}

TEST(RestoreFit, OnlyTheLastWriteMayExceedMaxmemory) {
  const auto capacity = limited("noeviction");
  EXPECT_EQ(fit_maxmemory(source_of({99}), capacity, kRules).value().kind, Kind::kAny);
  EXPECT_EQ(fit_maxmemory(source_of({100}), capacity, kRules).value().kind, Kind::kLargestString);
  const auto last = fit_maxmemory(source_of({9, 100}), capacity, kRules).value();
  EXPECT_EQ(last.kind, Kind::kTransaction);
  EXPECT_EQ(last.partition, 1U);
  EXPECT_THAT(refusal(fit_maxmemory(source_of({110}), capacity, kRules)),
              HasSubstr("KV.KEYSPACE ALTER db2 maxmemory=1mb makes room"));
  EXPECT_TRUE(fit_maxmemory(source_of({150}), capacity, kOwnBackup));
  EXPECT_FALSE(fit_maxmemory(source_of({50, 50, 50}), capacity, kOwnBackup));
  EXPECT_FALSE(fit_maxmemory(source_of({105}), capacity, {.may_use_transaction = false}));
  EXPECT_FALSE(fit_maxmemory(source_of({100}), capacity, {.may_exceed = false}));
}

TEST(RestoreFit, EvictionLowersTheLimitIfItHasCandidates) {
  auto source = source_of({99});
  EXPECT_FALSE(fit_maxmemory(source, limited("allkeys-lru"), kRules));
  EXPECT_TRUE(fit_maxmemory(source, limited("allkeys-lru"), kOwnBackup));
  EXPECT_TRUE(fit_maxmemory(source, limited("volatile-lru"), kRules));
  source.has_deadlines = true;
  EXPECT_FALSE(fit_maxmemory(source, limited("volatile-lru"), kRules));
}

TEST(RestoreFit, ThePresentKeysLeaveTheirMemory) {
  const std::string node =
      "key_memory_of_keyspace:5000\r\nnode1:id=1,reporting=1,memory_keys=10000,"
      "memory_keys_limit=10000\r\n";
  EXPECT_TRUE(fit_key_memory(source_of({100}), db2_with(node, 100)));
  EXPECT_FALSE(fits_beside_present_keys(source_of({100}), db2_with(node, 100)));
  EXPECT_FALSE(fit_key_memory(source_of({101}), db2_with(node, 100)));
  EXPECT_TRUE(fit_key_memory(source_of({120}), db2_with(node + "db1:keys=200\r\n", 100)));
}

TEST(RestoreFit, KeysStayBelowTheEvictionThresholdIfAnyCouldBeEvicted) {
  const auto fits = [](std::uint64_t keys, int used, const std::string& lines) {
    const auto node =
        "shared_maxmemory:0\r\nnode1:id=1,reporting=1,memory_keys_limit=10000,"
        "memory_keys=" +
        std::to_string(used) + "\r\n";
    return fit_key_memory(source_of({keys}), db2_with(node + lines)).has_value();
  };
  const std::string cache = ",scope=own,used_memory=1,maxmemory=99999,maxmemory_policy=allkeys-lru";
  EXPECT_TRUE(fits(191, 0, "limit2:keyspace=db2" + cache));
  EXPECT_FALSE(fits(192, 0, "limit2:keyspace=db2" + cache));
  const auto other = "db1:keys=200\r\nlimit1:keyspace=db1" + cache;
  EXPECT_TRUE(fits(11, 9000, other));
  EXPECT_FALSE(fits(12, 9000, other));
  EXPECT_TRUE(fits(180, 1000, other)) << "only the largest keyspace evicts for others";
}

TEST(RestoreFit, ASmallNodeMayHaveFilledUpSinceItsLastSample) {
  const auto needs_sample = [](const std::string& usage) {
    return needs_fresh_samples(source_of({1}), db2_with("node1:id=1,reporting=1," + usage));
  };
  EXPECT_TRUE(needs_sample("memory_keys=0,memory_keys_limit=200000000"));
  EXPECT_TRUE(needs_sample("disk_free=200000000"));
  EXPECT_TRUE(needs_sample("memory_keys=1000000000,memory_keys_limit=2000000000"));
  EXPECT_FALSE(needs_sample("memory_keys=0,memory_keys_limit=2000000000,disk_free=2000000000"));
}

TEST(RestoreFit, ANodeNeedsRoomOnlyForItsReplicas) {
  const auto capacity = db2_with(
      "disk_reserve:1000\r\n"
      "node1:id=1,reporting=1,disk_free=900000\r\n"
      "node2:id=2,reporting=1,disk_free=3000,memory_keys=0,memory_keys_limit=500\r\n"
      "node3:id=3,reporting=1,alarms=disk-full,disk_free=900000\r\n"
      "node4:id=4,reporting=0\r\n"
      "keyspace2:name=db2,partitions=3\r\n"
      "placement5:keyspace=db2,resident=1+4,arriving=-\r\n"
      "placement6:keyspace=db2,resident=1,arriving=2\r\n"
      "placement7:keyspace=db2,resident=1+3,arriving=-\r\n");
  EXPECT_TRUE(fit_disks(source_of({999, 10, 0}), capacity));
  EXPECT_TRUE(fit_key_memory(source_of({999, 10, 0}), capacity));
  EXPECT_THAT(refusal(fit_disks(source_of({0, 11, 0}), capacity)), HasSubstr("on node 2"));
  EXPECT_THAT(refusal(fit_key_memory(source_of({0, 11, 0}), capacity)), HasSubstr("on node 2"));
  EXPECT_THAT(refusal(fit_disks(source_of({0, 0, 1}), capacity)), HasSubstr("on node 3"));
}

TEST(RestoreFit, ALeaderlessKeyspaceHasNoMaxmemoryAndKeepsTombstonesForAnAbsentNode) {
  const std::string lines =
      "maxmemory:100\r\nkeyspace2:name=db2,partitions=1,n=2\r\n"
      "node1:id=1,reporting=1,memory_keys=5000,memory_keys_limit=6000\r\nnode2:id=2,reporting=";
  EXPECT_TRUE(fit_maxmemory(source_of({100}), db2_with(lines + "1", 100), kRules));
  EXPECT_TRUE(fit_key_memory(source_of({100}), db2_with(lines + "1", 100)));
  EXPECT_FALSE(fit_key_memory(source_of({100}), db2_with(lines + "0", 100)));
}

}  // namespace
}  // namespace kvorum::app::importer::fit_test
