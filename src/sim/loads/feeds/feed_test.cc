#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/words.h"
#include "sim/loads/feeds/feed_check.h"
#include "sim/sim.h"

namespace kvorum::sim::feed_test {
namespace {

FeedEntry put(const char* id, const char* value) { return {id, "put", "counter", "1", value}; }

FeedEntry removal(const char* id) { return {id, "expired", "counter", "1", std::nullopt}; }

wire::Reply values(const char* value) {
  wire::Reply reply;
  auto& element = reply.elements.emplace_back();
  element.type = wire::Reply::Type::kBulk;
  element.text = value;
  return reply;
}

TEST(FeedCheckTest, ReadersMustFindTheSameEntryAfterAPosition) {
  FeedOrder order;
  EXPECT_EQ(order.record("9-0", put("10-0", "1")), "");
  EXPECT_EQ(order.record("9-0", put("10-0", "1")), "");
  EXPECT_NE(order.record("9-0", put("10-1", "2")), "");
  EXPECT_NE(order.record("9-0", removal("10-0")), "");
  EXPECT_NE(order.record("10-0", put("10-0", "1")), "");
}

TEST(FeedCheckTest, AMissingOrRepeatedChangeShowsInTheNextEntry) {
  FeedCopy copy({"counter"}, values("7"));
  EXPECT_EQ(copy.apply(put("1-0", "5")), "");  // older than the loaded value
  EXPECT_EQ(copy.apply(put("1-1", "6")), "");
  EXPECT_NE(copy.apply(put("1-2", "6")), "");
  EXPECT_NE(copy.apply(put("1-3", "8")), "");
  EXPECT_EQ(copy.apply(removal("1-4")), "");
  EXPECT_NE(copy.apply(removal("1-5")), "");
  EXPECT_EQ(copy.apply(put("1-6", "1")), "");
  EXPECT_EQ(copy.compare({"counter"}, values("1")), "");
  EXPECT_NE(copy.compare({"counter"}, values("2")), "");
}

std::map<std::string, std::uint64_t> run_seed(ByteView settings,
                                              std::uint64_t seed = Options().seed) {
  Options options;
  options.seed = seed;
  for (const auto word : split_words(settings)) {
    EXPECT_TRUE(set(options, word)) << word;
  }
  auto outcome = run(options);
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  return std::move(outcome.counts);
}

TEST(FeedLoadTest, ReadersGetEveryExpiryAcrossRestarts) {
  auto counts = run_seed("corner=feeds");
  for (const char* name : {"feed expiries", "feed entries read", "feed entries of groups"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

TEST(FeedLoadTest, SlowReadersRecoverFromGaps) {
  auto counts = run_seed("nodes=3 clients=0 feeds=1 feed_kb=16 feed_eviction=1");
  for (const char* name : {"feed gaps", "feed evictions", "feed copies compared"}) {
    EXPECT_GT(counts[name], 0U) << name;
  }
}

TEST(FeedLoadTest, FeedsStayWholeThroughAnUpgrade) {
  auto counts = run_seed("nodes=3 clients=0 feeds=4 upgrade_ms=2000 ");
  EXPECT_EQ(counts["feed copies compared"], 4U);
}

// A run restores a random one of its backups, which need not have a feed.
TEST(FeedLoadTest, FeedsAreReadAfterARestore) {
  std::uint64_t restored = 0;
  for (std::uint64_t seed = 1; seed <= 8 && restored == 0; ++seed) {
    restored = run_seed("nodes=3 clients=0 feeds=1 backup_ms=500", seed)["feeds restored"];
  }
  EXPECT_GT(restored, 0U);
}

TEST(FeedLoadTest, SomeDefaultSeedsHaveFeeds) {
  int seeds = 0;
  for (std::uint64_t seed = 101; seed <= 300; ++seed) {
    seeds += without_conflicts(draw(seed)).feeds > 0 ? 1 : 0;
  }
  EXPECT_GE(seeds, 5);
}

}  // namespace
}  // namespace kvorum::sim::feed_test
