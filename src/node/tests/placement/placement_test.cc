#include "node/control/planning/spread.h"
#include "node/features/backup/messages.h"
#include "node/replication/ordered/marker_gate.h"
#include "node/replication/ordered/placement_report.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

class PlacedKeyspaceTest : public PlacementFixture {};

TEST_F(PlacedKeyspaceTest, SixNodesKeepHalfEach) {
  start(6);
  increment_to(1);
  place();
  expect_replicas(3);
  int keys = 0;
  for (const auto at : nodes) {
    EXPECT_EQ(cluster->node(at).store->partitions()->size(), 1 + 1 + 2);  // with group 0 and db1
    EXPECT_THAT(cluster->ask(at, "KV.MEMBERS"), HasSubstr(R"("settled" 1)"));
    EXPECT_THAT(cluster->ask(at, "KV.WHERE b"),
                HasSubstr(fmt::format(R"("leader" {})", leader(1))));
    EXPECT_THAT(cluster->ask(at, "INFO"), HasSubstr("keys="));
    keys += listed_master(at) == at ? std::stoi(client(at).ask("DBSIZE")) : 0;
  }
  EXPECT_EQ(keys, kKeys);
  increment_to(2);
  restart_all();
  expect_replicas(3);
  increment_to(3);
}

TEST_F(PlacedKeyspaceTest, ReplicasReturnToNodesThatDeletedThem) {
  start(3);
  place();
  int value = 0;
  for (const std::uint32_t id : {4U, 5U, 6U}) {
    increment_to(++value);
    join(id);
    settle();
    expect_replicas(3);
  }
  for (const std::uint32_t id : {4U, 5U, 6U}) {
    increment_to(++value);
    remove(id);
    expect_replicas(3);
  }
  increment_to(++value);
  EXPECT_THAT(cluster->ask(1, "KV.MEMBERS REMOVE 3"),
              HasSubstr("has replicas=3, and only 2 would be left"));
}

TEST_F(PlacedKeyspaceTest, MovesBySnapshot) {
  start(3, [](Options& options) {
    options.log_keep_bytes = 1;
    options.checkpoint_interval = 100ms;
  });
  place();
  increment_to(1);
  cluster->run_for(1s);
  join(4);
  settle();
  remove(1);
  expect_replicas(3);
  increment_to(2);
  EXPECT_THAT(cluster->node(4).notes, HasSubstr("partition 1: installed a snapshot"));
}

TEST_F(PlacedKeyspaceTest, ReplacesADeadNodeAndALostDisk) {
  start(5);
  place();
  increment_to(1);
  cluster->crash(5);
  cluster->run_for(2s);
  remove(5);
  expect_replicas(3);
  cluster->wipe(4);
  cluster->start(4, false);
  cluster->run_for(8s);
  expect_replicas(3);
  cluster->crash(3);
  cluster->run_for(3s);
  increment_to(2);
}

TEST_F(PlacedKeyspaceTest, RemovalNeedsTheMajorityOfEachPartition) {
  start(5);
  place();
  const auto held = holders(1);
  cluster->crash(held[0]);
  cluster->crash(held[1]);
  cluster->run_for(2s);
  EXPECT_THAT(cluster->ask(any(), fmt::format("KV.MEMBERS REMOVE {}", held[0])),
              HasSubstr("needs a majority of partition"));
}

TEST_F(PlacedKeyspaceTest, ReportsSlotsWithoutAMajorityAndServesTheOthers) {
  start(6);
  place();
  const auto held = holders(1);
  const auto at = outsider(1);
  for (const auto id : {held[0], held[1], at}) {
    cluster->crash(id);
  }
  cluster->run_for(2s);
  cluster->start(at);
  cluster->run_for(4s);
  EXPECT_THAT(cluster->ask(at, "KV.STATUS"),
              HasSubstr("2 of 4 partitions of keyspace 'main' have no quorum"));
  EXPECT_THAT(client(at).ask("CLUSTER INFO"), HasSubstr("cluster_slots_fail:8192"));
  EXPECT_THAT(client(at).ask("CLUSTER SLOTS"), StartsWith("[[0 4095"));
  EXPECT_EQ(client(leader(2)).ask("INCR c"), "1");
}

