// A user that is limited to one database learns nothing of another.
#include <gmock/gmock.h>

#include <numeric>

#include "node/tests/test_client.h"

namespace kvorum::node::database_rules_test {

using testing::AllOf;
using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr const char* kDenied = "-NOPERM No permissions to access database";

// The keyspace `shop` has the number 2. `main` (0) and `fast` (1) belong to others.
struct DatabaseRules : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(2s);
    admin("KV.KEYSPACE CREATE shop");
    admin("ACL SETUSER u on >pw ~* &* +@all db=shop");
    admin("SET secret hidden");
    write("shop", "DEL k");  // waits for its leader
  }
  void admin(const std::string& line) { ASSERT_EQ(cluster.ask(1, line), "OK") << line; }
  TestClient log_in(const std::string& keyspace = "shop") {
    TestClient client(cluster, 2, keyspace);
    EXPECT_EQ(client.ask("AUTH u pw"), "OK");
    return client;
  }
  void write(const std::string& keyspace, const std::string& line) {
    EXPECT_THAT(TestClient(cluster, 2, keyspace).ask(line), Not(StartsWith("-"))) << line;
    cluster.run_for(100ms);
  }
  // Everything that the client has received.
  std::string received(const TestClient& client) {
    const auto& all = cluster.replies(2, client.conn());
    return std::accumulate(all.begin(), all.end(), std::string());
  }

  TestCluster cluster{3};
};

TEST_F(DatabaseRules, EveryUserLearnsItsOwnPermissionsWithoutADenial) {
  admin("ACL SETUSER u resetkeys ~a:* -@all +@read +select +kv.policy|set");
  const auto report = log_in().ask("INFO permissions");
  for (const auto* part : {"name=shop", "name=read,allowed=1", "name=set-prefix,allowed=1",
                           "name=status,allowed=0", "name=write,allowed=0", "has_users:1"}) {
    EXPECT_THAT(report, testing::HasSubstr(part));
  }
  EXPECT_THAT(report, Not(testing::HasSubstr("name=main")));
  EXPECT_EQ(cluster.ask(2, "ACL LOG"), "[]");
  EXPECT_THAT(log_in().ask("INFO permissions server"), StartsWith("-NOPERM"));
  EXPECT_THAT(cluster.ask(2, "INFO permissions"), Not(testing::HasSubstr("allowed=0")));
}

TEST_F(DatabaseRules, ANumberThatARuleNamesIsUsedOnlyOnRequest) {
  admin("ACL SETUSER old on >pw ~* +@all db=3,5");
  admin("KV.KEYSPACE CREATE between id=4");
  admin("KV.KEYSPACE CREATE payroll");
  EXPECT_THAT(cluster.ask(1, "KV.KEYSPACE DESCRIBE payroll"), HasSubstr("\"id\" 6 "));
  admin("KV.KEYSPACE CREATE meant id=3");
  EXPECT_THAT(cluster.ask(1, "KV.KEYSPACE DESCRIBE meant"), HasSubstr("\"id\" 3 "));
}

TEST_F(DatabaseRules, DenyEveryUseOfTheSelectedDatabase) {
  auto client = log_in("main");
  for (const auto* line : {"GET secret",
                           "SET secret x",
                           "KEYS *",
                           "SCAN 0",
                           "RANDOMKEY",
                           "DBSIZE",
                           "FLUSHDB",
                           "WATCH secret",
                           "BLPOP secret 0",
                           "MEMORY USAGE secret",
                           "OBJECT ENCODING secret",
                           "DUMP secret",
                           "EVAL return(1) 0",
                           "FCALL_RO f 0",
                           "KV.DUMP",
                           "KV.DIGEST",
                           "KV.GET secret",
                           "KV.SEARCH secret",
                           "KV.WHERE secret",
                           "KV.CONFLICTS",
                           "KV.READABLE secret",
                           "KV.LEAD",
                           "KV.AT prefix GET secret",
                           "KV.RECEIPT GET secret",
                           "KV.ONCE OPEN"}) {
    EXPECT_EQ(client.ask(line), kDenied) << line;
  }
  EXPECT_THAT(client.packet({"MULTI", "GET secret", "EXEC"}),
              ElementsAre("OK", kDenied, StartsWith("-EXECABORT")));
  EXPECT_THAT(client.packet({"PING", "PUBLISH c m", "SCRIPT LOAD return(1)", "MEMORY DOCTOR",
                             "ACL WHOAMI", "KV.KEYSPACE DESCRIBE main", "SELECT 2", "SET k v"}),
              Each(Not(StartsWith("-"))));
  EXPECT_THAT(cluster.ask(2, "ACL LOG 1"),
              HasSubstr(R"("reason" "database" "context" "multi" "object" "main")"));
  EXPECT_EQ(cluster.ask(1, "ACL DRYRUN u SELECT 1"),
            "\"User u has no permissions to access database 1\"");
}

