// Users as clients meet them: the same at every node, and no way around what they may do.
#include <gmock/gmock.h>

#include "access/password.h"
#include "commands/arguments.h"
#include "commands/command_table.h"
#include "node/base/auth/guesses.h"
#include "node/base/version.h"
#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// One connection, from its first byte on.
class Caller {
 public:
  Caller(TestCluster& cluster, std::uint32_t at)
      : cluster_(cluster), at_(at), conn_(cluster.connect(at)) {}

  std::string ask(const std::vector<std::string>& args) {
    const auto& all = cluster_.replies(at_, conn_);
    const auto before = all.size();
    cluster_.send(at_, conn_, args);
    cluster_.run_until([&] { return all.size() > before; });
    return all.size() > before ? all.back() : "no reply";
  }
  std::string ask(const std::string& line) { return ask(words(line)); }
  bool is_closed() { return cluster_.node(at_).connections->closed.contains(conn_); }

 private:
  TestCluster& cluster_;
  std::uint32_t at_;
  ConnId conn_;
};

void start_all(TestCluster& cluster) {
  for (const std::uint32_t id : {1, 2, 3}) {
    cluster.start(id);
  }
  cluster.wait_leader();
  Caller caller(cluster, 1);
  ASSERT_TRUE(cluster.run_until([&] {
    return caller.ask("KV.STATUS").find(fmt::format("cluster-version:{}", kNewestVersion)) !=
           std::string::npos;
  }));
}

constexpr const char* kNoCommand = "-NOPERM User bob has no permissions to run the";
constexpr const char* kNoKey = "-NOPERM No permissions to access a key";

TEST(UsersOfNodes, MayDoWhatTheirRulesSayAtEveryNode) {
  TestCluster cluster(3);
  start_all(cluster);
  Caller admin(cluster, 1);
  EXPECT_EQ(admin.ask("ACL WHOAMI"), "\"default\"");
  EXPECT_EQ(admin.ask("SET other secret"), "OK");
  EXPECT_EQ(admin.ask("ACL SETUSER bob on >pw ~cache:* +@read +@write +multi +exec +kv.once"),
            "OK");
  Caller bob(cluster, 2);
  EXPECT_EQ(bob.ask("AUTH bob wrong"),
            "-WRONGPASS invalid username-password pair or user is disabled.");
  EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
  for (const std::string before :
       {"", "KV.AT linearizable ", "KV.RECEIPT ", "KV.RECEIPT KV.AT prefix "}) {
    EXPECT_EQ(bob.ask(before + "GET other"), kNoKey);
    EXPECT_EQ(bob.ask(before + "MGET cache:1 other"), kNoKey);
    EXPECT_THAT(bob.ask(before + "KV.LEAD"), StartsWith("-"));
    EXPECT_THAT(bob.ask(before + "GET cache:1"), Not(StartsWith("-")));
  }
  EXPECT_EQ(bob.ask("KV.IF 0 SET other 1"), kNoKey);
  EXPECT_EQ(bob.ask("KV.ONCE OPEN 7"), "7");
  EXPECT_EQ(bob.ask("KV.ONCE 7 1 SET other 1"), kNoKey);
  EXPECT_EQ(bob.ask("FLUSHALL"), kNoKey);
  EXPECT_EQ(bob.ask("KV.DUMP"), kNoKey);
  EXPECT_THAT(bob.ask("ACL LIST"), StartsWith(kNoCommand));
  EXPECT_EQ(bob.ask("MULTI"), "OK");
  EXPECT_EQ(bob.ask("SET cache:1 1"), "QUEUED");
  EXPECT_EQ(bob.ask("SET other 1"), kNoKey);
  EXPECT_THAT(bob.ask("EXEC"), StartsWith("-EXECABORT"));
  EXPECT_EQ(bob.ask("GET cache:1"), "nil");
  EXPECT_EQ(admin.ask("GET other"), "\"secret\"");
  EXPECT_THAT(Caller(cluster, 2).ask("ACL LOG 100"),
              AllOf(HasSubstr("\"username\" \"bob\""), HasSubstr("\"object\" \"other\""),
                    HasSubstr("\"context\" \"multi\""), Not(HasSubstr("wrong"))));
}

TEST(UsersOfNodes, LoseTheirConnectionsWhenTheyAreRevoked) {
  TestCluster cluster(3);
  start_all(cluster);
  Caller admin(cluster, 1);
  for (const std::string change : {"ACL DELUSER bob", "ACL SETUSER bob off"}) {
    EXPECT_EQ(admin.ask("ACL SETUSER bob on >pw ~* +@all"), "OK");
    Caller bob(cluster, 3), open(cluster, 3);
    EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
    EXPECT_EQ(bob.ask("MULTI"), "OK");
    EXPECT_THAT(admin.ask(change), Not(StartsWith("-")));
    EXPECT_TRUE(bob.is_closed()) << change;
    EXPECT_FALSE(open.is_closed()) << change;
    EXPECT_THAT(Caller(cluster, 3).ask("AUTH bob pw"), StartsWith("-WRONGPASS"));
  }
}

