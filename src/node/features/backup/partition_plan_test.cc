#include "node/features/backup/partition_plan.h"

#include <gmock/gmock.h>

#include <set>

namespace kvorum::node::partition_plan_test {
namespace {

KeyspaceTable original() {
  KeyspaceTable table;
  table.add(main_keyspace());
  table.add(parse_keyspace("orders", {"ordered", "partitions=3"}, 3).value());
  table.add(parse_keyspace("fast", {"leaderless", "partitions=2"}, 3).value());
  return table;
}

PartitionPlan plan(const std::vector<std::string>& requests) {
  return PartitionPlan::make(original(), requests).value();
}

KeyspaceTable planned(const std::vector<std::string>& requests) {
  auto table = original();
  plan(requests).apply(table);
  return table;
}

TEST(PartitionPlan, AssignsFreshIdsInTheOrderOfTheKeyspaces) {
  const auto table = planned({"orders=6", "main=12"});
  EXPECT_EQ(table.find("main")->first_partition, PartitionId(7));
  EXPECT_EQ(table.find("orders")->first_partition, PartitionId(19));
  EXPECT_EQ(table.next_partition, PartitionId(25));
  EXPECT_EQ(planned({"0=12", "1=6"}), table);
  EXPECT_EQ(planned({"orders=3"}), original());
}

TEST(PartitionPlan, EverySlotGoesToAChildOfItsParent) {
  const auto before = *original().find("orders");
  for (const auto* request : {"orders=6", "orders=21", "orders=1023"}) {
    const auto divided = plan({request});
    const auto after = *planned({request}).find("orders");
    for (const auto parent : partitions_of(before)) {
      const auto children = divided.division_of(parent).value().children;
      EXPECT_EQ(first_slot(after, *children.begin()), first_slot(before, parent));
      EXPECT_EQ(first_slot(after, *children.end()), first_slot(before, parent.next()));
    }
    EXPECT_FALSE(divided.division_of(PartitionId(1)));
    EXPECT_FALSE(divided.division_of(PartitionId(5)));
  }
}

TEST(PartitionPlan, OnlyEqualPlansShareAnOrigin) {
  EXPECT_EQ(plan({"main=1"}).origin_id(8), 8U);
  EXPECT_EQ(plan({"main=2", "orders=6"}).origin_id(8), plan({"1=6", "0=2"}).origin_id(8));
  const std::set ids{plan({}).origin_id(8), plan({"main=6"}).origin_id(8),
                     plan({"main=6"}).origin_id(9), plan({"main=12"}).origin_id(8),
                     plan({"orders=6"}).origin_id(8)};
  EXPECT_EQ(ids.size(), 5U);
}

TEST(PartitionPlan, RefusesBadRequests) {
  for (const auto& [request, cause] : {std::pair<std::string, std::string>{"12", "KEYSPACE=COUNT"},
                                       {"=12", "KEYSPACE=COUNT"},
                                       {"orders=", "from 1 to 1024"},
                                       {"orders=0", "from 1 to 1024"},
                                       {"orders=-3", "from 1 to 1024"},
                                       {"orders=1026", "from 1 to 1024"},
                                       {"orders=1", "a multiple of 3"},
                                       {"orders=4", "a multiple of 3"},
                                       {"other=2", "no keyspace 'other'"},
                                       {"fast=4", "leaderless"},
                                       {"0=2", "'main' is named more than once"}}) {
    const auto made = PartitionPlan::make(original(), {"main=1", request});
    ASSERT_FALSE(made) << request;
    EXPECT_THAT(made.error().detail, testing::StartsWith(request));
    EXPECT_THAT(made.error().detail, testing::HasSubstr(cause));
  }
}

}  // namespace
}  // namespace kvorum::node::partition_plan_test
