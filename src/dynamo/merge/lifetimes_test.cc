// The rules of docs/developing/merging.md#expiry for strings and counters, by example. The
// histories are those of test_timeline.h.
#include "dynamo/merge/lifetimes.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "dynamo/merge/element_key.h"
#include "dynamo/merge/test_commands.h"
#include "dynamo/merge/test_timeline.h"

namespace kvorum::dynamo::lifetimes_test {
namespace {

using test::Timeline;

std::string healed(const std::string& history, const Timeline::Options& options = {},
                   int later = 0) {
  const Timeline timeline(options, test::steps_of(history));
  EXPECT_EQ(timeline.failure(), "") << history;
  return test::to_text(timeline.healed(later));
}

MergeRecord record_after(const std::string& history) {
  Row row;
  Timeline({}, test::steps_of(history)).record(0).to_row(row);
  MergeRecord record;
  EXPECT_TRUE(record.load(row));
  return record;
}

TEST(MergeLifetimes, TheLastSetOrDelWins) {
  EXPECT_EQ(healed("a setex 30, sync, b setex 30, a del"), "-");
  EXPECT_EQ(healed("a setex 30, sync, b setex 30, a del, b expire 30"), "-");
  EXPECT_EQ(healed("b setex 30, a del"), "-");
  EXPECT_EQ(healed("a setex 3, sync, b setex 30, -, a del"), "-");
  EXPECT_EQ(healed("a setex 30, sync, a del, b setex 30"), "400 until 34");
}

TEST(MergeLifetimes, IncrementsThatADelHasNotSeenSurviveWithTheirTtl) {
  EXPECT_EQ(healed("a incr, sync, b incr, a del"), "1");
  EXPECT_EQ(healed("a count 30, sync, b incr, a del"), "1 until 31");
  EXPECT_EQ(healed("a count 30, sync, a del, b del, b incr"), "1");
}

TEST(MergeLifetimes, ACommandThatChangesNothingRemovesNothing) {
  EXPECT_EQ(healed("a setex 4, sync, b expire 9, -, a expire 9"), "100 until 12");
  EXPECT_EQ(healed("a sadd, a expire 3, sync, b expire 9, a expire 9"), "1 until 13");
}

TEST(MergeLifetimes, AValueKeepsItsOwnDeadline) {
  EXPECT_EQ(healed("b setex 30, a setex 1, -"), "-");
  EXPECT_EQ(healed("b set, a setex 5"), "200 until 7");
  EXPECT_EQ(healed("a setex 9, sync, a expire 30, b expire 5"), "100 until 33");
}

TEST(MergeLifetimes, OnlyATimelyRenewalExtendsAnotherLifetime) {
  EXPECT_EQ(healed("b setex 30, -, a setex 1, b expire 30"), "-");
  EXPECT_EQ(healed("a setex 5, sync, a setex 5, b expire 5, -, -, b expire 5, -, -, b expire 5"),
            "300 until 15");
}

TEST(MergeLifetimes, AnExtensionCoversTheIncrementsOfTheValue) {
  EXPECT_EQ(healed("b setex 9, a setex 3, b expire 30, sync, a incr", {}, 20), "201 until 33");
}

TEST(MergeLifetimes, KeepTtlStaysInItsLifetime) {
  EXPECT_EQ(healed("a setex 9, sync, b expire 30, a keepttl"), "400 until 33");
  EXPECT_EQ(healed("b setex 9, a setex 5, b expire 30, sync, a keepttl"), "500 until 33");
}

TEST(MergeLifetimes, AnIncrementEndsWithItsWindow) {
  EXPECT_EQ(healed("b hit 3, b hit 3, -, a hit 3"), "1 until 7");
  EXPECT_EQ(healed("b hit 5, b hit 5, a hit 5"), "3 until 8");
  EXPECT_EQ(healed("b hit 5, b hit 5, a hit 5", {}, 3), "1 until 8");
  EXPECT_EQ(healed("b count 5, a count 9, sync, b incr", {}, 2), "2 until 11");
  EXPECT_EQ(healed("a hit 4, sync, b hit 4, b hit 4, a hit 4"), "1 until 9");
}

TEST(MergeLifetimes, AnIncrementAfterAnUnseenDeadlineGetsTheDurationAgain) {
  EXPECT_EQ(healed("a incr, sync, a expire 3, -, -, -, b incr, sync, a incr"), "2 until 10");
}

TEST(MergeLifetimes, AnEndedValueStillHidesOlderOnes) {
  EXPECT_EQ(healed("b setex 30, a setex 1, a count 5"), "1 until 8");
}

TEST(MergeLifetimes, AResetOfAClosedTotalHolds) {
  EXPECT_EQ(healed("b count 20, a count 30, b > c, a > b, b incr, c del, c del"), "2 until 32");
}

TEST(MergeLifetimes, AKeyOfAnEarlierReleaseKeepsItsRulesUntilItIsReplaced) {
  const Timeline::Options counter{&test::kCounterWithTtl};
  EXPECT_EQ(healed("-, -, b incr", counter), "2 until 10");
  EXPECT_EQ(healed("-, -, b expire 9, a incr", counter), "2 until 14");
  EXPECT_EQ(healed("-, -, b setex 30, a del", counter), "-");
  EXPECT_EQ(healed("-, a incr", {&test::kConcurrentValues}), "201 until 31");
}

TEST(MergeLifetimes, ReplicasOfAnEarlierReleaseHealAsTheyDidThere) {
  EXPECT_EQ(healed("", {&test::kCounterWithTtl}), "1 until 10");
  EXPECT_EQ(healed("", {&test::kConcurrentValues}), "200 until 31");
  EXPECT_EQ(healed("", {&test::kCounterAfterExpiry}), "1 until 9");
  EXPECT_EQ(healed("", {&test::kCounterOfThree}), "4");
  EXPECT_EQ(healed("", {&test::kMixedWrites}), "300 until 13");
}

TEST(MergeLifetimes, ANewCounterInheritsNoUncollectedTtl) {
  EXPECT_EQ(healed("a setex 3, -, -, sync, a del, b incr"), "1");
}

TEST(MergeLifetimes, AnExpiredMemberDoesNotJoinANewCollection) {
  EXPECT_EQ(healed("b sadd, b expire 2, -, a sadd, a expire 5"), "1 until 10");
}

TEST(MergeLifetimes, WindowsDoNotGrowACounterWhileAReplicaIsDown) {
  for (const char* window :
       {"a hit 5, a > b, b hit 5, b > a, -, ", "a count 5, b count 5, a > b, b incr, b > a, -, ",
        "a count 5, b count 7, b > a, a incr, a > b, b incr, -, -, "}) {
    std::string history;
    for (int i = 0; i < 600; ++i) {
      history += window;
    }
    EXPECT_LT(test::row_bytes(record_after(history + "-")).size(), 400U) << window;
  }
}

TEST(MergeLifetimes, GarbageCollectionLeavesNothingOfADeletedKey) {
  const std::string history = "b setex 30, c incr, a setex 30, a del, sync, b del";
  EXPECT_TRUE(record_after(history + ", sync").has_leftovers());
  EXPECT_EQ(record_after(history + ", gc").bytes(), 0U);
}

TEST(MergeLifetimes, APurgeDuringARetirementLeavesEqualRecords) {
  const Timeline timeline({}, test::steps_of("b del, b crash, c setex 2, gc, gc, a > b"));
  EXPECT_EQ(timeline.failure(), "");
  EXPECT_EQ(timeline.record(0).bytes(), 0U);
  EXPECT_EQ(test::row_bytes(timeline.record(1)), test::row_bytes(timeline.record(0)));
}

TEST(MergeLifetimes, FoldingKeepsLifetimesApart) {
  const std::string history =
      "b count 20, b crash, b incr, b crash, c count 40, c crash, gc, gc, gc";
  std::size_t totals = 0;
  record_after(history).each_entries(
      [&totals](ValueType, ByteView, const Entries& entries) { totals += entries.size(); });
  EXPECT_EQ(totals, 2U);
  EXPECT_EQ(healed(history), "3 until 45");
  EXPECT_EQ(healed(history, {}, 20), "1 until 45");
}

TEST(MergeLifetimes, ARestoredKeyKeepsTheDeadlineOfEachPart) {
  MergeRecord record = record_after("b count 9, c count 20, a setex 5, sync");
  const auto deadlines = record.deadlines();
  ASSERT_EQ(deadlines.size(), 3U);
  record.flatten({{NodeId(7), Incarnation(7)}, 1});
  Row row;
  record.to_row(row);
  ASSERT_TRUE(record.load(row));
  EXPECT_TRUE(record.deadlines() == deadlines);
  EXPECT_EQ(record.find({}, deadlines[0] + -1).value().base, "300");
  EXPECT_EQ(record.find({}, deadlines[0]).value().base, std::nullopt);
  EXPECT_EQ(record.find({}, deadlines[0]).value().sum.value().to_integer(), 2);
  EXPECT_EQ(record.find({}, deadlines[1]).value().sum.value().to_integer(), 1);
}

TEST(MergeLifetimes, ANewSketchDoesNotUniteWithDeletedOnes) {
  EXPECT_EQ(test::show(record_after("b pfadd, a pfadd, sync")), "100+200");
  EXPECT_EQ(test::show(record_after("b pfadd, a del, a pfadd, sync")), "300");
  EXPECT_EQ(test::show(record_after("b pfadd, a del, a pfadd, gc")), "300");
}

TEST(MergeLifetimes, ASketchOutlastsTheTombstoneOfItsOwnTransaction) {
  const std::vector edits = {test::parse_edit("del").value(), test::parse_edit("unite x").value()};
  const ReplicaId replica{NodeId(1), Incarnation(1)};
  MergeRecord record;
  record.write(edits, {{replica, 1}, {1}}, WallMs(1), nullptr);
  EXPECT_EQ(test::show(record), "x");
  const Context stable = record.context();
  record.collect({stable, [](const Context::Seen&) { return false; }}, {{replica, 2}, {2}},
                 nullptr);
  EXPECT_EQ(test::show(record), "x");
  EXPECT_FALSE(record.has_leftovers());
}

TEST(MergeLifetimes, AValueThatLosesToADelIsReported) {
  const Timeline timeline({}, test::steps_of("b set, a del"));
  MergeRecord record = record_after("b set, a del");
  std::vector<Loser> losers;
  record.merge(timeline.record(1), {}, losers);
  ASSERT_EQ(losers.size(), 1U);
  EXPECT_EQ(losers.front().lost.value, "100");
}

TEST(MergeLifetimes, MalformedEntriesAreRejected) {
  const Dot dot{{NodeId(1), Incarnation(1)}, 1};
  Context context;
  context.add(dot);
  const auto is_valid = [&](ByteView key, Entry entry) {
    entry.dot = entry.first = dot;
    Entries entries;
    return decode_element(key, encoded(Entries{entry}), context, entries);
  };
  const Bytes renewal = Bytes("\5\1") + "lifetime" + "\1";
  EXPECT_TRUE(is_valid(kRenewalsKey, {.value = renewal}));
  for (const Bytes& value : {Bytes(), renewal.substr(0, 2), renewal.substr(0, 10), renewal + "x"}) {
    EXPECT_FALSE(is_valid(kRenewalsKey, {.value = value}));
  }
  const Entry tombstone{.kind = Entry::Kind::kTombstone, .lifetime = {1}};
  EXPECT_TRUE(is_valid(kStringKey, tombstone));
  EXPECT_FALSE(is_valid(element_key(ValueType::kHash, "f"), tombstone));
  EXPECT_FALSE(is_valid(kStringKey, {.kind = Entry::Kind::kTombstone}));
  EXPECT_FALSE(is_valid(kStringKey, {.lifetime = {0, {5}}}));
  EXPECT_FALSE(is_valid(kStringKey, {.lifetime = {1, {UINT64_MAX - 1}}}));
}

}  // namespace
}  // namespace kvorum::dynamo::lifetimes_test