TEST_F(PlacedKeyspaceTest, LevelsCountTheReplicas) {
  start(5);
  EXPECT_EQ(ask("KV.AT w=3 SET b 1"), "OK");
  place();
  EXPECT_THAT(ask("KV.AT w=3 SET b 1"), StartsWith("-LEVEL"));
  EXPECT_THAT(ask("KV.RECEIPT SET b 1"), HasSubstr(R"("replicas" 2)"));
  place(5);
  expect_replicas(5);
  EXPECT_EQ(ask("KV.AT w=3 SET b 1"), "OK");
  ASSERT_EQ(cluster->ask(1, "KV.POLICY SET main p w=3"), "OK");
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE ALTER main replicas=3"), StartsWith("-LEVEL"));
}

TEST_F(PlacedKeyspaceTest, ServesTransactionsScriptsAndReplicaReads) {
  start(6);
  place();
  EXPECT_THAT(client(leader(2)).packet({"WATCH c", "MULTI", "INCR c", "EXEC"}),
              ElementsAre("OK", "OK", "QUEUED", "[1]"));
  for (const auto at : nodes) {
    EXPECT_EQ(client(at).ask("EVAL return(7) 0"), "7");
    EXPECT_THAT(client(at).ask("SCRIPT LOAD return(8)"), StartsWith("\""));
    EXPECT_THAT(
        client(at).packet({"READONLY", "GET c"}).back(),
        StartsWith(group(at, 2) != nullptr || listed_master(at) == leader(2) ? "\"1\"" : "-MOVED"));
  }
  EXPECT_EQ(client(outsider(2))
                .ask("KV.SESSION " +
                     [this] {
                       const auto token = client(leader(2)).packet({"INCR c", "KV.SESSION"}).back();
                       return token.substr(1, token.size() - 2);
                     }()),
            "OK");
}

TEST_F(PlacedKeyspaceTest, RedirectsBlockedClientsOfALeavingReplica) {
  start(4);
  place();
  const auto at = leader(1);
  auto blocked = client(at);
  blocked.send("BLPOP b 0");
  cluster->run_for(100ms);
  remove(at);
  EXPECT_THAT(blocked.last(), StartsWith("-MOVED 3300"));
}

