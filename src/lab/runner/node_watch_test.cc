#include "lab/runner/node_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <tuple>

namespace kvorum::lab {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr NodeId kNode(2);

Glance holds(std::map<std::string, std::string> values, std::uint64_t term = 0) {
  return {std::move(values), term > 0, term};
}

std::vector<std::tuple<std::int64_t, std::string, std::string>> told(const NodeSights& sights) {
  std::vector<std::tuple<std::int64_t, std::string, std::string>> out;
  for (const auto& one : sights.holdings) {
    EXPECT_EQ(one.node, kNode);
    out.emplace_back(one.from_ns, one.key, one.value.value_or("-"));
  }
  return out;
}

TEST(NodeSights, OnlyWhatChangedCounts) {
  NodeSights sights;
  sights.add(kNode, 10, holds({}));
  EXPECT_THAT(told(sights), IsEmpty());
  sights.add(kNode, 20, holds({{"x", "1"}}));
  sights.add(kNode, 30, holds({{"x", "1"}}));
  sights.add(kNode, 40, holds({{"x", "2"}, {"y", "1"}}));
  sights.add(kNode, 50, holds({{"y", "1"}}));
  EXPECT_THAT(told(sights), ElementsAre(std::tuple(20, "x", "1"), std::tuple(40, "x", "2"),
                                        std::tuple(40, "y", "1"), std::tuple(50, "x", "-")));
}

TEST(NodeSights, WhoLedAndInWhichTerm) {
  NodeSights sights;
  for (const auto& [at, term] : {std::pair(10, 1), {20, 1}, {30, 2}, {40, 0}, {50, 3}, {60, 3}}) {
    sights.add(kNode, at, holds({}, static_cast<std::uint64_t>(term)));
  }
  sights.add(kNode, 70, std::nullopt);
  sights.add(kNode, 80, holds({}, 3));
  std::vector<std::tuple<std::uint64_t, std::int64_t, std::int64_t>> led;
  for (const auto& one : sights.leadings) {
    led.emplace_back(one.term, one.from_ns, one.to_ns);
  }
  EXPECT_THAT(led, ElementsAre(std::tuple(1, 10, 20), std::tuple(2, 30, 30), std::tuple(3, 50, 60),
                               std::tuple(3, 80, 80)));
}

}  // namespace
}  // namespace kvorum::lab
