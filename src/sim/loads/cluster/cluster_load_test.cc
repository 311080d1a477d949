#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/corners.h"
#include "sim/loads/cluster/list_history.h"
#include "sim/loads/cluster/slot_map.h"
#include "sim/sim.h"

namespace kvorum::sim::cluster_load_test {
namespace {

using ::testing::HasSubstr;

// Each operation lasts 10 ns.
HistoryRecord length_read(std::uint32_t conn, std::int64_t start_ns, std::uint64_t length,
                          const char* level = "linearizable") {
  HistoryRecord record;
  record.client = conn;
  record.start_ns = start_ns;
  record.end_ns = start_ns + 10;
  record.version = length;
  record.level = level;
  return record;
}

// Length 0: the outcome is unknown.
HistoryRecord push(std::uint32_t conn, std::int64_t start_ns, std::uint64_t length,
                   const char* element) {
  auto record = length_read(conn, start_ns, length);
  record.op = HistoryOp::kAppend;
  record.value = element;
  record.ended = length == 0 ? Ended::kUnknown : Ended::kOk;
  return record;
}

TEST(ListHistoryTest, OnlyAcceptedWritesTakeEffectAndOnlyOnce) {
  EXPECT_EQ(check_list_history({push(1, 0, 1, "a")}, {"a"}), "");
  EXPECT_THAT(check_list_history({push(1, 0, 2, "a")}, {"a", "a"}), HasSubstr("twice"));
  EXPECT_THAT(check_list_history({push(1, 0, 1, "a")}, {}), HasSubstr("contradicts"));
  EXPECT_THAT(check_list_history({push(1, 0, 2, "a")}, {"a"}), HasSubstr("contradicts"));
  EXPECT_THAT(check_list_history({}, {"a"}), HasSubstr("refused"));
}

TEST(ListHistoryTest, OnlyAnUnknownWriteMayBeOvertakenOnItsConnection) {
  const auto second = push(1, 0, 1, "b");
  EXPECT_THAT(check_list_history({push(1, 0, 2, "a"), second}, {"b", "a"}), HasSubstr("overtook"));
  EXPECT_EQ(check_list_history({push(2, 0, 2, "a"), second}, {"b", "a"}), "");
  EXPECT_EQ(check_list_history({push(1, 0, 0, "a"), second}, {"b", "a"}), "");
  EXPECT_EQ(check_list_history({push(1, 0, 0, "a"), second}, {"b"}), "");
}

TEST(ListHistoryTest, AReadIsAsFreshAsItsLevel) {
  const auto with = [](const HistoryRecord& read) {
    return check_list_history({push(1, 20, 1, "a"), read}, {"a"});
  };
  EXPECT_EQ(with(length_read(2, 25, 0)), "");
  EXPECT_THAT(with(length_read(2, 40, 0)), HasSubstr("began after"));
  EXPECT_EQ(with(length_read(2, 40, 0, "sequential")), "");
  EXPECT_THAT(with(length_read(1, 40, 0, "sequential")), HasSubstr("overtook"));
  EXPECT_EQ(with(length_read(1, 40, 0, "prefix")), "");
  EXPECT_THAT(with(length_read(2, 0, 1, "prefix")), HasSubstr("began after"));
  EXPECT_THAT(with(length_read(2, 40, 2, "prefix")), HasSubstr("contradicts"));
}

// A range is its first slot, its last slot, its master and its replicas.
std::string map_error(const std::vector<std::vector<std::uint32_t>>& ranges) {
  wire::Reply reply;
  for (const auto& range : ranges) {
    auto& fields = reply.elements.emplace_back().elements;
    for (const auto number : range) {
      auto& field = fields.emplace_back();
      field.integer = number;
      field.elements.resize(2);
      field.elements[1].integer = cluster_port_of(NodeId(number));
    }
  }
  const auto map = SlotMap::parse(reply, 3);
  return map ? "" : map.error().detail;
}

TEST(SlotMapTest, EachSlotNeedsOneOwnerAndEachNodeOneRole) {
  EXPECT_EQ(map_error({{10, 16383, 2}, {0, 9, 1, 3}}), "");
  EXPECT_EQ(map_error({{0, 8, 1}, {10, 16383, 2}}), "slot 9 has no owner");
  EXPECT_EQ(map_error({{0, 16382, 1}}), "slot 16383 has no owner");
  EXPECT_EQ(map_error({{0, 10, 1}, {10, 16383, 2}}), "slot 10 has two owners");
  EXPECT_EQ(map_error({{0, 9, 1, 2}, {10, 16383, 2}}), "node 2 is a master and a replica");
  EXPECT_THAT(map_error({{0, 16383, 4}}), HasSubstr("no node has port"));
}

TEST(ClusterLoadTest, ClientsFollowRedirectsAndRepeatWritesUnderFaults) {
  auto outcome = run(corner_named("cluster-clients", 1).value_or(Options()));
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  for (const char* name : {"slot maps", "cluster requests served", "cluster redirects",
                           "cluster large replies", "cluster repeated writes"}) {
    EXPECT_GT(outcome.counts[name], 0U) << name;
  }
}

TEST(ClusterLoadTest, ReplicasMoveUnderFaults) {
  auto outcome = run(corner_named("placement", 1).value_or(Options()));
  EXPECT_EQ(outcome.failure, Failure::kNone) << outcome.why;
  for (const char* name : {"cluster requests served", "replicas deleted", "levels refused"}) {
    EXPECT_GT(outcome.counts[name], 0U) << name;
  }
}

TEST(ClusterLoadTest, AClientMayLeaveWhileTheSearchForItsColdValuesIsSuspended) {
  auto options = corner_named("cluster-clients", 2).value_or(Options());
  options.memory_budget = 1;
  options.checkpoint_ms = 50;
  options.slice_us = 3;
  options.give_up_ms = 20;
  EXPECT_EQ(run(options).why, "");
}

}  // namespace
}  // namespace kvorum::sim::cluster_load_test
