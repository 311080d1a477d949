#include "model/cluster/fault.h"

#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <vector>

#include "model/cluster/node_zones.h"

namespace kvorum {
namespace {

using Verb = FaultCommand::Verb;

Result<FaultCommand> parse(const std::string& line) {
  std::istringstream in(line);
  std::vector<std::string> words;
  for (std::string word; in >> word;) {
    words.push_back(word);
  }
  const std::vector<ByteView> views(words.begin(), words.end());
  const std::vector<NodeId> members = {NodeId(1), NodeId(2), NodeId(3)};
  return parse_fault(views, members);
}

TEST(Fault, EveryCommandIsUnderstood) {
  const auto cut = parse("CUT 1 3");
  ASSERT_TRUE(cut) << cut.error().detail;
  EXPECT_EQ(cut->verb, Verb::kRule);
  EXPECT_EQ(cut->kind, FaultKind::kCut);
  EXPECT_EQ(cut->a, NodeId(1));
  EXPECT_EQ(cut->b, NodeId(3));
  EXPECT_FALSE(cut->oneway);
  EXPECT_EQ(cut->lasts, Duration());

  EXPECT_EQ(parse("cut 1 2 oneway")->kind, FaultKind::kMute);
  EXPECT_EQ(parse("hold 2 * for 3s")->kind, FaultKind::kHold);
  EXPECT_EQ(parse("hold 2 * for 3s")->lasts, 3s);
  EXPECT_EQ(parse("hold 2 *")->b, NodeId());

  const auto delay = parse("delay 1 2 1s jitter 10ms unordered oneway seed 7 for 200ms");
  ASSERT_TRUE(delay) << delay.error().detail;
  EXPECT_EQ(delay->kind, FaultKind::kDelay);
  EXPECT_EQ(delay->delay, 1s);
  EXPECT_EQ(delay->jitter, 10ms);
  EXPECT_TRUE(delay->unordered && delay->oneway);
  EXPECT_EQ(delay->seed, 7u);
  EXPECT_EQ(delay->lasts, 200ms);

  EXPECT_EQ(parse("drop 1 2 20% oneway")->percent, 20u);
  EXPECT_EQ(parse("heal 1 2")->verb, Verb::kHeal);
  EXPECT_EQ(parse("release 1 2 oneway")->verb, Verb::kRelease);
  EXPECT_EQ(parse("status")->verb, Verb::kStatus);
  for (const auto* everything : {"heal", "reset"}) {
    EXPECT_EQ(parse(everything)->verb, Verb::kHeal);
    EXPECT_TRUE(parse(everything)->covers(NodeId(1), NodeId(3)));
  }
}

TEST(Fault, OtherNodesGetDurationsInAReleasedSpelling) {
  EXPECT_EQ(parse("cut 1 2 for 1m")->lasts, 60s);
  EXPECT_EQ(parse("CUT 1 * FOR 1M")->text, "CUT 1 * FOR 60s");
  EXPECT_EQ(parse("delay 1 2 1.5ms jitter 500us oneway for 0.25s")->text,
            "delay 1 2 1500us jitter 500us oneway for 250ms");
  EXPECT_EQ(parse("clock 2 -1h")->text, "clock 2 -3600s");
}

TEST(Fault, ABandwidthCountsBitsInPowersOf1000) {
  EXPECT_EQ(parse("bandwidth 1 2 100kbit")->kbit, 100u);
  EXPECT_EQ(parse("BANDWIDTH 1 2 1.5Mbit oneway for 2s")->kbit, 1500u);
  EXPECT_EQ(parse("bandwidth 1 2 100gbit")->kbit, 100'000'000u);
  EXPECT_EQ(format_bandwidth(1500), "1500kbit");
  EXPECT_EQ(format_bandwidth(10'000), "10mbit");
  EXPECT_EQ(format_bandwidth(2'000'000), "2gbit");
  EXPECT_EQ(transmission_time(1'250'000, 10'000), 1s);
  for (const std::string bad :
       {"1000000", "10mb", "10mbps", "mbit", "99kbit", "101gbit", "-1mbit"}) {
    EXPECT_EQ(parse("bandwidth 1 2 " + bad).error().detail,
              "KV.FAULT: '" + bad + "' is not a bandwidth such as 10mbit, from 100kbit to 100gbit");
  }
}

TEST(Fault, EachDirectionOfABandwidthLimitIsACommand) {
  using Texts = std::vector<Bytes>;
  const auto expand = [](const std::vector<ByteView>& args) {
    const NodeZones zones{{NodeId(1), "eu"}, {NodeId(2), "eu"}, {NodeId(3), "us"}};
    const auto expanded = expand_fault(args, zones);
    Texts texts;
    for (const auto& command : expanded->commands) {
      texts.push_back(command.text);
    }
    return texts;
  };
  EXPECT_EQ(expand({"bandwidth", "eu", "eu", "1000kbit", "for", "1m"}),
            (Texts{"bandwidth 1 2 1mbit oneway for 60s", "bandwidth 2 1 1mbit oneway for 60s"}));
  const Texts to_third{"bandwidth 1 3 1mbit oneway", "bandwidth 2 3 1mbit oneway"};
  EXPECT_EQ(expand({"bandwidth", "*", "3", "1mbit", "oneway"}), to_third);
  EXPECT_EQ(expand({"bandwidth", "eu", "us", "1mbit", "oneway"}), to_third);
  EXPECT_EQ(expand({"bandwidth", "3", "*", "1mbit"}).size(), 4u);
  const std::vector<ByteView> alone{"bandwidth", "1", "*", "1mbit"};
  EXPECT_EQ(expand_fault(alone, {{NodeId(1), ""}}).error().detail,
            "KV.FAULT: a single node has no links");
}

TEST(Fault, WhatIsWrongIsNamed) {
  const std::pair<const char*, const char*> cases[] = {
      {"", "the subcommand is missing"},
      {"explode 1 2", "unknown argument 'explode'"},
      {"cut", "a node is missing"},
      {"cut 1", "a node is missing"},
      {"cut 1 one", "'one' is not a node id"},
      {"cut -1 2", "'-1' is not a node id"},
      {"cut 1 0", "node 0 is not in the cluster"},
      {"cut 1 4", "node 4 is not in the cluster"},
      {"cut 2 2", "a link needs two different nodes, but both are 2"},
      {"cut * *", "at least one end of the link must be a specific node"},
      {"heal 1", "a node is missing"},
      {"cut 1 2 3", "unknown argument '3'"},
      {"cut 1 2 seed 3", "unknown argument 'seed'"},
      {"cut 1 2 oneway oneway", "'oneway' is given twice"},
      {"heal 1 2 for 3s", "unknown argument 'for'"},
      {"status 1", "unknown argument '1'"},
      {"delay 1 2", "a delay is missing"},
      {"delay 1 2 50", "'50' is not a duration such as 500ms, 10s or 2m"},
      {"delay 1 2 ms", "'ms' is not a duration such as 500ms, 10s or 2m"},
      {"delay 1 2 -5ms", "'-5ms' is not a duration from 0s to 86400s"},
      {"delay 1 2 86401s", "'86401s' is not a duration from 0s to 86400s"},
      {"delay 1 2 99999999999s", "'99999999999s' is not a duration from 0s to 86400s"},
      {"delay 1 2 500ns", "'500ns' is not a multiple of 1us"},
      {"delay 1 2 5ms jitter 6ms", "the jitter cannot exceed the delay"},
      {"disk * 5ms", "this subcommand needs one specific node"},
      {"disk 1 -5ms", "'-5ms' is not a duration from 0s to 86400s"},
      {"clock 1 --5ms", "'-5ms' is not a duration from 0s to 86400s"},
      {"disk 1 5ms oneway", "unknown argument 'oneway'"},
      {"delay 1 2 5ms seed x", "'x' is not a seed: use a number from 0 to 2^64 - 1"},
      {"drop 1 2 101%", "'101%' is not a probability such as 20%, up to 100%"},
      {"drop 1 2 20", "'20' is not a probability such as 20%, up to 100%"},
      {"bandwidth 1 2", "a bandwidth is missing"},
      {"bandwidth 1 2 1mbit seed 3", "unknown argument 'seed'"},
      {"cut 1 2 for", "the duration is missing"},
      {"cut 1 2 for 0s", "the duration of a rule must be greater than 0"},
      {"cut 1 2 for 1s oneway", "'for' and its duration must come last"},
      {"cut 1 0000000000000000000000000000000000002",
       "unknown argument '00000000000000000000000000000000...'"},
  };
  for (const auto& [line, want] : cases) {
    const auto parsed = parse(line);
    ASSERT_FALSE(parsed) << line;
    EXPECT_EQ(parsed.error().code, ErrorCode::kGeneric);
    EXPECT_EQ(parsed.error().detail, std::string("KV.FAULT: ") + want) << line;
  }
}

TEST(Fault, AStarStandsForAllOthers) {
  const auto cut = *parse("cut 3 *");
  EXPECT_TRUE(cut.covers(NodeId(3), NodeId(1)));
  EXPECT_TRUE(cut.covers(NodeId(2), NodeId(3)));
  EXPECT_FALSE(cut.covers(NodeId(1), NodeId(2)));
}

}  // namespace
}  // namespace kvorum
