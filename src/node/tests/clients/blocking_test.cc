#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node::blocking_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

struct BlockingTest : testing::Test {
  struct Client {
    std::uint32_t node = 0;
    ConnId conn;
  };

  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(1s);
    leader = cluster.wait_leader();
    follower = leader % 3 + 1;
    other = follower % 3 + 1;
  }
  Client send(std::uint32_t node, const std::string& line) {
    const Client client{node, cluster.connect(node)};
    cluster.send(node, client.conn, words(line));
    return client;
  }
  Client pipeline(std::uint32_t at, const std::vector<std::string>& lines) {
    const Client client{at, cluster.connect(at)};
    for (const auto& line : lines) {
      cluster.send(at, client.conn, words(line));
    }
    return client;
  }
  Client pipeline(std::uint32_t at, const std::string& line, int times) {
    return pipeline(at, std::vector(static_cast<std::size_t>(times), line));
  }
  std::vector<std::string> settled_replies(Client client) {
    cluster.run_for(1s);
    const auto& replies = cluster.replies(client.node, client.conn);
    return {replies.begin(), replies.end()};
  }
  Client block(std::uint32_t node, const std::string& line) {
    const auto client = send(node, line);
    cluster.run_for(20ms);
    EXPECT_TRUE(waits(client)) << line;
    return client;
  }
  bool waits(Client client) { return cluster.replies(client.node, client.conn).empty(); }
  std::string reply(Client client) {
    return cluster.run_until([&] { return !waits(client); })
               ? cluster.replies(client.node, client.conn).back()
               : "no reply";
  }
  bool gets_closed(Client client) {
    return cluster.run_until(
        [&] { return cluster.node(client.node).connections->closed.contains(client.conn); });
  }
  std::string ask(const std::string& line) { return cluster.ask(leader, line); }
  Node& node(std::uint32_t id) { return *cluster.node(id).node; }
  std::uint64_t log_size() { return node(leader).group(PartitionId(1))->last_index().value(); }
  // The follower's pop reaches the leader, and the follower hears nothing more.
  Client pop_and_isolate(const std::string& line, int times = 1) {
    cluster.ask(follower, "DBSIZE");
    const auto before = log_size();
    const auto client = pipeline(follower, line, times);
    cluster.run_until([&] { return log_size() > before; });
    cluster.isolate(follower);
    return client;
  }

  TestCluster cluster{3, 1, [](Options& options) {
                        options.log_keep_bytes = 4096;
                        options.checkpoint_interval = 200ms;
                      }};
  std::uint32_t leader = 0;
  std::uint32_t follower = 0;
  std::uint32_t other = 0;
};

TEST_F(BlockingTest, APopSharesItsEntryWithTheNextPushOfASteadyProducer) {
  constexpr std::size_t kJobs = 20;
  std::vector<Client> workers;
  workers.reserve(kJobs);
  for (std::size_t i = 0; i < kJobs; ++i) {
    workers.push_back(block(leader, "BLPOP jobs 0"));
  }
  TestClient producer(cluster, leader, "0");
  const auto before = log_size();
  for (std::size_t i = 0; i < kJobs; ++i) {
    ASSERT_EQ(producer.ask("RPUSH jobs " + std::to_string(i)), "1");
  }
  for (std::size_t i = 0; i < kJobs; ++i) {
    EXPECT_EQ(reply(workers[i]), R"(["jobs" ")" + std::to_string(i) + R"("])");
  }
  EXPECT_LE(log_size() - before, kJobs + 4);
}

