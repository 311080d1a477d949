#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/base/cluster/peer_request.h"
#include "node/base/cluster/test_metadata.h"

namespace kvorum::node::cluster_module_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

using MembershipTest = ClusterFixture;
using BootstrapTest = ClusterFixture;
using VersionGateTest = ClusterFixture;

TEST_F(MembershipTest, TracksLinksSeparatelyFromMembers) {
  peer_up(hello(2));
  EXPECT_FALSE(cluster.membership.reaches_all());
  peer_up(hello(3));
  EXPECT_TRUE(cluster.membership.reaches_all());
  cluster.membership.on_peer_down(NodeId(2), now().mono);
  EXPECT_FALSE(cluster.membership.is_up(NodeId(2)));
  EXPECT_TRUE(cluster.membership.contains(NodeId(2)));
  EXPECT_FALSE(cluster.membership.contains(NodeId(4)));
}

TEST_F(MembershipTest, SendReportsAReceiverThatWasRemovedBeforeTheReply) {
  const std::vector<ByteView> args{"KV.SEND", "3", "hello"};
  SendRequest request(runtime, sessions, cluster.membership, cluster.queries, args);
  ASSERT_TRUE(request.start(session, {}));
  cluster.membership.adopt({2, options.members, {{NodeId(1)}, {NodeId(2)}}, {NodeId(3)}, {}});
  request.reply(session);
  EXPECT_THAT(replies(), ElementsAre("[[3 \"down\"]]"));
}

TEST_F(BootstrapTest, VotesOnceAllNodesReportEmptyLogs) {
  peer_up(hello(2));
  EXPECT_THAT(cluster.bootstrap.missing_nodes(), ElementsAre(NodeId(3)));
  EXPECT_FALSE(cluster.bootstrap.may_vote());
  peer_up(hello(3));
  EXPECT_TRUE(cluster.bootstrap.may_vote());
}

TEST_F(BootstrapTest, JoinsExistingClusterWithoutVoteAndRejectsOthers) {
  auto peer = hello(2);
  peer.formation = Formation(9);
  peer_up(peer);
  peer_up(hello(3));
  EXPECT_EQ(cluster.bootstrap.formation(), Formation(9));
  EXPECT_FALSE(cluster.bootstrap.may_vote());
  peer.formation = Formation(11);
  EXPECT_THAT(cluster.bootstrap.objection(peer), HasSubstr("another cluster"));
}

TEST_F(BootstrapTest, DistrustsNodeThatLostItsDisk) {
  form();
  auto replaced = hello(3);
  replaced.incarnation = Incarnation(99);
  peer_up(hello(2));
  peer_up(replaced);
  EXPECT_TRUE(meta.trusted.at(NodeId(2)));
  EXPECT_FALSE(meta.trusted.at(NodeId(3)));
}

TEST_F(VersionGateTest, RisesToOldestProgramOnceAllNodesAreUp) {
  constexpr FeatureVersion kNext(kOldestVersion + 1);
  options.preview = true;
  form(kOldestVersion);
  meta.become_leader();
  peer_up(hello(2, kPreviewVersion));
  cluster.version.raise();
  EXPECT_FALSE(meta.has_proposals());
  peer_up(hello(3, kNext.number()));
  cluster.version.raise();
  EXPECT_FALSE(cluster.version.allows(kNext));
  commit();
  EXPECT_TRUE(cluster.version.allows(kNext));
  EXPECT_EQ(cluster.version.current(), kNext.number());
}

TEST_F(VersionGateTest, OlderDataRisesToTheOldestVersionWhileANodeIsDown) {
  form(3);
  EXPECT_EQ(cluster.version.current(), kOldestVersion);
  meta.become_leader();
  cluster.version.raise();
  commit();
  EXPECT_EQ(meta.machine().get(kVersionRowKey), std::to_string(kOldestVersion));
}

TEST_F(VersionGateTest, MarksOnlyADirectoryBelowTheOldestVersion) {
  for (const bool is_marked : {false, true}) {
    ASSERT_TRUE(cluster.version.open(*storage));
    store::Batch batch;
    cluster.version.persist(batch);
    EXPECT_EQ(batch.operations.empty(), is_marked);
    ASSERT_TRUE(storage->write({&batch}));
    EXPECT_EQ(read_version(*storage), kOldestVersion);
  }
}

TEST_F(VersionGateTest, DisconnectsAndRejectsOlderPrograms) {
  constexpr auto kNext = kOldestVersion + 1;
  options.preview = true;
  EXPECT_NE(cluster.version.objection(hello(3, kOldestVersion - 1)), "");
  peer_up(hello(2, kNext));
  peer_up(hello(3, kOldestVersion));
  form(kNext);
  cluster.membership.drain(out);
  EXPECT_THAT(out.parted, ElementsAre(NodeId(3)));
  EXPECT_EQ(cluster.version.objection(hello(2, kNext)), "");
  EXPECT_NE(cluster.version.objection(hello(3, kOldestVersion)), "");
}

TEST_F(VersionGateTest, StopsNodeAtUnknownVersion) {
  form(kNewestVersion + 1);
  runtime.drain(out);
  EXPECT_NE(out.fatal, "");
}

}  // namespace
}  // namespace kvorum::node::cluster_module_test
