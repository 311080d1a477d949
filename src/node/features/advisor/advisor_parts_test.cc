#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

#include "base/keys/key_prefix.h"
#include "commands/rights.h"
#include "node/features/advisor/advice.h"
#include "node/features/advisor/observations.h"
#include "node/features/advisor/sample_rate.h"
#include "node/features/advisor/summary.h"

namespace kvorum::node::advisor_parts_test {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Key;

const PartitionId kMain(1);

// A name without digits, and another one for each number.
std::string letters(std::size_t number) {
  return {static_cast<char>('a' + number / 26 % 26), static_cast<char>('a' + number % 26), 'x'};
}

void add_fresh_samples(Observations& seen, ByteView key, std::uint64_t samples = 100) {
  auto& row = seen.row(kMain, key);
  row.reads = row.compared_reads = row.samples = row.saved_us = row.writes = samples;
  row.found_reads = samples;
}

Advice advice_for(const Observations& seen, ByteView prefix,
                  const Keyspace& keyspace = main_keyspace()) {
  const auto all = advise(keyspace, seen.keyspaces().at(kMain), seen.gaps);
  const auto found = std::ranges::find_if(all, [&](const Advice& a) { return a.prefix == prefix; });
  EXPECT_TRUE(found != all.end()) << prefix;
  return found == all.end() ? Advice() : *found;
}

TEST(AdvisorPrefix, SuitsTheKeysOfCommonFrameworks) {
  const std::pair<ByteView, ByteView> cases[] = {
      {":1:views.decorators.cache.cache_page..GET.0a1b", ":1:views.decorators."},
      {":1:cache:item:17", ":1:cache:item:"},
      {":1:lock:job", ":1:lock:"},
      {":2:page", ":2:"},
      {"myapp:1:key", "myapp:"},
      {"myapp:1:cache:item:17", "myapp:1:cache:"},
      {"sess:abc", "sess:"},
      {"laravel_database_laravel_cache_:key", "laravel_database_laravel_cache_:"},
      {"cache:views/products/17-2024", "cache:views/"},
      {"bull:queue:123", "bull:queue:"},
      {"user:17:profile", "user:"},
      {"user:1:profile", "user:"},
      {"user:ann@example.org:profile", "user:"},
      {"api:v2:17", "api:v2:"},
      {"session_9f86d081", "session_"},
      {"counter", ""},
      {"9f86d081:name", ""},
      {"", ""}};
  for (const auto& [key, prefix] : cases) {
    EXPECT_EQ(prefix_of_key(key).text, prefix) << key;
  }
  EXPECT_EQ(prefix_of_key(std::string(500, ':')).text.size(), KeyPrefix::kMaxBytes);
}

TEST(AdvisorPrefix, NoKeyUnderAPrefixIsCountedOutsideIt) {
  Prng random(1);
  const auto random_key = [&random] {
    std::string key;
    for (auto left = random.below(9); left > 0; --left) {
      key += "ab12::._"[random.below(8)];
    }
    return key;
  };
  for (int i = 0; i < 100'000; ++i) {
    const auto key = random_key();
    const auto prefix = prefix_of_key(key).text;
    const auto longer = std::string(prefix) + random_key();
    ASSERT_TRUE(prefix_of_key(longer).text.starts_with(prefix)) << key << ' ' << longer;
  }
}

TEST(AdvisorRate, IsUnbiasedOnAPeriodicPatternAndRecoversWhenQuiet) {
  SampleRate rate(1);
  std::array<std::uint64_t, 4> estimates{};
  std::uint64_t samples = 0;
  for (int second = 0; second < 50; ++second) {
    for (std::size_t i = 0; i < 40'000; ++i) {
      if (rate.is_due()) {
        estimates[i % 4] += rate.take();
        ++samples;
      }
    }
    rate.adapt(1s);
  }
  EXPECT_EQ(rate.requests(), 2'000'000U);
  EXPECT_NEAR(static_cast<double>(samples), 5'300, 400);
  for (const auto estimate : estimates) {
    EXPECT_NEAR(static_cast<double>(estimate), 500'000, 60'000);
  }
  rate.adapt(1s);
  for (int i = 0; i < 200; ++i) {
    ASSERT_TRUE(rate.is_due());
    ASSERT_EQ(rate.take(), 1U);
  }
}

TEST(AdvisorTable, ManyChildrenCollapseIntoTheirParentAlsoAcrossNodes) {
  Observations busy;
  busy.add_uses(kMain, "user:ann:lock", {.locks = 1});
  for (std::size_t i = 0; i < 100; ++i) {
    ++busy.row(kMain, fmt::format("user:{}:profile", letters(i))).reads;
  }
  Observations quiet;
  ++quiet.row(kMain, "user:bob:profile").reads;
  quiet.merge(Observations::decode(busy.encode()).value());
  const auto& rows = quiet.keyspaces().at(kMain);
  ASSERT_THAT(rows, ElementsAre(Key("user:")));
  EXPECT_EQ(rows.begin()->second.reads, 101U);
  EXPECT_EQ(rows.begin()->second.uses.locks, 1U);
  EXPECT_FALSE(Observations::decode(busy.encode().substr(0, 15)));
}

TEST(AdvisorTable, ALockThatFindsNoRoomWarnsEveryPrefix) {
  Observations seen;
  add_fresh_samples(seen, "cache:1");
  for (std::size_t i = 0; i < 600; ++i) {
    ++seen.row(kMain, letters(i) + ":1").writes;
  }
  EXPECT_EQ(seen.keyspaces().at(kMain).size(), Observations::kMaxRows + 1);
  EXPECT_EQ(advice_for(seen, "cache:").level, "bounded:1s");
  seen.add_uses(kMain, "cache:lock:1", {.locks = 1});
  EXPECT_EQ(advice_for(seen, "cache:").level, "");
  EXPECT_THAT(advice_for(seen, "cache:").warnings, Contains(HasSubstr("the table was full")));
}

TEST(AdvisorAdvice, WarningsRollUpToShorterPrefixesOnly) {
  Observations seen;
  for (const auto* key : {":1:page", ":1:cache:17", "plain"}) {
    add_fresh_samples(seen, key);
  }
  seen.add_uses(kMain, ":1:lock:job", {.locks = 1});
  EXPECT_EQ(advice_for(seen, ":1:cache:").command, "KV.POLICY SET main :1:cache: bounded:1s");
  EXPECT_THAT(advice_for(seen, ":1:cache:").warnings, IsEmpty());
  EXPECT_EQ(advice_for(seen, ":1:").command, "");
  EXPECT_THAT(advice_for(seen, ":1:").warnings, Contains(HasSubstr("as locks")));
  EXPECT_EQ(advice_for(seen, "").command, "");
}

TEST(AdvisorAdvice, ReadsAfterWritesOfALongerPrefixPreventASuggestion) {
  Observations seen;
  add_fresh_samples(seen, "app:1", 1000);
  auto& code = seen.row(kMain, "app:code:1");
  code.found_reads = 20;
  code.recent_reads = 10;
  EXPECT_THAT(advice_for(seen, "app:").evidence, HasSubstr("50% of the reads"));
  code.recent_reads = 11;
  EXPECT_EQ(advice_for(seen, "app:").command, "");
  EXPECT_THAT(advice_for(seen, "app:").warnings, ElementsAre(HasSubstr("55% of the reads")));
}

TEST(AdvisorAdvice, TheRiskNamesEachKindOfStaleRead) {
  Observations seen;
  add_fresh_samples(seen, "page:1", 100'000);
  auto& row = seen.row(kMain, "page:1");
  row.fills = row.stores.all = {10, 10, 0};
  row.stale_reads = 2501;
  row.missed_reads = 2000;
  row.deleted_reads = 1;
  const auto sent = Observations::decode(seen.encode()).value();
  EXPECT_EQ(advice_for(sent, "page:").risk,
            "by 100000 samples, 2% of local reads would have missed a new key, 0.5% returned an "
            "old value, and 0.01% found a deleted key; during a network partition or a burst of "
            "writes, far more can");
}

TEST(AdvisorAdvice, ATokenPreventsTheSuggestionsThatMayCoverIt) {
  Observations seen;
  add_fresh_samples(seen, "app:1");
  add_fresh_samples(seen, "page:1");
  seen.row(kMain, "app:token:1").missed_reads = 1;
  seen.row(kMain, "other").missed_reads = 1;
  EXPECT_THAT(advice_for(seen, "app:").warnings, ElementsAre(HasSubstr("as tokens")));
  EXPECT_EQ(advice_for(seen, "page:").level, "bounded:1s");
  seen.gaps.has_overflowed = true;
  EXPECT_THAT(advice_for(seen, "page:").unknown, HasSubstr("is full"));
}

TEST(AdvisorAdvice, CannotTellIfRareWritesMayHaveEscapedTheSamples) {
  Observations seen;
  add_fresh_samples(seen, "a:1");
  seen.row(kMain, "a:1").first_read = WallMs(2000);
  seen.gaps.last_skipped_write = WallMs(1000);
  EXPECT_EQ(advice_for(seen, "a:").level, "bounded:1s");
  Observations busy;
  busy.gaps.last_skipped_write = WallMs(3000);
  seen.merge(Observations::decode(busy.encode()).value());
  EXPECT_EQ(advice_for(seen, "a:").level, "");
  EXPECT_THAT(advice_for(seen, "a:").unknown, HasSubstr("only some requests"));
}

TEST(AdvisorAdvice, ALargeSamplingErrorIsNoEvidenceOfACache) {
  Observations seen;
  add_fresh_samples(seen, "a:1");
  auto& row = seen.row(kMain, "a:1");
  row.fills = {320, 5, 20'160};
  row.stale_reads = row.missed_reads = 1;
  row.stores.all = {400, 400, 0};
  EXPECT_EQ(advice_for(seen, "a:").level, "bounded:1s");
  row.stores.all = {700, 700, 0};
  EXPECT_THAT(advice_for(seen, "a:").unknown, HasSubstr("only some requests"));
}

TEST(AdvisorSummary, CoversTheFiveSuggestionsThatSaveMost) {
  Observations seen;
  for (std::size_t i = 1; i <= 7; ++i) {
    add_fresh_samples(seen, letters(i) + ":1", 1000 - i);
    seen.row(kMain, letters(i) + ":1").saved_us = i * 100'000;
  }
  seen.row(kMain, "lock:1").saved_us = 7'200'000;
  const auto keyspace = main_keyspace();
  std::vector<RankedAdvice> rows;
  for (auto& advice : advise(keyspace, seen.keyspaces().at(kMain), seen.gaps)) {
    rows.push_back({&keyspace, std::move(advice)});
  }
  rank_advice(rows);
  EXPECT_EQ(rows[1].advice.prefix, letters(7) + ":");
  EXPECT_EQ(rows[1].wait_share_ppm, 70'000U);
  EXPECT_EQ(
      summarize_advice(rows),
      "If the keys below are a cache, 5 policies would save 25.0% of the time that reads wait "
      "(2.500 s so far). 2 more would save another 3.0%.");
  rows.resize(1);
  EXPECT_THAT(summarize_advice(rows), HasSubstr("cannot tell"));
  rows[0].advice.unknown.clear();
  EXPECT_THAT(summarize_advice(rows), HasSubstr("supports no suggestion"));
}

TEST(AdvisorAdvice, StatesItsUncertainty) {
  Observations seen;
  add_fresh_samples(seen, "a:1", kMinAdviceSamples - 1);
  add_fresh_samples(seen, "b:1", 100);
  EXPECT_EQ(advice_for(seen, "a:").stale_text, "0 of 29 (too few)");
  EXPECT_EQ(advice_for(seen, "a:").command, "");
  EXPECT_THAT(advice_for(seen, "a:").unknown, HasSubstr("these keys have 29"));
  EXPECT_EQ(advice_for(seen, "b:").stale_text, "0.00% (up to 3.70%)");
  seen.row(kMain, "b:1").stale_reads = 4;
  seen.row(kMain, "b:1").failed_reads = 6;
  EXPECT_EQ(advice_for(seen, "b:").stale_ppm, 100'000U);
  EXPECT_EQ(advice_for(seen, "b:").stale_text, "10.00% (up to 17.44%)");
}

TEST(AdvisorAdvice, KeepsTheWOfTheLevelThatItReplaces) {
  Observations seen;
  add_fresh_samples(seen, "a:1");
  add_fresh_samples(seen, "other");
  auto keyspace = main_keyspace();
  keyspace.core = Core::kLeaderless;
  keyspace.level = parse_level("quorum").value();
  EXPECT_EQ(advice_for(seen, "a:", keyspace).level, "r=1");
  EXPECT_EQ(advice_for(seen, "", keyspace).level, "w=2,r=1");
}

TEST(AdvisorAdvice, ASuggestionEndsWhenItIsApplied) {
  for (const auto core : {Core::kOrdered, Core::kLeaderless}) {
    Observations seen;
    add_fresh_samples(seen, "a:1");
    add_fresh_samples(seen, "other");
    auto keyspace = main_keyspace();
    keyspace.core = core;
    keyspace.level = parse_level("quorum").value();
    keyspace.prefixes.set("a:", parse_level(advice_for(seen, "a:", keyspace).level).value());
    EXPECT_EQ(advice_for(seen, "a:", keyspace).command, "");
    keyspace.level = parse_level(advice_for(seen, "", keyspace).level).value();
    EXPECT_EQ(advice_for(seen, "", keyspace).command, "");
  }
}

TEST(AdvisorAdvice, SuggestsNothingThatCoversKeysWhichNoReadFinds) {
  Observations seen;
  add_fresh_samples(seen, "app:1");
  EXPECT_EQ(advice_for(seen, "app:").level, "bounded:1s");
  add_fresh_samples(seen, "app:revoked:1");
  seen.row(kMain, "app:revoked:1").found_reads = 0;
  for (const auto* prefix : {"app:", "app:revoked:"}) {
    EXPECT_EQ(advice_for(seen, prefix).command, "");
    EXPECT_THAT(advice_for(seen, prefix).unknown, HasSubstr("found its key"));
  }
}

TEST(AdvisorAdvice, APrefixNeedsPermissionToReadAllOfItsKeys) {
  const auto allows = [](ByteView rule, ByteView prefix) {
    access::User user;
    EXPECT_TRUE(access::apply(catalog(), std::array{rule}, user)) << rule;
    return may_read_whole_prefix(user, prefix);
  };
  for (const auto* rule : {"~*", "~c*", "~cache:*", "%R~cache:*", "~?ache:*"}) {
    EXPECT_TRUE(allows(rule, "cache:")) << rule;
  }
  for (const auto* rule : {"~cache:a*", "~cache:", "%W~cache:*", "~*:", "~lock:*"}) {
    EXPECT_FALSE(allows(rule, "cache:")) << rule;
  }
  EXPECT_FALSE(allows("~a\\*", "a*"));
  EXPECT_FALSE(allows("~cache:*", ""));
}

TEST(AdvisorAdvice, QuotesPrefixesThatAreNotPlain) {
  EXPECT_EQ(prompt_argument(":1:cache/"), ":1:cache/");
  EXPECT_EQ(prompt_argument("a \"b\x1b\xff$(c):"), R"x("a \"b\x1b\xff\x24(c):")x");
}

}  // namespace
}  // namespace kvorum::node::advisor_parts_test
