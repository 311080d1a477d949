// What clients see of a split: the hold, and the requests that are in progress at the switch.
#include <list>

#include "node/control/split/hold.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::split_hold_test {

using testing::AllOf;
using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;
using Lines = std::vector<std::string>;

constexpr PartitionId kFirstParent(1);

// `main` has one partition. With four, the keys b, c, d and a each have their own.
struct Holding : PlacementFixture {
  void start_with(std::uint32_t count) {
    start(count, [](Options& options) { options.main.partitions = 1; });
    settle();
  }
  TestClient plain(std::uint32_t at) { return {*cluster, at, "0"}; }
  TextConnections& connections(std::uint32_t at) { return *cluster->node(at).connections; }
  Keyspace main_at(std::uint32_t at) {
    const auto stored = cluster->node(at).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
    return decode_keyspaces(stored.value_or(Bytes())).value().keyspaces.front();
  }
  bool is_in(SplitPhase phase, std::uint32_t at) {
    return main_at(at).split.value_or(Split()).phase == phase;
  }
  bool has_partitions(std::uint32_t count) {
    return std::ranges::all_of(nodes,
                               [&](std::uint32_t at) { return main_at(at).partitions == count; });
  }
  std::uint32_t follower() { return leader(0) % 3 + 1; }
  std::uint32_t follower_without_replica() {
    return *std::ranges::find_if(
        nodes, [this](std::uint32_t at) { return group(at, 1) == nullptr && at != leader(0); });
  }

  void start_split(std::uint32_t count) {
    const auto plan = fmt::format("PLAN partitions={} scope=transaction", count);
    ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE SPLIT main " + plan), "OK");
    ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE SPLIT main START FORCE"), "OK");
  }
  void finish_split(std::uint32_t count) {
    cluster->intercept = {};
    ASSERT_TRUE(cluster->run_until([&] { return has_partitions(count); })) << encode(table());
  }
  void split(std::uint32_t count) {
    start_split(count);
    finish_split(count);
  }
  // Starts a split into four partitions, whose controller gets no reports from this phase on.
  void stop_in(SplitPhase phase) {
    const auto is_reached = [this, phase](std::uint32_t at) { return is_in(phase, at); };
    cluster->intercept = [this, is_reached](const Query& query) {
      return Reader(query.command).fixed<PeerOp>() == PeerOp::kSplit &&
             std::ranges::any_of(nodes, is_reached);
    };
    start_split(4);
    ASSERT_TRUE(cluster->run_until([&] { return std::ranges::all_of(nodes, is_reached); }));
    cluster->run_for(50ms);
  }
  // The replies after that of SELECT, once there are so many.
  Lines replies(std::uint32_t at, const TestClient& one, std::size_t count) {
    cluster->run_until([&] { return one.count() > count; });
    const auto& all = cluster->replies(at, one.conn());
    return {all.begin() + 1, all.end()};
  }
  TestClient waiting(std::uint32_t at, const Lines& lines, bool reads = true) {
    auto one = plain(at);
    if (!reads) {
      connections(at).full.insert(one.conn());
    }
    for (const auto& line : lines) {
      one.send(line);
    }
    cluster->run_for(50ms);
    return one;
  }
  void let_read(std::uint32_t at, const TestClient& one) {
    connections(at).full.erase(one.conn());
    cluster->node(at).node->room(one.conn(), cluster->now());
  }
};

struct SplitHolds : Holding {
  void SetUp() override { start_with(3); }
};