TEST_F(DatabaseRules, DenyCommandsThatNameOrSpanOtherDatabases) {
  auto client = log_in();
  for (const auto* line : {"SELECT 0",
                           "SELECT main",
                           "SELECT 9",
                           "FLUSHALL",
                           "SYNC",
                           "KV.BACKUP START",
                           "KV.KEYSPACE DROP fast",
                           "KV.KEYSPACE DROP 1",
                           "KV.KEYSPACE CREATE other",
                           "KV.KEYSPACE ALTER main level=prefix",
                           "KV.POLICY LIST main",
                           "KV.POLICY SET 0 a prefix",
                           "KV.POLICY DEL main a",
                           "KV.MEMBERS ADD h 1 2",
                           "KV.RECOVER SURVEY",
                           "KV.REPAIR KEEP 1",
                           "ACL SETUSER u alldbs",
                           "ACL LOG",
                           "ACL LIST",
                           "CONFIG SET maxmemory 1",
                           "FUNCTION FLUSH",
                           "FUNCTION LOAD code",
                           "FUNCTION STATS",
                           "PUBSUB CHANNELS"}) {
    EXPECT_THAT(client.ask(line), StartsWith(kDenied)) << line;
  }
  EXPECT_THAT(client.packet({"MULTI", "SELECT 0", "GET secret", "EXEC"}),
              ElementsAre("OK", kDenied, "QUEUED", StartsWith("-EXECABORT")));
  EXPECT_EQ(client.ask("SET k v"), "OK");
  for (const auto* line : {"COPY k secret DB 0 REPLACE", "MOVE k 0", "SWAPDB 0 2",
                           "EVAL redis.call('SELECT',0)return(redis.call('GET','secret')) 0",
                           "EVAL return(redis.call('FLUSHALL')) 0",
                           "EVAL return(redis.call('PUBSUB','CHANNELS')) 0"}) {
    EXPECT_THAT(client.ask(line), StartsWith("-")) << line;
  }
  EXPECT_EQ(client.ask("EVAL return(redis.call('GET','k')) 0"), "\"v\"");
  EXPECT_THAT(client.packet({"KV.POLICY SET shop a prefix", "FLUSHDB"}), Each("OK"));
  EXPECT_EQ(cluster.ask(1, "GET secret"), "\"hidden\"");
}

TEST_F(DatabaseRules, OneSelectorMustAllowTheCommandAndTheDatabase) {
  admin("ACL SETUSER u (~* +get +eval db=0) (+ping)");
  auto client = log_in("main");
  EXPECT_EQ(client.ask("GET secret"), "\"hidden\"");
  EXPECT_EQ(client.ask("SET secret x"), kDenied);
  const std::string script = "EVAL return(redis.call('SET','secret','x')) 0";
  EXPECT_THAT(client.ask(script), HasSubstr("no permissions to run the 'set' command"));
  EXPECT_THAT(client.packet({"SELECT shop", script}), Each("OK"));
  EXPECT_THAT(client.packet({"RESET", "AUTH u pw", script}).back(), StartsWith("-NOPERM"));
  EXPECT_THAT(cluster.ask(1, "ACL GETUSER u"),
              AllOf(HasSubstr(R"("databases" "db=shop" "selectors")"),
                    HasSubstr(R"("databases" "db=0"])"), HasSubstr(R"("channels" ""]])")));
  EXPECT_THAT(cluster.ask(1, "ACL GETUSER default"), Not(HasSubstr("databases")));
}

