#include "node/features/eviction/coldness.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace kvorum::node::coldness_test {
namespace {

TEST(Coldness, HotKeysGoOnlyAfterAllColderOnes) {
  const std::vector<WorthClass> classes{{-1, 600, true}, {-9000, 400, false}};
  EXPECT_EQ(share_of_coldest(classes, 10).part, 0);
  EXPECT_EQ(share_of_coldest(classes, 10).max_worth, -8800);
  EXPECT_DOUBLE_EQ(share_of_coldest(classes, 500).part, 0.2);
  EXPECT_DOUBLE_EQ(share_of_coldest(classes, 5000).part, 0.6);
}

TEST(Coldness, EquallyColdLeadersShareBySize) {
  EXPECT_DOUBLE_EQ(share_of_coldest({{7, 250, true}, {90, 750, false}}, 10).part, 0.25);
  EXPECT_EQ(share_of_coldest({{7, 250, true}, {1, 0, false}}, 10).part, 1);
  EXPECT_EQ(share_of_coldest({}, 10).part, 0);
}

TEST(Coldness, QuantilesAreWeightedBySize) {
  const auto quantiles = worth_quantiles(std::vector<WorthClass>{{1, 300}, {2, 100}});
  EXPECT_EQ(std::ranges::count(quantiles, 1), 48);
  EXPECT_EQ(std::ranges::count(quantiles, 2), 16);
  EXPECT_TRUE(worth_quantiles({}).empty());
}

TEST(Coldness, MalformedReportsAreRejected) {
  ColdnessReport report{PartitionId(3), "allkeys-lru", {PartitionId(300)}, {-5, kMaxWorth}};
  const auto bytes = encode_message(report);
  EXPECT_EQ(encode_message(decode_message<ColdnessReport>(bytes).value()), bytes);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_message<ColdnessReport>(bytes.substr(0, size))) << size;
  }
  report.quantiles.resize(ColdnessReport::kQuantiles + 1);
  EXPECT_FALSE(decode_message<ColdnessReport>(encode_message(report)));
}

}  // namespace
}  // namespace kvorum::node::coldness_test