TEST_F(BlockingTest, EveryFormWakesUp) {
  const std::vector<std::array<std::string, 3>> cases = {
      {"BLPOP x q 0", "RPUSH q a b", R"(["q" "a"])"},
      {"BRPOP q x 31536000", "RPUSH q a b", R"(["q" "b"])"},
      {"BLMPOP 9e15 2 x q RIGHT COUNT 5", "RPUSH q a b", R"(["q" ["b" "a"]])"},
      {"BLMOVE q to LEFT LEFT 0", "RPUSH q a b", R"("a")"},
      {"BRPOPLPUSH q to 0", "RPUSH q a b", R"("b")"},
      {"BLPOP q 0", "RENAME to q", R"(["q" "b"])"},
      {"BZPOPMIN x q 0", "ZADD q 1 a 2 b", R"(["q" "a" "1"])"},
      {"BZPOPMAX q 0", "ZADD q 1 a 2 b", R"(["q" "b" "2"])"},
      {"BZMPOP 0 1 q MIN", "ZADD q 1 a 2 b", R"(["q" [["a" "1"]]])"}};
  for (const auto& [pop, push, expected] : cases) {
    const auto client = block(follower, pop);
    cluster.ask(other, push);
    EXPECT_EQ(reply(client), expected) << pop;
    ask("DEL q");
  }
}

TEST_F(BlockingTest, WaitersKeepTheirOrderAcrossNodesAndALeaderChange) {
  std::vector<Client> clients;
  for (const auto at : {other, leader, follower, other, other, follower}) {
    clients.push_back(block(at, "BLPOP q 0"));
  }
  for (std::size_t i = 0; i < clients.size(); ++i) {
    if (i == 2) {
      cluster.crash(leader);
    }
    cluster.ask(follower, fmt::format("RPUSH q {}", i));
    EXPECT_EQ(reply(clients[i]), fmt::format(R"(["q" "{}"])", i));
  }
}

TEST_F(BlockingTest, ANewClientDoesNotOvertakeAWaiter) {
  for (const auto at : {leader, other}) {
    const auto first = block(follower, "BLPOP q 0");
    EXPECT_THAT(TestClient(cluster, at, "main").packet({"RPUSH q a", "BLPOP q 0.2"}),
                ElementsAre("1", "nil"));
    EXPECT_EQ(reply(first), R"(["q" "a"])");
  }
}

TEST_F(BlockingTest, LostMessagesLoseNoWaiter) {
  cluster.drop_chance(15);
  std::vector<Client> clients;
  for (std::uint32_t i = 0; i < 20; ++i) {
    clients.push_back(block(i % 3 + 1, "BLPOP q 0"));
  }
  for (std::size_t i = 0; i < clients.size(); ++i) {
    ask("RPUSH q a");
  }
  for (const auto client : clients) {
    EXPECT_EQ(reply(client), R"(["q" "a"])");
  }
}

TEST_F(BlockingTest, TimeoutsArePunctualAndNeverStale) {
  const auto before = cluster.now().mono;
  const auto client = send(follower, "BZPOPMIN q 0.013");
  auto answered = before;
  cluster.run_until([&] { return !waits(client) || (answered = cluster.now().mono, false); });
  EXPECT_EQ(reply(client), "nil");
  EXPECT_EQ((answered - before) / 1ms, 13);

  cluster.isolate(follower);
  ask("RPUSH q a");
  const auto lagging = block(follower, "BLPOP q 0.001");
  cluster.heal();
  EXPECT_EQ(reply(lagging), R"(["q" "a"])");
}

TEST_F(BlockingTest, IdleWaitersWriteNoEntriesAndPopsShareOne) {
  cluster.run_for(4s);  // until the first digest check
  const auto before = log_size();
  std::vector<Client> clients;
  std::string push = "RPUSH q";
  for (int i = 0; i < 100; ++i) {
    clients.push_back(send(follower, "BLPOP q 0"));
    send(follower, "BLPOP q 1");
    push += " a a";
  }
  cluster.run_for(7s);
  EXPECT_EQ(log_size(), before);
  EXPECT_THAT(cluster.ask(follower, "INFO clients"), HasSubstr("blocked_clients:100\r"));
  ask(push);
  EXPECT_EQ(reply(clients.back()), R"(["q" "a"])");
  for (auto& client : clients) {
    client = send(follower, "BLPOP q 0");
  }
  EXPECT_EQ(reply(clients.back()), R"(["q" "a"])");
  EXPECT_LE(log_size(), before + 4);  // the push, a digest check, and two batches
  EXPECT_EQ(cluster.ask(follower, "SLOWLOG LEN"), "0");
}

