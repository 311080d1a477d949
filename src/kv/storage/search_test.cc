// Searches in chunks, compared with the standard containers.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <iterator>
#include <map>
#include <set>
#include <utility>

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

using Members = std::set<std::pair<double, Bytes>>;

void expect_members(Large set, const ChunkRoom& room, const Members& members) {
  Packed packed(Type::kZset);
  for (const auto& [score, name] : members) {
    const auto found = set.find(name).value_or(Element());
    ASSERT_EQ(found.name, name);
    ASSERT_EQ(found.score, score);
    ASSERT_EQ(set.rank(found), packed.size());
    packed.append({name, {}, score});
  }
  ASSERT_EQ(set.digest(), Large(room, 2, packed.elements()).digest());
  set.write([](std::uint32_t, const auto&) {}, [](std::uint32_t) {});  // checks the forks' indexes
}

// Equal scores span many chunks, and small increments often leave a member at its position.
TEST(LargeSortedSet, KeepsRanksAndDigestThroughPointOperations) {
  for (const auto chunk_bytes : {32U, 1024U}) {
    const ChunkRoom room{.most = chunk_bytes};
    Prng prng(chunk_bytes);
    Members members{{0, Bytes(200, 'm')}};
    Packed first(Type::kZset);
    first.append(members.begin()->second);
    Large set(room, 1, first.elements());
    std::pair copy(set, members);
    for (int step = 1; step <= 12'000; ++step) {
      const auto number = prng.below(3000);
      const auto name = fmt::format("{:{}}", number, number % 50 == 0 ? 200 : 1);
      auto score = static_cast<double>(prng.below(prng.chance(1, 2) ? 3 : 100'000));
      for (auto prefetch : {set.prefetch(name), set.prefetch(score)}) {
        while (prefetch.step()) {
        }
      }
      if (const auto old = set.find(name); !old) {
        set.add({name, {}, score});
        members.emplace(score, name);
      } else {
        ASSERT_EQ(members.erase({old->score, name}), 1U);
        score = prng.chance(1, 2) ? score : old->score + static_cast<double>(prng.below(81)) - 40;
        if (prng.chance(1, 4)) {
          set.erase(*old);
        } else {
          set.set_score(*old, score);
          members.emplace(score, name);
        }
      }
      if (step % 1000 == 0) {
        ASSERT_NO_FATAL_FAILURE(expect_members(set, room, members));
        ASSERT_NO_FATAL_FAILURE(expect_members(copy.first, room, copy.second));
        copy = {set, members};
      }
    }
  }
}

TEST(LargeSortedSetDeathTest, RefusesAMemberThatWasFoundBeforeAChange) {
  const ChunkRoom room;
  Packed members(Type::kZset);
  members.append({"a", {}, 1});
  members.append({"b", {}, 2});
  Large set(room, 1, members.elements());
  auto member = set.find("a").value_or(Element());
  member.name = "a";  // must outlive the change
  set.set_score(member, 3);
  EXPECT_DEATH(set.set_score(member, 4), "must come from find");
  member.score = 3;
  member.begin = 1 - member.begin;
  EXPECT_DEATH(set.erase(member), "must come from find");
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