TEST_F(SplitHolds, OnlyTheKeyspacesCommandsFlushallAndScriptLoadsWait) {
  TestClient other(*cluster, 2, "1");
  TestClient flusher(*cluster, 2, "1");
  TestClient loader(*cluster, 2, "1");
  auto own = plain(2);
  stop_in(SplitPhase::kHold);
  EXPECT_EQ(other.ask("SET k v"), "OK");
  EXPECT_EQ(own.ask("PING"), "PONG");
  const std::array before{own.count(), flusher.count(), loader.count()};
  own.send("GET a");
  flusher.send("FLUSHALL");
  loader.send("SCRIPT LOAD return(1)");
  cluster->run_for(200ms);
  EXPECT_EQ((std::array{own.count(), flusher.count(), loader.count()}), before);
  finish_split(4);
  ASSERT_TRUE(cluster->run_until([&] {
    return own.count() > before[0] && flusher.count() > before[1] && loader.count() > before[2];
  }));
  EXPECT_EQ(own.last(), "nil");
  EXPECT_EQ(flusher.last(), "OK");
  EXPECT_THAT(loader.last(), StartsWith("\""));
}

TEST_F(SplitHolds, ACancelEndsTheHoldOfCommandsAndPops) {
  auto worker = waiting(2, {"BLPOP a 0"});
  stop_in(SplitPhase::kSeal);
  auto writer = waiting(3, {"RPUSH a job"});
  EXPECT_EQ(writer.count(), 1U);
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE SPLIT main CANCEL"), "OK");
  EXPECT_THAT(replies(3, writer, 1), ElementsAre("1"));
  EXPECT_THAT(replies(2, worker, 1), ElementsAre(R"(["a" "job"])"));
  EXPECT_TRUE(has_partitions(1));
}

TEST_F(SplitHolds, TheReturnToTheCopyPhaseEndsTheHold) {
  stop_in(SplitPhase::kHold);
  EXPECT_EQ(cluster->ask(2, "SET a 1"), "OK");
  EXPECT_TRUE(is_in(SplitPhase::kCopy, 2));
}

TEST_F(SplitHolds, WithoutALeaderOfGroupZeroTheHoldEnds) {
  stop_in(SplitPhase::kHold);
  for (const auto at : nodes) {
    cluster->deaf.emplace(NodeId(at), kMetaPartition);
  }
  ASSERT_TRUE(cluster->run_until([this] { return !group(2, 0)->leader(); }));
  EXPECT_EQ(cluster->ask(2, "SET a 1"), "OK");
  EXPECT_TRUE(is_in(SplitPhase::kHold, 2));
}

TEST_F(SplitHolds, BlockedClientsGoOnWaitingInTheChildren) {
  ASSERT_EQ(cluster->ask(1, "XGROUP CREATE d group $ MKSTREAM"), "OK");
  auto single = waiting(1, {"BLPOP a 0", "INCR after"});
  auto tagged = waiting(2, {"BLPOP {b}1 {b}2 0"});
  auto reader = waiting(3, {"XREAD BLOCK 0 STREAMS c $"});
  auto consumer = waiting(3, {"XREADGROUP GROUP group one BLOCK 0 STREAMS d >"});
  auto crossing = waiting(2, {"BLPOP a b 0"});
  split(4);
  plain(1).packet({"RPUSH a 1", "RPUSH {b}2 2", "XADD c 1-1 f v", "XADD d 2-1 f v"});
  EXPECT_THAT(replies(1, single, 2), ElementsAre(R"(["a" "1"])", "1"));
  EXPECT_THAT(replies(2, tagged, 1), ElementsAre(R"(["{b}2" "2"])"));
  EXPECT_THAT(replies(3, reader, 1), ElementsAre(HasSubstr("1-1")));
  EXPECT_THAT(replies(3, consumer, 1), ElementsAre(HasSubstr("2-1")));
  EXPECT_THAT(replies(2, crossing, 1), ElementsAre(StartsWith("-CROSSSLOT")));
}

TEST_F(SplitHolds, ThePipelineOfAClientThatDoesNotReadKeepsItsOrder) {
  ASSERT_EQ(cluster->ask(1, "MSET a 1 b 2"), "OK");
  auto slow = waiting(2, {"GET a", "PING", "GET b", "INCR a", "GET a", "DBSIZE"}, false);
  split(4);
  let_read(2, slow);
  EXPECT_THAT(replies(2, slow, 6), ElementsAre("\"1\"", "PONG", "\"2\"", "2", "\"2\"", "2"));
  connections(2).pipelining.insert(slow.conn());  // so it uses lanes
  connections(2).full.insert(slow.conn());
  for (const auto* const line : {"INCR a", "GET b", "INCR c", "MGET a b", "GET c"}) {
    slow.send(line);
  }
  split(12);
  let_read(2, slow);
  const auto all = replies(2, slow, 11);
  EXPECT_THAT(Lines(all.begin() + 6, all.end()),
              ElementsAre("3", "\"2\"", "1", R"(["3" "2"])", "\"1\""));
}

