// How a cluster begins: not before all nodes have met with empty disks, and never a second time.
#include "node/base/cluster/forming.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "model/cluster/meta.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

// None of them has met another one.
void start_apart(TestCluster& cluster, const std::vector<std::uint32_t>& ids) {
  for (std::uint32_t id = 1; id <= 3; ++id) {
    cluster.crash(id);
  }
  for (const auto id : ids) {
    cluster.start(id);
  }
}

TEST(Forming, WaitsForEveryNodeOfTheConfiguration) {
  TestCluster cluster(3);
  start_apart(cluster, {1, 2});
  for (const auto* line :
       {"SET k v", "SELECT 1", "ACL SETUSER u", "KV.KEYSPACE CREATE other", "KV.POLICY LIST",
        "KV.KEYSPACE ALTER main replicas=3", "KV.KEYSPACE ALTER main level=eventual", "SYNC",
        "KV.BACKUP START", "KV.MEMBERS REMOVE 3", "KV.MEMBERS CANCEL", "KV.MEMBERS CANSTOP 2"}) {
    EXPECT_THAT(
        cluster.ask(1, line),
        StartsWith("-LOADING the cluster is not bootstrapped yet: waiting for node 3 to connect"))
        << line;
  }
  EXPECT_THAT(cluster.ask(1, "CONFIG SET maxmemory 1gb"), StartsWith("-LOADING"));
  EXPECT_TRUE(cluster.run_until(
      [&] { return cluster.node(2).notes.find("--init --without 3") != std::string::npos; }));
  EXPECT_EQ(cluster.node(1).node->group(kMetaPartition)->term(), Term());
  cluster.start(3);
  cluster.wait_leader();
  EXPECT_EQ(cluster.ask(1, "SET k v"), "OK");
}

TEST(Forming, CanLeaveOutANodeThatIsNamed) {
  TestCluster cluster(3, 1, [](Options& options) { options.without = {NodeId(3)}; });
  start_apart(cluster, {1, 2});
  cluster.wait_leader();
  EXPECT_EQ(cluster.ask(1, "SET k v"), "OK");
  cluster.start(3);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(3, "GET k") == "\"v\""; }));
  cluster.crash(1);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(2, "SET k w") == "OK"; }))
      << "it came empty, and nobody was registered for it: it has a vote";
}

// Node 1 stays down after the handshakes, and the others restart before the first entry.
void lose_founder_after_handshakes(TestCluster& cluster) {
  start_apart(cluster, {1, 2, 3});
  for (const std::uint32_t id : {1u, 2u, 3u}) {
    cluster.deaf.insert({NodeId(id), kMetaPartition});
  }
  cluster.run_for(200ms);  // all have met, and may vote
  start_apart(cluster, {2, 3});
  cluster.deaf.clear();
}

TEST(Forming, AnOlderFounderThatFailsAfterTheHandshakesCanReturn) {
  TestCluster cluster(3, 1, [](Options& options) { options.preview = true; });
  cluster.old_programs = {1};
  lose_founder_after_handshakes(cluster);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.ask(2, "SET k v") == "OK"; }));
  EXPECT_EQ(cluster.hello(NodeId(2)).version, kOldestVersion);
  cluster.start(1);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(1, "GET k") == "\"v\""; }));
}

TEST(Forming, AFounderThatFailsAfterTheHandshakesDoesNotHoldTheVersionBack) {
  TestCluster cluster(3);
  lose_founder_after_handshakes(cluster);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.ask(2, "SET k v") == "OK"; }));
  EXPECT_EQ(TestClient(cluster, 2, "0").packet({"MULTI", "RPUSH list a", "EXEC"}).back(), "[1]");
  cluster.start(1);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(1, "LLEN list") == "1"; }));
}

TEST(Forming, NodesWithoutInitFormNothing) {
  TestCluster cluster(3);
  start_apart(cluster, {});
  for (const std::uint32_t id : {1u, 2u, 3u}) {
    cluster.start(id, false);
  }
  EXPECT_THAT(cluster.ask(2, "GET k"), HasSubstr("started without --init"));
}

TEST(Forming, AMajorityThatLostItsDisksJoinsTheNodeThatHasTheData) {
  TestCluster cluster(3);
  cluster.wait_leader();
  ASSERT_EQ(cluster.ask(1, "SET k v"), "OK");
  ASSERT_TRUE(cluster.run_until([&] { return cluster.ask(1, "KV.AT prefix GET k") == "\"v\""; }));
  cluster.wipe(2);
  cluster.wipe(3);
  cluster.start(2);
  cluster.start(3);
  cluster.run_for(2s);  // a leader that lost the others has stepped down
  for (const std::uint32_t id : {1u, 2u, 3u}) {
    EXPECT_THAT(
        cluster.ask(id, "SET k w"),
        StartsWith(id == 1 ? "-NOLEADER nodes 2 and 3 started with an empty data directory"
                           : "-LOADING nodes 2 and 3 started with an empty data directory"));
  }
  EXPECT_EQ(cluster.ask(1, "KV.AT prefix GET k"), "\"v\"");
  EXPECT_EQ(cluster.leader(), 0u);
  EXPECT_THAT(cluster.ask(1, "KV.STATUS"), HasSubstr("Nodes 2 and 3 started with an empty"));
  // Nor do they form a cluster once the node that has the data is gone.
  cluster.crash(1);
  for (const std::uint32_t id : {2u, 3u}) {
    cluster.crash(id);
    cluster.start(id);
  }
  cluster.run_for(3s);
  EXPECT_EQ(cluster.leader(), 0u);
}

