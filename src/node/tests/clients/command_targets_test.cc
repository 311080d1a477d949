// A user that is limited to some databases cannot act on the others.
#include "commands/rights.h"
#include "model/commands/target.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::command_targets_test {

using cmd::Target;
using testing::AllOf;
using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr const char* kDenied = "-NOPERM No permissions to access database";

TEST(CommandTargets, EveryRowIsCheckedAgainstItsTarget) {
  KeyspaceTable table;
  table.add(main_keyspace());
  const access::DatabaseSet own{.all = false, .numbers = {7}};
  const auto rows = catalog_rows();
  for (std::size_t place = 0; place < rows.size(); ++place) {
    const auto& row = *rows[place];
    SCOPED_TRACE(row.name);
    const auto is_denied = [&](std::uint32_t selected, ByteView named) {
      std::vector<ByteView> args(row.name.find('|') == ByteView::npos ? 1 : 2, "name");
      args.push_back(named);
      const Selection selection{table, KeyspaceId(selected)};
      EXPECT_FALSE(missing_database({}, place, args, selection));
      return missing_database(own, place, args, selection).has_value();
    };
    const bool needs_all = row.target == Target::kAll;
    EXPECT_EQ(is_denied(7, "7"), needs_all);
    EXPECT_EQ(is_denied(0, "7"), needs_all || row.target == Target::kSelected);
    EXPECT_EQ(is_denied(7, "main"),
              needs_all || row.target == Target::kNamed || row.target == Target::kNamedOrSelected);
  }
}

// Before you add a name here, make sure that the command cannot affect another database.
TEST(CommandTargets, OnlyKnownCommandsWithPowerNeedNoDatabase) {
  std::vector<std::string> harmless;
  std::vector<std::string> filtered;
  for (const auto* row : catalog_rows()) {
    const auto is_in = [row](ByteView category) {
      return row->acl.find(category) != ByteView::npos;
    };
    if (row->target == Target::kPermitted) {
      filtered.emplace_back(row->name);
    } else if (row->target == Target::kNone &&
               (row->keys[0].kind != cmd::KeySpec::Kind::kNone || is_in("@read") ||
                is_in("@write") || is_in("@keyspace") || is_in("@scripting") || is_in("@admin"))) {
      harmless.emplace_back(row->name);
    }
  }
  EXPECT_THAT(harmless,
              testing::UnorderedElementsAreArray(
                  words("acl|users client|no-evict config|get function|dump function|list kv.send "
                        "lastsave latency|doctor latency|histogram latency|history latency|latest "
                        "module|list replconf role script|exists script|load script|show")));
  EXPECT_THAT(filtered,
              testing::UnorderedElementsAreArray(words(
                  "client|kill client|list client|tracking client|unblock function|kill kv.advise "
                  "monitor psubscribe script|kill slowlog|get slowlog|len subscribe")));
}

// The users u0 and u1 have the databases 0 and 1.
class LimitedUsers : public PlacementFixture {
 protected:
  void start_users(std::uint32_t count) {
    const auto tune = [](Options& options) {
      options.main.partitions = 1;
      options.sentinel_port = 26379;
      options.sentinel_name = "m";
      options.work_slice = std::chrono::microseconds(20);
      options.script_timeout = 2s;
    };
    start(count, tune);
    admin("ACL SETUSER u0 on nopass ~* &* +@all db=0");
    admin("ACL SETUSER u1 on nopass ~* &* +@all db=1");
  }
  void admin(const std::string& line) { ASSERT_EQ(cluster->ask(1, line), "OK") << line; }
  TestClient log_in(const std::string& user, const std::string& keyspace, std::uint32_t at = 1,
                    Door door = Door::kLogin) {
    TestClient one(*cluster, at, keyspace, door);
    EXPECT_EQ(one.ask("AUTH " + user + " any"), "OK");
    return one;
  }
  // In database 0. Returns when it can be killed.
  ConnId start_endless() {
    const auto conn = cluster->connect(1);
    cluster->send(1, conn, {"EVAL", "while true do end", "0"});
    cluster->run_for(150ms);
    return conn;
  }
  void expect_killed(ConnId script) {
    cluster->run_for(100ms);
    EXPECT_THAT(cluster->replies(1, script), ElementsAre(HasSubstr("killed by user")));
  }
};

TEST_F(LimitedUsers, CommandsForAllDatabasesAreDeniedInEveryForm) {
  start_users(1);
  for (const auto door : {Door::kLogin, Door::kCluster}) {
    auto user = log_in("u0", "0", 1, door);
    for (const auto* row : catalog_rows()) {
      if (row->target != Target::kAll || (row->name == "flushall" && door == Door::kCluster)) {
        continue;
      }
      std::string line(row->name);
      std::ranges::replace(line, '|', ' ');
      while (!row->accepts(words(line).size()) && row->arity != 0) {
        line += " 1";
      }
      for (const auto* prefix : {"", "KV.AT linearizable ", "KV.RECEIPT ", "KV.ONCE 1 1 "}) {
        EXPECT_THAT(user.ask(prefix + line), StartsWith(kDenied)) << prefix << line;
      }
      EXPECT_THAT(user.packet({"MULTI", line, "EXEC"}),
                  ElementsAre("OK", StartsWith("-"), StartsWith("-EXECABORT")))
          << line;
    }
  }
}