TEST_F(BlockingTest, ElementsGoBackIfTheClientHasGone) {
  ask("RPUSH q a b c");
  ask("ZADD z 1 a 2.5 b 3 c");
  for (const auto* pop : {"BLPOP q 0", "BLMPOP 0 1 q RIGHT COUNT 2", "BZMPOP 0 1 z MAX COUNT 2"}) {
    const auto before = ask("KV.DIGEST");
    node(follower).disconnect(pop_and_isolate(pop).conn);
    cluster.heal();
    cluster.run_for(1s);
    EXPECT_NE(ask("KV.DIGEST"), before);
    EXPECT_EQ(ask("LRANGE q 0 -1"), R"(["a" "b" "c"])");
    EXPECT_EQ(ask("ZRANGE z 0 -1 WITHSCORES"), R"(["a" "1" "b" "2.5" "c" "3"])");
    EXPECT_FALSE(node(follower).writes(PartitionId(1)));
  }
}

TEST_F(BlockingTest, RepeatedPopsShareAnEntry) {
  ask("RPUSH q a b c d e");
  const auto before = log_size();
  EXPECT_THAT(settled_replies(pipeline(leader, "BRPOPLPUSH q to 0.1", 6)),
              ElementsAre(R"("e")", R"("d")", R"("c")", R"("b")", R"("a")", "nil"));
  EXPECT_LE(log_size(), before + 2);  // with a digest check
}

TEST_F(BlockingTest, RepeatedPopsThatFindNothingWaitOneAtATime) {
  ask("RPUSH q a b c d");
  send(leader, "LPOP q 3");
  const auto client = pipeline(leader, "BLPOP q 0", 4);
  cluster.send(leader, client.conn, words("SET after 1"));
  EXPECT_THAT(settled_replies(client), ElementsAre(R"(["q" "d"])"));
  const auto second = block(leader, "BLPOP q 0");
  ask("RPUSH q e f");
  EXPECT_EQ(reply(second), R"(["q" "f"])");
  EXPECT_EQ(ask("EXISTS after"), "0");
  ask("RPUSH q g h");
  EXPECT_THAT(settled_replies(client),
              ElementsAre(R"(["q" "d"])", R"(["q" "e"])", R"(["q" "g"])", R"(["q" "h"])", "OK"));
}

TEST_F(BlockingTest, TheFirstOfRepeatedPopsGetsTheFirstElement) {
  ask("RPUSH q a b");
  send(leader, "DEL q");
  const auto client = send(leader, "BLPOP q 0.1");
  send(leader, "RPUSH q c");
  cluster.send(leader, client.conn, words("BLPOP q 0.1"));
  EXPECT_THAT(settled_replies(client), ElementsAre(R"(["q" "c"])", "nil"));
}

TEST_F(BlockingTest, APopOfAnotherKeyDoesNotPassOneThatWaits) {
  ask("RPUSH q a b");
  ask("RPUSH r c");
  send(leader, "DEL q");
  const auto client = send(leader, "BLPOP q 0");
  cluster.send(leader, client.conn, words("BLPOP r 0"));
  EXPECT_THAT(settled_replies(client), ElementsAre());
  EXPECT_EQ(ask("LLEN r"), "1");
}

TEST_F(BlockingTest, PopsOfDifferentKeysShareAnEntry) {
  for (const auto at : {leader, follower}) {
    for (const char* line : {"RPUSH p a", "RPUSH q b", "RPUSH r c", "RPUSH s d", "ZADD z 1 e"}) {
      ask(line);
    }
    cluster.ask(at, "DBSIZE");
    const auto before = log_size();
    const auto client = pipeline(at, {"BLPOP p 0", "BRPOP none q 0", "BLMPOP 0 1 r LEFT",
                                      "BLMOVE s to LEFT LEFT 0", "BZPOPMIN z 0"});
    EXPECT_THAT(settled_replies(client),
                ElementsAre(R"(["p" "a"])", R"(["q" "b"])", R"(["r" ["c"]])", R"("d")",
                            R"(["z" "e" "1"])"));
    EXPECT_LE(log_size(), before + 2);  // with a digest check
  }
}