TEST_F(SplitHolds, QueuedScriptsAndTransactionsGetTheNewLayout) {
  const std::string foreign = "EVAL return(redis.call('SET','b','x')) 1 a";
  auto queued = waiting(2, {"BLPOP c 0", foreign, "EVAL return(redis.call('INCR','d')) 0"});
  auto open = waiting(3, {"MULTI", "EVAL return(redis.call('INCR','{a}n')) 1 a", foreign});
  split(4);
  EXPECT_THAT(open.ask("EXEC"), StartsWith("[1 -"));
  ASSERT_EQ(cluster->ask(1, "RPUSH c job"), "1");
  EXPECT_THAT(replies(2, queued, 3), ElementsAre(R"(["c" "job"])", StartsWith("-"), "1"));
  EXPECT_EQ(cluster->ask(1, "DBSIZE"), "2");
  EXPECT_EQ(cluster->ask(1, "GET d"), "\"1\"");
}

TEST_F(SplitHolds, ExecReturnsNilAfterAWatchInAParent) {
  auto one = waiting(2, {"WATCH a", "MULTI", "SET a 1"});
  split(4);
  EXPECT_EQ(one.ask("EXEC"), "nil");
  EXPECT_EQ(one.packet({"WATCH a", "MULTI", "SET a 2", "EXEC"}).back(), "[OK]");
}

TEST_F(SplitHolds, ARetryOfKvOnceFindsTheReplyOfAWriteThatNowCrossesPartitions) {
  auto one = plain(2);
  ASSERT_THAT(one.ask("KV.ONCE OPEN 7"), testing::Not(StartsWith("-")));
  const std::string once = "KV.ONCE 7 1 MSETNX a 1 b 2";
  ASSERT_EQ(one.ask(once), "1");
  split(4);
  EXPECT_EQ(one.ask(once), "1");
}

TEST_F(SplitHolds, AScanAndASessionTokenOutliveTheSwitch) {
  auto one = plain(2);
  for (int i = 0; i < kKeys; ++i) {
    ASSERT_EQ(one.ask(fmt::format("SET key{} v", i)), "OK");
  }
  const auto quoted = [](const std::string& reply) {
    const auto from = reply.find('"') + 1;
    return reply.substr(from, reply.find('"', from) - from);
  };
  const auto token = quoted(one.ask("KV.SESSION"));
  auto seen = one.ask("SCAN 0 COUNT 10");
  auto cursor = quoted(seen);
  ASSERT_NE(cursor, "0");
  split(4);
  while (cursor != "0") {
    const auto page = one.ask("SCAN " + cursor + " COUNT 10");
    ASSERT_THAT(page, StartsWith("["));
    cursor = quoted(page);
    seen += page;
  }
  for (int i = 0; i < kKeys; ++i) {
    EXPECT_THAT(seen, HasSubstr(fmt::format("\"key{}\"", i)));
  }
  EXPECT_THAT(plain(3).packet({"KV.SESSION " + token, "KV.AT sequential GET key1"}),
              ElementsAre("OK", "\"v\""));
}

TEST_F(SplitHolds, APutBackBehindTheSealGoesToTheChild) {
  ASSERT_EQ(cluster->ask(1, "RPUSH a job"), "1");
  auto worker = waiting(2, {"BLPOP a 0"}, false);
  ASSERT_EQ(cluster->ask(1, "LLEN a"), "0");
  stop_in(SplitPhase::kSeal);
  cluster->node(2).node->disconnect(worker.conn());
  finish_split(4);
  EXPECT_EQ(cluster->ask(1, "BLPOP a 10"), R"(["a" "job"])");
  EXPECT_EQ(cluster->ask(1, "LLEN a"), "0");
}

