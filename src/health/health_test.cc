#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "health/assessment.h"
#include "health/catch_ups.h"
#include "health/decode.h"
#include "health/event_log.h"
#include "health/health_text.h"
#include "health/problems.h"
#include "health/test_assessment.h"
#include "health/text.h"

namespace kvorum::status::health_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

TEST_F(Assessment, EachDeadNodeUsesUpOneToleratedFailure) {
  start(ids({1, 2, 3, 4, 5}));
  EXPECT_EQ(health().state, "healthy");
  EXPECT_EQ(health().summary, "All data is available. The cluster tolerates 2 more node failures.");
  kill(5);
  EXPECT_EQ(health().failures_tolerated, 1U);
  EXPECT_EQ(health().under_replicated_partitions, 1U);
  EXPECT_THAT(worst().remedy, HasSubstr("`kvorum members remove 5 --force`"));
  kill(4);
  EXPECT_EQ(health().state, "degraded");
  EXPECT_EQ(kinds(), "node-down");
  kill(3);
  EXPECT_EQ(health().state, "unavailable");
  EXPECT_EQ(kinds(), "majority-lost");
  EXPECT_EQ(health().under_replicated_partitions, 0U);
}

TEST_F(Assessment, AnOutageOfPlacedPartitionsIsOneProblem) {
  start(ids({1, 2, 3, 4, 5, 6}));
  auto& placed =
      add_keyspace("p", {group(ids({1, 2, 3})), group(ids({4, 5, 6})), group(ids({1, 4, 6}))});
  placed.is_placed = true;
  placed.replicas = 3;
  EXPECT_EQ(health().failures_tolerated, 1U);
  EXPECT_EQ(health().nodes[5].placed_votes, 2U);
  kill(4);
  kill(6);
  EXPECT_EQ(health().summary, "Data is unavailable: 2 of 4 partitions.");
  EXPECT_EQ(kinds(), "majority-lost");
  EXPECT_EQ(worst().cause, "Nodes 4 and 6 are down or unreachable.");
  EXPECT_EQ(worst().effect, "2 of 3 partitions of keyspace 'p' have no quorum.");
}

TEST_F(Assessment, TheMetadataCountsToo) {
  facts_.keyspaces[0].partitions = {group(ids({1}))};
  kill(2);
  kill(3);
  EXPECT_EQ(health().summary, "The cluster's metadata is unavailable.");
}

TEST_F(Assessment, AZoneIsLostWithItsLastNode) {
  EXPECT_EQ(health().tolerates_zone_loss, std::nullopt);
  node(1).zone = "a";
  node(2).zone = node(3).zone = "b";
  EXPECT_EQ(health().tolerates_zone_loss, false);
  node(3).zone = "c";
  EXPECT_EQ(health().tolerates_zone_loss, true);
  kill(3);
  EXPECT_EQ(kinds(), "zone-down");
  EXPECT_THAT(worst().cause, HasSubstr("zone 'c'"));
  node(2).zone = "c";
  EXPECT_EQ(kinds(), "node-down");
}

TEST_F(Assessment, AFrozenNodeDiffersFromOneThatOthersReach) {
  kill(3);
  node(3).is_connected = true;
  EXPECT_EQ(kinds(), "node-unresponsive");
  node(2).peers.emplace_back(3);
  EXPECT_EQ(kinds(), "link-down");
  EXPECT_EQ(worst().cause, "Node 1 has no link to node 3.");
  EXPECT_EQ(health().nodes[2].state, "unreachable");
  EXPECT_TRUE(health().available);
  EXPECT_EQ(health().failures_tolerated, 0U) << "node 2 must not fail";
}

TEST_F(Assessment, RunningReplicasWithoutALinkHaveNoQuorum) {
  add_keyspace("p", {group(ids({2, 3}))});
  std::erase(node(3).peers, NodeId(2));
  EXPECT_EQ(kinds(), "majority-lost link-down");
}

TEST_F(Assessment, ADeadLeaderIsNoLeader) {
  facts_.keyspaces[0].partitions[0].leader = NodeId(3);
  kill(3);
  EXPECT_EQ(kinds(), "no-leader node-down");
  EXPECT_FALSE(health().available);
}

