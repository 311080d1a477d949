#include "dynamo/merge/element_map.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"

namespace kvorum::dynamo::element_map_test {
namespace {

using Pairs = std::vector<std::pair<Bytes, Bytes>>;

void expect_same(const ElementMap& map, const std::map<Bytes, Bytes>& expected) {
  Pairs visited;
  Pairs walked;
  Pairs decoded;
  map.each([&](ByteView key, ByteView value) { visited.emplace_back(key, value); });
  for (ElementMap::Cursor cursor(map); !cursor.done(); cursor.next()) {
    walked.emplace_back(cursor.key(), cursor.value());
  }
  Bytes bytes;
  map.encode(bytes);
  EXPECT_EQ(map.bytes(), bytes.size());
  EXPECT_TRUE(ElementMap::each_pair(
      bytes, [&](ByteView key, ByteView value) { decoded.emplace_back(key, value); }));
  const Pairs pairs(expected.begin(), expected.end());
  EXPECT_TRUE(visited == pairs && walked == pairs && decoded == pairs);
}

TEST(ElementMap, BehavesLikeAStandardMap) {
  for (std::uint64_t seed = 1; seed <= 12; ++seed) {
    Prng prng(seed);
    ElementMap map;
    std::map<Bytes, Bytes> expected;
    for (std::uint64_t i = 0; i < seed % 3 * 100; ++i) {
      expected[std::to_string(i)] = "loaded";
    }
    for (const auto& [key, value] : expected) {
      map.append(key, value);
    }
    for (int step = 0; step < 4000; ++step) {
      const Bytes key = std::to_string(prng.below(50 * seed)) + Bytes(prng.below(2) * 130, '\xff');
      const auto old = expected.find(key);
      ASSERT_EQ(map.find(key), old == expected.end() ? "" : old->second) << "seed " << seed;
      const bool erases = prng.chance(step / 1000 % 2 == 0 ? 1 : 9, 10);
      const Bytes value(erases ? 0 : 1 + prng.below(prng.chance(1, 50) ? 3000 : 40),
                        static_cast<char>(step));
      map.set(key, value);
      erases ? void(expected.erase(key)) : void(expected[key] = value);
      if (step % 500 == 499) {
        expect_same(map, expected);
      }
    }
    map.clear();
    expect_same(map, {});
  }
}

TEST(ElementMap, MemoryFollowsItsContents) {
  ElementMap map;
  const auto key_of = [](int i) { return std::to_string(i * 7919 % 20'000); };
  for (int i = 0; i < 20'000; ++i) {
    map.set(key_of(i), Bytes(20, 'v'));
  }
  EXPECT_GT(map.memory_bytes(), map.bytes());
  EXPECT_LT(map.memory_bytes(), 2 * map.bytes());
  for (int i = 200; i < 20'000; ++i) {
    map.set(key_of(i), {});
  }
  EXPECT_LT(map.memory_bytes(), 3 * map.bytes());
  for (int i = 0; i < 200; ++i) {
    map.set(key_of(i), {});
  }
  EXPECT_EQ(map.bytes(), 0U);
  EXPECT_LT(map.memory_bytes(), 1024U);
}

TEST(ElementMap, RefusesTruncatedPairs) {
  const auto ignore = [](ByteView, ByteView) {};
  EXPECT_TRUE(ElementMap::each_pair("\1k\2vv", ignore));
  EXPECT_FALSE(ElementMap::each_pair("\1k\2v", ignore));
  EXPECT_FALSE(ElementMap::each_pair("\1k", ignore));
}

}  // namespace
}  // namespace kvorum::dynamo::element_map_test
