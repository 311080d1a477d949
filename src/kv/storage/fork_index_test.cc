#include "kv/storage/fork_index.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/prng.h"

namespace kvorum::kv::fork_index_test {
namespace {

void expect_counts(const ForkIndex& index, const std::vector<std::uint64_t>& counts) {
  ASSERT_EQ(index.size(), counts.size());
  ASSERT_EQ(index.by_count(0), 0U);
  std::uint64_t preceding = 0;
  for (std::size_t child = 0; child < counts.size(); ++child) {
    ASSERT_EQ(index.preceding(child), preceding);
    ASSERT_EQ(index.by_count(preceding + 1), child);
    preceding += counts[child];
    ASSERT_EQ(index.by_count(preceding), child);
  }
}

// Growth in the front half takes the stored positions below zero.
TEST(ForkIndexTest, FindsEveryChildAfterEachChange) {
  Prng prng(1);
  for (std::size_t size = 1; size <= 33; ++size) {
    std::vector<std::uint64_t> counts(size, 1);
    Bytes entries(size * sizeof(ForkIndex::Entry), '\0');
    for (std::size_t child = 0; child < size; ++child) {
      ForkIndex::set(entries, child, {10 * child + 1, child});
    }
    const ForkIndex index(entries);
    for (int step = 0; step < 50; ++step) {
      const auto child = prng.below(size);
      const auto count = 1 + prng.below(5);
      const auto first = 10 * child + 1 + prng.below(9);
      ForkIndex::update(entries, child, first, count - counts[child]);
      counts[child] = count;
      ASSERT_NO_FATAL_FAILURE(expect_counts(index, counts));
      ASSERT_EQ(index.by_order(first), child);
      ASSERT_EQ(index.by_order(first - 1), std::max<std::size_t>(child, 1) - 1);
    }
  }
}

}  // namespace
}  // namespace kvorum::kv::fork_index_test
