#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lab/analysis/latency.h"
#include "lab/runner/sim_play.h"

namespace kvorum::lab::scenario_zones_test {
namespace {

using testing::ElementsAre;
using testing::Field;

// Nodes 1 and 4 are in eu.
Result<Scenario> with_zones(const std::string& fields) {
  return parse_scenario(R"({"nodes": 4, "zones": ["eu", "us", "ap"], )" + fields + "}", "zones");
}

TEST(ScenarioZones, ADelayToAllOthersLeavesOutTheZoneItself) {
  const auto scenario = with_zones(R"("clients": [{"requests": []}],
      "delays": [{"from": "eu", "ms": 5}, {"from": 3, "to": "us", "ms": 5}])");
  ASSERT_TRUE(scenario) << scenario.error().detail;
  std::string links;
  for (const auto& link : scenario->delays) {
    links += fmt::format("{}>{} ", link.from.value(), link.to.value());
  }
  EXPECT_EQ(links, "1>2 1>3 3>2 4>2 4>3 ");
}

TEST(ScenarioZones, AnUnknownZoneIsRefusedWithTheKnownOnes) {
  for (const auto* requests_and_more :
       {R"(], "node": "sa"}])", R"({"type": "move", "node": "sa"}]}])",
        R"({"type": "fault", "do": "kill", "node": "sa"}]}])",
        R"({"type": "fault", "do": "cut eu sa"}]}])", R"(]}], "leaders": ["sa"])",
        R"(]}], "delays": [{"to": "sa", "ms": 1}])"}) {
    const auto scenario =
        with_zones(std::string(R"("clients": [{"requests": [)") + requests_and_more);
    ASSERT_FALSE(scenario) << requests_and_more;
    EXPECT_THAT(scenario.error().detail,
                testing::EndsWith(": unknown zone 'sa'; the zones are eu, us, ap"));
  }
}

TEST(ScenarioZones, LeaseholdersAreTheLeaderOrAllReplicas) {
  const auto with_holders = [](const std::string& value) {
    return with_zones(R"("clients": [{"requests": []}], "leaseholders": )" + value);
  };
  EXPECT_TRUE(with_holders(R"("all")").value().follower_leases);
  EXPECT_FALSE(with_holders(R"("leader")").value().follower_leases);
  const auto refused = with_holders(R"("eu")");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().detail, "leaseholders: must be leader or all");
}

TEST(ScenarioZones, LeaseholdersReadInTheirOwnZone) {
  const auto scenario = with_zones(R"("level": "lease", "leaders": ["eu"], "leaseholders": "all",
      "delays": [{"from": "ap", "ms": 20}, {"to": "ap", "ms": 20}],
      "clients": [{"node": "ap", "requests": [{"type": "sleep", "ms": 1000},
      {"type": "get", "key": "a"}, {"type": "get", "key": "a"}]}])");
  ASSERT_TRUE(scenario) << scenario.error().detail;
  const auto record = play_simulated(*scenario, {});
  ASSERT_TRUE(record) << record.error().detail;
  std::vector<ZoneLatency> zones;
  add_zone_latencies(*record, zones);
  EXPECT_THAT(zones.at(2).read_ms, testing::UnorderedElementsAre(testing::Ge(40), testing::Lt(20)));
}

// Without zones, all four nodes would vote, and two would be no majority.
TEST(ScenarioZones, TheSimulatedClusterSurvivesTheLossOfAZone) {
  const auto scenario = with_zones(R"("clients": [{"node": "us", "requests": [
      {"type": "fault", "do": "delay ap * 20ms"}, {"type": "fault", "do": "kill", "node": "eu"},
      {"type": "sleep", "ms": 2000}, {"type": "put", "key": "a", "value": 1},
      {"type": "move", "node": "ap"}, {"type": "get", "key": "a"}]}])");
  ASSERT_TRUE(scenario) << scenario.error().detail;
  const auto record = play_simulated(*scenario, {});
  ASSERT_TRUE(record) << record.error().detail;
  EXPECT_THAT(record->faults, ElementsAre(Field(&FaultSpan::text, "delay ap * 20ms"),
                                          Field(&FaultSpan::text, "node 1 killed"),
                                          Field(&FaultSpan::text, "node 4 killed")));
  std::vector<ZoneLatency> zones;
  add_zone_latencies(*record, zones);
  EXPECT_THAT(zones.at(1).write_ms, ElementsAre(testing::Ge(40)));
  EXPECT_THAT(zones.at(2).read_ms, ElementsAre(testing::Ge(40)));
}

}  // namespace
}  // namespace kvorum::lab::scenario_zones_test