TEST_F(SplitHolds, AtANodeWithAnOldTableAWriteIsUnknownAndAReadIsRoutedAgain) {
  const auto late = follower();
  const auto other = late % 3 + 1;
  stop_in(SplitPhase::kSeal);
  cluster->deaf = {{NodeId(late), kMetaPartition}};
  cluster->intercept = {};
  ASSERT_TRUE(cluster->run_until([&] { return main_at(other).partitions == 4; }));
  ASSERT_TRUE(cluster->run_until([&] { return !group(late, 0)->leader(); }));
  cluster->run_for(SplitHold::kLeaderlessTimeout);
  auto writer = waiting(late, {"INCR a"});
  auto reader = waiting(late, {"GET b"});
  ASSERT_TRUE(cluster->node(late).node->writes(kFirstParent));
  EXPECT_EQ(reader.count(), 1U);
  cluster->deaf.clear();
  EXPECT_THAT(replies(late, writer, 1),
              ElementsAre(AllOf(StartsWith("-UNKNOWN"), HasSubstr("split"))));
  EXPECT_THAT(replies(late, reader, 1), ElementsAre("nil"));
  EXPECT_EQ(writer.ask("GET a"), "nil");
}

TEST_F(SplitHolds, DroppingAKeyspaceEndsTheWritesInItsLocalLanes) {
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE CREATE jobs ordered partitions=2 scope=partition"), "OK");
  TestClient one(*cluster, 2, "jobs");
  ASSERT_EQ(one.ask("SET b 1"), "OK");
  for (const auto at : nodes) {
    cluster->deaf.emplace(NodeId(at), table().find("jobs")->first_partition);
  }
  connections(2).pipelining.insert(one.conn());
  const auto before = one.count();
  one.send("SET b 2");
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE DROP jobs"), "OK");
  ASSERT_TRUE(cluster->run_until([&] { return one.count() > before; }));
  EXPECT_THAT(one.last(), AllOf(StartsWith("-UNKNOWN"), HasSubstr("dropped")));
}

TEST_F(Holding, AForwardedPopWaitsUntilItsOriginHasSwitchedToo) {
  start_with(5);
  place();
  const auto origin = follower_without_replica();
  const auto host = leader(1);
  auto worker = waiting(origin, {"BLPOP a 0"});
  stop_in(SplitPhase::kSeal);
  cluster->deaf = {{NodeId(origin), kMetaPartition}};
  cluster->intercept = {};
  ASSERT_TRUE(cluster->run_until([&] { return main_at(host).partitions == 4; }));
  ASSERT_EQ(cluster->ask(host, "RPUSH a job"), "1");
  cluster->deaf.clear();
  EXPECT_THAT(replies(origin, worker, 1), ElementsAre(R"(["a" "job"])"));
  EXPECT_TRUE(connections(origin).closed.empty());
}

TEST_F(Holding, AForwardedWriteThatIsUnfinishedAtTheSwitchIsNeverSentAgain) {
  start_with(5);
  place();
  const auto origin = follower_without_replica();
  const auto host = leader(1);
  stop_in(SplitPhase::kSeal);
  cluster->deaf = {{NodeId(origin), kMetaPartition}};
  bool is_sent = false;
  cluster->intercept = [&is_sent](const Query& query) {
    const bool is_lost = Reader(query.command).fixed<PeerOp>() == PeerOp::kLanes;
    is_sent = is_sent || is_lost;
    return is_lost;
  };
  ASSERT_TRUE(cluster->run_until([&] { return main_at(host).partitions == 4; }));
  ASSERT_TRUE(cluster->run_until([&] { return !group(origin, 0)->leader(); }));
  cluster->run_for(SplitHold::kLeaderlessTimeout);
  auto writer = waiting(origin, {"INCR a"});
  ASSERT_TRUE(cluster->run_until([&is_sent] { return is_sent; }));
  cluster->deaf.clear();
  ASSERT_TRUE(cluster->run_until([&] { return main_at(origin).partitions == 4; }));
  cluster->intercept = {};
  EXPECT_THAT(replies(origin, writer, 1),
              ElementsAre(AllOf(StartsWith("-UNKNOWN"), HasSubstr("split"))));
  EXPECT_EQ(writer.ask("GET a"), "nil");
}

