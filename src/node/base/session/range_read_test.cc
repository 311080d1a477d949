#include "node/base/session/range_read.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "base/prng.h"

namespace kvorum::node::range_read_test {
namespace {

constexpr std::uint32_t kPartitions = 12;
constexpr std::size_t kCount = 1000;

class RangeShares : public testing::Test {
 protected:
  // Spreads the keys over the first partitions.
  void fill(std::size_t keys, std::uint32_t partitions) {
    Prng prng(1);
    for (std::size_t i = 0; i < keys; ++i) {
      const PartitionId id(1 + static_cast<std::uint32_t>(prng.below(partitions)));
      keys_[id].insert(all_.emplace_back(fmt::format("key:{:05}", i)));
    }
    for (std::uint32_t id = 1; id <= kPartitions; ++id) {
      read_.unread.emplace_back(id);
    }
  }

  bool read_shares() {
    return read_.read_shares([this](PartitionId id, const KeyRange& range, std::size_t count) {
      KeyPage page;
      std::ranges::copy_if(keys_[id], std::back_inserter(page.keys),
                           [&range](const Bytes& key) { return range.contains(key); });
      page.cut(count);
      returned_keys_ += page.keys.size();
      return std::optional(page);
    });
  }

  RangeRead read_{Command{.op = Op::kRange, .number2 = kCount, .args = {ByteView(), ByteView()}},
                  {}};
  std::map<PartitionId, std::set<Bytes>> keys_;
  std::vector<Bytes> all_;
  std::size_t returned_keys_ = 0;
};

TEST_F(RangeShares, FillAPageFromFewMoreKeysThanItHas) {
  fill(20 * kCount, kPartitions);
  ASSERT_TRUE(read_shares());
  all_.resize(kCount);
  EXPECT_EQ(read_.page.keys, all_);
  EXPECT_EQ(read_.page.cursor, all_.back());
  EXPECT_TRUE(read_.unread.empty());
  EXPECT_LE(returned_keys_, kCount * 3 / 2);
}

TEST_F(RangeShares, ReturnTheLastPageWithoutACursor) {
  fill(kCount / 2, kPartitions);
  ASSERT_TRUE(read_shares());
  EXPECT_EQ(read_.page.keys, all_);
  EXPECT_FALSE(read_.page.cursor);
}

TEST_F(RangeShares, ChangeNothingIfOnePartitionHasAllKeys) {
  fill(2 * kCount, 1);
  EXPECT_FALSE(read_shares());
  EXPECT_TRUE(read_.page.keys.empty());
  EXPECT_TRUE(read_.range.contains(all_.back()));
  EXPECT_EQ(read_.unread.size(), kPartitions);
}

}  // namespace
}  // namespace kvorum::node::range_read_test