TEST_F(BlockingTest, PopsBehindOneThatWaitsHaveNoEffect) {
  // With a script behind them, the leader also runs them when it evaluates the batch.
  for (const bool has_script : {false, true}) {
    for (const char* line : {"DEL to", "RPUSH p a", "RPUSH q b", "RPUSH r c", "RPUSH s d"}) {
      ask(line);
    }
    send(leader, "DEL q");
    const auto client =
        pipeline(leader, {"BLPOP p 0", "BLPOP q 0", "BLMOVE r to LEFT LEFT 0", "BLPOP s 0"});
    if (has_script) {
      EXPECT_EQ(reply(send(leader, "EVAL return(redis.call('RPUSH','r','x')) 1 r")), "2");
    }
    EXPECT_THAT(settled_replies(client), ElementsAre(R"(["p" "a"])"));
    EXPECT_EQ(ask("EXISTS to"), "0");
    EXPECT_EQ(ask("LLEN s"), "1");
    ask("RPUSH q e");
    EXPECT_THAT(settled_replies(client),
                ElementsAre(R"(["p" "a"])", R"(["q" "e"])", R"("c")", R"(["s" "d"])"));
  }
}

TEST_F(BlockingTest, APopDoesNotDependOnAnotherClientsPop) {
  for (const char* line : {"RPUSH p a", "RPUSH q b", "RPUSH r c"}) {
    ask(line);
  }
  send(leader, "DEL p");
  const auto client = send(leader, "BLPOP p 0");
  send(leader, "BLPOP q 0");
  cluster.send(leader, client.conn, words("BLMOVE r to LEFT LEFT 0"));
  EXPECT_THAT(settled_replies(client), ElementsAre());
  EXPECT_EQ(ask("LLEN r"), "1");
}

TEST_F(BlockingTest, APopBehindAMoveDoesNotOvertakeAWaiter) {
  ask("RPUSH p a");
  ask("RPUSH r b");
  const auto oldest = block(leader, "BLPOP q 0");
  pipeline(leader, {"BLMOVE p q LEFT LEFT 0", "BLPOP q r 0", "PING"});
  EXPECT_EQ(reply(oldest), R"(["q" "a"])");
}

TEST_F(BlockingTest, PopsOfDifferentKeysGoBackAfterADisconnect) {
  ask("RPUSH q a b");
  ask("RPUSH r c");
  cluster.ask(follower, "DBSIZE");
  const auto before = log_size();
  const auto client = pipeline(follower, {"BLPOP q 0", "BLPOP r 0", "BLPOP q 1"});
  cluster.run_until([&] { return log_size() > before; });
  cluster.isolate(follower);
  EXPECT_EQ(ask("DEL q r"), "0");
  node(follower).disconnect(client.conn);
  cluster.heal();
  cluster.run_for(3s);
  EXPECT_EQ(ask("LRANGE q 0 -1"), R"(["a" "b"])");
  EXPECT_EQ(ask("LRANGE r 0 -1"), R"(["c"])");
}

TEST_F(BlockingTest, RepeatedPopsGoBackInTheirOrder) {
  ask("RPUSH q a b c d");
  for (const bool disconnects : {true, false}) {
    const auto client = pop_and_isolate("BLPOP q 0", 3);
    EXPECT_EQ(ask("RPUSHX q e"), "2");
    ask("RPOP q");
    if (disconnects) {
      node(follower).disconnect(client.conn);
    } else {
      EXPECT_THAT(reply(client), StartsWith("-UNKNOWN"));
    }
    cluster.heal();
    cluster.run_for(3s);
    EXPECT_EQ(ask("LRANGE q 0 -1"), R"(["a" "b" "c" "d"])");
  }
}

TEST_F(BlockingTest, AnUnknownPopIsReportedAsSuchAndPutBack) {
  ask("RPUSH q a");
  EXPECT_THAT(reply(pop_and_isolate("BLPOP q 0.1")), StartsWith("-UNKNOWN"));
  const auto next = block(leader, "BLPOP q 0");
  cluster.heal();
  EXPECT_EQ(reply(next), R"(["q" "a"])");
}