// A client that does not read sends `MGET a b`. Its node gets all of a, but only a part of b.
struct SlowDividedRead : Holding {
  void SetUp() override {
    start_with(5);
    place();
    split(4);
    settle();
    origin = outsider(main_at(1).partition_of(slot_of("b")).value());
    ASSERT_EQ(cluster->ask(origin, "SET a 1"), "OK");
    ASSERT_EQ(cluster->ask(origin, "SET b " + Bytes(1'000'000, 'x')), "OK");
  }
  void plan() {
    ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE SPLIT main PLAN partitions=8"), "OK");
    cluster->run_for(50ms);
  }
  void expect_switch_to_wait_for(const TestClient& slow) {
    start_split(8);
    ASSERT_TRUE(cluster->run_until([this] { return is_in(SplitPhase::kHold, origin); }));
    cluster->run_for(300ms);
    EXPECT_TRUE(is_in(SplitPhase::kHold, origin));
    let_read(origin, slow);
    finish_split(8);
  }
  static auto has_old_values() { return StartsWith(R"(["1" "xxx)"); }

  std::uint32_t origin = 0;
};

TEST_F(SlowDividedRead, DelaysTheSwitchIfALaterWriteHasRun) {
  plan();
  auto slow = waiting(origin, {"MGET a b", "SET a 2", "GET a"}, false);
  ASSERT_EQ(cluster->ask(origin, "GET a"), "\"2\"");
  expect_switch_to_wait_for(slow);
  EXPECT_THAT(replies(origin, slow, 3), ElementsAre(has_old_values(), "OK", "\"2\""));
}

TEST_F(SlowDividedRead, DelaysTheSwitchIfItBeganBeforeThePlan) {
  auto slow = waiting(origin, {"MGET a b"}, false);
  expect_switch_to_wait_for(slow);
  EXPECT_THAT(replies(origin, slow, 1), ElementsAre(has_old_values()));
}

TEST_F(SlowDividedRead, IsOtherwiseRepeatedAheadOfLaterWrites) {
  plan();
  auto slow = waiting(origin, {"MGET a b"}, false);
  start_split(8);
  ASSERT_TRUE(cluster->run_until([this] { return is_in(SplitPhase::kHold, origin); }));
  slow.send("SET a 2");
  finish_split(8);
  let_read(origin, slow);
  EXPECT_THAT(replies(origin, slow, 2), ElementsAre(has_old_values(), "OK"));
}

// Each client sends its next pipeline when it has all replies to the last one.
struct SplitUnderLoad : Holding, testing::WithParamInterface<bool> {
  struct Client {
    std::uint32_t at;
    Door door;
    // Takes the replies to the last pipeline. An empty result ends the client.
    std::function<Lines(const Lines&)> next;
    ConnId conn = {};
    Lines sent = {};
    std::size_t seen = 0;
    bool has_ended = false;
  };