TEST_F(LimitedUsers, FlushAllOnTheClusterPortNeedsOnlyItsDatabase) {
  start_users(1);
  auto other = log_in("u1", "1");
  ASSERT_EQ(other.ask("SET k v"), "OK");
  EXPECT_EQ(log_in("u1", "0", 1, Door::kCluster).ask("FLUSHALL"), kDenied);
  EXPECT_THAT(log_in("u0", "0", 1, Door::kCluster).packet({"SET k v", "FLUSHALL", "EXISTS k"}),
              ElementsAre("OK", "OK", "0"));
  EXPECT_EQ(other.ask("EXISTS k"), "1");
}

TEST_F(LimitedUsers, ScriptKillsReachOnlyTheirDatabasesFromEveryNode) {
  start_users(4);
  place();
  admin("ACL SETUSER u1 (+ping)");
  admin("ACL SETUSER none on nopass +@all resetdbs");
  const auto script = start_endless();
  for (const auto at : nodes) {
    for (const auto* user : {"u1", "none"}) {
      EXPECT_THAT(log_in(user, "0", at).packet({"SCRIPT KILL", "FUNCTION KILL"}),
                  Each(StartsWith("-NOTBUSY")));
    }
  }
  EXPECT_EQ(log_in("u0", "1", outsider(1)).ask("SCRIPT KILL"), "OK");
  expect_killed(script);
}

TEST_F(LimitedUsers, ASelectorWidensOnlyItsOwnKill) {
  start_users(1);
  admin("ACL SETUSER u1 (+function|kill)");
  const auto script = start_endless();
  EXPECT_THAT(log_in("u1", "1").packet({"SCRIPT KILL", "FUNCTION KILL"}),
              ElementsAre(StartsWith("-NOTBUSY"), "OK"));
  expect_killed(script);
}

TEST_F(LimitedUsers, ALongScriptMakesOnlyItsDatabaseBusy) {
  start_users(1);
  admin("CONFIG SET busy-reply-threshold 10");
  start_endless();
  EXPECT_THAT(log_in("u0", "0").ask("GET k"), StartsWith("-BUSY"));
  EXPECT_EQ(log_in("u1", "1").ask("GET k"), "nil");
}

TEST_F(LimitedUsers, ClientCommandsReachOnlyTheirConnections) {
  start_users(1);
  auto stranger = log_in("u0", "0");
  auto owner = log_in("u1", "1");
  auto blocked = log_in("default", "1");
  const auto unselected = log_in("u1", "0");
  blocked.send("BLPOP jobs 0");
  cluster->run_for(100ms);
  for (const auto conn : {blocked.conn(), unselected.conn()}) {
    const auto id = std::to_string(conn.value());
    const std::vector lines{"CLIENT LIST ID " + id, "CLIENT TRACKING on REDIRECT " + id,
                            "CLIENT UNBLOCK " + id, "CLIENT KILL ID " + id};
    EXPECT_THAT(stranger.packet(lines), ElementsAre("\"\"", StartsWith("-NOPERM"), "0", "0"));
    EXPECT_EQ(stranger.packet({"MULTI", lines.back(), "EXEC"}).back(), "[0]");
    EXPECT_THAT(owner.packet(lines),
                ElementsAre(HasSubstr("id=" + id), "OK", conn == blocked.conn() ? "1" : "0", "1"));
  }
  EXPECT_THAT(owner.ask("CLIENT LIST"), AllOf(HasSubstr("user=u1"), Not(HasSubstr("user=u0"))));
}

TEST_F(LimitedUsers, SentinelFailoverNeedsTheDatabasesOfTheMasterName) {
  start_users(4);
  settle();
  admin("KV.KEYSPACE ALTER db1 replicas=3");
  settle();
  const auto fail_over = [this](const std::string& user, const std::string& name) {
    const auto conn = cluster->connect(1, Door::kSentinel);
    EXPECT_EQ(call(1, {"AUTH", user, "any"}, conn), "OK");
    return call(1, {"SENTINEL", "FAILOVER", name}, conn);
  };
  EXPECT_THAT(fail_over("u0", "m"), HasSubstr("needs alldbs"));
  EXPECT_EQ(fail_over("u0", "db1"), kDenied);
  EXPECT_EQ(fail_over("u1", "db1"), "OK");
}

TEST_F(LimitedUsers, ATransactionDoesNotRunInTheSuccessorOfItsKeyspace) {
  start_users(1);
  admin("KV.KEYSPACE CREATE shop id=9");
  admin("ACL SETUSER u0 db=shop");
  auto dropped = log_in("u0", "shop");
  auto kept = log_in("u1", "1");
  for (auto* one : {&dropped, &kept}) {
    ASSERT_THAT(one->packet({"MULTI", "SET k v"}), ElementsAre("OK", "QUEUED"));
  }
  admin("KV.KEYSPACE DROP shop");
  admin("KV.KEYSPACE CREATE bank id=9");
  EXPECT_THAT(dropped.ask("EXEC"), StartsWith("-EXECABORT"));
  EXPECT_EQ(kept.ask("EXEC"), "[OK]");
}

}  // namespace kvorum::node::command_targets_test