TEST_F(DatabaseRules, FilterKeyspaceNotifications) {
  admin("CONFIG SET notify-keyspace-events KEAm");
  admin("ACL SETUSER u (&* +publish)");
  auto client = log_in();
  client.ask("PSUBSCRIBE *");
  client.ask("SUBSCRIBE __keyevent@0__:set");
  write("main", "SET secret 2");
  write("main", "GET secret-miss");
  write("shop", "SET mine 1");
  write("main", "PUBLISH news shared");
  ASSERT_THAT(cluster.node(2).notes, Not(HasSubstr("disconnected")));
  EXPECT_THAT(received(client), AllOf(HasSubstr("__keyspace@2__:mine"), HasSubstr("shared"),
                                      Not(HasSubstr("secret"))));
  admin("ACL SETUSER u db=0");
  write("shop", "SET revoked 1");
  write("main", "SET granted 1");
  EXPECT_THAT(received(client), AllOf(HasSubstr("granted"), Not(HasSubstr("revoked"))));
}

TEST_F(DatabaseRules, FilterInvalidations) {
  auto broadcast = log_in();
  auto reader = log_in();
  broadcast.packet({"HELLO 3", "CLIENT TRACKING on BCAST"});
  reader.packet({"HELLO 3", "CLIENT TRACKING on", "GET secret"});
  write("main", "SET secret 2");
  for (const auto* client : {&broadcast, &reader}) {
    EXPECT_THAT(received(*client), Not(HasSubstr("invalidate")));
  }
  write("shop", "SET secret mine");
  for (const auto* client : {&broadcast, &reader}) {
    EXPECT_EQ(client->last(), R"(["invalidate" ["secret"]])");
  }
  admin("ACL SETUSER u resetdbs");
  cluster.run_for(100ms);
  EXPECT_EQ(reader.last(), R"(["invalidate" nil])");
}

TEST_F(DatabaseRules, FilterMonitorAndSlowLog) {
  admin("ACL SETUSER u (+ping)");
  write("main", "SLOWLOG RESET");
  write("main", "CONFIG SET slowlog-log-slower-than 0");
  auto monitor = log_in("main");
  ASSERT_EQ(monitor.ask("MONITOR"), "OK");
  write("main", "SET secret 2");
  write("main", "EVAL return(redis.call('GET','secret')) 0");
  write("shop", "SUBSCRIBE __keyspace@0__:secret");
  write("shop", "PUBLISH c secret");
  write("shop", "SET mine 1");
  const auto only_own = AllOf(HasSubstr("mine"), Not(HasSubstr("secret")));
  EXPECT_THAT(received(monitor), only_own);
  auto client = log_in();
  EXPECT_THAT(client.ask("SLOWLOG GET -1"), only_own);
  EXPECT_EQ(client.ask("SLOWLOG LEN"), "1");
  EXPECT_THAT(cluster.ask(2, "SLOWLOG GET -1"), HasSubstr("secret"));
}

TEST_F(DatabaseRules, FilterPoliciesAndAdvice) {
  admin("KV.POLICY SET main secret: prefix");
  admin("KV.POLICY SET shop mine: prefix");
  write("main", "GET secret-too:1");
  write("shop", "GET mine-too:1");
  for (const auto* line : {"KV.POLICY LIST", "KV.ADVISE"}) {
    EXPECT_THAT(cluster.ask(1, line), HasSubstr("secret")) << line;
    EXPECT_THAT(log_in().ask(line), AllOf(HasSubstr("mine"), Not(HasSubstr("secret")))) << line;
  }
}

TEST_F(DatabaseRules, AChangeReachesBlockedClientsAndTransactions) {
  auto blocked = log_in();
  auto queuing = log_in();
  blocked.send("BLPOP jobs 0");
  queuing.packet({"MULTI", "LRANGE jobs 0 -1"});
  admin("ACL SETUSER u db=0");
  write("shop", "RPUSH jobs hidden");
  EXPECT_EQ(blocked.last(), kDenied);
  EXPECT_THAT(queuing.ask("EXEC"), StartsWith("-EXECABORT"));
  EXPECT_EQ(queuing.ask("LLEN jobs"), kDenied);
  EXPECT_EQ(TestClient(cluster, 1, "shop").ask("LLEN jobs"), "1");
}

}  // namespace kvorum::node::database_rules_test
