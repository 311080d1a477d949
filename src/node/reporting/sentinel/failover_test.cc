#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "commands/command_table.h"
#include "node/base/auth/module.h"
#include "node/base/cluster/test_metadata.h"
#include "node/base/session/immediate.h"
#include "node/reporting/sentinel/departure.h"
#include "node/reporting/sentinel/sentinel_port.h"
#include "node/reporting/sentinel/stand_in.h"
#include "node/reporting/sentinel/stranded_clients.h"

namespace kvorum::node::failover_test {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

struct ConfiguredCluster : ClusterFixture {
  ConfiguredCluster() {
    options.sentinel_port = 26379;
    options.sentinel_name = "m";
    options.resp_port = 7001;
    for (const auto node : options.members) {
      options.addresses[node] = {"h" + std::to_string(node.value()), 7001};
    }
  }
};

// Node 1, which leads group 0. The test plays nodes 2 and 3.
struct FailoverTest : ConfiguredCluster {
  void SetUp() override {
    form();
    ASSERT_TRUE(auth.users.open(*storage));
    auth.logins.on_connect(client);
    meta.become_leader();
    cluster.membership.on_peer_up(hello(2), now().mono);
    cluster.membership.on_peer_up(hello(3), now().mono);
    meta.set(Primary::kKey, "1 2");
    run(kFirstAnswerTimeout);
  }
  void run(Duration time) {
    for (; time > 0s; time -= 100ms) {
      elapse(100ms);
      meta.commit_proposals();
      exchange_probes();
      primary.refresh(NodeId(3));
      monitor.set_state(ready, departure.has_begun(), primary.epoch());
      monitor.send_due();
      answer_heartbeats();
      primary.supervise();
      events.announce_changes();
      port.wake_waiting();
      stranded.check();
      stand_in.check();
      departure.advance();
      pipeline.advance_woken();
      pipeline.cancel_overdue();
    }
  }
  void exchange_probes() {
    for (const auto& [node, health] : peers) {
      cluster.peer_health.on_round_trip(NodeId(node), 1ms);
    }
    cluster.peer_health.refresh();
  }
  void answer_heartbeats() {
    out.clear();
    cluster.queries.drain(out);
    for (const auto& query : out.queries) {
      if (const auto peer = peers.find(query.to.value()); peer != peers.end()) {
        const auto sent = decode_message<Heartbeat>(query.command).value_or(Heartbeat());
        monitor.on_heartbeat(
            query.to, {.acknowledged = sent.sequence, .epoch = sent.epoch, .health = peer->second});
      }
    }
  }
  void send(const std::vector<ByteView>& args) {
    pipeline.enqueue(client, {port.make_request(client, args), now().mono}, {});
  }
  void ask_for_primary() { send({"SENTINEL", "get-master-addr-by-name", "m"}); }
  const std::vector<std::string>& received() { return connections.replies[client.id]; }
  void enable_notifications(ByteView type) {
    session.protocol = 3;
    const ByteView args[] = {"CLIENT", "MAINT_NOTIFICATIONS", "ON", "moving-endpoint-type", type};
    departure.configure(session, args, sessions.reply(session));
  }