TEST_F(Assessment, ALeaderlessKeyspaceNeedsItsOwnQuorumAndNoRecovery) {
  const auto all = ids({1, 2, 3});
  add_keyspace("carts", {{all, {{all, 3, "for w=3 r=1"}}}}).is_leaderless = true;
  EXPECT_EQ(health().state, "healthy");
  EXPECT_EQ(health().failures_tolerated, 0U);
  EXPECT_EQ(health().summary,
            "All data is available. The cluster tolerates no more node failures: keyspace 'carts' "
            "needs 3 of 3 nodes for w=3 r=1.");
  node(3).is_voteless = true;
  EXPECT_TRUE(health().available);
  kill(3);
  EXPECT_FALSE(health().available);
  EXPECT_EQ(kinds(), "node-down");
  EXPECT_EQ(worst().effect, "1 partition of keyspace 'carts' has no quorum for w=3 r=1.");
}

TEST_F(Assessment, EachCommandOfARemedyNamesTheDirectoryOfALocalCluster) {
  for (auto& one : facts_.nodes) {
    one.address = "127.0.0.1:7001";
  }
  kill(3);
  auto report = health();
  EXPECT_THAT(report.problems[0].remedy, HasSubstr("`kvorum cluster restart 3 --data DIR`"));
  name_cluster_directory(report, "/my data");
  for (const std::string command : {"members remove 3 --force", "cluster restart 3"}) {
    EXPECT_THAT(report.problems[0].remedy, HasSubstr("`kvorum " + command + " --data '/my data'`"));
  }
}

TEST_F(Assessment, AlarmsDifferInWhatTheyCost) {
  const struct {
    const char* alarms;
    const char* kind;
    std::uint64_t tolerated;
    bool is_available_with_two;
  } cases[] = {{"disk-full+disk-stalled", "disk-stalled", 0, false},
               {"disk-lost", "no-vote", 0, false},
               {"disk-full", "disk-full", 0, true},
               {"integrity", "quarantine", 0, true},
               {"in-doubt", "in-doubt", 1, true},
               {"above-budget", "memory", 1, true},
               {"clock-skew", "clock-skew", 1, true}};
  for (const auto& one : cases) {
    start(ids({1, 2, 3}));
    node(2).summary.alarms = parse_alarms(one.alarms);
    EXPECT_EQ(health().failures_tolerated, one.tolerated) << one.kind;
    node(3).summary.alarms = parse_alarms(one.alarms);
    EXPECT_EQ(kinds(), one.kind);
    EXPECT_EQ(health().available, one.is_available_with_two) << one.kind;
  }
}

TEST_F(Assessment, ANodeThatCatchesUpCannotStandIn) {
  node(2).vitals.redundancy = Condition::kRefilling;
  EXPECT_EQ(kinds(), "catching-up");
  EXPECT_EQ(health().failures_tolerated, 0U);
}

TEST_F(Assessment, TheReportsOfACatchUpAddUp) {
  node(1).vitals.catch_ups = {{NodeId(3), "log", "main", 2, 100, 1000, 30, 4}};
  node(2).vitals.catch_ups = {{NodeId(3), "log", "main", 1, 50, 151, 70, 9},
                              {NodeId(3), "snapshot", "main", 1, 5, 10, 1, 2}};
  const auto all = health().catch_ups;
  ASSERT_EQ(all.size(), 2U);
  EXPECT_EQ(all[0].partitions, 3U);
  EXPECT_EQ(all[0].done_bytes, 150U);
  EXPECT_EQ(all[0].total_bytes, 1151U);
  EXPECT_EQ(all[0].bytes_per_sec, 100U);
  EXPECT_EQ(all[0].elapsed_seconds, 9U);
  EXPECT_EQ(all[0].remaining_seconds, 11U);
}

TEST_F(Assessment, AMoveBeyondItsEstimateLastsUntilItsReceiverHasFinished) {
  node(1).vitals.catch_ups = {{NodeId(3), "move", "fast", 0, 0, 1000}};
  node(2).vitals.catch_ups = {{NodeId(3), "move", "fast", 0, 2000, 0, 1'000'000}};
  node(3).vitals.catch_ups = {{NodeId(3), "move", "fast", 1}};
  const auto move = health().catch_ups.at(0);
  EXPECT_GT(move.total_bytes, move.done_bytes);
  EXPECT_EQ(move.remaining_seconds, 1U);
  node(3).vitals.catch_ups[0].partitions = 0;
  EXPECT_TRUE(health().catch_ups.empty());
}

