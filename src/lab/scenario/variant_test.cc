#include "lab/scenario/variant.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "lab/runner/requests.h"
#include "lab/scenario/form.h"
#include "model/levels/level_table.h"

namespace kvorum::lab::variant_test {
namespace {

using testing::ElementsAre;
using testing::StartsWith;

std::string names_in(std::string_view list) {
  const auto variants = parse_variants(list);
  if (!variants) {
    return variants.error().detail;
  }
  std::string names;
  for (const auto& variant : *variants) {
    names += fmt::format("[{}]", variant.name);
  }
  return names;
}

Result<Scenario> one_read_at(const char* variant) {
  const auto scenario =
      parse_scenario(R"({"clients": [{"requests": [{"type": "get", "key": "x"}]}]})", "s");
  return apply_variant(scenario.value(), parse_variant(variant).value());
}

TEST(Variants, CommasWithinALevelDoNotSplitTheList) {
  EXPECT_EQ(names_in("w=2,r=2,w=3,r=1,sloppy,quorum,sloppy,9"),
            "[w=2,r=2][w=3,r=1,sloppy][quorum,sloppy][all]");
  EXPECT_EQ(names_in("w=1,w=2,r=2+conflict=siblings,Linearizability"),
            "[w=1][w=2,r=2+conflict=siblings][linearizable]");
}

TEST(Variants, RangesStandForEveryPairOfCounts) {
  EXPECT_EQ(names_in("w=1..2,r=1..2"), "[one][w=1,r=2][w=2,r=1][w=2,r=2]");
  EXPECT_EQ(names_in("lease,R=2,W=3..4,sloppy+n=5,w=2..2,all"),
            "[lease][w=3,r=2,sloppy+n=5][w=4,r=2,sloppy+n=5][w=2][all]");
  for (const auto* range : {"w=3..1", "w=0..2", "r=1..10", "w=..2", "w=1..", "n=1..3", ".."}) {
    EXPECT_THAT(names_in(range), StartsWith(fmt::format("'{}' is not a valid range", range)));
  }
}

TEST(Variants, BadListsAreRejected) {
  EXPECT_THAT(names_in("eventual,strong"), StartsWith("'strong' is not a consistency level"));
  EXPECT_THAT(names_in("w=2,"), StartsWith("'' is not a consistency level"));
  EXPECT_EQ(names_in("1,one"), "'one' is listed twice");
  EXPECT_EQ(names_in("quorum+tokens"),
            "'quorum+tokens': only sequential, causal and session use session tokens");
  EXPECT_EQ(names_in("session+tokens+n=2"), "'session+tokens+n=2': write +tokens once, at the end");
  for (const auto* setting : {"color=red", "n=x", "n", ""}) {
    EXPECT_THAT(names_in(fmt::format("one+{}", setting)),
                StartsWith(fmt::format("'{}' is not a valid keyspace setting", setting)));
  }
  for (const auto* impossible : {"w=4", "prefix+n=2", "one+conflict=../x", "one+n=0"}) {
    EXPECT_FALSE(one_read_at(impossible)) << impossible;
  }
}

TEST(Variants, AllHasEveryKindOfLevel) {
  const auto variants = parse_variants(kAllVariants).value();
  for (const auto& row : kLevelRows) {
    EXPECT_TRUE(std::ranges::any_of(variants, [&](const Variant& variant) {
      return variant.level.kind == row.kind;
    })) << row.word;
  }
}

TEST(Variants, ALevelThatNoClusterCanDefaultToIsSentWithEachRequest) {
  for (const auto* level : {"session", "bounded:200ms", "quorum,sloppy"}) {
    const auto scenario = one_read_at(level).value();
    const auto& client = scenario.clients.front();
    EXPECT_THAT(make_request(std::get<Operation>(client.steps.front()), client, scenario).args,
                ElementsAre("KV.AT", level, "GET", "x"));
    EXPECT_EQ(form(scenario)->main.leaderless(), scenario.level.kind != LevelKind::kBounded);
  }
}

TEST(Variants, SettingsReachTheKeyspaceAndTheModel) {
  const auto scenario = one_read_at("session+conflict=siblings+n=2+w=2").value();
  const auto keyspace = form(scenario)->main;
  EXPECT_EQ(fmt::format("{} {} {}", to_string(keyspace.conflict), keyspace.n, keyspace.w),
            "siblings 2 2");
  EXPECT_EQ(to_string(*scenario.expect.model), "convergence");
  EXPECT_EQ(to_string(*one_read_at("session")->expect.model), "levels");
}

TEST(Variants, LevelsArePartiallyOrdered) {
  const auto holds = [](const char* strong, const char* weak) {
    return implies(*parse_level(strong), *parse_level(weak), 3);
  };
  for (const auto& [strong, weak] : {std::pair("session", "eventual"),
                                     {"sequential", "causal"},
                                     {"all", "quorum"},
                                     {"quorum", "quorum,sloppy"},
                                     {"bounded:1s", "bounded:2s"},
                                     {"bounded:1s", "prefix"},
                                     {"linearizable", "all"}}) {
    EXPECT_TRUE(holds(strong, weak) && !holds(weak, strong)) << strong << " " << weak;
  }
  EXPECT_TRUE(holds("w=2,r=2", "quorum") && holds("quorum", "w=2,r=2"));
  EXPECT_FALSE(holds("session", "quorum") || holds("quorum", "session"));
}

}  // namespace
}  // namespace kvorum::lab::variant_test