TEST(Forming, ANodeWithoutAMajorityNamesThoseThatAreGone) {
  TestCluster cluster(3);
  cluster.wait_leader();
  cluster.run_for(2s);
  EXPECT_EQ(cluster.node(1).notes.find("not bootstrapped yet"), std::string::npos)
      << "they just met";
  cluster.crash(2);
  cluster.crash(3);
  cluster.run_for(2s);
  EXPECT_EQ(cluster.ask(1, "SET k v"),
            "-NOLEADER nodes 2 and 3 of the 3 voters are down or unreachable; nothing was done");
  EXPECT_THAT(cluster.ask(1, "KV.STATUS"), HasSubstr("\nnote: Nodes 2 and 3 are down"));
  cluster.start(3);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(1, "SET k v") == "OK"; }));
  cluster.run_for(1s);
  EXPECT_THAT(cluster.ask(1, "KV.STATUS"), HasSubstr("\nnote: Node 2 is down"));
  EXPECT_THAT(cluster.ask(1, "KV.STATUS"), Not(HasSubstr("no quorum")));
}

TEST(Forming, EveryNodeNamesTheOneThatLostItsVote) {
  TestCluster cluster(3);
  cluster.wait_leader();
  cluster.run_for(1s);  // the reports from before the election are replaced
  EXPECT_THAT(cluster.ask(1, "KV.STATUS"), Not(HasSubstr("note:")));
  cluster.wipe(2);
  cluster.start(2);
  EXPECT_TRUE(cluster.run_until([&] { return cluster.ask(2, "SET k v") == "OK"; }));
  cluster.run_for(1s);
  for (const std::uint32_t id : {1u, 2u, 3u}) {
    EXPECT_THAT(cluster.ask(id, "KV.STATUS"), HasSubstr("\nnote: Node 2 started with an empty"))
        << id;
    EXPECT_THAT(cluster.ask(id, "INFO kvorum"), HasSubstr(id == 2 ? "voter:0" : "voter:1"));
  }
  EXPECT_TRUE(cluster.run_until(
      [&] { return cluster.ask(1, "KV.STATUS").find("note:") == std::string::npos; }, 60s));
}

TEST(Forming, TellsOtherNodeListsAndOtherClustersApart) {
  TestCluster one(3);
  TestCluster other(3, 2);
  one.wait_leader();
  other.wait_leader();
  const auto& node = *one.node(1).node;
  auto peer = one.hello(NodeId(2));
  EXPECT_EQ(node.objection(peer), "");
  EXPECT_THAT(node.objection(other.hello(NodeId(2))),
              HasSubstr("another cluster with the same id"));
  peer.members = {NodeId(1), NodeId(2)};
  EXPECT_THAT(node.objection(peer), HasSubstr("lists nodes 1 2, and this node's lists 1 2 3"));
}

TEST(Founders, StopWhenANodeOutsideTheirListKnowsThemFromAnotherCluster) {
  std::string reason;
  TestCluster cluster(3, 1, [&reason](Options& options) {
    options.on_superseded = [&reason](const std::string& text) { reason = text; };
  });
  cluster.wait_leader();
  cluster.run_for(1s);
  auto peer = cluster.hello(NodeId(2));
  peer.formation = Formation(2);
  cluster.node(1).node->meet(peer);
  EXPECT_EQ(reason, "") << "node 2 is on its list, and may be the one with the wrong directory";
  peer.node = NodeId(4);
  peer.members = {NodeId(4), NodeId(5)};
  cluster.node(1).node->meet(peer);
  EXPECT_EQ(reason, "") << "the other cluster does not list node 1";
  peer.members = {NodeId(1), NodeId(2), NodeId(3), NodeId(4)};
  cluster.node(1).may_stop = true;
  cluster.node(1).node->meet(peer);
  EXPECT_THAT(reason, HasSubstr("an empty cluster with nodes 2 and 3, but node 4 knows it"));
  EXPECT_THAT(reason, HasSubstr("If node 4 is the outdated one"));
  EXPECT_TRUE(cluster.run_until([&] { return cluster.node(1).node == nullptr; }));
}

TEST(Founders, AreReadyOnlyOnceAllHaveTheFirstEntry) {
  TestCluster cluster(3);
  start_apart(cluster, {1, 2, 3});
  cluster.deaf.insert({NodeId(3), kMetaPartition});
  ASSERT_TRUE(cluster.run_until([&] { return cluster.ask(1, "SET k v") == "OK"; }));
  cluster.run_for(2s);
  EXPECT_THAT(cluster.ask(1, "KV.READY"), HasSubstr("writes:ready redundancy:not-formed"));
  cluster.deaf.clear();
  for (const std::uint32_t id : {1U, 2U, 3U}) {
    EXPECT_TRUE(cluster.run_until(
        [&] { return cluster.ask(id, "KV.READY") == "\"reads:ready writes:ready\""; }));
  }
}

TEST(Forming, TheConfigurationOnDiskRules) {
  TestCluster cluster(3);
  cluster.wait_leader();  // long before the first checkpoint
  cluster.run_for(1s);
  cluster.crash(1);
  const auto& store = *cluster.node(1).store;
  EXPECT_TRUE(check_members(store, {NodeId(1), NodeId(2), NodeId(3)}));
  const auto alone = check_members(store, {NodeId(1)});
  ASSERT_FALSE(alone);
  EXPECT_THAT(alone.error().detail,
              HasSubstr("lists nodes 1, but the cluster of this data directory has nodes 1 2 3"));
  EXPECT_TRUE(check_members(*store::open_mem(), {NodeId(1)}));
}

}  // namespace
}  // namespace kvorum::node