TEST_F(Assessment, AStalledCatchUpHasNoRemainingTimeAndAnotherRemedy) {
  node(3).vitals.redundancy = Condition::kCatchingUp;
  EXPECT_THAT(worst().remedy, HasSubstr("Wait"));
  node(1).vitals.catch_ups = {{NodeId(3), "snapshot", "main", 1, 10, 100, 0, 60}};
  EXPECT_EQ(health().catch_ups.at(0).remaining_seconds, std::nullopt);
  EXPECT_EQ(
      worst().effect,
      "The transfer to node 3 has stalled at 10 of about 100 bytes after 60 s, at 0 bytes/s.");
  EXPECT_THAT(worst().remedy, HasSubstr("Check"));
  node(2).vitals.catch_ups = {{NodeId(3), "log", "main", 1, 10, 100, 1, 60}};
  EXPECT_THAT(worst().effect, HasSubstr("is at 20 of about 200 bytes after 60 s, at 1 bytes/s."));
  EXPECT_THAT(worst().remedy, HasSubstr("Wait"));
}

TEST_F(Assessment, CatchUpsOfManyKeyspacesBecomeOne) {
  std::vector<CatchUpProgress> parts;
  parts.reserve(1000);
  for (int i = 0; i < 1000; ++i) {
    parts.push_back({NodeId(3), "log", "db" + std::to_string(i), 1, 1, 2});
  }
  node(1).vitals.catch_ups = sum_catch_ups(parts);
  EXPECT_EQ(node(1).vitals.catch_ups.size(), 1U);
  node(2).vitals.catch_ups = {{NodeId(3), "log", "main", 1, 1, 2}};
  const auto all = health().catch_ups;
  ASSERT_EQ(all.size(), 1U);
  EXPECT_EQ(all[0].keyspace, "*");
  EXPECT_EQ(all[0].total_bytes, 2002U);
}

TEST_F(Assessment, CatchUpsTravelAsLinesThatTheSummarySkips) {
  node(1).vitals.catch_ups = {{NodeId(3), "log", "a,b", 1, 10, 100, 9, 2}};
  const auto summary = to_text(node(1).summary);
  const auto report = summary + encode_vitals(node(1).vitals);
  EXPECT_EQ(to_text(decode_summary(report)), summary);
  node(1).vitals = decode_vitals(report);
  const auto decoded = decode_health(to_text(Info{{to_section(health())}})).value();
  EXPECT_EQ(decoded.node, NodeId(1));
  EXPECT_EQ(decoded.catch_ups.at(0).keyspace, "a,b");
  EXPECT_EQ(decoded.catch_ups.at(0).remaining_seconds, 10U);
}

TEST_F(Assessment, TheRemedyNamesTheLimitThatApplies) {
  facts_.keyspaces[0].is_full = true;
  EXPECT_THAT(health().summary, HasSubstr("available, but some writes are refused"));
  EXPECT_THAT(worst().remedy, HasSubstr("`CONFIG SET maxmemory SIZE`"));
  facts_.keyspaces[0].has_own_limit = true;
  EXPECT_THAT(worst().remedy, HasSubstr("`KV.KEYSPACE ALTER main maxmemory=SIZE`"));
  node(1).refuses_keys = node(2).refuses_keys = true;
  node(2).awaited = NodeId(3);
  EXPECT_EQ(kinds(), "database-full key-limit");
  EXPECT_THAT(health().problems[1].remedy, HasSubstr("Repair the links of node 3"));
}

TEST_F(Assessment, AnyNodeSaysWhichWritesTheFullDiskOfAnotherRefuses) {
  node(2).summary.alarms = parse_alarms("disk-full");
  node(2).vitals.refusals = {"main all enqueues"};
  node(2).vitals = decode_vitals(encode_vitals(node(2).vitals));
  EXPECT_THAT(worst().effect, HasSubstr("In keyspace 'main', that applies to all enqueues."));
}

TEST_F(Assessment, AFullQueueSaysWhichWritesAreRefusedAndWhetherWorkersGetJobs) {
  facts_.keyspaces[0].is_full = true;
  EXPECT_EQ(worst().effect, "Writes that add data are refused with -OOM.");
  facts_.keyspaces[0].refused_writes = "all enqueues";
  const std::string refused =
      "Writes that add data are refused with -OOM. In keyspace 'main', that applies to all "
      "enqueues.";
  EXPECT_EQ(worst().effect, refused + " Workers still get jobs.");
  node(2).summary.alarms = parse_alarms("workers-paused");
  EXPECT_EQ(kinds(), "database-full workers-paused");
  EXPECT_EQ(worst().effect, refused);
  EXPECT_THAT(health().problems[1].remedy, HasSubstr("less than 50% of their reserve"));
}

