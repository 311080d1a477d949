#include <gmock/gmock.h>

#include "base/sha1.h"
#include "node/tests/cluster_port_fixture.h"

namespace kvorum::node {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class ClusterPortTest : public ClusterPortFixture {
 protected:
  static std::string entry(int node) {
    return fmt::format(R"(["h{0}" 700{0} "{0:08}{1:032}" []])", node, 7);
  }
  void set_one_key_each() {
    for (const std::string key : {"a", "b", "c", "d"}) {
      ASSERT_EQ(cluster->ask(1, "SET " + key + " 1"), "OK");
    }
  }
  std::string scan(std::uint32_t at) {
    auto scanner = client(at);
    std::string keys;
    std::string cursor = "0";
    do {
      const auto reply = scanner.ask("SCAN " + cursor + " COUNT 100000");
      cursor = reply.substr(2, reply.find('"', 2) - 2);
      std::ranges::copy_if(reply, std::back_inserter(keys), [](char c) { return c >= 'a'; });
    } while (cursor != "0" && keys.size() < 10);
    return keys;
  }
};

TEST_F(ClusterPortTest, EveryNodeHasOneRole) {
  start({1, 1, 2, 1});
  for (const std::uint32_t at : {1U, 2U, 3U}) {
    EXPECT_EQ(client(at).ask("CLUSTER SLOTS"),
              fmt::format("[[0 8191 {0} {2}] [8192 12287 {1}] [12288 16383 {0} {2}]]", entry(1),
                          entry(2), entry(3)));
  }
  auto replica = client(3);
  EXPECT_THAT(replica.ask("CLUSTER NODES"),
              AllOf(HasSubstr("h3:7003@2 myself,slave 00000001"), HasSubstr("h1:7001@2 master -"),
                    HasSubstr("connected 0-8191 12288-16383\n")));
  EXPECT_THAT(replica.ask("CLUSTER SHARDS"), HasSubstr(R"("slots" [0 8191 12288 16383])"));
  EXPECT_THAT(replica.ask("CLUSTER INFO"), AllOf(HasSubstr("state:ok"), HasSubstr("size:2")));
  EXPECT_THAT(replica.ask("INFO"), AllOf(HasSubstr("cluster_enabled:1"), HasSubstr("role:slave"),
                                         HasSubstr("redis_mode:cluster")));
  EXPECT_THAT(replica.ask("HELLO"), HasSubstr(R"("mode" "cluster" "role" "replica")"));
  EXPECT_EQ(replica.ask("ROLE"), R"(["slave" "h1" 7001 "connected" 0])");
  EXPECT_EQ(client(1).ask("ROLE"), R"(["master" 0 [["h3" "7003" "0"]]])");
  EXPECT_EQ(replica.ask("CLUSTER KEYSLOT {a}x"), "15495");
  EXPECT_THAT(cluster->ask(3, "CLUSTER SLOTS"), StartsWith("-ERR unknown command"));
  EXPECT_THAT(cluster->ask(3, "INFO"),
              AllOf(HasSubstr("cluster_enabled:0"), HasSubstr("role:master")));
}

TEST_F(ClusterPortTest, OnlyThisPortDescribesItsCommandsSettingsAndReplicas) {
  start({1, 1, 2, 1});
  auto one = client(1);
  EXPECT_THAT(one.ask("COMMAND INFO asking CLUSTER|KEYSLOT"),
              AllOf(StartsWith(R"([["asking" 1 )"), HasSubstr(R"(["cluster|keyslot" 3 )")));
  EXPECT_THAT(one.ask("COMMAND INFO cluster"), HasSubstr(R"(["cluster|slots" 2 )"));
  EXPECT_EQ(one.ask("CONFIG GET cluster-*"),
            R"(["cluster-enabled" "yes" "cluster-require-full-coverage" "no"])");
  EXPECT_THAT(one.ask("INFO replication"), HasSubstr("slave0:ip=h3,port=7003,state=online"));
  EXPECT_EQ(cluster->ask(1, "COMMAND INFO asking"), "[nil]");
  EXPECT_EQ(cluster->ask(1, "CONFIG GET cluster-*"), "[]");
  EXPECT_THAT(cluster->ask(1, "INFO replication"), Not(HasSubstr("slave0")));
}

TEST_F(ClusterPortTest, AScriptCanComputeASlot) {
  start({1, 1, 2, 1});
  auto one = client(1);
  EXPECT_EQ(one.ask("EVAL return(redis.call('cluster','keyslot','{a}x')) 1 b"), "15495");
  EXPECT_EQ(one.ask("EVAL_RO return(redis.call('CLUSTER','KEYSLOT','a')) 1 b"), "15495");
  EXPECT_THAT(one.ask("EVAL return(redis.call('cluster','keyslot')) 1 b"), StartsWith("-ERR"));
  EXPECT_THAT(one.ask("EVAL return(redis.call('cluster','slots')) 1 b"), StartsWith("-ERR"));
}

TEST_F(ClusterPortTest, OnlyThisPortRefusesScriptsWithTheFlagNoCluster) {
  start({1});
  const auto ask_at = [this](Door door, const std::vector<std::string>& args) {
    const auto conn = cluster->connect(1, door);
    cluster->send(1, conn, args);
    const auto& replies = cluster->replies(1, conn);
    return cluster->run_until([&] { return !replies.empty(); }) ? replies.front() : "no reply";
  };
  const std::string text = "#!lua flags=no-cluster\nreturn 1";
  const std::string library =
      "#!lua name=l\nlocal function one() return 1 end redis.register_function('plain', one) "
      "redis.register_function{function_name='f', callback=one, flags={'no-cluster'}}";
  ASSERT_EQ(ask_at(Door::kCluster, {"SCRIPT", "LOAD", text}), '"' + sha1_hex(text) + '"');
  ASSERT_EQ(ask_at(Door::kCluster, {"FUNCTION", "LOAD", library}), R"("l")");
  const std::vector<std::vector<std::string>> calls{
      {"EVAL", text, "0"}, {"EVALSHA", sha1_hex(text), "0"}, {"FCALL", "f", "0"}};
  for (const auto& args : calls) {
    EXPECT_THAT(ask_at(Door::kCluster, args), HasSubstr("'no-cluster' flag is set")) << args[0];
    EXPECT_EQ(ask_at(Door::kLogin, args), "1") << args[0];
  }
  auto one = client(1);
  EXPECT_EQ(one.ask("FCALL plain 0"), "1");
  EXPECT_THAT(one.packet({"MULTI", "SET b 1", "FCALL f 0", "EXEC"}).back(),
              StartsWith("-EXECABORT"));
  EXPECT_EQ(one.ask("GET b"), "nil");

  const auto conn = cluster->connect(1, Door::kCluster);
  cluster->send(1, conn, {"MULTI"});
  cluster->send(1, conn, {"SCRIPT", "LOAD", text});
  cluster->send(1, conn, {"EXEC"});
  ASSERT_TRUE(cluster->run_until([&] { return cluster->replies(1, conn).size() == 3; }));
  EXPECT_THAT(cluster->replies(1, conn).back(), HasSubstr(sha1_hex(text)));
}

TEST_F(ClusterPortTest, ARestartedNodeFindsTheCodeThatItHasMissed) {
  start({1});
  const std::string library = "#!lua name=l\nredis.register_function('f', function() return 1 end)";
  const auto first_reply = [this](const std::vector<std::string>& load,
                                  const std::vector<std::string>& call) {
    cluster->crash(3);
    cluster->run_for(5s);
    const auto loader = cluster->connect(1);
    cluster->send(1, loader, load);
    cluster->run_for(2s);
    cluster->start(3, false);
    const auto conn = cluster->connect(3, Door::kCluster);
    cluster->send(3, conn, call);
    const auto& replies = cluster->replies(3, conn);
    return cluster->run_until([&] { return !replies.empty(); }) ? replies[0] : "no reply";
  };
  EXPECT_EQ(first_reply({"FUNCTION", "LOAD", library}, {"FCALL", "f", "0"}), "1");
  EXPECT_EQ(first_reply({"SCRIPT", "LOAD", "return 2"}, {"EVALSHA", sha1_hex("return 2"), "0"}),
            "2");
}

TEST_F(ClusterPortTest, WithoutAMajorityAnUnknownScriptIsRefusedBeforeClientsGiveUp) {
  start({1});
  stall(0);
  cluster->run_for(1s);
  const auto conn = cluster->connect(1, Door::kCluster);
  cluster->send(1, conn, {"EVALSHA", sha1_hex("return 2"), "0"});
  cluster->run_for(1500ms);
  EXPECT_THAT(cluster->replies(1, conn), ElementsAre(HasSubstr("NOSCRIPT")));
}

TEST_F(ClusterPortTest, TheFlagNoClusterAppliesToAScriptThatIsStillOnItsWay) {
  start({1});
  using Lines = std::vector<std::vector<std::string>>;
  const auto last_reply = [this](std::uint32_t at, const Lines& lines) {
    const auto conn = cluster->connect(at, Door::kCluster);
    for (const auto& args : lines) {
      cluster->send(at, conn, args);
    }
    const auto& replies = cluster->replies(at, conn);
    return cluster->run_until([&] { return replies.size() == lines.size(); }) ? replies.back()
                                                                              : "no reply";
  };
  const auto text = [](int id) { return fmt::format("#!lua flags=no-cluster\nreturn {}", id); };
  const auto library = [](ByteView flags) {
    return fmt::format(
        "#!lua name=l\nredis.register_function{{function_name='f', "
        "callback=function() return 1 end, flags={{{}}}}}",
        flags);
  };
  const auto is_refused = HasSubstr("'no-cluster' flag is set");
  EXPECT_THAT(last_reply(1, {{"SCRIPT", "LOAD", text(1)}, {"EVALSHA", sha1_hex(text(1)), "0"}}),
              is_refused);
  EXPECT_THAT(
      last_reply(
          1,
          {{"MULTI"}, {"SCRIPT", "LOAD", text(2)}, {"EVALSHA", sha1_hex(text(2)), "0"}, {"EXEC"}}),
      is_refused);
  EXPECT_EQ(last_reply(1, {{"FUNCTION", "LOAD", library("")}, {"FCALL", "f", "0"}}), "1");
  EXPECT_THAT(last_reply(1, {{"FUNCTION", "LOAD", "REPLACE", library("'no-cluster'")},
                             {"FCALL", "f", "0"}}),
              is_refused);
  EXPECT_EQ(last_reply(1, {{"SCRIPT", "LOAD", "return 3"}, {"EVALSHA", sha1_hex("return 3"), "0"}}),
            "3");
  EXPECT_THAT(last_reply(1, {{"EVALSHA", sha1_hex("return 4"), "0"}}), StartsWith("-NOSCRIPT"));
  EXPECT_EQ(last_reply(1, {{"FCALL", "g", "0"}}), "-ERR Function not found");

  // Another client loads it between the call and its EXEC.
  auto one = client(1);
  one.packet({"MULTI", fmt::format("EVALSHA {} 0", sha1_hex("return(5)"))});
  ASSERT_THAT(cluster->ask(1, "SCRIPT LOAD return(5)"), HasSubstr(sha1_hex("return(5)")));
  EXPECT_THAT(one.ask("EXEC"), HasSubstr("NOSCRIPT"));
}

TEST_F(ClusterPortTest, RefusesBadInput) {
  start({1, 1, 2, 1});
  auto one = client(1);
  for (const auto* line :
       {"CLUSTER", "CLUSTER MEET h 1", "CLUSTER KEYSLOT", "ASKING 1", "SELECT 1"}) {
    EXPECT_THAT(one.ask(line), StartsWith("-ERR")) << line;
  }
  for (const auto* line : {"MSET b 1 c 1", "MSET d 1 b 1", "WATCH b c"}) {
    EXPECT_THAT(one.ask(line), StartsWith("-CROSSSLOT")) << line;
  }
  EXPECT_THAT(one.packet({"MULTI", "SET b 1", "SET c 1", "EXEC"}).back(), StartsWith("-CROSSSLOT"));
  EXPECT_EQ(cluster->ask(1, "DBSIZE"), "0");
}

TEST_F(ClusterPortTest, OtherNodesRedirect) {
  for (const auto& leaders : {std::vector<std::uint32_t>{2}, {1, 1, 1, 2}}) {
    start(leaders);
    auto one = client(1);
    const std::string moved = "-MOVED 15495 h2:7002";
    EXPECT_EQ(one.ask("KV.ONCE OPEN 5"), "5");
    EXPECT_THAT(one.packet({"SET a 1", "GET a", "HSET a f 1", "HSET a f 2", "BLPOP a 0", "WATCH a",
                            "EVAL return 1 a", "KV.ONCE 5 1 INCR a"}),
                AllOf(testing::SizeIs(8), testing::Each(moved)));
    EXPECT_THAT(one.packet({"MULTI", "INCR a", "EXEC"}),
                ElementsAre("OK", moved, StartsWith("-EXECABORT")));
    const std::vector<std::string> once{"MULTI", "INCR a", "KV.ONCE 5 1 EXEC"};
    EXPECT_THAT(one.packet(once), ElementsAre("OK", moved, moved));
    EXPECT_EQ(client(2).packet(once).back(), "[1]");
    EXPECT_EQ(client(2).packet(once).back(), "[1]");
    EXPECT_THAT(one.packet({"READONLY", "GET a", "SET a 2", "READWRITE", "GET a", "SPUBLISH a m"}),
                ElementsAre("OK", "\"1\"", moved, "OK", moved, "0"));
  }
}

TEST_F(ClusterPortTest, DiscoveryNeedsOnlyALogin) {
  start({2});
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER u on >p ~b +get"), "OK");
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER default resetpass >q"), "OK");
  const auto conn = cluster->connect(1, Door::kCluster);
  for (const auto* line :
       {"CLUSTER SLOTS", "GET b", "AUTH u p", "CLUSTER SLOTS", "GET a", "GET b"}) {
    cluster->send(1, conn, words(line));
  }
  cluster->run_for(1s);
  EXPECT_THAT(cluster->replies(1, conn),
              ElementsAre(StartsWith("-NOAUTH"), StartsWith("-NOAUTH"), "OK",
                          StartsWith("[[0 16383"), StartsWith("-NOPERM"), StartsWith("-MOVED")));
}

TEST_F(ClusterPortTest, AnotherNodeStandsInForALeaderWithoutThePort) {
  start({1}, [](Options& options) {
    if (options.self == NodeId(1)) {
      options.redis_cluster_port = 0;
    }
  });
  EXPECT_EQ(client(3).ask("SET a 1"), "-MOVED 15495 h2:7002");
  EXPECT_EQ(client(2).ask("SET a 1"), "OK");
}

TEST_F(ClusterPortTest, CountsCoverOwnedPartitionsAndListingsAll) {
  start({2, 1, 2, 1});
  set_one_key_each();
  ASSERT_EQ(TestClient(*cluster, 1, "1").ask("SET c 1"), "OK");
  for (const auto at : {1U, 2U, 3U}) {
    EXPECT_EQ(scan(at), "bcda");
  }
  EXPECT_THAT(client(1).ask("INFO keyspace"),
              AllOf(HasSubstr("db0:keys=2"), Not(HasSubstr("db1"))));
  EXPECT_EQ(client(1).ask("EVAL return(redis.call('GET','c')) 0"), "\"1\"");
  const std::vector<std::string> all{"DBSIZE", "KEYS *", "RANDOMKEY", "FLUSHALL"};
  const auto* const keys = R"(["b" "c" "d" "a"])";
  EXPECT_THAT(client(3).packet(all),
              ElementsAre("2", keys, testing::AnyOf("\"b\"", "\"d\""), StartsWith("-READONLY")));
  EXPECT_THAT(client(1).packet(all),
              ElementsAre("2", keys, testing::AnyOf("\"a\"", "\"c\""), "OK"));
  EXPECT_EQ(cluster->ask(3, "KEYS *"), "[]");
  EXPECT_EQ(TestClient(*cluster, 1, "1").ask("DBSIZE"), "1");
}

TEST_F(ClusterPortTest, EveryNodeCoversASinglePartition) {
  start({1});
  set_one_key_each();
  EXPECT_THAT(client(2).packet({"DBSIZE", "FLUSHDB", "DBSIZE"}), ElementsAre("4", "OK", "0"));
}

TEST_F(ClusterPortTest, EachEventComesFromOneMaster) {
  start({2, 1, 2, 1});
  ASSERT_EQ(cluster->ask(1, "CONFIG SET notify-keyspace-events EAm"), "OK");
  auto one = client(1);
  auto two = client(2);
  one.ask("PSUBSCRIBE __keyevent@*");
  two.ask("PSUBSCRIBE __keyevent@*");
  const auto events = [&] {
    cluster->run_for(500ms);
    return std::pair(static_cast<int>(one.count()) - 2, static_cast<int>(two.count()) - 2);
  };
  set_one_key_each();
  EXPECT_EQ(events(), std::pair(2, 2));
  EXPECT_EQ(client(1).ask("GET {a}missing"), "nil");
  EXPECT_EQ(TestClient(*cluster, 1, "1").ask("SET c 1"), "OK");
  EXPECT_EQ(events(), std::pair(3, 2));
  // Node 1 applies its last entry only after another node has become the leader.
  cluster->deaf = {{NodeId(1), PartitionId(4)}};
  client(1).send("SET a 2");
  cluster->run_for(2s);
  cluster->deaf.clear();
  EXPECT_EQ(events(), std::pair(4, 2));
  EXPECT_EQ(client(3).ask("PUBSUB NUMPAT"), "0");
  EXPECT_EQ(cluster->ask(3, "PUBSUB NUMPAT"), "1");
}

TEST_F(ClusterPortTest, AFunctionChangeMayBeRepeated) {
  start({1, 2});
  const auto load = [&](std::uint32_t at, int result) {
    auto loader = client(at);
    cluster->send(
        at, loader.conn(),
        {"FUNCTION", "LOAD",
         fmt::format("#!lua name=l\nredis.register_function('f', function() return {} end)",
                     result)});
    cluster->run_for(1s);
    return loader.last();
  };
  EXPECT_EQ(load(1, 1), "\"l\"");
  EXPECT_EQ(load(2, 1), "\"l\"");
  EXPECT_THAT(load(2, 2), HasSubstr("already exists"));
  EXPECT_EQ(client(2).ask("FCALL f 1 a"), "1");
  EXPECT_EQ(client(1).ask("FUNCTION DELETE l"), "OK");
  EXPECT_EQ(client(2).ask("FUNCTION DELETE l"), "OK");
  EXPECT_EQ(cluster->ask(2, "FUNCTION DELETE l"), "-ERR Library not found");
}

TEST_F(ClusterPortTest, AnIsolatedNodeAnswersOpenRequestsAndCloses) {
  for (const auto& leaders : {std::vector<std::uint32_t>{1}, {1, 1, 2, 1}}) {
    start(leaders);
    auto one = client(1);
    const TestClient ordinary(*cluster, 1, "0");
    cluster->isolate(1);
    const auto began = cluster->now().mono;
    EXPECT_THAT(one.packet({"INCR a", "GET b", "MODULE LIST", "MULTI", "INCR b", "EXEC"}),
                ElementsAre(StartsWith("-UNKNOWN"), StartsWith("-CLUSTERDOWN"), "[]", "OK",
                            "QUEUED", StartsWith("-CLUSTERDOWN")));
    EXPECT_LT(cluster->now().mono - began, 3500ms);
    const auto late = cluster->connect(1, Door::kCluster);
    EXPECT_THAT(connections(1).closed, ElementsAre(one.conn(), late));
    EXPECT_THAT(client(2).ask("CLUSTER NODES"), Not(HasSubstr("h1:7001@2 master")));
    cluster->heal();
    cluster->run_for(1s);
    EXPECT_FALSE(connections(1).closed.contains(client(1).conn()));
  }
}

}  // namespace
}  // namespace kvorum::node
