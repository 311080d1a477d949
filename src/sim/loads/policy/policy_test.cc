// The checks of the policy load must reject wrong receipts and replies, and only those.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "sim/loads/policy/policy_check.h"
#include "sim/loads/policy/policy_data.h"
#include "sim/loads/policy/policy_history.h"

namespace kvorum::sim::policy_test {
namespace {

using Answer = PolicyHistory::Answer;
using ::testing::ElementsAre;

Instant at(int ms) { return Instant(std::chrono::milliseconds(ms)); }

struct PolicyCheckTest : testing::Test {
  // Sent at `ms`, and answered 5 ms later.
  void change(const std::string& setting, const char* value, int ms, Answer answer = Answer::kOk) {
    history.on_answer(history.on_sent({{setting, value}}, at(ms)), answer, at(ms + 5));
  }
  static PolicyRequest read(const char* key, const char* level, const char* source, int ms) {
    PolicyRequest request;
    request.keys.emplace_back(key);
    request.period = {at(ms), at(ms + 1)};
    request.asked = request.met = level;
    request.source = source;
    return request;
  }

  PolicyHistory history;
  const std::string keyspace = level_setting(kTieredKeyspace);
  const std::string short_prefix = level_setting(kTieredKeyspace, "a");
  const std::string long_prefix = level_setting(kTieredKeyspace, "ab");
};

TEST_F(PolicyCheckTest, AValueIsPossibleUntilALaterChangeIsConfirmed) {
  change("x", "first", 10);
  history.on_sent({{"x", "unanswered"}}, at(20));
  change("x", "unknown", 30, Answer::kUnknown);
  change("x", "refused", 40, Answer::kRefused);
  change("x", "last", 50);
  EXPECT_THAT(history.values("x", {at(12), at(13)}), ElementsAre("", "first"));
  EXPECT_THAT(history.values("x", {at(46), at(47)}), ElementsAre("first", "unanswered", "unknown"));
  EXPECT_THAT(history.values("x", {at(56), at(57)}), ElementsAre("last", "unanswered"));
  history.forget_confirmations();
  EXPECT_EQ(history.values("x", {at(56), at(57)}).size(), 5U);
}

TEST_F(PolicyCheckTest, StrengtheningHoldsOnceConfirmedAndWeakeningMayLag) {
  change(keyspace, "prefix", 10);
  change(keyspace, "lease", 30);
  EXPECT_TRUE(is_strong_enough(history, read("c", "linearizable", "cluster", 20), 3));
  EXPECT_TRUE(follows_precedence(history, read("c", "linearizable", "cluster", 20)));
  EXPECT_TRUE(is_strong_enough(history, read("c", "prefix", "keyspace", 34), 3));
  EXPECT_FALSE(is_strong_enough(history, read("c", "prefix", "keyspace", 36), 3));
}

TEST_F(PolicyCheckTest, TheLongestPrefixPrecedesTheUserAndTheUserTheKeyspace) {
  change(keyspace, "lease", 10);
  change(short_prefix, "prefix", 20);
  change(long_prefix, "sequential", 30);
  change(kUserSetting, "eventual", 40);
  const auto allows = [this](PolicyRequest request, bool as_user) {
    request.as_user = as_user;
    return follows_precedence(history, request);
  };
  EXPECT_TRUE(allows(read("ab1", "sequential", "prefix", 50), true));
  EXPECT_FALSE(allows(read("ab1", "prefix", "prefix", 50), true));
  EXPECT_FALSE(allows(read("a1", "eventual", "user", 50), true));
  EXPECT_TRUE(allows(read("c1", "eventual", "user", 50), true));
  EXPECT_FALSE(allows(read("c1", "lease", "keyspace", 50), true));
  EXPECT_TRUE(allows(read("c1", "lease", "keyspace", 50), false));
  EXPECT_FALSE(allows(read("c1", "lease", "cluster", 50), false));
}

TEST_F(PolicyCheckTest, AWriteReportsCountsForItsPrefixOnlyIfAChangeMayHaveRaisedThem) {
  change(level_setting(kTunableKeyspace, "a"), "quorum", 10);
  change(kUserSetting, "eventual", 20);
  auto request = read("a1", "w=3,r=2", "prefix", 32);
  request.leaderless = request.write = true;
  EXPECT_FALSE(follows_precedence(history, request));
  change(kWSetting, "3", 30);
  EXPECT_TRUE(follows_precedence(history, request));
  request.write = false;
  EXPECT_FALSE(follows_precedence(history, request));
}

TEST_F(PolicyCheckTest, SeveralKeysNeedTheStrongestOfTheirLevels) {
  change(short_prefix, "prefix", 10);
  auto request = read("a1", "prefix", "prefix", 20);
  EXPECT_TRUE(is_strong_enough(history, request, 3));
  request.keys.emplace_back("c1");
  EXPECT_FALSE(is_strong_enough(history, request, 3));
}

TEST_F(PolicyCheckTest, ALeaderlessReadNeedsTheConfirmedR) {
  change(kRSetting, "2", 10);
  auto request = read("c1", "w=3,r=1", "keyspace", 20);
  request.leaderless = true;
  EXPECT_FALSE(is_strong_enough(history, request, 3));
  request.met = "w=1,r=2";
  EXPECT_TRUE(is_strong_enough(history, request, 3));
  request.asked = "all";
  EXPECT_FALSE(meets_asked(request, 3));
}

TEST_F(PolicyCheckTest, AConfirmedWCoversEarlierWrites) {
  change(kWSetting, "3", 20);
  const QuorumWrite write{"c1", at(10), 1, true};
  EXPECT_EQ(overlap_of(history, write, {at(9), 3, true}, 3, true), Overlap::kNone);
  EXPECT_EQ(overlap_of(history, write, {at(22), 3, true}, 3, false), Overlap::kCounts);
  EXPECT_EQ(overlap_of(history, write, {at(22), 1, true}, 3, false), Overlap::kNone);
  EXPECT_EQ(overlap_of(history, write, {at(22), 1, true}, 3, true), Overlap::kByDefault);
  EXPECT_EQ(overlap_of(history, write, {at(26), 1, false}, 3, false), Overlap::kLaterW);
}

TEST(CounterHistoryTest, EachLevelHasItsLeastValue) {
  CounterHistory counters;
  counters.on_seen("k", 1, at(100));
  counters.on_seen("k", 3, at(300));
  counters.on_seen("k", 2, at(310));
  EXPECT_EQ(counters.min_value("k", "linearizable", at(300)), 1);
  EXPECT_EQ(counters.min_value("k", "lease", at(400)), 3);
  EXPECT_EQ(counters.min_value("k", "bounded:200ms", at(400)), 1);
  EXPECT_EQ(counters.min_value("k", "sequential", at(400)), 0);
}

}  // namespace
}  // namespace kvorum::sim::policy_test
