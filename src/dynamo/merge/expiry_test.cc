// The rules of docs/developing/merging.md#expiry, one example each.
#include "dynamo/merge/expiry.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "dynamo/legacy/test_records.h"
#include "dynamo/merge/draft.h"
#include "dynamo/merge/record.h"
#include "dynamo/merge/test_commands.h"

namespace kvorum::dynamo::expiry_test {
namespace {

struct Site {
  explicit Site(unsigned node) : last{{NodeId(node), Incarnation(1)}, 0} {}

  void run(std::int64_t now, const std::string& command) {
    ++last.counter;
    const HybridTime stamp =
        std::max(HybridTime::at(WallMs(now)), HybridTime{record.stamp().packed + 1});
    record.write(test::parse_edit(command).value(), {last, stamp, nullptr, is_upgraded},
                 WallMs(now), nullptr);
  }
  std::string at(std::int64_t now) const {
    record.read_at(WallMs(now));
    return record.exists(WallMs(now)) ? test::show(record) : "-";
  }

  Dot last;
  MergeRecord record;
  bool is_upgraded = true;
};

class MergeExpiry : public ::testing::Test {
 protected:
  void exchange() {
    std::vector<Loser> losers;
    a.record.merge(b.record, {}, losers);
    b.record.merge(a.record, {}, losers);
    EXPECT_EQ(test::row_bytes(a.record), test::row_bytes(b.record));
  }
  void load(const std::array<ByteView, 2>& stored) {
    a.record = test::record_from_hex(stored[0]);
    b.record = test::record_from_hex(stored[1]);
    for (Site* site : {&a, &b}) {
      site->last.counter = site->record.context().of(site->last.replica);
    }
  }
  void share(const std::string& command) {
    a.run(100, command);
    exchange();
  }