struct PutBackDeadlines : BlockingTest {
  // The pop is committed, its client disconnects, and `meanwhile` runs before the put-back.
  void abandon(const std::string& pop, const std::string& meanwhile = "PING") {
    const auto client = pop_and_isolate(pop);
    ask(meanwhile);
    node(follower).disconnect(client.conn);
    cluster.run_for(1s);
    cluster.heal();
    cluster.run_for(3s);
  }
};

TEST_F(PutBackDeadlines, AreThoseOfTheKeyThatWasEmptied) {
  ask("RPUSH q a");
  ask("PEXPIREAT q 35184372088832");
  abandon("BLPOP missing q 0");
  EXPECT_EQ(ask("LRANGE q 0 -1"), R"(["a"])");
  EXPECT_EQ(ask("PEXPIRETIME q"), "35184372088832");

  ask("ZADD z 1 a 2 b");
  ask("PEXPIREAT z 35184372088833");
  abandon("BZMPOP 0 1 z MIN COUNT 2");
  EXPECT_EQ(ask("ZCARD z"), "2");
  EXPECT_EQ(ask("PEXPIRETIME z"), "35184372088833");
}

TEST_F(PutBackDeadlines, DoNotApplyToAKeyThatWasCreatedAgain) {
  ask("RPUSH q a");
  ask("EXPIRE q 100");
  abandon("BLPOP q 0", "RPUSH q b");
  EXPECT_EQ(ask("LRANGE q 0 -1"), R"(["a" "b"])");
  EXPECT_EQ(ask("TTL q"), "-1");
}

TEST_F(PutBackDeadlines, KeepAnExpiredKeyAbsent) {
  ask("RPUSH q a b");
  ask("PEXPIRE q 500");
  abandon("BLPOP q 0");
  EXPECT_EQ(ask("EXISTS q"), "0");
}

