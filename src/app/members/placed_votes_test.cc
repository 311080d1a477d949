#include "app/members/placed_votes.h"

#include <gtest/gtest.h>

namespace kvorum::app::placed_votes_test {
namespace {

// Node 1 is a voter, and nodes 2 to 4 are learners.
MemberTable four_members() {
  MemberTable table;
  for (NodeId::rep id = 1; id <= 4; ++id) {
    table.members.push_back({NodeId(id), {}, "active", id == 1 ? "voter" : "learner", true});
  }
  return table;
}

TEST(PlacedVotes, NamesTheLearnersThatVoteInPlacedPartitions) {
  constexpr ByteView kTopology =
      "# Topology\r\n"
      "keyspace0:name=main,core=ordered,first_partition=1,partitions=2,replicas=3\r\n"
      "placement1:keyspace=main,partition=1,leader=1,resident=1+2+5,arriving=-,leaving=-,keys=4\r\n"
      "placement2:keyspace=main,partition=2,leader=1,resident=1+2,arriving=4,leaving=3\r\n";
  EXPECT_EQ(
      describe_placed_votes(four_members(), kTopology),
      "node 2 is a learner only for unplaced data: it is a voter of 2 of 2 placed partitions\n"
      "node 3 is a learner only for unplaced data: it is a voter of 1 of 2 placed partitions\n");
}

TEST(PlacedVotes, AddsNothingWithoutPlacement) {
  EXPECT_EQ(describe_placed_votes(four_members(), "# Topology\r\nnode2:id=2,reporting=1\r\n"), "");
}

}  // namespace
}  // namespace kvorum::app::placed_votes_test
