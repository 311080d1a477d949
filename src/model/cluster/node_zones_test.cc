#include "model/cluster/node_zones.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/words.h"

namespace kvorum::node_zones_test {
namespace {

// Nodes 1 and 4 are in eu, 2 and 5 in US, and 3 in `oneway`.
std::string expanded(ByteView line,
                     const std::vector<std::string>& names = {"eu", "US", "oneway"}) {
  const auto fault = expand_fault(split_words(line), assign_zones(names, 5), "");
  if (!fault) {
    return fault.error().detail;
  }
  std::string text;
  for (const auto& command : fault->commands) {
    text += (text.empty() ? "" : ", ") + command.text;
  }
  return text;
}

TEST(ExpandFault, AZoneStandsForEachOfItsNodes) {
  EXPECT_EQ(expanded("CUT eu US"), "CUT 1 2, CUT 1 5, CUT 4 2, CUT 4 5");
  EXPECT_EQ(expanded("delay oneway eu 5ms oneway"), "delay 3 1 5ms oneway, delay 3 4 5ms oneway");
  EXPECT_EQ(expanded("disk US 5ms"), "disk 2 5ms, disk 5 5ms");
  EXPECT_EQ(expanded("cut 4 eu"), "cut 4 1");
}

TEST(ExpandFault, AStarLeavesTheLinksWithinTheZoneUnlessItHeals) {
  EXPECT_EQ(expanded("cut eu *"), "cut 1 2, cut 1 3, cut 1 5, cut 4 2, cut 4 3, cut 4 5");
  EXPECT_EQ(expanded("cut * eu"), "cut 2 1, cut 2 4, cut 3 1, cut 3 4, cut 5 1, cut 5 4");
  EXPECT_EQ(expanded("heal eu *"), "heal 1 *, heal 4 *");
}

TEST(ExpandFault, EachLinkWithinAZoneGetsOneRulePerDirection) {
  EXPECT_EQ(expanded("hold eu eu"), "hold 1 4");
  EXPECT_EQ(expanded("hold eu eu oneway"), "hold 1 4 oneway, hold 4 1 oneway");
}

TEST(ExpandFault, ANumberIsAlwaysANode) { EXPECT_EQ(expanded("cut 1 *", {"2", "1"}), "cut 1 *"); }

TEST(ExpandFault, RefusesBadInput) {
  EXPECT_EQ(expanded("cut * us"), "unknown zone 'us'; the zones are eu, US, oneway");
  EXPECT_EQ(expanded("cut 1 eu", {}), "unknown zone 'eu'; the cluster has no zones");
  EXPECT_EQ(expanded("cut eu *", {"eu"}), "there is no link between eu and *");
  EXPECT_EQ(expanded("cut eu 9"), "node 9 is not in the cluster");
  EXPECT_EQ(expanded("cut eu"), "a node is missing");
  EXPECT_EQ(expanded("reset eu"), "unknown argument 'eu'");
  EXPECT_EQ(expanded(""), "the subcommand is missing");
}

}  // namespace
}  // namespace kvorum::node_zones_test
