#include "model/keyspaces/policy.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/prng.h"
#include "model/keyspaces/keyspace.h"
#include "model/levels/provided_level.h"

namespace kvorum {
namespace {

Level level_named(ByteView name) { return *parse_level(name); }

// "level w r" after CREATE with the first options and ALTER with the second, or the error.
std::string after_alter(const std::vector<ByteView>& create, const std::vector<ByteView>& alter) {
  auto keyspace = parse_keyspace("k", create, 3);
  const auto altered = keyspace.and_then([&](auto&) { return alter_keyspace(*keyspace, alter); });
  return !altered ? to_string(altered.error())
                  : fmt::format("{} {} {}", keyspace->level ? to_string(*keyspace->level) : "-",
                                keyspace->w, keyspace->r);
}

TEST(PrefixPolicies, MatchesTheLongestPrefixAsALinearSearchDoes) {
  Prng random(1);
  const auto any_text = [&random](std::uint64_t longest) {
    Bytes text(random.next() % (longest + 1), 0);
    for (auto& byte : text) {
      byte = "ab\xff"[random.next() % 4];
    }
    return text;
  };
  PrefixPolicies policies;
  std::map<Bytes, int> expected;
  std::size_t matches = 0;
  for (int step = 1; step <= 5000; ++step) {
    const Bytes start(random.next() % 3 * 4, 'a');  // around the 8 bytes of a head
    const auto prefix = start + any_text(3) + 'a' + any_text(1);
    if (step % 3 == 0) {
      policies.set(prefix, {.kind = LevelKind::kBounded, .bound_ms = step});
      expected[prefix] = step;
    } else {
      ASSERT_EQ(policies.erase(prefix), expected.erase(prefix) == 1);
    }
    const auto key = start + any_text(7);
    int longest = 0;
    for (const auto& [candidate, bound] : expected) {
      longest = key.starts_with(candidate) ? bound : longest;
    }
    const auto* found = policies.match(key);
    ASSERT_EQ(found == nullptr ? 0 : found->level.bound_ms, longest) << step;
    matches += found == nullptr ? 0 : 1;
  }
  EXPECT_GT(matches, 500U);
}

TEST(KeyspaceTable, KeepsPoliciesThroughItsEncoding) {
  KeyspaceTable table;
  table.version = 9;
  table.add(main_keyspace()).level = level_named("bounded:1s");
  table.keyspaces[0].prefixes.set(Bytes("a b\n%41\0\xff", 9), level_named("lease"));
  auto& fast = table.add(*parse_keyspace("fast", {"level=one,sloppy"}, 3));
  fast.place_on({NodeId(1), NodeId(2), NodeId(3)});
  fast.prefixes.set("members ", level_named("session"));
  fast.transition = {.version = 9, .least_w = 2, .w = 3, .r = 1, .flush_ms = 100};
  fast.transition->keep_counts("a b%\n", {.w = 3, .r = 1});
  fast.transition->keep_counts("c", {.w = 1, .r = 2});
  const auto text = encode(table);
  EXPECT_NE(text.find("\n+level bounded:1000ms\n+prefix lease a%20b%0a%2541%00%ff\n"), text.npos);
  EXPECT_EQ(decode_keyspaces(text), table);
  for (const auto* line : {"+level nonsense\n", "+prefix lease\n", "+transition 1 1\n", "+x\n"}) {
    EXPECT_FALSE(decode_keyspaces(text + line)) << line;
  }
}

TEST(KeyspaceOptions, TheLevelChoosesTheTypeUnlessOneIsNamed) {
  for (const auto* option : {"level=eventual", "level=session", "level=quorum", "level=causal"}) {
    EXPECT_TRUE(parse_keyspace("k", {option}, 3)->leaderless()) << option;
  }
  for (const auto* option : {"level=lease", "level=bounded:1s", "level=prefix", "level=default"}) {
    EXPECT_FALSE(parse_keyspace("k", {option}, 3)->leaderless()) << option;
  }
  EXPECT_FALSE(parse_keyspace("k", {"ordered", "level=eventual"}, 3)->leaderless());
  EXPECT_EQ(parse_keyspace("k", {"leaderless", "level=lease"}, 3).error().code, ErrorCode::kLevel);
}

TEST(KeyspaceOptions, CountsReplaceThoseOfTheLevel) {
  EXPECT_EQ(after_alter({"level=quorum"}, {"w=2"}), "quorum 2 1");
  EXPECT_EQ(after_alter({"level=quorum"}, {"r=1"}), "w=2,r=1 1 1");
  EXPECT_EQ(after_alter({"level=quorum"}, {"w=3", "r=1"}), "- 3 1");
  EXPECT_EQ(after_alter({"level=eventual", "w=2", "r=2"}, {}), "- 2 2");
  EXPECT_EQ(after_alter({"leaderless", "r=2"}, {"level=eventual"}), "eventual 1 2");
  EXPECT_EQ(after_alter({"level=session"}, {"w=2"}), "session 2 1");
  EXPECT_EQ(after_alter({"level=session"}, {"r=2", "level=default"}), "- 1 2");
  EXPECT_TRUE(after_alter({"level=session"}, {"r=2"}).starts_with("LEVEL"));
}

TEST(KeyspaceOptions, ACausalKeyspaceKeepsItsLevel) {
  EXPECT_TRUE(after_alter({"level=causal"}, {"level=default"}).starts_with("LEVEL"));
  EXPECT_EQ(after_alter({"level=causal"}, {"w=2"}), "- 2 1");
  EXPECT_EQ(after_alter({"level=causal"}, {"level=causal", "r=2"}), "- 1 2");
}

TEST(ProvidedLevel, ATransitionUsesTheLargerCounts) {
  auto keyspace = *parse_keyspace("k", {"leaderless", "w=1", "r=2"}, 3);
  keyspace.transition = {.version = 2, .least_w = 2, .w = 3, .r = 1};
  EXPECT_EQ(to_string(*provided_by_default(keyspace)), "w=3,r=2");
  EXPECT_EQ(to_string(*provided_leaderless(keyspace, level_named("eventual"))), "w=2,r=1");
}

TEST(ProvidedLevel, AnInheritedQuorumFollowsTheNumberOfReplicas) {
  const auto keyspace = *parse_keyspace("k", {"leaderless", "level=quorum"}, 3);
  const auto all = level_named("all");
  const auto share = [&](const LevelSources& sources, bool write) {
    return provided_with_inherited_count(keyspace, level_named("r=1"), sources, write)->share;
  };
  EXPECT_EQ(share({}, true), Share::kMajority);
  EXPECT_EQ(share({.user = &all}, true), Share::kAll);
  EXPECT_EQ(share({}, false), Share::kCount);
}

TEST(ProvidedLevel, LevelsArePartlyOrdered) {
  const auto is_stronger = [](ByteView a, ByteView b) {
    return covers(level_named(a), level_named(b)) && !covers(level_named(b), level_named(a));
  };
  EXPECT_TRUE(is_stronger("linearizable", "lease"));
  EXPECT_TRUE(is_stronger("lease", "sequential"));
  EXPECT_TRUE(is_stronger("lease", "bounded:1ms"));
  EXPECT_TRUE(is_stronger("bounded:1s", "bounded:2s"));
  EXPECT_TRUE(is_stronger("bounded:1s", "prefix"));
  EXPECT_TRUE(is_stronger("w=2,r=2", "w=2,r=1"));
  EXPECT_TRUE(is_stronger("w=2,r=2", "w=2,r=2,sloppy"));
  for (const auto& [a, b] : {std::pair("bounded:1s", "sequential"), {"w=3,r=1", "w=1,r=3"}}) {
    EXPECT_FALSE(covers(level_named(a), level_named(b)) || covers(level_named(b), level_named(a)));
  }
}

}  // namespace
}  // namespace kvorum
