#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "app/server/peer_list.h"
#include "app/server/peer_plan.h"

namespace kvorum::app::peer_start_test {

using Action = PeerPlan::Action;
using testing::HasSubstr;

std::string parsed(const std::string& text, std::optional<std::uint16_t> port = {}) {
  const auto peers = parse_peers(text, port);
  return peers ? peers_text(*peers) : peers.error().detail;
}

TEST(PeerList, IsSortedAndGetsDefaultPorts) {
  EXPECT_EQ(parsed("c,a:7002, b"), "a:7002,b:7001,c:7001");
  EXPECT_EQ(parsed("b,a", 6379), "a:6379,b:6379");
  EXPECT_EQ(parsed("a,b:7002", 7002), "a:7001,b:7002");
}

TEST(PeerList, MalformedEntriesAreRefused) {
  EXPECT_EQ(parsed("a,b,a:7001"), "--peers lists a:7001 twice");
  for (const auto* text : {",", "a:0", "a:x", "0.0.0.0", "a\"b", "tcp://a:1"}) {
    EXPECT_FALSE(parse_peers(text, {})) << text;
  }
}

std::string own(const std::string& list, const std::string& host, std::optional<std::uint16_t> port,
                const std::vector<std::string>& local) {
  const LocalMachine machine{
      "kv-1", [&](const std::string& name) { return std::ranges::count(local, name) > 0; }};
  const auto found = find_own_address(*parse_peers(list, port), host, port, machine);
  return !found ? found.error().detail : *found ? to_string(**found) : "none";
}

TEST(PeerList, TheHostNameBeatsAStaleAddress) {
  EXPECT_EQ(own("kv-0.kv,kv-1.kv,kv-10.kv", "", {}, {"kv-0.kv"}), "kv-1.kv:7001");
  EXPECT_EQ(own("kv-1.east,kv-1.west", "", {}, {"kv-1.west"}), "kv-1.west:7001");
  EXPECT_EQ(own("a,b:7005", "", {}, {"b"}), "b:7005");
  EXPECT_EQ(own("a,b", "", {}, {}), "none");
}

TEST(PeerList, AnAmbiguousEntryNeedsAFlag) {
  EXPECT_EQ(own("a,b", "", {}, {"a", "b"}), "this node could be any of a:7001,b:7001: give --host");
  EXPECT_EQ(own("a:1,a:2", "a", {}, {}), "this node could be any of a:1,a:2: give --port");
  EXPECT_EQ(own("a:1,a:2", "", 2, {"a"}), "a:2");
  EXPECT_EQ(own("a.kv,b.kv", "a", {}, {}), "--host a must be spelled as in --peers: a.kv");
  EXPECT_EQ(own("a:7005,b:7005", "d", {}, {}), "d:7005");
}

EmptyNode empty(const std::string& host) {
  return {.process = static_cast<std::uint64_t>(host[0]),
          .address = host + ":7001",
          .peer_port = 8001,
          .http_port = 9001,
          .peers = "a:7001,b:7001,c:7001",
          .cluster = ClusterId(5),
          .has_password = false,
          .obstacle = "",
          .settings = bootstrap_settings(ClusterConfig())};
}

// Each letter of `hosts` is a member. Bootstrap id 0 means that it is still bootstrapping.
RunningNode running(char host, std::uint64_t formation, const std::string& hosts = "abc") {
  RunningNode node;
  node.settings.cluster = ClusterId(5);
  node.table.formation = Formation(formation);
  for (const char name : hosts) {
    const NodeId id(static_cast<NodeId::rep>(node.table.members.size() + 1));
    node.table.members.push_back(
        {id, {std::string(1, name), 7001, 8005}, MemberState::kActive, "voter"});
    node.table.node = name == host ? id : node.table.node;
  }
  return node;
}

class PeerPlanTest : public testing::Test {
 protected:
  PeerPlan plan() const {
    return plan_peer_start(self, was_removed, {{{"a"}, a}, {{"b"}, b}, {{"c"}, c}});
  }
  std::string reason() const {
    EXPECT_EQ(plan().action, Action::kWait);
    return plan().reason;
  }