TEST_F(Assessment, ANoteDoesNotDegradeTheCluster) {
  facts_.notes = {"the certificate expires soon"};
  EXPECT_EQ(worst().kind, "note");
  EXPECT_EQ(health().state, "healthy");
}

TEST_F(Assessment, ElectionsDoNotDisplaceAnAlarm) {
  EventLog log;
  kill(3);
  for (std::uint32_t i = 0; i < 2 * EventLog::kMaxEntries; ++i) {
    facts_.keyspaces[0].partitions[0].leader = NodeId(1 + i % 2);
    log.observe(facts_, health());
  }
  EXPECT_EQ(log.recent().events.size(), EventLog::kMaxEntries);
  EXPECT_EQ(log.recent().events.back().kind, "alarm");
}

TEST_F(Assessment, AMoveIsStuckOnlyWithAnObstacle) {
  facts_.moves = {{"a", 1, 3, ids({3})}, {"b", 0, 3, ids({3})}};
  EXPECT_EQ(kinds(), "moving");
  EXPECT_EQ(health().state, "healthy");
  facts_.moves[0].obstacle = {MoveObstacle::Kind::kDisk,
                              "node 3 has too little disk space for partition 1"};
  EXPECT_EQ(kinds(), "move-stuck moving");
  EXPECT_THAT(worst().remedy, HasSubstr("Free disk space"));
  kill(3);
  facts_.healing = {"node 3 is away", "nothing moves"};
  EXPECT_EQ(kinds(), "node-down move-stuck healing");
}

TEST_F(Assessment, ASplitShowsItsCountsItsProgressAndWhyItWasCancelled) {
  facts_.splits = {{"main", SplitPhase::kPlan, 4, "transaction", {}, {1200, "MGET"}, 0, 0, ""}};
  auto& split = facts_.splits.front();
  EXPECT_EQ(kinds(), "split-plan");
  EXPECT_EQ(worst().effect,
            "0 commands would have failed with CROSSSLOT. 1,200 commands would have lost "
            "atomicity, most recently MGET.");
  EXPECT_THAT(worst().remedy, HasSubstr("`KV.KEYSPACE SPLIT main START`"));
  split.crossslot = {1, "BLPOP"};
  EXPECT_THAT(worst().effect, HasSubstr("1 command would have failed with CROSSSLOT, most "
                                        "recently BLPOP."));
  EXPECT_THAT(worst().remedy, testing::Not(HasSubstr("START")));
  split.phase = SplitPhase::kCopy;
  split.replicas = 3;
  split.ready_replicas = 2;
  EXPECT_EQ(kinds(), "split-running");
  EXPECT_THAT(worst().effect, HasSubstr("Phase copy, with 2 of 3 replicas ready."));
  split.phase = SplitPhase::kCancelled;
  split.reason = "the cluster's members changed";
  EXPECT_EQ(kinds(), "split-cancelled");
  EXPECT_THAT(worst().cause, HasSubstr("was cancelled: the cluster's members changed."));
  EXPECT_EQ(health().state, "healthy");
}

TEST_F(Assessment, TheHealingNoticeCountsTheNotesThatItOmits) {
  facts_.healing = {"one", "two", "three"};
  EXPECT_EQ(worst().effect, "One. Two. Three.");
  facts_.healing.emplace_back("four");
  EXPECT_EQ(worst().effect, "One. Two. Three. `kvorum members` lists 1 more note.");
  facts_.healing.emplace_back("five");
  EXPECT_EQ(worst().effect, "One. Two. Three. `kvorum members` lists 2 more notes.");
}

TEST_F(Assessment, ARemovedNodeNeedNotBeStarted) {
  kill(3);
  node(3).membership = MemberState::kLost;
  EXPECT_EQ(kinds(), "");
  EXPECT_EQ(health().state, "degraded");
}

TEST_F(Assessment, DifferentVersionsAreNamed) {
  node(2).vitals.version = "0.9";
  EXPECT_EQ(kinds(), "mixed-versions");
  EXPECT_EQ(worst().effect, "Node 2 runs 0.9; nodes 1 and 3 run 1.0.");
}

