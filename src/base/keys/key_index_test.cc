#include "base/keys/key_index.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <set>

#include "base/prng.h"

namespace kvorum::key_index_test {
namespace {

using Keys = std::vector<Bytes>;

// The pass visits the keys in their own order, ten at a time.
struct IndexedSet {
  void add(const Bytes& key) {
    keys.insert(key);
    index.add(key);
  }
  void remove(const Bytes& key) {
    keys.erase(key);
    index.remove(key);
  }
  bool build_slice() {
    return index.build([this](std::uint64_t& position, const KeyIndex::Visit& visit) {
      passes += position == 0 ? 1 : 0;
      auto key = position++ == 0 ? keys.begin() : keys.upper_bound(last_visited);
      for (int i = 0; i < 10 && key != keys.end(); ++i, ++key) {
        visit(last_visited = *key);
      }
      return key == keys.end();
    });
  }
  KeyPage read(const KeyRange& range, std::size_t count, bool is_short_of_memory = false) {
    for (;;) {
      if (auto page = index.page(range, count)) {
        return *page;
      }
      index.request(range);
      while (!build_slice()) {
      }
      if (is_short_of_memory) {
        index.shrink();
      }
    }
  }

  std::set<Bytes> keys;
  KeyIndex index;
  Bytes last_visited;
  int passes = 0;
};

TEST(SortedKeys, AgreeWithASetAndReturnTheirMemory) {
  SortedKeys keys;
  std::set<Bytes> model;
  Prng prng(1);
  for (int i = 0; i < 20'000; ++i) {
    const auto number = prng.below(2'000);
    const auto key = number == 0 ? Bytes()
                                 : Bytes(1, static_cast<char>(number)) + std::to_string(number) +
                                       Bytes(number % 50 == 0 ? number : 0, 'x');
    if (prng.chance(i < 10'000 ? 3 : 1, 4)) {
      keys.insert(key);
      model.insert(key);
    } else {
      keys.erase(key);
      model.erase(key);
    }
    if (i % 200 == 0) {
      Keys found;
      keys.each(key, [&found](ByteView one) { return found.emplace_back(one), true; });
      ASSERT_EQ(found, Keys(model.lower_bound(key), model.end()));
    }
  }
  for (const auto& key : model) {
    keys.erase(key);
  }
  EXPECT_EQ(keys.memory_bytes(), 0U);
}

TEST(SortedKeys, TakeLittleMoreThanTheirBytes) {
  SortedKeys keys;
  Prng prng(1);
  for (int i = 0; i < 10'000; ++i) {
    keys.insert(fmt::format("{:024}", prng.next()));
  }
  EXPECT_GE(keys.memory_bytes(), 10'000U * 25);
  EXPECT_LE(keys.memory_bytes(), 10'000U * 36);
}

TEST(SortedKeys, LongKeysAreStoredOnce) {
  SortedKeys keys;
  Prng prng(1);
  for (int i = 0; i < 1'000; ++i) {
    keys.insert(fmt::format("{:<2000}", prng.next()));
  }
  EXPECT_LE(keys.memory_bytes(), 1'000U * 2'500);
}

TEST(KeyRange, APrefixMayEndWithTheHighestByte) {
  const auto range = KeyRange::of_prefix("a\xff");
  EXPECT_TRUE(range.contains("a\xff\xff"));
  EXPECT_FALSE(range.contains("b"));
  EXPECT_TRUE(KeyRange::of_prefix("\xff").contains("\xff\xff\xff"));
  EXPECT_FALSE(KeyRange::of_prefix("\x7f").contains("\x80"));
}

TEST(KeyPage, MergesUpToTheLowestCursor) {
  KeyPage page{{"a", "d"}, "e"};
  page.merge({{"b"}, "c"}, 10);
  EXPECT_EQ(page.keys, (Keys{"a", "b"}));
  EXPECT_EQ(page.cursor, "c");
  page.merge({{"aa", "z"}, std::nullopt}, 2);
  EXPECT_EQ(page.keys, (Keys{"a", "aa"}));
  EXPECT_EQ(page.cursor, "aa");
}

TEST(KeyPage, MergesInterleavedPagesEvenIfOneIsUnsorted) {
  KeyPage page;
  page.merge({{"a", "d", "g"}, std::nullopt}, 7);
  page.merge({{"b", "e", "h"}, std::nullopt}, 7);
  EXPECT_EQ(page.keys, (Keys{"a", "b", "d", "e", "g", "h"}));
  page.merge({{"f", "c"}, std::nullopt}, 7);
  EXPECT_EQ(page.keys, (Keys{"a", "b", "c", "d", "e", "f", "g"}));
  EXPECT_EQ(page.cursor, "g");
}

TEST(KeyIndex, FollowsTheWritesDuringItsPass) {
  IndexedSet set;
  for (int i = 10; i < 40; ++i) {
    set.add(fmt::format("user:{}", i));
  }
  const auto range = KeyRange::of_prefix("user:");
  set.index.request(range);
  ASSERT_FALSE(set.build_slice());
  EXPECT_FALSE(set.index.page(range, 100));
  set.remove("user:11");
  set.remove("user:35");
  set.add("user:0");
  set.add("user:9");
  EXPECT_EQ(set.read(range, 100).keys, Keys(set.keys.begin(), set.keys.end()));
  EXPECT_EQ(set.passes, 1);
}

TEST(KeyIndex, OnePassServesAllPrefixesOfAName) {
  IndexedSet set;
  set.add("user:42:a");
  set.add("user:43:a");
  EXPECT_EQ(set.read(KeyRange::of_prefix("user:42:"), 1).cursor, std::nullopt);
  EXPECT_EQ(set.read(KeyRange::of_prefix("user:43:"), 1).keys, Keys{"user:43:a"});
  EXPECT_EQ(set.passes, 1);
  const auto bytes = set.index.memory_bytes();
  set.add("other:" + Bytes(1000, 'x'));
  EXPECT_EQ(set.index.memory_bytes(), bytes);
}

TEST(KeyIndex, TooManyRangesBecomeOne) {
  IndexedSet set;
  for (char name = 'a'; name <= 'z'; ++name) {
    set.add({name, ':', '1'});
    EXPECT_EQ(set.read(KeyRange::of_prefix(Bytes{name, ':'}), 9).keys.size(), 1U);
    EXPECT_LE(set.index.ranges(), KeyIndex::kMaxRanges);
  }
  EXPECT_EQ(set.passes, KeyIndex::kMaxRanges + 1);
  EXPECT_EQ(set.index.ranges(), 1U);
}

TEST(KeyIndex, AShrunkRangeStillFillsEveryPage) {
  IndexedSet set;
  for (int i = 1000; i < 5000; ++i) {
    set.add(fmt::format("k:{}{:1000}", i, ""));
  }
  Keys found;
  for (auto range = KeyRange::of_prefix("k:");;) {
    const auto page = set.read(range, KeyPage::kMaxKeys, true);
    EXPECT_LT(set.index.memory_bytes(), 3 * KeyIndex::kMinRangeBytes);
    found.insert(found.end(), page.keys.begin(), page.keys.end());
    if (!page.cursor) {
      break;
    }
    EXPECT_EQ(page.keys.size(), KeyPage::kMaxBytes / 1006 + 1);
    range.start_after(*page.cursor);
  }
  EXPECT_TRUE(found == Keys(set.keys.begin(), set.keys.end()));
  EXPECT_GE(set.passes, 4);
}

TEST(KeyIndex, AShrunkRangeIsNotCutAgain) {
  IndexedSet set;
  for (int i = 10'000; i < 40'000; ++i) {
    set.add(fmt::format("k:{}{:100}", i, ""));
  }
  const auto first = KeyRange::of_prefix("k:");
  auto second = first;
  second.start_after(*set.read(first, 100, true).cursor);
  set.read(second, 100, true);
  set.index.shrink();
  set.read(first, 100, true);
  EXPECT_LT(set.index.memory_bytes(), 2 * KeyIndex::kMinRangeBytes);
  EXPECT_EQ(set.passes, 1);
}

TEST(KeyIndex, AFilterExaminesOnePageOfKeys) {
  IndexedSet set;
  for (int i = 10'000; i < 15'000; ++i) {
    set.add(std::to_string(i));
  }
  set.read({}, 1);
  const auto page = set.index.page({}, 10, [](ByteView) { return false; });
  EXPECT_EQ(page->cursor, std::to_string(10'000 + KeyPage::kMaxKeys - 1));
}

TEST(KeyIndex, OnlyAnIdleRangeIsDropped) {
  IndexedSet set;
  set.read(KeyRange::of_prefix("a:"), 1);
  set.read(KeyRange::of_prefix("b:"), 1);
  set.index.expire(Instant(1s), 600s);
  set.read(KeyRange::of_prefix("b:"), 1);
  set.index.expire(Instant(600s), 600s);
  EXPECT_EQ(set.index.ranges(), 2U);
  set.index.expire(Instant(601s), 600s);
  EXPECT_EQ(set.index.ranges(), 1U);
  set.index.expire(Instant(1200s), 600s);
  EXPECT_TRUE(set.index.empty());
}

TEST(KeyIndex, ThreeScansWithinAMinuteStartAnIndex) {
  IndexedSet set;
  set.add("a:1");
  const auto scan = [&set] { return set.index.scan("a:", KeyIndex::kMaxScanKeys + 1); };
  scan();
  set.index.expire(Instant(1s), 600s);
  scan();
  set.index.expire(Instant(61s), 600s);
  scan();
  scan();
  EXPECT_FALSE(set.index.is_building());
  scan();
  ASSERT_TRUE(set.build_slice());
  EXPECT_EQ(scan(), Keys{"a:1"});
  for (std::size_t i = 0; i < KeyIndex::kMaxScanKeys; ++i) {
    set.add(fmt::format("a:x{}", i));
  }
  EXPECT_EQ(scan(), std::nullopt);
}

}  // namespace
}  // namespace kvorum::key_index_test
