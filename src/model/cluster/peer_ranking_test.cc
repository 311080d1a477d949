#include "model/cluster/peer_ranking.h"

#include <gtest/gtest.h>

#include <string>

namespace kvorum::peer_ranking_test {
namespace {

constexpr PartitionId kPartition(7);

// Sorts nodes with one-digit ids, and puts a bar behind the best.
std::string sorted(const PeerRanking& ranking, const std::string& ids,
                   PartitionId id = kPartition) {
  std::vector<NodeId> nodes;
  for (const char digit : ids) {
    nodes.emplace_back(static_cast<NodeId::rep>(digit - '0'));
  }
  const auto best = ranking.sort(id, nodes);
  std::string text;
  for (const auto node : nodes) {
    text += std::to_string(node.value());
  }
  return text.insert(best, "|");
}

TEST(PeerRanking, SmallAndUnknownDifferencesAreTies) {
  const PeerRanking ranking({{NodeId(1), false, 70ms}, {NodeId(2), false, 74ms}, {NodeId(3)}});
  EXPECT_TRUE(ranking.is_uniform());
  EXPECT_EQ(sorted(ranking, "2314"), "2314|");
}

TEST(PeerRanking, AChainOfTiesDoesNotHideADifference) {
  const PeerRanking ranking({{NodeId(1), false, 1ms},
                             {NodeId(2), false, 5ms},
                             {NodeId(3), false, 9ms},
                             {NodeId(4), false, 70ms}});
  EXPECT_EQ(sorted(ranking, "4321"), "21|34");
  EXPECT_EQ(sorted(ranking, ""), "|");
}

TEST(PeerRanking, UnreadyAndSilentReplicasComeLastButRemain) {
  const PeerRanking ranking(
      {{NodeId(1), true, 1ms}, {NodeId(2), false, 20ms, {kPartition}}, {NodeId(3), false, 150ms}});
  EXPECT_EQ(sorted(ranking, "123"), "3|21");
  EXPECT_EQ(sorted(ranking, "123", kPartition.next()), "2|31");
  EXPECT_EQ(sorted(ranking, "1"), "1|");
}

}  // namespace
}  // namespace kvorum::peer_ranking_test
