// Searches in chunks, compared with the standard containers.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <iterator>
#include <map>
#include <set>

#include "base/prng.h"
#include "kv/storage/large.h"
#include "kv/storage/sorted_chunks.h"

namespace kvorum::kv::search_test {
namespace {

// Many share their first eight bytes, or differ only in zeros at the end.
Bytes similar_name(Prng& prng) {
  Bytes name(prng.chance(1, 2) ? 7 : 1, 'n');
  for (auto left = prng.below(6); left > 0; --left) {
    name.push_back("\0a\xff"[prng.below(3)]);
  }
  return name;
}

TEST(SortedChunks, RankAndFindNamesWithCommonPrefixes) {
  for (const auto chunk_bytes : {32U, 1024U}) {
    const ChunkRoom room{.most = chunk_bytes};
    Chunks map(room, kSortedMapChunk, 1, 1);
    std::map<Bytes, Bytes> model;
    Prng prng(chunk_bytes);
    for (int step = 0; step < 3000; ++step) {
      const auto name = similar_name(prng);
      const auto rank = sorted_chunks::rank(map, name);
      ASSERT_TRUE(std::next(model.begin(), static_cast<int>(rank)) == model.lower_bound(name));
      ASSERT_EQ(sorted_chunks::find(map, name).has_value(), model.contains(name));
      if (prng.chance(1, 3)) {
        sorted_chunks::erase(map, name);
        model.erase(name);
      } else if (prng.chance(1, 3)) {
        const auto other = prng.chance(1, 2) ? name + '\0' : similar_name(prng);
        sorted_chunks::replace_name(map, name, other);
        model.erase(name);
        model[other].clear();
        ASSERT_EQ(sorted_chunks::find(map, other), ByteView());
      } else {
        const auto& value = model[name] = Bytes(prng.below(4) + (step % 20 == 0 ? 126U : 0U), 'v');
        sorted_chunks::put(map, name, value);
        ASSERT_EQ(sorted_chunks::at(map, rank).value, value);
      }
    }
  }
}

TEST(MemberFinder, FindsMembersInAnyOrder) {
  const ChunkRoom room{.most = 64};
  for (const auto type : {Type::kSet, Type::kZset}) {
    Packed all(type);
    Packed some(type);
    std::set<Bytes> model;
    for (int i = 0; i < 1500; ++i) {
      const auto name = i == 1 ? Bytes() : fmt::format("{:{}}", i, i % 50 == 0 ? 200 : 1);
      all.append(name);
      if (i % 3 != 0) {
        some.append(*model.insert(name).first);
      }
    }
    const Large set(room, 1, some.elements());
    MemberFinder finder{Elements(set)};
    int checked = 0;
    const auto check = [&](const Element& one) {
      EXPECT_EQ(finder.contains(one.name), model.contains(Bytes(one.name))) << one.name;
      ++checked;
    };
    const Large ordered(room, 2, all.elements());
    for (auto cursor = ordered.scan(0, 1, check); cursor != 0;) {
      cursor = ordered.scan(cursor, 7, check);
    }
    for (const auto& one : all.elements()) {
      check(one);
    }
    EXPECT_EQ(checked, 3000);
  }
}

}  // namespace
}  // namespace kvorum::kv::search_test