TEST_F(Assessment, EmptyNumberedDatabasesAreCountedButNotListed) {
  add_keyspace("db1", {facts_.metadata});
  add_keyspace("db2", {facts_.metadata}).keys = 1;
  EXPECT_EQ(health().partitions, 3U);
  EXPECT_EQ(health().keyspaces.at(1).name, "db2");
}

TEST_F(Assessment, IncompleteFactsAreNotHealthy) {
  EXPECT_FALSE(assess({}).available);
  facts_.metadata = group(ids({7, 8, 9}));
  EXPECT_EQ(kinds(), "majority-lost");
  facts_.not_formed = "waiting for node 2";
  EXPECT_EQ(kinds(), "not-formed");
}

TEST_F(Assessment, TheTextFormKeepsEveryField) {
  kill(2);
  kill(3);
  facts_.notes = {"A=b, 5% + c\r\n# Health\r\navailable:1."};
  const auto text = to_text(Info{{to_section(health())}});
  const auto decoded =
      decode_health("# Server\r\nnode:8\r\n\r\n" + text + "\r\n# More\r\nnode:9\r\n");
  ASSERT_TRUE(decoded);
  EXPECT_EQ(to_text(Info{{to_section(*decoded)}}), text);
  EXPECT_EQ(decoded->problems.at(0).nodes, ids({2, 3}));
  EXPECT_EQ(decoded->problems.at(1).cause, facts_.notes[0]);
  EXPECT_FALSE(decode_health("# Server\r\nstate:healthy\r\n"));
}

TEST_F(Assessment, VitalsDoNotDisturbTheSummary) {
  node(1).vitals.slow_requests.resize(NodeVitals::kMaxSlowRequests + 1);
  const auto summary = to_text(node(1).summary);
  const auto report = summary + encode_vitals(node(1).vitals);
  EXPECT_EQ(to_text(decode_summary(report)), summary);
  EXPECT_EQ(decode_vitals(report).version, "1.0");
  EXPECT_EQ(decode_vitals(report).slow_requests.size(), NodeVitals::kMaxSlowRequests);
  EXPECT_FALSE(decode_vitals(summary).version);
}

TEST_F(Assessment, EachChangeIsOneEvent) {
  node(3).vitals.uptime_seconds = 50;
  const auto healthy = facts_.nodes;
  EXPECT_THAT(observe(), ElementsAre());
  kill(3);
  EXPECT_THAT(observe(), ElementsAre("Node 3 is down or unreachable."));
  EXPECT_THAT(observe(), ElementsAre());
  kill(2);
  EXPECT_THAT(observe(), ElementsAre("Nodes 2 and 3 are down or unreachable."));
  facts_.nodes = healthy;
  node(3).vitals.uptime_seconds = 1;
  facts_.keyspaces[0].partitions[0].leader = NodeId(2);
  EXPECT_THAT(observe(), ElementsAre("Node 3 has restarted.", HasSubstr("Resolved: Nodes 2 and 3"),
                                     HasSubstr("Node 2 has become the leader of 1 partition")));
  node(3).membership = MemberState::kLeaving;
  facts_.moves = {{"main", 0, 0, {}}};
  EXPECT_THAT(observe(), ElementsAre("Node 3 is now leaving.", HasSubstr("are moving")));
  facts_.moves.clear();
  facts_.nodes.pop_back();
  EXPECT_THAT(observe(), ElementsAre("Node 3 has been removed.", HasSubstr("have ended")));
}

TEST_F(Assessment, TheEventLogKeepsTheNewestEntriesOnce) {
  for (std::int64_t i = 0; i <= 150; ++i) {
    facts_.last_backup_ms = i;
    node(2).vitals.slow_requests = {{i, {}, i, 20'000, "get", "main"}};
    observe();
    observe();
  }
  const auto recent = decode_events(to_text(Info{{to_section(log_.recent())}}));
  EXPECT_EQ(recent.events.size(), EventLog::kMaxEntries);
  ASSERT_EQ(recent.slow_requests.size(), EventLog::kMaxEntries);
  EXPECT_EQ(recent.slow_requests[1], (SlowRequest{149, NodeId(2), 149, 20'000, "get", "main"}));
}

}  // namespace
}  // namespace kvorum::status::health_test