TEST(UsersOfNodes, KeepATransactionFromRunningUnderOtherRules) {
  TestCluster cluster(3);
  start_all(cluster);
  Caller admin(cluster, 1), bob(cluster, 2);
  EXPECT_EQ(admin.ask("ACL SETUSER bob on >pw ~* +@all"), "OK");
  EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
  EXPECT_EQ(bob.ask("MULTI"), "OK");
  EXPECT_EQ(bob.ask("SET a 1"), "QUEUED");
  EXPECT_EQ(admin.ask("ACL SETUSER bob resetkeys ~b"), "OK");
  EXPECT_THAT(bob.ask("EXEC"), StartsWith("-EXECABORT"));
  EXPECT_EQ(bob.ask("SET a 1"), kNoKey);
  EXPECT_EQ(bob.ask("SET b 1"), "OK");
}

TEST(UsersOfNodes, ArePastTheDoorOnlyWithThePasswordOfTheConfiguration) {
  TestCluster cluster(3, 1,
                      [](Options& options) { options.password = access::hash_password("root"); });
  for (const std::uint32_t id : {1, 2, 3}) {
    cluster.start(id);
  }
  Caller caller(cluster, 2);
  ASSERT_TRUE(
      cluster.run_until([&] { return caller.ask("KV.READY") == "\"reads:ready writes:ready\""; }));
  for (const std::string line : {"GET a", "PING", "MULTI", "KV.AT prefix GET a", "ACL WHOAMI",
                                 "KV.ONCE 1 1 SET a 1", "HELLO 3", "KV.STATUS", "SELECT fast"}) {
    EXPECT_THAT(caller.ask(line), StartsWith("-NOAUTH")) << line;
  }
  EXPECT_THAT(caller.ask("AUTH wrong"), StartsWith("-WRONGPASS"));
  EXPECT_THAT(caller.ask("HELLO 3 AUTH default root"), Not(StartsWith("-")));
  EXPECT_TRUE(
      cluster.run_until([&] { return caller.ask("ACL SETUSER default resetpass >next") == "OK"; }));
  EXPECT_FALSE(caller.is_closed()) << "it has proved who it is";
  EXPECT_THAT(Caller(cluster, 3).ask("AUTH root"), StartsWith("-WRONGPASS"));
  EXPECT_EQ(Caller(cluster, 3).ask("AUTH next"), "OK");
  cluster.crash(3);
  cluster.start(3);
  EXPECT_TRUE(cluster.run_until([&] { return Caller(cluster, 3).ask("AUTH next") == "OK"; }));
  EXPECT_EQ(caller.ask("RESET"), "RESET");
  EXPECT_THAT(caller.ask("GET a"), StartsWith("-NOAUTH"));
}

TEST(UsersOfNodes, StayInsideWhenTheyCloseTheDoorThemselves) {
  TestCluster cluster(3);
  start_all(cluster);
  Caller admin(cluster, 1), beside(cluster, 1), away(cluster, 2);
  EXPECT_EQ(admin.ask("ACL SETUSER bob on >pw"), "OK");
  EXPECT_EQ(admin.ask("ACL SETUSER default >root"), "OK");
  EXPECT_EQ(admin.ask("SET a 1"), "OK");
  EXPECT_FALSE(admin.is_closed());
  EXPECT_TRUE(beside.is_closed());
  EXPECT_TRUE(cluster.run_until([&] { return away.is_closed(); }));
  EXPECT_EQ(admin.ask("ACL SETUSER default off"), "OK");
  EXPECT_TRUE(admin.is_closed());
}

TEST(UsersOfNodes, AreToldOfNodesThatHaveNotHeard) {
  TestCluster cluster(3);
  start_all(cluster);
  cluster.crash(3);
  const auto leader = cluster.wait_leader();
  Caller admin(cluster, leader);
  EXPECT_THAT(admin.ask("ACL SETUSER bob on"), AllOf(StartsWith("-UNKNOWN"), HasSubstr(": 3")));
  EXPECT_EQ(admin.ask("ACL USERS"), "[\"bob\" \"default\"]");
}

TEST(Guesses, MakeTheNextOnesWait) {
  Guesses guesses;
  const Instant start(100s);
  for (int i = 0; i < 3; ++i) {
    guesses.failed("bob", "10.0.0.1:5000", start);
  }
  EXPECT_EQ(guesses.wait("bob", "10.0.0.1:5001", start), Duration());
  guesses.failed("bob", "10.0.0.1:5002", start);
  EXPECT_EQ(guesses.wait("bob", "10.0.0.1:5001", start), 100ms);
  EXPECT_EQ(guesses.wait("sue", "10.0.0.1:5001", start), Duration());
  EXPECT_EQ(guesses.wait("bob", "10.0.0.2:5001", start), Duration());
  for (int i = 0; i < 100; ++i) {
    guesses.failed("bob", "10.0.0.1:5000", start);
  }
  EXPECT_EQ(guesses.wait("bob", "10.0.0.1:5001", start), Guesses::kLongest);
  EXPECT_EQ(guesses.wait("bob", "10.0.0.1:5001", start + 61s), Duration());
}