  void add(std::uint32_t at, std::function<Lines(const Lines&)> next, Door door = Door::kLogin) {
    auto& added = clients.emplace_back(Client{at, door, std::move(next)});
    added.conn = cluster->connect(at, door);
    connections(at).pipelining.insert(added.conn);
  }
  void step(Client& one) {
    const auto& all = cluster->replies(one.at, one.conn);
    if (one.has_ended || all.size() < one.seen + one.sent.size()) {
      return;
    }
    const Lines last(all.begin() + static_cast<std::ptrdiff_t>(one.seen), all.end());
    one.seen = all.size();
    if (one.door == Door::kCluster && !last.empty() && last[0].starts_with("-MOVED")) {
      one.at = static_cast<std::uint32_t>(last[0].back() - '0');
      one.conn = cluster->connect(one.at, one.door);
      one.seen = 0;
    } else {
      EXPECT_THAT(last, Each(testing::Not(StartsWith("-")))) << testing::PrintToString(one.sent);
      one.sent = one.next(last);
      one.has_ended = one.sent.empty();
    }
    for (const auto& line : one.sent) {
      cluster->send(one.at, one.conn, words(line));
    }
  }
  bool run_until(const std::function<bool()>& condition) {
    return cluster->run_until([&] {
      if (cluster->turns() % 4 != 0) {
        return false;
      }
      std::ranges::for_each(clients, [this](Client& one) { step(one); });
      return HasFailure() || condition();
    });
  }
  void run_for(Duration duration) {
    run_until([this, end = cluster->now().mono + duration] { return cluster->now().mono >= end; });
  }

  void add_counter(std::uint32_t at) {
    add(at, [this, at, count = 0](const Lines& last) mutable {
      const auto number = std::to_string(count++);
      const auto text = '"' + number + '"';
      if (!last.empty()) {
        EXPECT_THAT(last, ElementsAre(number, text, number, fmt::format("[{0} {0}]", text)));
      }
      return is_stopping ? Lines()
                         : Lines{fmt::format("INCR x{}", at), fmt::format("GET x{}", at),
                                 fmt::format("INCR y{}", at), fmt::format("MGET x{0} y{0}", at)};
    });
  }
  void add_cluster_client(std::uint32_t at) {
    const auto next = [this, at, count = 0](const Lines& last) mutable {
      EXPECT_THAT(last, Each(std::to_string(count++)));
      return is_stopping ? Lines() : Lines{fmt::format("INCR slot{}", at)};
    };
    add(at, next, Door::kCluster);
  }
  void add_transactions(std::uint32_t at) {
    add(at, [this](const Lines& last) {
      committed += !last.empty() && last.back() != "nil" ? 1 : 0;
      return is_stopping ? Lines() : Lines{"WATCH {t}a", "MULTI", "INCR {t}a", "INCR {t}b", "EXEC"};
    });
  }
  void add_queue(std::uint32_t at) {
    add(at, [this, at](const Lines&) {
      return is_stopping ? Lines() : Lines{fmt::format("RPUSH {{q}}{} {}", at % 2, ++pushed)};
    });
    add(at, [this](const Lines& last) {
      if (!last.empty()) {
        EXPECT_TRUE(popped.insert(last[0]).second) << last[0];
      }
      return Lines{"BLPOP {q}0 {q}1 0", "INCR done"};
    });
  }

  std::list<Client> clients;
  bool is_stopping = false;
  int committed = 0;
  std::size_t pushed = 0;
  std::set<std::string> popped;
};

TEST_P(SplitUnderLoad, ClientsSeeNoErrorAndLoseNoJobFromOneToFourToTwelvePartitions) {
  start_with(GetParam() ? 5 : 3);
  if (GetParam()) {
    place();
  }
  for (const auto at : nodes) {
    add_counter(at);
    add_cluster_client(at);
    add_transactions(at);
    add_queue(at);
  }
  for (const auto count : {4U, 12U}) {
    start_split(count);
    ASSERT_TRUE(run_until([&] { return has_partitions(count); })) << encode(table());
    run_for(20ms);
  }
  is_stopping = true;
  ASSERT_TRUE(run_until([this] {
    const auto working = std::ranges::count(clients, false, &Client::has_ended);
    return popped.size() == pushed && working == std::ssize(nodes);
  }));
  EXPECT_GT(committed, 0);
  EXPECT_EQ(cluster->ask(1, "MGET {t}a {t}b done"),
            fmt::format(R"(["{0}" "{0}" "{1}"])", committed, pushed));
  for (const auto at : nodes) {
    EXPECT_TRUE(connections(at).closed.empty()) << at;
  }
}

INSTANTIATE_TEST_SUITE_P(Placed, SplitUnderLoad, testing::Bool());

}  // namespace kvorum::node::split_hold_test
