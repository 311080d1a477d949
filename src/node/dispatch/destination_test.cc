#include "node/dispatch/destination.h"

#include <gtest/gtest.h>

#include <array>
#include <string_view>

namespace kvorum::node::destination_test {
namespace {

using enum Destination;
using enum Extent;

constexpr std::array kFacts = {&RouteFacts::on_cluster_port,
                               &RouteFacts::is_placed,
                               &RouteFacts::has_partition_scope,
                               &RouteFacts::has_replica,
                               &RouteFacts::is_pipelined,
                               &RouteFacts::has_keys,
                               &RouteFacts::is_sent_to_every_master,
                               &RouteFacts::has_other_owner,
                               &RouteFacts::reads_replica};

struct Row {
  Extent first;  // up to and including `last`
  Extent last;
  std::string_view facts;  // in the order of kFacts: yes, no, or either
  Destination destination;
};

// clang-format off
constexpr Row kRows[] = {
    // Cluster port, placed, scope, replica, pipelined, keys, every master, other owner, READONLY
    {kOnePartition,  kBlocking,      "n..n.....", kLane},
    {kOnePartition,  kOnePartition,  "n.ny.....", kLocal},
    {kOnePartition,  kOnePartition,  "n.yyn....", kLocal},
    {kOnePartition,  kOnePartition,  "n.yyy....", kLane},
    {kBlocking,      kAllPartitions, "n..y.....", kLocal},
    {kAllPartitions, kAllPartitions, "n..n.....", kDivided},
    {kThisNode,      kThisNode,      "n........", kLocal},
    {kDivisible,     kDivisible,     "n.y......", kDivided},
    {kDivisible,     kDivisible,     "n.n......", kCrossSlot},
    {kIndivisible,   kIndivisible,   "n........", kCrossSlot},
    {kWatched,       kWatched,       "ny.......", kDivided},
    {kWatched,       kWatched,       "nn.......", kLocal},

    {kDivisible,     kWatched,       "y........", kCrossSlot},
    {kOnePartition,  kThisNode,      "y..y..y..", kLocal},
    {kOnePartition,  kThisNode,      "y..n..y..", kNowhere},
    {kOnePartition,  kThisNode,      "y.....nn.", kLocal},
    {kOnePartition,  kThisNode,      "y....ynyn", kRedirect},
    {kOnePartition,  kThisNode,      "y..y.ynyy", kLocal},
    {kOnePartition,  kThisNode,      "y..n.ynyy", kRedirect},
    {kOnePartition,  kThisNode,      "yn...nny.", kLocal},
    {kOnePartition,  kThisNode,      "yy.y.nny.", kLocal},
    {kOnePartition,  kThisNode,      "yy.n.nny.", kRedirect},
};
// clang-format on

bool matches(const Row& row, const RouteFacts& facts) {
  for (std::size_t i = 0; i < kFacts.size(); ++i) {
    if (row.facts.at(i) == (facts.*kFacts[i] ? 'n' : 'y')) {
      return false;
    }
  }
  return row.first <= facts.extent && facts.extent <= row.last;
}

TEST(DestinationTest, EveryCombinationOfFactsFollowsExactlyOneRowOfTheTable) {
  for (unsigned extent = 0; extent <= static_cast<unsigned>(kWatched); ++extent) {
    for (unsigned bits = 0; bits < 1U << kFacts.size(); ++bits) {
      RouteFacts facts{.extent = static_cast<Extent>(extent)};
      for (std::size_t i = 0; i < kFacts.size(); ++i) {
        facts.*kFacts[i] = ((bits >> i) & 1) != 0;
      }
      int rows = 0;
      for (const auto& row : kRows) {
        if (matches(row, facts)) {
          ++rows;
          ASSERT_EQ(choose_destination(facts), row.destination) << extent << ' ' << row.facts;
        }
      }
      ASSERT_EQ(rows, 1) << extent << ' ' << bits;
    }
  }
}

}  // namespace
}  // namespace kvorum::node::destination_test
