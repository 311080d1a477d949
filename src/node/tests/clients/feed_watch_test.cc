// The XREAD of an HTTP watch, which waits for the entries of one prefix.
#include "node/features/blocking/feed_watch.h"

#include <gmock/gmock.h>

#include "node/tests/feed_fixture.h"

namespace kvorum::node::feed_watch_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

class FeedWatches : public FeedFixture {
 protected:
  TestClient watch(std::uint32_t at, const std::string& prefix, const std::string& after,
                   int wait_ms = 600'000) {
    auto client = plain(at);
    cluster->node(at).connections->prefixes[client.conn()] = prefix;
    client.send(fmt::format("XREAD BLOCK {} COUNT 100 STREAMS changes {}", wait_ms, after));
    return client;
  }
  static bool waits(const TestClient& client) { return client.count() == 1; }
  static std::string position_reply(const std::string& id) {
    return fmt::format(R"([["changes" [["{}" nil]]]])", id);
  }
};

TEST_F(FeedWatches, AWriteDoesNotTouchTheWatchesOfOtherPrefixes) {
  constexpr int kWatches = 50;
  start_single();
  expect_ok("KV.FEED CREATE changes");
  const auto at = follower();
  const auto after = last_id();
  std::vector<TestClient> watches;
  watches.reserve(kWatches);
  for (int i = 0; i < kWatches; ++i) {
    watches.push_back(watch(at, fmt::format("app:{}:", i), after));
  }
  cluster->run_for(200ms);
  // A watch that is inspected registers again, and one that ends is withdrawn.
  std::size_t updates = 0;
  cluster->intercept = [&updates](const Query& query) {
    const auto update = decode_message<WaitUpdate>(query.command);
    updates += update ? update->added.size() + update->removed.size() : 0;
    return false;
  };
  for (int i = 0; i < 20; ++i) {
    expect_ok("SET app:other v");
  }
  cluster->run_for(200ms);
  EXPECT_EQ(updates, 0U);
  expect_ok("SET app:7:key v");
  EXPECT_THAT(feed_events(await(watches[7])), ElementsAre("put app:7:key"));
  cluster->run_for(200ms);
  EXPECT_EQ(updates, 1U);
  EXPECT_EQ(std::ranges::count_if(watches, waits), kWatches - 1);
  cluster->intercept = nullptr;
}

TEST_F(FeedWatches, AKeyEndsTheWaitOfEachOfItsPrefixes) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  std::vector<std::pair<std::string, TestClient>> watches;
  for (const auto* prefix : {"", "a", "a", "aa", "ab", "aba", "abb", "abc", "abcd", "b"}) {
    watches.emplace_back(prefix, watch(1, prefix, last_id()));
  }
  cluster->run_for(200ms);
  expect_ok("SET abc v");
  cluster->run_for(200ms);
  for (const auto& [prefix, client] : watches) {
    EXPECT_EQ(waits(client), !ByteView("abc").starts_with(prefix)) << prefix;
  }
}

TEST_F(FeedWatches, ThePositionOutlivesTrimmingOnEveryNode) {
  start_single(4);
  place();
  expect_ok("KV.FEED CREATE changes MAXBYTES 1kb");
  const auto after = last_id();
  std::vector<TestClient> quiet;
  std::vector<TestClient> late;
  for (const auto at : nodes) {
    quiet.push_back(watch(at, "quiet", after, 12'000));
    late.push_back(watch(at, "late", after));
  }
  cluster->run_for(200ms);
  for (int i = 0; i < 60; ++i) {
    expect_ok("SET other v");
  }
  ASSERT_THAT(run("XREAD STREAMS changes " + after), StartsWith("-GAP"));
  cluster->run_for(6s);
  expect_ok("SET late v");
  for (const auto& client : late) {
    EXPECT_THAT(feed_events(await(client)), ElementsAre("put late"));
  }
  EXPECT_TRUE(std::ranges::all_of(quiet, waits));
  const auto end = last_id();
  for (const auto& client : quiet) {
    EXPECT_EQ(await(client), position_reply(end));
  }
}

TEST_F(FeedWatches, AWatchThatLosesTheLeaderReturnsItsAdvancedPosition) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  const auto at = follower();
  const auto client = watch(at, "quiet", last_id());
  cluster->run_for(200ms);
  expect_ok("SET other v");
  const auto end = last_id();
  cluster->run_for(200ms);
  ASSERT_TRUE(waits(client));
  cluster->isolate(at);
  cluster->run_for(20s);
  EXPECT_EQ(client.last(), position_reply(end));
}

TEST_F(FeedWatches, ALongBacklogOfOtherKeysIsSkipped) {
  start_single(1);
  expect_ok("KV.FEED CREATE changes");
  const auto after = last_id();
  const auto early = watch(1, "z", after);
  cluster->run_for(200ms);
  std::string many = "MSET z v";
  for (std::size_t i = 0; i < 2 * FeedWatch::kScanEntries + 10; ++i) {
    many += fmt::format(" k{} v", i);
  }
  expect_ok(many);
  EXPECT_THAT(feed_events(await(early)), ElementsAre("put z"));
  EXPECT_THAT(feed_events(await(watch(1, "z", after))), ElementsAre("put z"));
  const auto end = last_id();
  EXPECT_EQ(await(watch(1, "none", after, 1000)), position_reply(end));
}

TEST_F(FeedWatches, WhatConcernsAllKeysEndsEveryWait) {
  start_single();
  expect_ok("KV.FEED CREATE changes MAXBYTES 1kb");
  const auto reply_to = [this](const std::string& line) {
    const auto client = watch(follower(), "quiet", last_id());
    cluster->run_for(200ms);
    expect_ok(line);
    cluster->run_for(200ms);
    return client.last();
  };
  std::string many = "MSET";  // it trims its own first entries
  for (int i = 0; i < 100; ++i) {
    many += fmt::format(" k{} v", i);
  }
  EXPECT_THAT(reply_to(many), StartsWith("-GAP"));
  EXPECT_THAT(reply_to("FLUSHDB"), StartsWith("-GAP"));
  EXPECT_THAT(feed_events(reply_to("KV.FEED DROP changes")), ElementsAre("end"));
}

TEST_F(FeedWatches, AnExpiryEndsTheWait) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  expect_ok("SET session v PX 1000");
  const auto client = watch(follower(), "s", last_id());
  cluster->run_for(2s);
  EXPECT_THAT(feed_events(client.last()), ElementsAre("expired session"));
}

TEST_F(FeedWatches, RedisClientsDoNotHaveTheOption) {
  start_single(1);
  EXPECT_THAT(run("XREAD PREFIX a BLOCK 1 STREAMS changes 1-1"), HasSubstr("syntax error"));
}

}  // namespace kvorum::node::feed_watch_test