TEST(UsersOfNodes, AreSlowedDownWhenTheyGuess) {
  TestCluster cluster(3);
  start_all(cluster);
  Caller caller(cluster, 1);
  for (int i = 0; i < 4; ++i) {
    const auto before = cluster.now().mono;
    EXPECT_THAT(caller.ask("AUTH bob guess"), StartsWith("-WRONGPASS"));
    EXPECT_LT(cluster.now().mono - before, 100ms);
  }
  const auto before = cluster.now().mono;
  EXPECT_THAT(caller.ask("AUTH bob guess"), StartsWith("-WRONGPASS"));
  EXPECT_GE(cluster.now().mono - before, 100ms);
}

TEST(UsersOfNodes, APasswordClosesTheProtocolsWithoutOne) {
  TestCluster cluster(3);
  start_all(cluster);
  const auto ask = [&cluster](Door door) {
    const auto conn = cluster.connect(2, door);
    cluster.send(2, conn, {"GET", "a"});
    cluster.run_until([&] { return !cluster.replies(2, conn).empty(); });
    return cluster.replies(2, conn).front();
  };
  EXPECT_EQ(ask(Door::kLocal), "nil");
  EXPECT_EQ(ask(Door::kNetwork), "nil");
  EXPECT_EQ(Caller(cluster, 1).ask("ACL SETUSER default >pw"), "OK");
  EXPECT_THAT(ask(Door::kLocal), HasSubstr("--plain-user names its user"));
  EXPECT_THAT(ask(Door::kNetwork), HasSubstr("this protocol has no authentication"));
  EXPECT_THAT(ask(Door::kLogin), StartsWith("-NOAUTH"));
}

// Whatever somebody says who may call everything but what changes users and nodes: what lies
// outside the patterns stays as it is, and no reply tells of it.
TEST(UsersOfNodes, FindNoWayAroundTheirPatterns) {
  TestCluster cluster(3);
  start_all(cluster);
  const std::vector<std::string> secrets = {"hidden-1", "hidden-2"};
  Caller admin(cluster, 1);
  for (const std::string keyspace : {"main", "fast"}) {
    EXPECT_EQ(admin.ask("SELECT " + keyspace), "OK");
    EXPECT_EQ(admin.ask("SET out:1 hidden-1"), "OK");
    EXPECT_EQ(admin.ask("SET out:2 hidden-2"), "OK");
  }
  EXPECT_EQ(admin.ask("ACL SETUSER bob on >pw ~in:* +@all -@admin"), "OK");
  EXPECT_EQ(admin.ask("ACL SETUSER default >root"), "OK");

  Prng prng(1);
  const auto draw = [&prng](const std::vector<std::string>& from) {
    return from[prng.below(from.size())];
  };
  const auto bob = [&cluster] {
    auto caller = std::make_unique<Caller>(cluster, 2);
    EXPECT_EQ(caller->ask("AUTH bob pw"), "OK");
    return caller;
  };
  auto caller = bob();
  std::size_t allowed = 0, refused = 0;
  for (int i = 0; i < 4000; ++i) {
    const auto& spec = command_table()[prng.below(command_table().size())];
    auto line = words(draw({"", "", "KV.AT prefix", "KV.RECEIPT", "KV.IF 0", "KV.ONCE 9 9:9"}));
    line.emplace_back(spec.name);
    const auto least = static_cast<std::size_t>(std::abs(spec.arity)) - 1;
    for (auto left = least + (spec.arity < 0 ? prng.below(3) : 0); left > 0; --left) {
      line.push_back(draw({"in:1", "in:2", "out:1", "out:2", "in:1", "0", "1", "2", "*", "GET",
                           "LEFT", "main", "fast", "SET"}));
    }
    const auto reply = caller->ask(line);
    for (const auto& secret : secrets) {
      ASSERT_EQ(reply.find(secret), std::string::npos) << testing::PrintToString(line);
    }
    const bool denied = reply.starts_with("-NOPERM");
    denied ? ++refused : ++allowed;
    if (caller->is_closed() || reply.starts_with("-NOAUTH") || reply == "RESET") {
      caller = bob();
    }
  }
  EXPECT_GT(allowed, 1000U);
  EXPECT_GT(refused, 500U);
  Caller after(cluster, 1);
  EXPECT_EQ(after.ask("AUTH root"), "OK");
  for (const std::string keyspace : {"main", "fast"}) {
    EXPECT_EQ(after.ask("SELECT " + keyspace), "OK");
    EXPECT_EQ(after.ask("GET out:1"), "\"hidden-1\"") << keyspace;
    EXPECT_EQ(after.ask("GET out:2"), "\"hidden-2\"") << keyspace;
  }
}

}  // namespace
}  // namespace kvorum::node
