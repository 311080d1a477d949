// The rules of docs/developing/merging.md#expiry, one example each.
#include "dynamo/merge/expiry.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "dynamo/legacy/test_records.h"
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
    record.write(test::parse_edit(command).value(), {last, stamp}, WallMs(now), nullptr);
  }
  std::string at(std::int64_t now) const {
    return record.exists(WallMs(now)) ? test::show(record) : "-";
  }

  Dot last;
  MergeRecord record;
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

TEST_F(MergeExpiry, ALaterMemberSurvivesWithoutATtl) {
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

TEST_F(MergeExpiry, APersistThatArrivesLateWins) {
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

TEST_F(MergeExpiry, ANewKeyInheritsNoDeadline) {
  share("sadd old expire 200");
  a.run(110, "del");
  b.run(120, "del");
  b.run(130, "sadd new");
  EXPECT_EQ(b.at(130), "{new}");
  exchange();
  EXPECT_EQ(a.at(250), "{new}");
}

TEST_F(MergeExpiry, AnExpiredKeyDoesNotReturnAfterWritesToIt) {
  share("hset theme dark expire 200");
  b.run(150, "hset user ann");
  a.run(250, "hdel other");
  a.run(260, "hset cart 1");
  exchange();
  EXPECT_EQ(b.at(270), "[cart=1]");
}

TEST_F(MergeExpiry, ATimestampAheadOfTheClockDoesNotOutliveAKnownDeadline) {
  b.run(500, "sadd ahead");
  exchange();
  a.run(100, "expire 200");
  a.run(110, "sadd next");
  EXPECT_EQ(a.at(120), "{ahead next}@200");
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
