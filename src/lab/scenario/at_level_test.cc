#include "lab/scenario/at_level.h"

#include <gtest/gtest.h>

#include <variant>

namespace kvorum::lab::at_level_test {
namespace {

Scenario parsed(const std::string& text) {
  auto scenario = parse_scenario(text, "s");
  EXPECT_TRUE(scenario) << scenario.error().detail;
  return *scenario;
}

TEST(AtLevel, EveryRequestIsAtItAndOnlyItsPromiseIsExpected) {
  const auto scenario = parsed(R"({
    "level": "sequential", "initial": {"x": 0},
    "clients": [{"level": "prefix", "requests": [
      {"type": "fault", "do": "kill", "node": "leader"},
      {"type": "get", "key": "x", "level": "linearizable"}]}],
    "workload": {"clients": 1, "operations": 1, "keys": ["x"], "level": "prefix"},
    "faults": [{"do": "stop", "node": "leader"}],
    "expect": {"violates": "linearizable", "final": {"x": 0}}})");
  const auto loose = at_level(scenario, *parse_level("eventual"));
  EXPECT_EQ(to_string(loose.level), "eventual");
  EXPECT_EQ(loose.clients[0].level, std::nullopt);
  EXPECT_EQ(std::get<FaultAction>(loose.clients[0].steps[0]).node, NodeId(1));
  EXPECT_EQ(std::get<Operation>(loose.clients[0].steps[1]).level, std::nullopt);
  EXPECT_EQ(loose.load->level, std::nullopt);
  EXPECT_EQ(loose.faults[0].action.node, NodeId(1));
  EXPECT_EQ(loose.expect.model, (check::Model{check::ModelKind::kConvergence, 0}));
  EXPECT_EQ(loose.expect.violates, std::nullopt);
  EXPECT_TRUE(loose.expect.final.empty());
  EXPECT_EQ(loose.initial, scenario.initial);

  const auto strict = at_level(scenario, *parse_level("linearizable"));
  EXPECT_EQ(strict.faults[0].action.node, std::nullopt) << "there is a leader";
  EXPECT_EQ(strict.expect.model, (check::Model{check::ModelKind::kLinearizable, 0}));
}

TEST(AtLevel, WhatIsOfLeaderlessKeyspacesAloneGoesWithThem) {
  const auto scenario = parsed(R"({
    "level": "eventual", "nodes": 4, "n": 2, "w": 2, "r": 1, "conflict": "siblings",
    "durability": "fsync", "clients": [{"requests": [{"type": "put", "key": "x", "value": 1}]}]})");
  const auto ordered = at_level(scenario, *parse_level("sequential"));
  EXPECT_FALSE(ordered.n || ordered.w || ordered.r || ordered.conflict || ordered.durability);
  const auto quorum = at_level(scenario, *parse_level("quorum"));
  EXPECT_EQ(quorum.n, 2);
  EXPECT_FALSE(quorum.w || quorum.r) << "the level says how many";
  EXPECT_EQ(quorum.conflict, "siblings");
}

}  // namespace
}  // namespace kvorum::lab::at_level_test