  Site a{1};
  Site b{2};
};

// The rules that also hold for a collection from before cluster version 21.
class MergeExpiryOfAnyAge : public MergeExpiry, public ::testing::WithParamInterface<bool> {
 protected:
  MergeExpiryOfAnyAge() { a.is_upgraded = b.is_upgraded = GetParam(); }
};
INSTANTIATE_TEST_SUITE_P(Upgraded, MergeExpiryOfAnyAge, ::testing::Bool());

TEST_P(MergeExpiryOfAnyAge, ALaterMemberSurvivesWithoutATtl) {
  share("sadd old");
  a.run(110, "expire 200");
  b.run(150, "sadd early");
  b.run(250, "sadd new");
  exchange();
  EXPECT_EQ(a.at(300), "{new}");
  EXPECT_EQ(a.record.size(), 1U);
  EXPECT_FALSE(a.record.find("old"));
  a.run(300, "expire 900");
  EXPECT_EQ(a.at(300), "{new}@900");
}

TEST_P(MergeExpiryOfAnyAge, APersistThatArrivesLateWins) {
  share("sadd old expire 200");
  b.run(150, "persist");
  EXPECT_EQ(a.at(250), "-");
  exchange();
  EXPECT_EQ(a.at(250), "{old}");
}

TEST_F(MergeExpiry, WhatSurvivesARemovalKeepsItsDeadline) {
  share("incr 1 expire 200");
  a.run(110, "del");
  b.run(120, "incr 20");
  exchange();
  EXPECT_EQ(a.at(130), "20@200");
}

TEST_F(MergeExpiry, AConcurrentCommandOverridesTheDeadlineOfARemovedKey) {
  a.run(100, "set 1 expire 900");
  a.run(110, "del");
  b.run(120, "set 2 expire 200");
  exchange();
  EXPECT_EQ(a.at(130), "2@200");
}

TEST_F(MergeExpiry, ARemovedStringDoesNotMakeACounterPersistent) {
  a.run(100, "set 1");
  a.run(110, "del");
  b.run(120, "incr 2 expire 200");
  exchange();
  EXPECT_EQ(a.at(130), "2@200");
}

TEST_P(MergeExpiryOfAnyAge, ANewKeyInheritsNoDeadline) {
  share("sadd old expire 200");
  a.run(110, "del");
  b.run(120, "del");
  b.run(130, "sadd new");
  EXPECT_EQ(b.at(130), "{new}");
  exchange();
  EXPECT_EQ(a.at(250), "{new}");
}

TEST_P(MergeExpiryOfAnyAge, AnExpiredKeyDoesNotReturnAfterWritesToIt) {
  share("hset theme dark expire 200");
  b.run(150, "hset user ann");
  a.run(250, "hdel other");
  a.run(260, "hset cart 1");
  exchange();
  EXPECT_EQ(b.at(270), "[cart=1]");
}

TEST_P(MergeExpiryOfAnyAge, ATimestampAheadOfTheClockDoesNotOutliveAKnownDeadline) {
  b.run(500, "sadd ahead");
  exchange();
  a.run(100, "expire 200");
  a.run(110, "sadd next");
  EXPECT_EQ(a.at(120), "{ahead next}@200");
}

TEST_P(MergeExpiryOfAnyAge, AMemberWithoutATtlExpiresWithAConcurrentCreation) {
  a.run(100, "sadd timed expire 200");
  b.run(110, "sadd plain");
  exchange();
  EXPECT_EQ(a.at(150), "{plain timed}@200");
  a.run(160, "srem timed");
  EXPECT_EQ(a.at(170), "{plain}@200");
}

TEST_P(MergeExpiryOfAnyAge, AnExpiredFieldDoesNotJoinAKeyThatIsCreatedElsewhere) {
  for (const std::int64_t created : {90, 150, 250}) {
    a.record.clear();
    b.record.clear();
    b.is_upgraded = true;
    a.run(100, "hset admin yes expire 200");
    b.run(created, "hincr visits 1 expire 900");
    exchange();
    EXPECT_EQ(a.at(199), "[admin=yes visits=1]@900");
    EXPECT_EQ(a.at(200), "[visits=1]@900");
    EXPECT_EQ(a.record.size(), 1U);
    EXPECT_FALSE(a.record.find("admin"));
    b.run(300, "persist");
    exchange();
    EXPECT_EQ(a.at(100), "[visits=1]");
  }
}

TEST_F(MergeExpiry, EachWindowOfAFieldEndsByItself) {
  a.run(100, "hincr hits 5 expire 200");
  b.run(110, "hincr hits 2 expire 900");
  exchange();
  a.run(120, "hincr hits 10");
  EXPECT_EQ(a.at(150), "[hits=17]@900");
  EXPECT_EQ(a.at(250), "[hits=12]@900");
}

TEST_F(MergeExpiry, ARenewalCoversAllLifetimesThatItFindsAlive) {
  a.run(100, "sadd first expire 200");
  b.run(110, "sadd second expire 300");
  exchange();
  a.run(150, "expire 900");
  EXPECT_EQ(a.at(800), "{first second}@900");
}

TEST_F(MergeExpiry, ANewSetDoesNotGetTheTtlOfACollectionThatWasRemovedConcurrently) {
  a.run(100, "hset f 1 expire 300");
  a.run(110, "incr 1");
  b.run(120, "sadd new");
  exchange();
  EXPECT_EQ(a.at(400), "{new}");
}

TEST_F(MergeExpiry, AMemberThatMissedTheTtlStaysExpiredThroughManyNewKeys) {
  share("sadd old");
  a.run(110, "expire 200");
  b.run(120, "sadd unaware");
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < 5 * MergeRecord::kMaxUnusedRenewals; ++i) {
    const auto now = static_cast<std::int64_t>(1000 + 100 * i);
    a.run(now, "sadd window expire " + std::to_string(now + 50));
    bytes = i == 2 * MergeRecord::kMaxUnusedRenewals ? a.record.bytes() : bytes;
  }
  EXPECT_EQ(a.record.bytes(), bytes);
  a.run(9000, "sadd last");
  exchange();
  EXPECT_EQ(b.at(9000), "{last}");
}

// Node 2 misses the TTL of a set, which has more than the remembered ones before and after it.
class ForgottenTtl : public MergeExpiry {
 protected:
  void begin(const std::string& command) {
    cycle(10, 9000);
    a.run(100, command);
    exchange();
    b.run(120, "sadd unaware");
  }
  void cycle(std::int64_t from, std::int64_t deadline) {
    for (std::int64_t now = from; now < from + 40; now += 2) {
      a.run(now, "sadd window expire " + std::to_string(deadline));
      a.run(now + 1, "del");
    }
  }
  // Returns what node 2 has afterwards.
  std::string forget_and_merge(std::int64_t later_deadline) {
    cycle(300, later_deadline);
    exchange();
    return b.at(400);
  }
};

TEST_F(ForgottenTtl, EndsAMemberThatKnewNone) {
  begin("sadd old");
  a.run(110, "expire 200");
  EXPECT_EQ(forget_and_merge(9000), "-");
}

TEST_F(ForgottenTtl, EndsAMemberThatKnewALongerOne) {
  begin("sadd old expire 5000");
  a.run(110, "expire 200");
  EXPECT_EQ(forget_and_merge(9000), "-");
}

TEST_F(ForgottenTtl, StaysWithAMemberThatSurvivesTheRemoval) {
  begin("sadd old");
  a.run(110, "expire 900");
  a.run(130, "srem old");
  EXPECT_EQ(forget_and_merge(900), "{unaware}@900");
}

TEST_F(ForgottenTtl, ExtendsNoTtlThatAMemberKnew) {
  begin("sadd old expire 500");
  a.run(130, "del");
  EXPECT_EQ(forget_and_merge(9000), "{unaware}@500");
}

TEST_F(ForgottenTtl, DoesNotApplyToLaterCollections) {
  cycle(10, 9000);
  b.run(49, "sadd concurrent");
  a.run(49, "sadd next");
  exchange();
  EXPECT_EQ(b.at(9500), "{concurrent next}");
}

TEST_F(ForgottenTtl, LeavesNoSummaryOfADraft) {
  cycle(10, 9000);
  a.run(100, "sadd last expire 9000");
  const Bytes before = test::row_bytes(a.record);
  MergeRecord::Draft(a.record, WallMs(110)).apply(test::parse_edit("srem last").value());
  EXPECT_EQ(test::row_bytes(a.record), before);
}

TEST_F(ForgottenTtl, OfBothSidesTakeConstantSpaceAndAreCollected) {
  std::size_t bytes = 0;
  for (std::int64_t now = 1000; now < 1100; ++now) {
    for (Site* site : {&a, &b}) {
      site->run(now, "sadd window expire 9000");
      site->run(now, "del");
    }
    exchange();
    bytes = now == 1020 ? a.record.bytes() : bytes;
  }
  EXPECT_LT(a.record.bytes(), bytes + bytes / 4);
  const Context limit = a.record.context();
  ++a.last.counter;
  a.record.collect({limit, [](const Context::Seen&) { return false; }},
                   {a.last, HybridTime::at(WallMs(2000))}, nullptr);
  EXPECT_EQ(a.record.bytes(), 0U);
}

TEST_F(MergeExpiry, EndedMembersAreCollectedOnceTheirTimeHasPassedEverywhere) {
  a.run(100, "sadd short expire 200");
  b.run(110, "sadd long expire 900");
  exchange();
  const Context limit = a.record.context();
  Stability stability{limit, [](const Context::Seen&) { return false; }, true, WallMs(199)};
  EXPECT_EQ(a.record.find_garbage(stability), MergeRecord::Garbage::kLater);
  stability.passed = WallMs(200);
  ASSERT_EQ(a.record.find_garbage(stability), MergeRecord::Garbage::kNow);
  ++a.last.counter;
  a.record.collect(stability, {a.last, HybridTime::at(WallMs(300))}, nullptr);
  EXPECT_EQ(a.at(100), "{long}@900");
}

TEST_F(MergeExpiry, ABackupKeepsTheDeadlineOfEachElement) {
  a.run(100, "hset admin yes expire 200");
  a.run(100, "hincr hits 5");
  b.run(110, "hincr hits 2 expire 900");
  exchange();
  a.record.flatten({{NodeId(9), Incarnation(1)}, 7});
  Row row;
  a.record.to_row(row);
  ASSERT_TRUE(b.record.load(row));
  EXPECT_EQ(b.at(150), "[admin=yes hits=7]@900");
  EXPECT_EQ(b.at(250), "[hits=2]@900");
}

TEST_F(MergeExpiry, ADraftSeesNoEndedMemberAndLeavesNoTrace) {
  a.run(100, "sadd short expire 200");
  b.run(110, "sadd long expire 900");
  exchange();
  const Bytes before = test::row_bytes(a.record);
  for (const std::int64_t now : {150, 250}) {
    {
      MergeRecord::Draft draft(a.record, WallMs(now));
      draft.apply(test::parse_edit("sadd new expire 500").value());
      EXPECT_EQ(test::show(a.record), now < 200 ? "{long new short}@500" : "{long new}@500");
    }
    EXPECT_EQ(test::row_bytes(a.record), before);
    EXPECT_EQ(test::show(a.record), now < 200 ? "{long short}@900" : "{long}@900");
  }
}

TEST_F(MergeExpiry, ACollectionKeepsTheOldFormUntilItIsCreatedAgain) {
  const auto has_lifetime = [this] {
    bool found = false;
    a.record.each_entries([&found](ValueType, ByteView, const Entries& entries) {
      found = found || entries.front().lifetime.id != 0;
    });
    return found;
  };
  a.is_upgraded = false;
  a.run(100, "sadd old expire 200");
  a.is_upgraded = true;
  a.run(110, "sadd next");
  EXPECT_FALSE(has_lifetime());
  a.run(250, "sadd new");
  EXPECT_TRUE(has_lifetime());
}

TEST_F(MergeExpiry, ADeadlineOfVersion7HidesTheWholeKey) {
  load(test::kVersion7Sets);
  exchange();
  EXPECT_EQ(a.at(150), "{new old}@200");
  EXPECT_EQ(a.at(260), "-");
}

TEST_F(MergeExpiry, ADeadlineOfVersion7SurvivesALaterRemoval) {
  load(test::kVersion7Counters);
  b.run(110, "del");
  exchange();
  EXPECT_EQ(a.at(130), "20@200");
  b.run(250, "incr 300");
  EXPECT_EQ(b.at(250), "300");
}

TEST_F(MergeExpiry, ResetsDoNotGrowACounter) {
  std::size_t bytes = 0;
  for (int i = 0; i < 100; ++i) {
    a.run(100, "incr 1");
    exchange();
    b.run(100, "set 0");
    exchange();
    bytes = i == 1 ? a.record.bytes() : bytes;
  }
  EXPECT_EQ(a.record.bytes(), bytes);
}

TEST(ExpiryEncoding, KeepsTheFormsOfVersion7AndRejectsOthers) {
  EXPECT_EQ(encoded(Expiry()), "");
  EXPECT_EQ(encoded(Expiry{WallMs(1)}), Bytes("\1\0\0\0\0\0\0\0", 8));
  for (const Expiry& expiry :
       {Expiry{.is_fallback = true}, Expiry{WallMs(INT64_MAX), kNoHorizon, 0, true},
        Expiry{WallMs(200), HybridTime::at(WallMs(300)), 50, true, true}}) {
    Expiry decoded;
    EXPECT_TRUE(decode(encoded(expiry), decoded));
    EXPECT_EQ(decoded, expiry);
    EXPECT_FALSE(decode(encoded(expiry) + "x", decoded));
  }
}

}  // namespace
}  // namespace kvorum::dynamo::expiry_test