  bool ready = true;
  std::map<std::uint32_t, NodeHealth> peers{{2, NodeHealth::kReady}, {3, NodeHealth::kReady}};
  Session& client = open_session("host:2", Door::kSentinel);
  AuthModule auth{{runtime, sessions, pipeline, handlers, meta, cluster}};
  NodeMonitor monitor{runtime, cluster};
  Primary primary{runtime, cluster.membership, meta, monitor};
  SentinelEvents events{runtime, sessions, cluster.membership, monitor, primary};
  SentinelCommand command{runtime, cluster, monitor, primary};
  SentinelPort port{{runtime, sessions, auth.authorizer, monitor, primary, events, command}};
  StrandedClients stranded{runtime, sessions, cluster.keyspaces, monitor, primary};
  StandIn stand_in{runtime, sessions, pipeline, monitor, primary};
  Departure departure{runtime, sessions, pipeline, cluster.membership, monitor, primary};
};

TEST_F(FailoverTest, KeepsAHealthyPrimaryThatIsNotTheLeader) {
  run(5s);
  ask_for_primary();
  run(100ms);
  EXPECT_THAT(received(), ElementsAre(R"(["h2" "7001"])"));
}

TEST_F(FailoverTest, ASilentNodeIsDownAfterThreeElectionTimeouts) {
  options.election_timeout = 1s;
  peers.erase(2);
  run(2900ms);
  EXPECT_EQ(monitor.health(NodeId(2)), NodeHealth::kReady);
  run(100ms);
  EXPECT_EQ(monitor.health(NodeId(2)), NodeHealth::kDown);
}

TEST_F(FailoverTest, ANodeIsNotDownWhileALongMessageMoves) {
  peers.erase(2);
  for (int i = 0; i < 20; ++i) {
    cluster.peer_health.on_transfer(NodeId(2));
    run(100ms);
  }
  EXPECT_EQ(monitor.health(NodeId(2)), NodeHealth::kReady);
}

TEST_F(FailoverTest, ANodeThatAnswersAgainIsDownUntilItsNextHeartbeat) {
  peers.erase(2);
  run(1s);
  cluster.peer_health.on_round_trip(NodeId(2), 1ms);
  EXPECT_EQ(monitor.health(NodeId(2)), NodeHealth::kDown);
  peers[2] = NodeHealth::kRecovering;
  run(100ms);
  EXPECT_EQ(monitor.health(NodeId(2)), NodeHealth::kRecovering);
}

// Each node is a zone: 1 is `us`, 2 is `eu` and 3 is `ap`. `m` has leaders=eu,us.
struct ZoneTest : FailoverTest {
  void SetUp() override {
    const auto zone = [](std::uint32_t node) {
      return MasterName{.zone = {NodeId(node)}, .preferred = {{NodeId(node)}}};
    };
    primary.set_names({{"m", {.preferred = {{NodeId(2)}, {NodeId(1)}}}},
                       {"m.us", zone(1)},
                       {"m.eu", zone(2)},
                       {"m.ap", zone(3)}});
    connections.local_address = "h1:7001";
    FailoverTest::SetUp();
  }
  void lose_eu() {
    peers.erase(2);
    run(2s);
  }
  void regain_eu(Duration time) {
    peers[2] = NodeHealth::kReady;
    run(time);
  }
};

TEST_F(ZoneTest, ANameExistsOnceAClientHasAskedForIt) {
  EXPECT_THAT(primary.names(), ElementsAre("m"));
  send({"SENTINEL", "get-master-addr-by-name", "m.ap"});
  send({"SENTINEL", "get-master-addr-by-name", "m.sa"});
  run(1s);
  EXPECT_THAT(received(), ElementsAre(R"(["h3" "7001"])", "nil"));
  EXPECT_EQ(meta.machine().get(Primary::kOthersKey), "1 m.ap:3");
  EXPECT_FALSE(primary.is_primary(NodeId(1)));
}

TEST_F(ZoneTest, MastersListsEveryZone) {
  send({"SENTINEL", "masters"});
  run(1s);
  EXPECT_THAT(received(), ElementsAre(testing::AllOf(HasSubstr(R"("m.ap" "ip" "h3")"),
                                                     HasSubstr(R"("m.eu" "ip" "h2")"),
                                                     HasSubstr(R"("m.us" "ip" "h1")"))));
}

TEST_F(ZoneTest, NamesReturnOnceTheirZoneHasBeenReadyWithoutABreak) {
  primary.on_lookup("m.eu");
  run(1s);
  lose_eu();
  EXPECT_EQ(primary.node(), NodeId(1)) << "the second zone of leaders=";
  EXPECT_EQ(primary.node("m.eu"), NodeId(3)) << "the leader";
  regain_eu(20s);
  lose_eu();
  regain_eu(10s);
  peers[2] = NodeHealth::kRecovering;
  run(500ms);
  regain_eu(19s);
  EXPECT_FALSE(primary.is_primary(NodeId(2)));
  run(2s);
  EXPECT_EQ(primary.node(), NodeId(2));
  EXPECT_EQ(primary.node("m.eu"), NodeId(2));
}

TEST_F(ZoneTest, EachNameThatListsANodeGetsItsEvents) {
  primary.set_names({{"m.eu", {.zone = {NodeId(2), NodeId(3)}, .preferred = {{NodeId(2)}}}},
                     {"m.us", {.zone = {NodeId(1)}, .preferred = {{NodeId(1)}}}}});
  primary.on_lookup(std::nullopt);
  run(1s);
  send({"PSUBSCRIBE", "*"});
  peers.erase(3);
  run(2s);
  peers[3] = NodeHealth::kReady;
  run(1s);
  lose_eu();
  for (const auto* event :
       {R"("+sdown" "slave h3:7001 h3 7001 @ m h2 7001")",
        R"("+sdown" "slave h3:7001 h3 7001 @ m.eu h2 7001")",
        R"("-sdown" "slave h3:7001 h3 7001 @ m.eu h2 7001")", R"("+sdown" "master m.eu h2 7001")",
        R"("+odown" "master m.eu h2 7001")", R"("+failover-end" "master m.eu h2 7001")"}) {
    EXPECT_THAT(received(), Contains(HasSubstr(event)).Times(1));
  }
  EXPECT_THAT(received(), testing::Not(Contains(HasSubstr("m.us"))));
}

TEST_F(ZoneTest, AManualFailoverLastsForTheSameTime) {
  run(40s);
  ASSERT_TRUE(primary.fail_over("m"));
  run(29s);
  EXPECT_EQ(primary.node(), NodeId(1));
  run(2s);
  EXPECT_EQ(primary.node(), NodeId(2));
}

TEST_F(ZoneTest, AStandInClosesItsNewConnectionsOutsideTransactions) {
  ask_for_primary();
  lose_eu();
  const auto idle = open_session().id;
  auto& in_transaction = open_session();
  in_transaction.transaction.state = Transaction::State::kOpen;
  regain_eu(29s);
  EXPECT_THAT(connections.closed, IsEmpty());
  run(4s);
  EXPECT_THAT(connections.closed, ElementsAre(idle));
  in_transaction.transaction = {};
  run(100ms);
  EXPECT_THAT(connections.closed, ElementsAre(idle, in_transaction.id));
}

TEST_F(ZoneTest, AStandInKeepsToolsAndAdministrativeWork) {
  ask_for_primary();
  lose_eu();
  const auto application = open_session().id;
  open_session().name = "kvorum";
  auto& other = open_session();
  other.client.last_command = find_command("replconf");
  regain_eu(40s);
  EXPECT_THAT(connections.closed, ElementsAre(application));
  other.client.last_command = find_command("get");
  run(100ms);
  EXPECT_THAT(connections.closed, ElementsAre(application, other.id));
}

TEST_F(ZoneTest, AStandInAnswersWhatItHasBegunAndRunsNothingLater) {
  ask_for_primary();
  lose_eu();
  regain_eu(29s);
  auto& busy = open_session();
  struct Slow final : Request {
    explicit Slow(const bool& is_done) : done(is_done) { timeout = kNoTimeout; }
    bool ready(Session&) override { return done; }
    void reply(Session&) override {}
    const bool& done;
  };
  bool done = false;
  pipeline.enqueue(busy, {std::make_unique<Slow>(done), now().mono}, {});
  run(7s);
  pipeline.enqueue(
      busy, {std::make_unique<Refusal>(sessions, Error{ErrorCode::kGeneric, "later"}), now().mono},
      {});
  EXPECT_THAT(connections.closed, IsEmpty());
  done = true;
  runtime.wake(busy.id);
  run(10s);
  EXPECT_THAT(connections.closed, ElementsAre(busy.id));
  EXPECT_THAT(connections.replies[busy.id], IsEmpty());
}

TEST_F(ZoneTest, AnIsolatedNodeOfAZoneKeepsTheClientsThatChoseALevel) {
  send({"SENTINEL", "masters"});
  run(1s);
  auto& direct = open_session();
  direct.read_level = Level{};
  peers.clear();
  run(2s);
  EXPECT_THAT(connections.closed, ElementsAre(session.id, client.id));
}

TEST_F(ZoneTest, AStandInClosesNothingUnlessSentinelIsInUse) {
  lose_eu();
  open_session();
  regain_eu(40s);
  EXPECT_EQ(primary.node(), NodeId(2));
  EXPECT_THAT(connections.closed, IsEmpty());
}

TEST_F(FailoverTest, AcceptsTheNamesOfValkey) {
  send({"SENTINEL", "GET-PRIMARY-ADDR-BY-NAME", "m"});
  send({"SENTINEL", "primary", "m"});
  send({"SENTINEL", "primaries"});
  send({"SENTINEL", "primary"});
  run(1s);
  EXPECT_THAT(received(), ElementsAre(R"(["h2" "7001"])", HasSubstr("h2"), HasSubstr("h2"),
                                      HasSubstr("'sentinel|primary'")));
}

TEST_F(FailoverTest, NeverNamesANodeThatDiedBeforeTheRequest) {
  peers.erase(2);
  ask_for_primary();
  run(2s);
  EXPECT_THAT(received(), ElementsAre(R"(["h3" "7001"])"));
  EXPECT_EQ(primary.epoch(), 2U);
}

TEST_F(FailoverTest, AMinorityNamesAndProposesNobody) {
  peers.clear();
  ask_for_primary();
  run(3s);
  send({"SENTINEL", "masters"});
  send({"SENTINEL", "master", "m"});
  EXPECT_THAT(received(), ElementsAre("nil", "[]", HasSubstr("-NOQUORUM")));
  EXPECT_EQ(primary.epoch(), 1U);
  EXPECT_THAT(connections.closed, ElementsAre(client.id));
}

TEST_F(FailoverTest, ReplacesAnUnavailablePrimaryOnlyWithAReadyNode) {
  ready = false;
  peers[2] = peers[3] = NodeHealth::kUnavailable;
  run(3s);
  EXPECT_TRUE(primary.is_usable(primary.node()));
  ready = true;
  run(1s);
  EXPECT_EQ(primary.node(), NodeId(1));
}

TEST_F(FailoverTest, AnIsolatedPrimaryClosesConnectionsOnceIfSentinelIsInUse) {
  meta.set(Primary::kKey, "2 1");
  const auto all = std::exchange(peers, {});
  run(2s);
  EXPECT_FALSE(connections.closed.contains(session.id));
  peers = all;
  ask_for_primary();
  run(1s);
  open_session().keyspace = keyspace("fast").id;
  peers.clear();
  run(2s);
  EXPECT_THAT(std::exchange(connections.closed, {}), ElementsAre(session.id, client.id));
  run(5s);
  EXPECT_THAT(connections.closed, IsEmpty());
}

TEST_F(FailoverTest, PublishesTheEventsOfAFailover) {
  send({"SUBSCRIBE", "+switch-master"});
  send({"PSUBSCRIBE", "?sdown"});
  peers.erase(2);
  run(2s);
  peers[2] = NodeHealth::kReady;
  run(1s);
  EXPECT_THAT(received(),
              ElementsAre(R"(["subscribe" "+switch-master" 1])", R"(["psubscribe" "?sdown" 2])",
                          R"(["pmessage" "?sdown" "+sdown" "master m h2 7001"])",
                          R"(["message" "+switch-master" "m h2 7001 h3 7001"])",
                          R"(["pmessage" "?sdown" "-sdown" "slave h2:7001 h2 7001 @ m h3 7001"])"));
}

TEST_F(FailoverTest, AnswersHeldLookupsBeforeItAnnouncesTheSwitch) {
  client.protocol = 3;
  send({"SUBSCRIBE", "+switch-master"});
  peers.erase(2);
  ask_for_primary();
  run(2s);
  EXPECT_THAT(received(),
              ElementsAre(HasSubstr("subscribe"), R"(["h3" "7001"])", HasSubstr("message")));
}

TEST_F(FailoverTest, ClientsAreToldTheAnnouncedAddress) {
  auto two = hello(2);
  two.announced = {"fd00::2", 7002, 26380, 9002};
  cluster.membership.on_peer_up(two, now().mono);
  ask_for_primary();
  run(100ms);
  send({"SENTINEL", "sentinels", "m"});
  send({"INFO"});
  send({"SUBSCRIBE", "+switch-master"});
  peers.erase(2);
  run(2s);
  EXPECT_THAT(received(),
              ElementsAre(R"(["fd00::2" "7002"])", HasSubstr(R"("ip" "fd00::2" "port" "26380")"),
                          HasSubstr("address=[fd00::2]:7002,"), HasSubstr("subscribe"),
                          HasSubstr("m fd00::2 7002 h3 7001")));
}

TEST_F(FailoverTest, AnAnnouncementSurvivesARestartUntilItsNodeWithdrawsIt) {
  auto two = hello(2);
  two.announced = {"public", 7002, 26380, 9002};
  cluster.membership.on_peer_up(two, now().mono);
  store::Batch batch;
  cluster.membership.persist(batch);
  ASSERT_TRUE(storage->write(std::vector<const store::Batch*>{&batch}));
  Membership restarted(options);
  ASSERT_TRUE(restarted.open(*storage));
  EXPECT_EQ(restarted.announced(), (AnnouncedAddresses{{NodeId(2), two.announced}}));
  restarted.on_peer_up(hello(2), now().mono);
  EXPECT_THAT(restarted.announced(), IsEmpty());
}

TEST_F(FailoverTest, ALoopbackHostBecomesTheAddressThatTheClientReached) {
  options.addresses[NodeId(1)].host = options.addresses[NodeId(2)].host = "localhost";
  options.addresses[NodeId(3)].host = "127.0.0.3";
  const auto host = [this](std::uint32_t node, ByteView local_address) {
    return command.view_from(local_address).address(NodeId(node)).host;
  };
  EXPECT_EQ(host(1, "[fd00::1]:26379"), "fd00::1");
  EXPECT_EQ(host(1, "127.0.0.1:26379"), "localhost");
  EXPECT_EQ(host(1, "/run/kvorum.sock:0"), "localhost");
  EXPECT_EQ(host(3, "10.0.0.1:26379"), "127.0.0.3");
  connections.local_address = "10.0.0.1:26379";
  send({"SUBSCRIBE", "+sdown"});
  peers.erase(2);
  run(2s);
  EXPECT_THAT(received(), Contains(HasSubstr("master m 10.0.0.1 7001")));
}

TEST_F(FailoverTest, LimitsSubscriptions) {
  send({"SUBSCRIBE", Bytes(SentinelEvents::kMaxNameBytes + 1, 'x')});
  EXPECT_FALSE(events.is_subscriber(client.id));
  for (std::size_t i = 0; i <= SentinelEvents::kMaxSubscriptions; ++i) {
    send({"SUBSCRIBE", std::to_string(i)});
  }
  EXPECT_THAT(received(), Contains(HasSubstr("-ERR the Sentinel port allows")).Times(2));
}

TEST_F(FailoverTest, AStoppingPrimarySendsClientsToItsSuccessorAndWaitsForThem) {
  options.maint_notifications = true;
  meta.set(Primary::kKey, "2 1");
  enable_notifications("internal-ip");
  bool done = false;
  departure.begin([&] { done = true; });
  run(2s);
  EXPECT_EQ(primary.node(), NodeId(3));
  EXPECT_THAT(replies(), ElementsAre("OK", testing::EndsWith(R"( 3 "h3:7001"])")));
  EXPECT_FALSE(done);
  departure.on_disconnect(session.id);
  run(100ms);
  EXPECT_TRUE(done);
}

TEST_F(FailoverTest, ByDefaultAClientThatWantsAnAddressIsNeitherMovedNorWaitedFor) {
  enable_notifications("internal-ip");
  session.transaction.state = Transaction::State::kOpen;
  bool done = false;
  departure.begin([&] { done = true; });
  run(100ms);
  EXPECT_TRUE(done);
  EXPECT_THAT(replies(), ElementsAre("OK"));
}

TEST_F(FailoverTest, AClientThatStaysDoesNotPreventTheStop) {
  enable_notifications("none");
  bool done = false;
  departure.begin([&] { done = true; });
  run(Departure::kMovingTimeout + 100ms);
  EXPECT_THAT(replies(), ElementsAre("OK", testing::EndsWith(" 3 nil]")));
  EXPECT_TRUE(done);
}

TEST_F(FailoverTest, AConnectionWithStateIsNeitherMovedNorWaitedFor) {
  options.maint_notifications = true;
  const std::vector<std::function<void(Session&)>> changes = {
      [](Session& one) { one.keyspace = KeyspaceId(1); },
      [](Session& one) { one.read_level = Level{}; },
      [](Session& one) { one.write_level = Level{}; },
      [](Session& one) { one.pubsub.subscriptions[2] = 1; },
      [](Session& one) { one.pubsub.tracking.on = true; },
      [](Session& one) { one.client.monitors = true; },
      [](Session& one) { one.client.replies_off = true; },
      [](Session& one) { one.client.no_touch = true; },
      [](Session& one) { one.account->evict_last = true; },
      [this](Session& one) { auth.logins.on_connect(one); },
      [this](Session& one) { client.pubsub.tracking = {.on = true, .redirect = one.id}; }};
  const ByteView args[] = {"CLIENT", "MAINT_NOTIFICATIONS", "ON"};
  std::vector<ConnId> conns;
  const auto listen = [&](Door door, KeyspaceId keyspace) -> Session& {
    auto& one = open_session("host:3", door);
    one.protocol = 3;
    one.keyspace = keyspace;
    departure.configure(one, args, sessions.reply(one));
    conns.push_back(one.id);
    return one;
  };
  for (const auto& change : changes) {
    change(listen(Door::kLogin, KeyspaceId()));
  }
  listen(Door::kLogin, KeyspaceId(1));
  listen(Door::kLogin, KeyspaceId(1)).keyspace = KeyspaceId();
  listen(Door::kCluster, KeyspaceId());
  bool done = false;
  departure.begin([&] { done = true; });
  run(100ms);
  EXPECT_TRUE(done);
  for (const auto conn : conns) {
    EXPECT_THAT(connections.replies[conn], ElementsAre("OK")) << conn.value();
  }
}

TEST_F(FailoverTest, AConnectionMovesAfterItsTransaction) {
  enable_notifications("none");
  session.transaction.watched.emplace_back();
  departure.begin([] {});
  run(600ms);
  session.transaction = {};
  session.transaction.state = Transaction::State::kOpen;
  run(600ms);
  EXPECT_THAT(replies(), ElementsAre("OK"));
  session.transaction = {};
  run(100ms);
  EXPECT_THAT(replies(), ElementsAre("OK", testing::EndsWith(" 2 nil]")));
  EXPECT_EQ(session.move, Session::Move::kNotified);
}

}  // namespace
}  // namespace kvorum::node::failover_test
