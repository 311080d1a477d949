// When members are marked as away, and when the marks are cleared.
#include "node/control/members/silence_clocks.h"

#include <gtest/gtest.h>

#include "node/control/planning/replacement.h"

namespace kvorum::node::silence_clocks_test {
namespace {

class SilenceClocksTest : public testing::Test {
 protected:
  void start(std::uint32_t count, Duration limit = 600s) {
    for (std::uint32_t id = 1; id <= count; ++id) {
      list.members.push_back({NodeId(id)});
    }
    clocks.set_limit(limit);
  }
  // Returns the members that are away afterwards.
  std::string run(Duration time, ByteView silent, const NodeLinks& broken = {}) {
    for (; time > Duration(); time -= 1s) {
      clocks.advance(list, split_nodes(silent).value_or(std::vector<NodeId>()), broken, 1s);
      for (auto& member : list.members) {
        member.away = clocks.is_away(member);
      }
    }
    return join_nodes(away_members(list));
  }

  MemberList list;
  SilenceClocks clocks;
};

TEST_F(SilenceClocksTest, MarkingAndClearingEachTakeTheLimit) {
  start(4);
  EXPECT_EQ(run(599s, "2"), "-");
  EXPECT_EQ(run(1s, "2"), "2");
  EXPECT_EQ(run(599s, "-"), "2");
  EXPECT_EQ(run(1s, "2"), "2");
  EXPECT_EQ(run(599s, "-"), "2");
  EXPECT_EQ(run(1s, "-"), "-");
}

TEST_F(SilenceClocksTest, OnlyAWholeMinuteRestartsAClock) {
  start(4);
  run(590s, "2");
  run(60s, "-");
  EXPECT_EQ(run(590s, "2"), "-");
  EXPECT_EQ(run(59s, "-"), "-");
  EXPECT_EQ(join_nodes(clocks.health().just_returned), "2");
  EXPECT_EQ(run(1s, "2"), "2");
}

TEST_F(SilenceClocksTest, ShorterLimitShortensTheMinute) {
  start(4, 5s);
  run(4s, "2");
  run(5s, "-");
  EXPECT_EQ(run(4s, "2"), "-");
}

TEST_F(SilenceClocksTest, ClocksStopDuringBriefPausesOfAnotherNode) {
  start(5);
  for (int pause = 0; pause < 5; ++pause) {
    run(100s, "1");
    run(59s, "1,2");
  }
  EXPECT_EQ(run(99s, "1"), "-");
  EXPECT_EQ(run(1s, "1"), "1");
}

TEST_F(SilenceClocksTest, ClocksReturnToZeroOnceOverAThirdHaveBeenSilentForAMinute) {
  start(9);
  run(500s, "1");
  EXPECT_EQ(run(60s, "1,2,3,4"), "-");
  EXPECT_TRUE(clocks.health().too_many_silent);
  EXPECT_EQ(run(599s, "1,2,3"), "-");
  EXPECT_EQ(run(1s, "1,2,3"), "1,2,3");
}

TEST_F(SilenceClocksTest, EarlierFailuresDoNotCountTowardsTheThird) {
  start(5);
  run(600s, "1");
  EXPECT_EQ(run(600s, "1,2"), "1,2");
}

TEST_F(SilenceClocksTest, ZeroMarksNobodyAndStillClears) {
  start(6);
  run(600s, "1");
  clocks.set_limit(0s);
  EXPECT_EQ(run(1000s, "1,2"), "1");
  EXPECT_EQ(run(60s, "2"), "-");
}

TEST_F(SilenceClocksTest, LinkMustStayBrokenForAMinute) {
  start(4);
  const NodeLinks link{{NodeId(1), NodeId(2)}};
  run(59s, "-", link);
  run(1s, "-");
  run(59s, "-", link);
  EXPECT_EQ(clocks.health().broken_links, link);
  EXPECT_TRUE(clocks.health().long_broken_links.empty());
  run(1s, "-", link);
  EXPECT_EQ(clocks.health().long_broken_links, link);
}

TEST_F(SilenceClocksTest, MarkIsStoredBesideTheOtherFlags) {
  start(6);
  list.founders = {NodeId(1)};
  list.members[0].zone = list.members[3].zone = "away";
  list.members[1].forced = list.members[2].forced = true;
  EXPECT_EQ(run(600s, "1,2"), "1,2");
  EXPECT_EQ(decode_members(encode(list)), list);
}

}  // namespace
}  // namespace kvorum::node::silence_clocks_test