TEST_F(PlacedKeyspaceTest, MovesOnePartitionAtATimeAtTheSetRate) {
  start(3);
  place();
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_EQ(ask(fmt::format("SET key{} {}", i, std::string(10'000, 'v'))), "OK");
  }
  ASSERT_EQ(cluster->ask(1, "CONFIG SET replica-move-rate 64kb"), "OK");
  const auto began = cluster->now().mono;
  join(4);
  cluster->run_for(2s);
  const auto placement = table().keyspaces[0].placement;
  EXPECT_EQ(std::ranges::count_if(placement.others, std::not_fn(std::ranges::empty)), 1);
  EXPECT_THAT(cluster->ask(1, "KV.MEMBERS"), HasSubstr("done-bytes"));
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE ALTER main replicas=4"), StartsWith("-BUSY"));
  settle();
  EXPECT_GT(cluster->now().mono - began, 4s);  // three partitions of about 100 KB
}

TEST_F(PlacedKeyspaceTest, AReplicaVotesOnlyOnceItHasAppliedItsLog) {
  start(3, [](Options& options) { options.main.partitions = 1; });
  place();
  // A node that has seen only one marker of a backup pauses there.
  const BackupMarker marker{1, 2, BackupMarker::kMaxPause};
  cluster->node(leader(1)).node->step(
      BackupMessage{.partitions = {PartitionId(1)}, .body = marker.encode()}.to_query(
          NodeId(2), NodeId(leader(1))),
      cluster->now());
  for (int i = 1; i <= 300; ++i) {
    ASSERT_EQ(ask("INCR b"), std::to_string(i));
  }
  join(4);
  settle();
  ASSERT_EQ(cluster->ask(1, "KV.MEMBERS REMOVE 3"), "OK");
  ASSERT_TRUE(
      cluster->run_until([this] { return group(4, 1) != nullptr && group(4, 1)->votes(); }));
  EXPECT_EQ(cluster->node(4).node->machine(PartitionId(1))->get("b"), "300");
}

TEST_F(PlacedKeyspaceTest, WaitsForSpaceOnTheReceiver) {
  std::uint64_t free = 1;
  start(3, [&free](Options& options) {
    options.resource_usage = [&free] {
      status::ResourceUsage usage;
      usage.disk_free = free;
      return usage;
    };
  });
  increment_to(1);
  place();
  join(4);
  cluster->run_for(3s);
  EXPECT_THAT(cluster->ask(1, "KV.MEMBERS"), HasSubstr("node 4 has too little disk space"));
  EXPECT_FALSE(table().keyspaces[0].placement.names(NodeId(4)));
  free = 1'000'000;
  settle();
  EXPECT_TRUE(table().keyspaces[0].placement.names(NodeId(4)));
}

TEST_F(PlacedKeyspaceTest, RefusesBadChanges) {
  start(3);
  const auto before = table();
  for (const auto& [options, cause] : {std::pair{"main replicas=4", "only 3 nodes"},
                                       {"main replicas=2", "between 3 and 5"},
                                       {"main replicas=x", "between 3 and 5"},
                                       {"main replicas=3 level=prefix", "other options"}}) {
    EXPECT_THAT(cluster->ask(1, std::string("KV.KEYSPACE ALTER ") + options), HasSubstr(cause));
  }
  EXPECT_EQ(table(), before);
}

TEST_F(PlacedKeyspaceTest, PreviewVersionNeedsTheFlagOnEveryNode) {
  bool on_all = false;
  start(3, [&on_all](Options& options) { options.preview = on_all || options.self != NodeId(3); });
  EXPECT_EQ(cluster->hello(NodeId(1)).version, kNewestVersion);
  const auto stable = cluster->hello(NodeId(3));
  on_all = true;
  restart_all();
  EXPECT_EQ(cluster->hello(NodeId(1)).version, kPreviewVersion);
  EXPECT_THAT(cluster->node(1).node->objection(stable), HasSubstr("--preview"));
  cluster->crash(3);
  Options options;
  options.self = NodeId(3);
  options.members = {NodeId(3)};
  const auto opened =
      Node::open(options, *cluster->node(3).store, *cluster->node(3).connections, cluster->now());
  ASSERT_FALSE(opened);
  EXPECT_THAT(opened.error().detail, HasSubstr("--preview"));
}

TEST(SpreadReplicas, KeepsAMajorityOffEachDomain) {
  std::vector<NodeId> nodes;
  FailureDomains domains;
  for (std::uint32_t id = 1; id <= 7; ++id) {
    domains[nodes.emplace_back(id)] = std::to_string((id - 1) / 3);
  }
  for (const std::size_t n : {3U, 5U}) {
    const auto sets = spread_replicas(Placement::Sets(12, nodes), n, nodes, {}, domains).value();
    EXPECT_EQ(spread_replicas(sets, n, nodes, {}, domains), sets);
    for (const auto& set : sets) {
      std::map<std::string, std::size_t> counts;
      EXPECT_EQ(set.size(), n);
      for (const auto node : set) {
        EXPECT_LE(++counts[domains[node]], n / 2);
      }
    }
  }
}

TEST(PlacementReportTest, DecodesOnlyWholeReports) {
  PlacementReport report;
  auto& group = report.led[PartitionId(3)];
  group.term = Term(4);
  group.config.voters = {NodeId(1)};
  group.config.placement = 9;
  report.arriving[PartitionId(2)] = 77;
  report.unready = {PartitionId(5)};
  const auto bytes = encode_message(report);
  EXPECT_EQ(decode_message<PlacementReport>(bytes), report);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_message<PlacementReport>(ByteView(bytes).substr(0, size)));
  }
}

}  // namespace

}  // namespace kvorum::node
