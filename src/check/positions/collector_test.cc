#include "check/positions/collector.h"

#include <gtest/gtest.h>

#include "check/positions/check.h"

namespace kvorum::check::positions {
namespace {

AuditBatch batch_of(std::uint32_t node, std::uint64_t poll,
                    std::vector<AuditRequest> requests = {}) {
  return {.node = NodeId(node), .poll = poll, .requests = std::move(requests)};
}

TEST(PositionsCollector, RequestBeganAfterTheLastPollBeforeIt) {
  History history;
  Collector collector(history, 1ms);
  ASSERT_TRUE(collector.add(batch_of(1, 1), 10ms, 12ms));
  ASSERT_TRUE(collector.add(batch_of(1, 3), 30ms, 32ms));  // the second reply was lost
  ASSERT_TRUE(collector.add(
      batch_of(1, 4, {{.after_poll = 0}, {.after_poll = 2}, {.after_poll = 3}}), 40ms, 42ms));
  EXPECT_EQ(history.requests[0].start, 1ms);
  EXPECT_EQ(history.requests[1].start, 10ms);
  EXPECT_EQ(history.requests[2].start, 30ms);
  EXPECT_EQ(history.requests[2].end, 42ms);
}

TEST(PositionsCollector, EstimatesUseTheQuickestPollAndStayInsideTheInterval) {
  History history;
  Collector collector(history, 100ms);
  ASSERT_TRUE(collector.add({.poll = 1, .at_us = 10'000}, 110ms, 112ms));
  const AuditRequest normal{.after_poll = 1, .began_us = 13'000, .ended_us = 15'000};
  const AuditRequest wild{.after_poll = 1, .began_us = 0, .ended_us = UINT64_MAX};
  ASSERT_TRUE(
      collector.add({.poll = 2, .at_us = 20'000, .requests = {normal, wild}}, 120ms, 190ms));
  EXPECT_EQ(history.requests[0].estimated_start(), 114ms);
  EXPECT_EQ(history.requests[0].estimated_end(), 116ms);
  EXPECT_EQ(history.requests[1].estimated_start(), 110ms);
  EXPECT_EQ(history.requests[1].estimated_end(), 190ms);
}

TEST(PositionsCollector, CountersAndSessionsEndWithTheirRecording) {
  History history;
  const AuditRequest old{.session = 1, .began = 8, .ended = 9, .position = 5};
  ASSERT_TRUE(Collector(history, 0ms).add(batch_of(1, 1, {old}), 10ms, 11ms));
  Collector restarted(history, 20ms);
  const AuditRequest fresh{.session = 1, .began = 1, .ended = 2, .position = 6};
  const AuditRequest restored{.session = 1, .began = 3, .ended = 4, .epoch = 1, .position = 1};
  ASSERT_TRUE(restarted.add(batch_of(1, 1, {fresh, restored}), 30ms, 31ms));
  EXPECT_EQ(check(history).answer, Answer::kOk);
  ASSERT_TRUE(Collector(history, 15ms).add(batch_of(1, 1, {{.position = 4}}), 16ms, 17ms));
  EXPECT_EQ(check(history).answer, Answer::kViolation);
}

TEST(PositionsCollector, SumsCountsAndMergesTheChangesOfReplicas) {
  History history;
  for (const auto node : {1U, 2U}) {
    Collector collector(history, 0ms);
    for (const auto poll : {1U, 2U, 3U}) {
      auto batch = batch_of(node, poll);
      batch.counts.dropped = poll;
      batch.counts.unchecked[static_cast<std::size_t>(Unchecked::kFailed)] = 4;
      batch.changes = {{.index = Index(poll), .key = 7}};
      ASSERT_TRUE(collector.add(batch, poll * 1ms, poll * 1ms));
    }
  }
  EXPECT_EQ(history.coverage.dropped, 6U);
  EXPECT_EQ(history.coverage.unchecked, (std::map<std::string, std::uint64_t>{{"failed", 8}}));
  EXPECT_EQ(history.records(), 3U);
}

TEST(PositionsCollector, MergesAndLimitsPrefixes) {
  auto batch = batch_of(1, 1, {{.keyspace = "other", .prefix = ":1:user:ann:"}});
  const auto add = [&batch](const std::string& stem, int count) {
    for (int i = 0; i < count; ++i) {
      batch.requests.push_back({.prefix = stem + std::to_string(i) + ':'});
    }
  };
  add(":1:queue:n", 16);
  add(":1:user:n", 100);
  add("n", 600);
  History history;
  ASSERT_TRUE(Collector(history, 0ms).add(batch, 1ms, 2ms));
  EXPECT_EQ(history.group_of(0).prefix, ":1:user:ann:");
  EXPECT_EQ(history.group_of(16).prefix, ":1:queue:n15:");
  EXPECT_EQ(history.group_of(17).prefix, ":1:user:");
  EXPECT_EQ(history.requests[17].group, history.requests[116].group);
  EXPECT_EQ(history.group_of(716).prefix, "");
  EXPECT_EQ(history.groups.size(), PrefixTable::kMaxPrefixes + 1);
}

TEST(PositionsCollector, RejectsABatchThatCannotFollow) {
  History history;
  Collector collector(history, 0ms);
  ASSERT_TRUE(collector.add(batch_of(1, 1), 1ms, 2ms));
  EXPECT_FALSE(collector.add(batch_of(1, 1), 3ms, 4ms));
  EXPECT_FALSE(collector.add(batch_of(2, 2), 3ms, 4ms));
  EXPECT_FALSE(collector.add(batch_of(1, 2, {{}, {.after_poll = 2}}), 3ms, 4ms));
  EXPECT_EQ(history.records(), 0U);
}

}  // namespace
}  // namespace kvorum::check::positions
