// The causes and remedies of failing links, and when the event log calls a problem resolved.
#include "health/health_text.h"
#include "health/other_views.h"
#include "health/test_assessment.h"

namespace kvorum::status::health_test {
namespace {

using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

using Remedies = Assessment;
using Resolution = Assessment;

struct OtherViews : Assessment {
  // After these nodes have answered the tool.
  std::string remedy_of(const std::string& kind, const NodeIds& answered) const {
    std::vector<Health> views;
    for (const auto id : answered) {
      views.emplace_back().node = id;
    }
    auto report = health();
    add_other_views(views, report);
    const auto found = std::ranges::find(report.problems, kind, &Problem::kind);
    return found != report.problems.end() ? found->remedy : "";
  }
};

TEST_F(Remedies, AReplicaThatItsLeaderDoesNotReachIsReportedWithItsLink) {
  facts_.self = NodeId(2);
  cut(1, 3);
  EXPECT_EQ(kinds(), "link-down");
  EXPECT_EQ(worst().cause, "Node 1 has no link to node 3.");
  EXPECT_EQ(worst().effect,
            "The metadata and 1 partition of keyspace 'main' have too few replicas: the leader on "
            "node 1 does not reach node 3.");
}

TEST_F(Remedies, AOneWayCutHasTheSameCauseAtEveryNode) {
  for (const auto self : ids({1, 2, 3})) {
    start(ids({1, 2, 3}));
    facts_.self = self;
    mute(3, 2);
    if (self == NodeId(2)) {
      lose_reports(3);
    }
    EXPECT_EQ(kinds(), "link-one-way");
    EXPECT_EQ(worst().cause, "Messages from node 3 do not reach node 2.");
    EXPECT_EQ(worst().effect.starts_with("The cut is one-way"), self != NodeId(2));
  }
}

TEST_F(Remedies, AFirewallThatHasAlwaysBlockedOneDirectionIsAOneWayCut) {
  cut(2, 3);
  link(2, 3).up = true;
  EXPECT_EQ(worst().cause, "Messages from node 3 do not reach node 2.");
}

TEST_F(Remedies, NodesWhoseReportsArriveNeedNoStart) {
  mute(1, 2);
  mute(1, 3);
  EXPECT_EQ(kinds(), "link-one-way");
  EXPECT_EQ(worst().severity, kCritical);
  EXPECT_EQ(worst().cause, "Messages from node 1 do not reach nodes 2 and 3.");
  EXPECT_THAT(worst().effect, HasSubstr("no quorum"));
}

TEST_F(Remedies, AFullLinkIsNotBlamedOnTheFirewall) {
  node(3).vitals.full_links = ids({2});
  node(3).vitals = decode_vitals(encode_vitals(node(3).vitals));
  EXPECT_EQ(kinds(), "link-full");
  mute(2, 3);
  EXPECT_EQ(kinds(), "link-full");
  EXPECT_EQ(worst().cause, "Node 2 has a full link to node 3.");
  EXPECT_THAT(worst().remedy, StartsWith("Reduce the traffic"));
  mute(1, 3);
  node(3).vitals.full_links = ids({1, 2});
  EXPECT_EQ(kinds(), "link-full");
  node(1).summary.faults = {{1, "bandwidth 1 3 1mbit oneway"}};
  EXPECT_EQ(kinds(), "fault link-full");
}

TEST_F(Remedies, AQueueAtASaturatedNodeIsNoFullLink) {
  node(1).vitals.full_links = ids({3});
  node(3).vitals.cpu_percent = 100;
  EXPECT_EQ(health().state, "healthy");
  mute(3, 1);
  EXPECT_EQ(kinds(), "link-full");
}

TEST_F(Remedies, ALinkThatWorksWithAnInjectedDelayIsNeitherBrokenNorFull) {
  node(2).summary.faults = {{2, "delay 2 3 900ms jitter 900ms seed 7 oneway"}};
  node(3).vitals.full_links = ids({2});
  EXPECT_EQ(kinds(), "fault");
  EXPECT_EQ(worst().severity, kNotice);
}

TEST_F(Remedies, AnInjectedFaultIsNamedWithoutItsRemainingTime) {
  node(1).summary.faults = {{1, "cut 1 2 for 9.5s"}, {1, "drop 1 3 100% seed 7 oneway"}};
  kill(2);
  kill(3);
  EXPECT_EQ(kinds(), "fault");
  EXPECT_EQ(worst().severity, kCritical);
  EXPECT_EQ(worst().cause, "An injected fault breaks links: cut 1 2; drop 1 3 100% seed 7 oneway.");
  EXPECT_THAT(worst().remedy, StartsWith("Run `KV.FAULT heal`"));
}

TEST_F(Remedies, AFaultDoesNotHideADeadNode) {
  node(1).summary.faults = {{1, "delay 1 3 40ms"}, {1, "cut 1 3"}, {1, "of a later release"}};
  kill(3);
  EXPECT_EQ(kinds(), "node-down fault");
  EXPECT_EQ(health().problems[1].severity, kNotice);
  EXPECT_EQ(health().problems[1].cause, "Faults are injected: cut 1 3; delay 1 3 40ms.");
}

TEST_F(Remedies, AFaultAtAnUnheardNodeIsAPossibility) {
  kill(3);
  EXPECT_THAT(worst().remedy, Not(HasSubstr("KV.FAULT")));
  facts_.allows_faults = true;
  EXPECT_THAT(worst().remedy, HasSubstr("`KV.FAULT heal`"));
  lose_reports(3);
  node(3).is_connected = true;
  EXPECT_THAT(worst().remedy, HasSubstr("`KV.FAULT heal`"));
}

TEST_F(Remedies, AnInjectedAlarmNeedsNoRepair) {
  node(2).summary.alarms = {Condition::kDiskStalled, Condition::kClockSkew};
  node(2).summary.faults = {{2, "disk 2 9000ms"}, {2, "clock 2 -9000ms"}};
  EXPECT_EQ(kinds(), "disk-stalled clock-skew fault");
  for (const auto& problem : health().problems) {
    EXPECT_THAT(problem.remedy, StartsWith("Run `KV.FAULT heal`")) << problem.kind;
  }
}

TEST_F(Remedies, ACrashLoopIsOneProblemWhetherTheNodeIsUpOrDown) {
  node(2).vitals.crash_looping = ids({3});
  EXPECT_EQ(kinds(), "crash-loop");
  EXPECT_THAT(observe(), ElementsAre(StartsWith("Node 3 is in a crash loop")));
  kill(3);
  EXPECT_EQ(kinds(), "crash-loop");
  EXPECT_THAT(worst().effect, HasSubstr("too few replicas"));
  EXPECT_THAT(observe(), ElementsAre());
}

TEST_F(Remedies, DisabledHealingIsANoticeWithItsCommand) {
  facts_.is_healing_off = true;
  EXPECT_EQ(kinds(), "healing-off");
  EXPECT_EQ(health().state, "healthy");
  facts_.healing = {"nothing moves"};
  for (const auto& problem : health().problems) {
    EXPECT_THAT(problem.remedy, HasSubstr("`CONFIG SET replace-replicas-after 10m`"));
  }
}

TEST_F(Remedies, AStalledMoveShowsItsProgress) {
  facts_.moves = {{"main", 1, 3, ids({3})}};
  node(1).vitals.catch_ups = {{NodeId(3), "move", "main", 1, 1000, 5000, 0, 90}};
  EXPECT_THAT(worst().effect, HasSubstr("stalled at 1,000 of about 5,000 bytes after 90 s"));
  EXPECT_THAT(worst().remedy, StartsWith("Check"));
}

TEST_F(OtherViews, ANodeThatHasAnsweredIsNotToBeStartedOrRemoved) {
  start(ids({1, 2, 3, 4, 5}));
  kill(4);
  kill(5);
  auto report = health();
  Health own;
  own.node = NodeId(5);
  add_other_views({own}, report);
  ASSERT_EQ(report.problems.size(), 2U);
  EXPECT_EQ(report.problems[0].cause, "Node 5 is running, but has no link to nodes 1, 2 and 3.");
  EXPECT_THAT(report.problems[0].remedy, StartsWith("Check the network"));
  EXPECT_THAT(report.problems[1].remedy, StartsWith("Start node 4,"));
  EXPECT_EQ(report.nodes[4].state, "unreachable");
}

TEST_F(OtherViews, AStuckMoveNeedsNoStartOfANodeThatHasAnswered) {
  start(ids({1, 2, 3, 4, 5}));
  kill(4);
  kill(5);
  node(3).membership = MemberState::kLeaving;
  facts_.moves = {{"main", 1, 3, ids({4, 5})}};
  const auto remedy_after = [this](const NodeIds& nodes) { return remedy_of("move-stuck", nodes); };
  EXPECT_THAT(remedy_after({}), StartsWith("Start, repair or remove nodes 4 and 5. To keep"));
  EXPECT_THAT(remedy_after(ids({5})), StartsWith("Start, repair or remove node 4. To keep"));
  EXPECT_THAT(remedy_after(ids({4, 5})),
              StartsWith("Solve the other problems of nodes 4 and 5. To keep"));
}

TEST_F(OtherViews, AKeyLimitNeedsNoStartOfANodeThatHasAnswered) {
  start(ids({1, 2, 3, 4, 5}));
  kill(4);
  kill(5);
  node(1).refuses_keys = true;
  node(1).awaited = NodeId(5);
  EXPECT_THAT(remedy_of("key-limit", ids({4})), StartsWith("Start node 5,"));
  EXPECT_THAT(remedy_of("key-limit", ids({5})), StartsWith("Repair the links of node 5,"));
}

TEST_F(OtherViews, ACrashLoopNeedsNoStartOfANodeThatHasAnswered) {
  start(ids({1, 2, 3, 4, 5}));
  node(1).vitals.crash_looping = ids({4, 5});
  EXPECT_THAT(remedy_of("crash-loop", {}), EndsWith("`--memory-budget`."));
  kill(4);
  kill(5);
  EXPECT_THAT(remedy_of("crash-loop", {}), EndsWith("`. Then start nodes 4 and 5."));
  EXPECT_THAT(remedy_of("crash-loop", ids({5})), EndsWith("`. Then start node 4."));
  EXPECT_THAT(remedy_of("crash-loop", ids({4, 5})), EndsWith("repair its links."));
}

TEST_F(OtherViews, TheFaultAtAnUnheardNodeIsTheCause) {
  kill(3);
  auto report = health();
  start(ids({1, 2, 3}));
  facts_.self = NodeId(3);
  kill(1);
  kill(2);
  node(3).summary.faults = {{3, "cut 1 3"}, {3, "cut 2 3"}};
  add_other_views({health()}, report);
  ASSERT_EQ(report.problems.size(), 1U);
  EXPECT_EQ(report.problems[0].cause, "An injected fault breaks links: cut 1 3; cut 2 3.");
  EXPECT_EQ(report.problems[0].severity, kWarning);
}

TEST_F(Resolution, AGrowingOutageResolvesNothing) {
  const auto healthy = facts_.nodes;
  cut(1, 2);
  EXPECT_THAT(observe(), ElementsAre("Node 1 has no link to node 2."));
  kill(2);
  lose_reports(2);
  kill(3);
  EXPECT_THAT(observe(), ElementsAre("Nodes 2 and 3 are down or unreachable."));
  facts_.nodes = healthy;
  EXPECT_THAT(observe(), ElementsAre(StartsWith("Resolved: Nodes 2 and 3")));
}

TEST_F(Resolution, AnAlarmOutlastsTheSilenceOfItsNode) {
  const auto healthy = facts_.nodes;
  node(3).summary.alarms = {Condition::kDiskFull};
  observe();
  node(3).summary.alarms.insert(Condition::kDiskStalled);
  EXPECT_THAT(observe(), ElementsAre("Node 3 has a stalled disk."));
  kill(3);
  lose_reports(3);
  EXPECT_THAT(observe(), ElementsAre("Node 3 is down or unreachable."));
  facts_.nodes = healthy;
  EXPECT_THAT(observe(), ElementsAre("Resolved: Node 3 has a full disk.",
                                     "Resolved: Node 3 has a stalled disk.",
                                     "Resolved: Node 3 is down or unreachable."));
}

TEST_F(Resolution, ALostMajorityIsNoElection) {
  facts_.keyspaces[0].partitions[0].leader = {};
  observe();
  kill(2);
  kill(3);
  EXPECT_THAT(observe(), ElementsAre("Nodes 2 and 3 are down or unreachable."));
}

TEST_F(Resolution, OneNoteEndsWhileAnotherLasts) {
  facts_.notes = {"one", "two"};
  observe();
  facts_.notes.pop_back();
  EXPECT_THAT(observe(), ElementsAre("Resolved: Two."));
}

TEST_F(Resolution, OnlySoManyProblemsAwaitTheirEnd) {
  const auto healthy = health();
  auto silent = healthy;
  silent.nodes[2].state = "down";
  auto troubled = healthy;
  for (std::size_t i = 0; i <= EventLog::kMaxEntries; ++i) {
    troubled.problems.push_back({"memory", kWarning, std::to_string(i), "", "", ids({3})});
  }
  for (const auto& report : {troubled, silent, healthy}) {
    log_.observe(facts_, report);
  }
  EXPECT_EQ(log_.recent().events.front().text,
            "Resolved: " + std::to_string(EventLog::kMaxEntries - 1));
}

}  // namespace
}  // namespace kvorum::status::health_test