TEST_F(BlockingTest, WithoutALeaderEveryFormClosesItsConnectionAfterTheRequestTimeout) {
  ask("XGROUP CREATE s g 0 MKSTREAM");
  std::vector clients = {block(follower, "BLPOP q 0"),
                         block(follower, "XREAD BLOCK 0 STREAMS s $")};
  cluster.isolate(follower);
  const auto began = cluster.now().mono;
  for (const char* line : {"BLPOP q 0.1", "BRPOP q 1", "BLMPOP 0 1 q LEFT",
                           "BLMOVE q r LEFT LEFT 0", "BRPOPLPUSH q r 0", "BZPOPMIN z 0",
                           "BZPOPMAX z 0", "BZMPOP 0 1 z MIN", "XREAD BLOCK 0 STREAMS s $",
                           "XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "KV.RECEIPT BLPOP q 0"}) {
    clients.push_back(send(follower, line));
  }
  for (const auto client : clients) {
    EXPECT_TRUE(gets_closed(client) && waits(client)) << client.conn.value();
  }
  EXPECT_LT(cluster.now().mono - began, 6s);
}

TEST_F(BlockingTest, TheConnectionClosesAfterEarlierRepliesAndRunsNoLaterCommand) {
  cluster.isolate(follower);
  const auto client = send(follower, "GET k");
  for (const char* line : {"PING", "BLPOP q 0", "SET k v", "PING"}) {
    cluster.send(follower, client.conn, words(line));
  }
  ASSERT_TRUE(gets_closed(client));
  cluster.heal();
  ask("RPUSH q a");
  cluster.run_for(6s);
  EXPECT_THAT(settled_replies(client), ElementsAre(StartsWith("-NOLEADER"), "PONG"));
  node(follower).disconnect(client.conn);
  EXPECT_EQ(cluster.ask(follower, "EXISTS k"), "0");
  EXPECT_EQ(ask("LLEN q"), "1");
}

TEST_F(BlockingTest, FormsThatDoNotBlockStillGetNoLeader) {
  cluster.isolate(follower);
  cluster.run_for(2s);
  EXPECT_THAT(cluster.ask(follower, "XREAD STREAMS s 0"), StartsWith("-NOLEADER"));
  EXPECT_THAT(TestClient(cluster, follower, "main").packet({"MULTI", "BLPOP q 0", "EXEC"}),
              ElementsAre("OK", "QUEUED", StartsWith("-NOLEADER")));
}

TEST_F(BlockingTest, WaitersSurviveASnapshot) {
  ask("RPUSH q a");
  const auto waiter = block(follower, "BLPOP later 0");
  const auto popper = pop_and_isolate("BLPOP q 0");
  ask("RPUSH later b");
  for (int i = 0; i < 40; ++i) {
    ask("SET filler " + std::string(2000, 'x'));
    cluster.run_for(80ms);
  }
  cluster.heal();
  EXPECT_THAT(reply(popper), HasSubstr("UNKNOWN the command was committed"));
  EXPECT_EQ(reply(waiter), R"(["later" "b"])");
}

TEST_F(BlockingTest, AKeyOfAnotherTypeFailsOnlyAtTheStart) {
  const auto client = block(follower, "BLPOP s q 0");
  ask("SET s text");
  EXPECT_THAT(cluster.ask(other, "BLPOP s 0"), StartsWith("-WRONGTYPE"));
  ask("RPUSH q a");
  EXPECT_EQ(reply(client), R"(["q" "a"])");
}

TEST_F(BlockingTest, TransactionsDoNotBlockAndLaterCommandsWait) {
  EXPECT_THAT(TestClient(cluster, follower, "main")
                  .packet({"MULTI", "BLPOP q 0", "EXEC", "BLPOP q 6", "RPUSH q a"}),
              ElementsAre("OK", "QUEUED", "[nil]", "nil", "1"));
  EXPECT_THAT(TestClient(cluster, follower).ask("BLPOP q 0"), HasSubstr("an ordered keyspace"));
}

TEST_F(BlockingTest, ALongReplyIsDeliveredWhole) {
  const std::string element(3 << 20, 'x');
  const auto client = block(follower, "BLPOP q 0");
  ask("RPUSH q " + element);
  EXPECT_TRUE(reply(client) == R"(["q" ")" + element + R"("])");
}

TEST_F(BlockingTest, XreadWakesAllReadersAndOutlivesItsStream) {
  ask("XADD s 1 f old");
  const auto readers = {block(follower, "XREAD BLOCK 0 STREAMS none s $ $"),
                        block(leader, "XREAD BLOCK 9000 STREAMS s 1")};
  const auto ahead = block(other, "XREAD BLOCK 500 STREAMS s 5");
  ask("DEL s");
  ask("XADD s 2 f new");
  for (const auto reader : readers) {
    EXPECT_EQ(reply(reader), R"([["s" [["2-0" ["f" "new"]]]]])");
  }
  EXPECT_EQ(reply(ahead), "nil");
  EXPECT_THAT(cluster.ask(other, "XREAD BLOCK 0 STREAMS s 0"), HasSubstr("new"));
  EXPECT_THAT(ask("XREAD BLOCK 0 STREAMS s x"), HasSubstr("Invalid stream ID"));
  ask("SET s text");
  EXPECT_THAT(ask("XREAD BLOCK 0 STREAMS s $"), StartsWith("-WRONGTYPE"));
}

TEST_F(BlockingTest, AReaderGetsAnEntryThatTheNextCommandRemoves) {
  for (const auto* removal : {"DEL s", "XDEL s 1", "XTRIM s MAXLEN 0", "FLUSHDB", "RENAME s t",
                              "XADD s MAXLEN 1 2 f other", "SET s text"}) {
    const auto readers = {block(leader, "XREAD BLOCK 0 STREAMS s $"),
                          block(follower, "XREAD BLOCK 0 STREAMS none s 0 0"),
                          block(follower, "XREAD BLOCK 0 STREAMS none s 0 0")};
    TestClient(cluster, other, "main").packet({"XADD s 1 f v", removal});
    for (const auto reader : readers) {
      EXPECT_EQ(reply(reader), R"([["s" [["1-0" ["f" "v"]]]]])") << removal;
    }
    ask("DEL s");
  }
}

TEST_F(BlockingTest, AReaderSeesATransactionAsAWhole) {
  const auto reader = block(follower, "XREAD BLOCK 0 STREAMS s $");
  TestClient producer(cluster, leader, "main");
  producer.packet({"MULTI", "XADD s 1 f gone", "DEL s", "EXEC"});
  producer.packet({"MULTI", "XADD s 2 f a", "XADD s 3 f b", "EXEC", "DEL s"});
  EXPECT_EQ(reply(reader), R"([["s" [["2-0" ["f" "a"]] ["3-0" ["f" "b"]]]]])");
}

TEST_F(BlockingTest, ReadersShareALongReplyAndTrackingLearnsOfTheDeletion) {
  const std::string value(600'000, 'v');
  const auto reader = block(follower, "XREAD BLOCK 0 STREAMS s 0");
  TestClient tracking(cluster, follower, "main");
  tracking.packet({"HELLO 3", "CLIENT TRACKING ON"});
  tracking.send("XREAD BLOCK 0 STREAMS s 0");
  cluster.run_for(20ms);
  TestClient(cluster, leader, "main").packet({"XADD s 1 f " + value, "DEL s"});
  EXPECT_THAT(reply(reader), HasSubstr(value));
  cluster.run_for(200ms);
  EXPECT_THAT(cluster.replies(follower, tracking.conn()), testing::Contains(HasSubstr(value)));
  EXPECT_THAT(tracking.last(), HasSubstr("invalidate"));
}

TEST_F(BlockingTest, ClientTrackingCoversXread) {
  ask("XADD s 1 f v");
  TestClient client(cluster, follower, "main");
  client.packet({"HELLO 3", "CLIENT TRACKING ON", "XREAD BLOCK 0 STREAMS s 0"});
  ask("XADD s 2 f v");
  cluster.run_for(200ms);
  EXPECT_THAT(client.last(), HasSubstr("invalidate"));
}

TEST_F(BlockingTest, AGroupServesItsConsumersInOrder) {
  ask("XGROUP CREATE s g $ MKSTREAM");
  const auto first = block(follower, "XREADGROUP GROUP g a COUNT 1 BLOCK 0 STREAMS s >");
  const auto second = block(leader, "XREADGROUP GROUP g b BLOCK 0 STREAMS s >");
  EXPECT_THAT(ask("XINFO GROUPS s"), HasSubstr(R"("consumers" 2)"));
  cluster.run_for(4s);  // until the next digest check
  const auto before = log_size();
  EXPECT_EQ(ask("XREADGROUP GROUP g a BLOCK 10 STREAMS s >"), "nil");
  EXPECT_EQ(ask("XREADGROUP GROUP g a BLOCK 10 STREAMS s >"), "nil");
  EXPECT_EQ(log_size(), before + 1) << "only the first poll resets the consumer's idle time";
  ask("XADD s 1 f v");
  EXPECT_THAT(reply(first), HasSubstr("1-0"));
  ask("XADD s 2 f v");
  EXPECT_THAT(reply(second), HasSubstr("2-0"));
  EXPECT_THAT(ask("XREADGROUP GROUP g a BLOCK 0 STREAMS s 0"), HasSubstr("1-0"));
}

TEST_F(BlockingTest, ClaimWaitsUntilAnEntryIsIdle) {
  ask("XGROUP CREATE s g $ MKSTREAM");
  ask("XADD s 1 f v");
  ask("XREADGROUP GROUP g a STREAMS s >");
  const auto client = block(follower, "XREADGROUP GROUP g b BLOCK 0 CLAIM 1000 STREAMS s >");
  cluster.run_for(100ms);
  const auto before = log_size();
  cluster.run_for(600ms);
  EXPECT_TRUE(waits(client));
  EXPECT_EQ(log_size(), before) << "nothing is written until an entry can be claimed";
  EXPECT_THAT(reply(client), HasSubstr("1-0"));
  const auto next = block(follower, "XREADGROUP GROUP g b BLOCK 0 CLAIM 600000 STREAMS s >");
  EXPECT_EQ(ask("XNACK s g FAIL IDS 1 1-0"), "1");
  EXPECT_THAT(reply(next), HasSubstr("1-0"));
  ask("XGROUP CREATE t g $ MKSTREAM");
  EXPECT_EQ(ask("XREADGROUP GROUP g a BLOCK 250 CLAIM 1000 STREAMS s t > >"), "nil");
}

TEST_F(BlockingTest, ReadingTheLastEntryWaitsOnlyForAnEmptyStream) {
  const auto client = block(follower, "XREAD BLOCK 0 STREAMS s +");
  ask("XADD s 1 f v");
  EXPECT_THAT(reply(client), HasSubstr("1-0"));
  ask("XADD s 2 f v");
  const auto last = ask("XREAD BLOCK 0 STREAMS s +");
  EXPECT_THAT(last, HasSubstr("2-0"));
  EXPECT_THAT(last, Not(HasSubstr("1-0")));
}

TEST_F(BlockingTest, ConsumersFailWhenTheirGroupIsGone) {
  for (const auto* removal : {"XGROUP DESTROY s g", "DEL s", "FLUSHDB", "PEXPIRE s 5"}) {
    ask("XGROUP CREATE s g $ MKSTREAM");
    const auto client = block(follower, "XREADGROUP GROUP g a BLOCK 0 STREAMS s >");
    ask(removal);
    EXPECT_THAT(reply(client), StartsWith("-NOGROUP")) << removal;
  }
}

TEST_F(BlockingTest, ClientUnblockEndsTheWait) {
  for (const auto& [reason, expected] : {std::pair("", "nil"), {"ERROR", "-UNBLOCKED client"}}) {
    const auto client = block(leader, "BLPOP q 0");
    EXPECT_THAT(ask("CLIENT LIST"), HasSubstr("flags=b"));
    const auto unblock = fmt::format("CLIENT UNBLOCK {} {}", client.conn.value(), reason);
    EXPECT_EQ(ask(unblock), "1");
    EXPECT_THAT(reply(client), StartsWith(expected));
    EXPECT_EQ(ask(unblock), "0");
    EXPECT_THAT(ask("CLIENT LIST"), Not(HasSubstr("flags=b")));
  }
}

TEST_F(BlockingTest, RevokedPermissionsApplyToBlockedClients) {
  for (const auto& [rule, expected] : {std::pair("resetkeys", "-NOPERM"), {"off", "-NOAUTH"}}) {
    ASSERT_EQ(ask("ACL SETUSER worker on >secret ~* +@all"), "OK");
    TestClient client(cluster, follower, "main");
    ASSERT_EQ(client.ask("AUTH worker secret"), "OK");
    client.send("BLPOP q 0");
    ask(std::string("ACL SETUSER worker ") + rule);
    ask("RPUSH q a");
    cluster.run_for(100ms);
    EXPECT_THAT(client.last(), StartsWith(expected));
    EXPECT_EQ(cluster.ask(follower, "LPOP q"), R"("a")");
  }
}

TEST_F(BlockingTest, DroppingTheKeyspaceEndsTheWait) {
  ASSERT_EQ(ask("KV.KEYSPACE CREATE scratch ordered"), "OK");
  TestClient client(cluster, follower, "scratch");
  client.send("BLPOP q 0");
  cluster.run_for(1s);
  ASSERT_EQ(ask("KV.KEYSPACE DROP scratch"), "OK");
  cluster.run_for(1s);
  EXPECT_THAT(client.last(), StartsWith("-NOKEYSPACE"));
}

TEST_F(BlockingTest, AnOrderlyStopClosesBlockedConnections) {
  const auto client = block(follower, "BLPOP q 0");
  node(follower).begin_shutdown(cluster.now());
  EXPECT_TRUE(cluster.node(follower).connections->closed.contains(client.conn));
  node(follower).disconnect(client.conn);
  EXPECT_TRUE(cluster.run_until([&] { return node(follower).idle(); }, 1s));
}

}  // namespace kvorum::node::blocking_test