  const Error silent{ErrorCode::kIo, "no answer"};
  EmptyNode self = empty("a");
  bool was_removed = false;
  decltype(PeerReport::answer) a = empty("a"), b = empty("b"), c = empty("c");
};

TEST_F(PeerPlanTest, EmptyPeersBootstrapInTheOrderOfTheList) {
  std::get<EmptyNode>(c).peer_port = 8003;
  const auto founders = plan().founders;
  ASSERT_EQ(plan().action, Action::kBootstrap);
  ASSERT_EQ(founders.size(), 3U);
  EXPECT_EQ(founders[2].id, NodeId(3));
  EXPECT_EQ(founders[2].host, "c");
  EXPECT_EQ(founders[2].peer_port, 8003);
}

TEST_F(PeerPlanTest, ASilentPeerIsWaitedFor) {
  c = silent;
  EXPECT_EQ(reason(), "peer c:7001: no answer");
  b = running('b', 0);
  EXPECT_EQ(reason(), "peer c:7001: no answer");
}

TEST_F(PeerPlanTest, ANodeNeedNotReachItself) {
  a = silent;
  EXPECT_EQ(plan().action, Action::kBootstrap);
}

TEST_F(PeerPlanTest, ABootstrapThatOthersHaveBegunIsContinued) {
  b = running('b', 0);
  ASSERT_EQ(plan().action, Action::kBootstrap);
  EXPECT_EQ(plan().founders[1].peer_port, 8005);
  std::get<RunningNode>(b).settings.cluster = ClusterId(6);
  EXPECT_EQ(reason(), "peer b:7001: it is bootstrapping with other settings");
  b = running('b', 0, "ab");
  EXPECT_EQ(reason(), "peer b:7001: it is bootstrapping a cluster of a:7001,b:7001");
}

TEST_F(PeerPlanTest, DifferencesAreNamed) {
  auto& other = std::get<EmptyNode>(b);
  other.cluster = ClusterId(6);
  EXPECT_THAT(reason(), HasSubstr("another `cluster` setting"));
  other.has_password = true;
  EXPECT_THAT(reason(), HasSubstr("it has requirepass"));
  other.settings[0] = "databases = 4";
  EXPECT_EQ(reason(), "peer b:7001: it has databases = 4, and this node databases = 16");
  other.obstacle = "has --no-bootstrap";
  EXPECT_EQ(reason(), "peer b:7001: it has --no-bootstrap");
  other.peers = "b:7001,c:7001";
  EXPECT_THAT(reason(), HasSubstr("it has --peers b:7001,c:7001, and this node a:7001,"));
}

TEST_F(PeerPlanTest, ANameThatLeadsToTheWrongNodeDoesNotCount) {
  c = b;
  EXPECT_THAT(reason(), HasSubstr("peer c:7001: the node there is b:7001"));
  c = a;
  EXPECT_THAT(reason(), HasSubstr("peer c:7001: that address leads to this node"));
  c = running('x', 7, "xyz");
  EXPECT_THAT(reason(), HasSubstr("peer c:7001: the node there is x:7001"));
}

TEST_F(PeerPlanTest, TheSecondNodeWithOneNameWaits) {
  self.process = 1;
  EXPECT_EQ(reason(), "peer a:7001: another node runs under this node's name");
}

TEST_F(PeerPlanTest, OnePeerWithAClusterIsEnoughToJoin) {
  b = silent;
  c = running('c', 7);
  self.obstacle = "has --no-bootstrap";
  EXPECT_EQ(plan().action, Action::kJoin);
  EXPECT_EQ(peers_text(plan().targets), "c:7001");
  b = running('b', 8);
  EXPECT_EQ(reason(), "b:7001 and c:7001 belong to different clusters");
}

TEST_F(PeerPlanTest, OnlyAListedNodeWithoutAnObstacleBootstraps) {
  self.obstacle = "has --no-bootstrap";
  EXPECT_EQ(reason(), "no peer has a cluster to join, and this node has --no-bootstrap");
  self = empty("d");
  EXPECT_EQ(reason(), "no peer has a cluster to join, and this node is not in --peers");
}

TEST_F(PeerPlanTest, ARemovedNodeJoinsOnlyIfListed) {
  b = running('b', 7);
  was_removed = true;
  EXPECT_EQ(plan().action, Action::kJoin);
  self = empty("d");
  EXPECT_THAT(reason(), HasSubstr("joins again only if --peers lists it"));
  was_removed = false;
  EXPECT_EQ(plan().action, Action::kJoin);
}

TEST_F(PeerPlanTest, ANodeThatMayBeAListedOneDoesNotJoinAsANewOne) {
  self.address = "";
  a = silent;
  b = running('b', 7);
  c = running('c', 7);
  EXPECT_THAT(reason(), HasSubstr("cannot tell whether this node is a:7001"));
  a = running('a', 7);
  EXPECT_EQ(plan().action, Action::kJoin);
}

TEST(DroppedNode, IsRecognizedOnlyFromItsOwnCluster) {
  auto peer = running('a', 7, "ab");
  peer.table.next_id = NodeId(4);
  const auto dropped = [&peer](std::uint64_t cluster, std::uint32_t id) {
    return has_dropped({{"a"}, peer}, ClusterId(cluster), NodeId(id));
  };
  EXPECT_TRUE(dropped(5, 3));
  EXPECT_FALSE(dropped(6, 3));
  EXPECT_FALSE(dropped(5, 4));  // the peer has not heard of its join yet
  EXPECT_FALSE(dropped(5, 2));
  peer.table.members[1].state = MemberState::kLost;
  EXPECT_TRUE(dropped(5, 2));
  peer.table.formation = Formation();
  EXPECT_FALSE(dropped(5, 3));
}

TEST(EmptyNodeDescription, SurvivesEncodingAndRefusesDamage) {
  auto pairs = empty("a").encode();
  EXPECT_EQ(EmptyNode::decode(pairs), empty("a"));
  *std::next(std::ranges::find(pairs, "peer-port")) = "70000";
  EXPECT_FALSE(EmptyNode::decode(pairs));
}

TEST(EmptyNodeDescription, IgnoresUnknownNamesAndNeedsTheKnownOnes) {
  auto pairs = empty("a").encode();
  pairs.insert(pairs.begin(), {"zone", "east"});
  EXPECT_EQ(EmptyNode::decode(pairs), empty("a"));
  *std::ranges::find(pairs, "obstacle") = "other";
  EXPECT_FALSE(EmptyNode::decode(pairs));
  EXPECT_FALSE(EmptyNode::decode({"process"}));
}

TEST(DerivedClusterId, DependsOnListAndSettings) {
  const auto id = derive_cluster_id(*parse_peers("a,b", {}), {"x"});
  EXPECT_EQ(id, derive_cluster_id(*parse_peers("b,a:7001", {}), {"x"}));
  EXPECT_NE(id, derive_cluster_id(*parse_peers("a,c", {}), {"x"}));
  EXPECT_NE(id, derive_cluster_id(*parse_peers("a,b", {}), {"y"}));
}

}  // namespace kvorum::app::peer_start_test
