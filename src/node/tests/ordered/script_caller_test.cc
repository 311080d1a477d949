#include "node/base/auth/script_caller.h"

#include <gmock/gmock.h>

#include "base/prng.h"
#include "commands/rights.h"
#include "node/base/session/transaction.h"
#include "node/base/version.h"
#include "node/tests/test_client.h"

namespace kvorum::node::script_caller_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

access::User user_of(const std::vector<ByteView>& rules) {
  access::User user;
  EXPECT_TRUE(access::apply(catalog(), rules, user));
  return user;
}

// Whether a script may say that at all.
bool is_for_scripts(const CommandSpec& spec) {
  if (spec.decode == Decode::kScript || spec.decode == Decode::kFunction) {
    return false;
  }
  std::vector<ByteView> line(static_cast<std::size_t>(std::abs(spec.arity)), "1");
  line[0] = spec.name;
  const auto parsed = parse_in_script(line, 100);
  return parsed || parsed.error().detail.find("not allowed from script") == std::string::npos;
}

TEST(RightsInEntries, NameEveryCommandThatAScriptMaySay) {
  const auto all = user_of({"+@all", "~*"});
  const auto read = decode_rights(encode_rights(all));
  std::size_t said = 0;
  for (const auto& spec : command_table()) {
    if (is_for_scripts(spec)) {
      ++said;
      EXPECT_TRUE(
          read.selectors[0].commands[static_cast<std::size_t>(&spec - command_table().data())])
          << spec.name << " needs a number";
    }
  }
  EXPECT_GT(said, 150U);
}

// They are kept in logs, which nodes of other versions read.
// Release 0.2.0 stored neither the channels nor the name, which follow the rest.
Bytes first_form_of_rights(access::User user) {
  user.name.clear();
  for (auto& selector : user.selectors) {
    selector.channels.clear();
  }
  const auto rights = encode_rights(user);
  return rights.substr(0, rights.size() - user.selectors.size() - 1);
}

TEST(RightsInEntries, HaveTheSameBytesForEver) {
  const auto rights = first_form_of_rights(user_of({"+get", "+hget", "%R~a:*", "(+time ~b)"}));
  Bytes bits(33, '\0'), more(38, '\0');
  bits[32] = 1;
  const auto hget = static_cast<std::size_t>(Call::hget);
  bits[hget / 8] = static_cast<char>(1 << hget % 8);
  more[37] = 1;
  EXPECT_EQ(rights, "\x02\x21" + bits +
                        "\x01\x01\x03"
                        "a:*" +
                        "\x26" + more +
                        "\x01\x03\x01"
                        "b");
}

TEST(RightsInEntries, AllowNothingWhenMalformed) {
  const auto rights = first_form_of_rights(user_of({"+@all", "~a*", "(+get ~*)"}));
  EXPECT_EQ(decode_rights(rights).selectors.size(), 2U);
  for (std::size_t size = 1; size < rights.size(); ++size) {
    EXPECT_TRUE(decode_rights(ByteView(rights).substr(0, size)).selectors.empty());
  }
  EXPECT_TRUE(decode_rights(rights + "x").selectors.empty());
}

TEST(RightsInEntries, KeepTheKeyRulesAndErrorsOfTheirVersion) {
  auto user = user_of({"+@all", "%W~w", "%R~r", "%W~get"});
  user.name = "bob";
  const auto error = [&user](std::uint32_t version, const std::vector<ByteView>& line) {
    std::vector<Refused> refused;
    auto rights = encode_rights(user);
    rights.resize(rights.size() - (version < 7 ? 1 + user.name.size() : 0));  // it had no name
    const auto command = script_commands(rights, 100, refused)(line);
    return command ? "" : to_string(command.error());
  };
  for (const auto& line :
       std::vector<std::vector<ByteView>>{{"PFADD", "w", "x"},
                                          {"BITOP", "NOT", "w", "r"},
                                          {"BITFIELD", "r", "GET", "u8", "0"},
                                          {"MEMORY", "USAGE", "w"},
                                          {"RESTORE", "w", "0", "x"},
                                          {"SORT", "r", "STORE", "get", "ALPHA"},
                                          {"GEORADIUS", "r", "1", "1", "1", "m", "STORE", "w"}}) {
    EXPECT_THAT(error(6, line), StartsWith("NOPERM The user executing the script")) << line[0];
    EXPECT_EQ(error(7, line), "") << line[0];
  }
  EXPECT_EQ(error(7, {"BITOP", "NOT", "r", "w"}),
            "NOPERM ACL failure in script: No permissions to access a key");
  EXPECT_EQ(error(7, {"SORT", "r", "STORE", "get", "GET", "*"}),
            "ERR GET option of SORT denied due to insufficient ACL permissions.");
}

class ScriptsOfUsers : public testing::Test {
 protected:
  ScriptsOfUsers() : admin_((cluster_.wait_leader(), cluster_), 1, "main") {}

  void SetUp() override {
    ASSERT_TRUE(cluster_.run_until([&] {
      return admin_.ask("KV.STATUS").find(fmt::format("cluster-version:{}", kNewestVersion)) !=
             std::string::npos;
    }));
    EXPECT_EQ(admin_.ask("SET out 1"), "OK");
    EXPECT_EQ(admin_.ask("ACL SETUSER bob on >pw +@all -@admin -incr ~in* (+incr +get ~count)"),
              "OK");
  }

  // One line a word each, the script first.
  static std::vector<std::string> eval(const std::string& text,
                                       const std::string& handler = "EVAL") {
    return {handler, text, "0"};
  }
  std::string ask(TestClient& client, const std::vector<std::string>& line) {
    const auto before = client.count();
    cluster_.send(2, client.conn(), line);
    EXPECT_TRUE(cluster_.run_until([&] { return client.count() > before; }));
    return client.last();
  }

  TestCluster cluster_{3};
  TestClient admin_;
};

constexpr const char* kNoKey = "ACL failure in script: No permissions to access a key";
constexpr const char* kNoCommand =
    "ACL failure in script: User bob has no permissions to run the 'time' command";

TEST_F(ScriptsOfUsers, DoWhatTheirCallerMayDo) {
  TestClient bob(cluster_, 2, "main");
  EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
  EXPECT_EQ(ask(bob, eval("redis.call('SET', 'in', 1) return redis.call('GET', 'in')")), "\"1\"");
  EXPECT_EQ(ask(bob, eval("return redis.call('INCR', 'count')")), "1");
  EXPECT_THAT(ask(bob, eval("return redis.call('INCR', 'in')")),
              AllOf(StartsWith("-NOPERM"), HasSubstr(kNoKey)));
  EXPECT_THAT(ask(bob, eval("redis.call('SET', 'in', 2) redis.call('SET', 'out', 2)")),
              AllOf(StartsWith("-NOPERM"), HasSubstr(kNoKey)));
  EXPECT_EQ(ask(bob, eval("return redis.pcall('GET', 'out').err .. redis.call('GET', 'in')")),
            fmt::format("\"NOPERM {}1\"", kNoKey));
  EXPECT_THAT(ask(bob, eval("return redis.call('KEYS', '*')", "EVAL_RO")), StartsWith("["));
  EXPECT_EQ(ask(bob, eval("return redis.call('GET', 'in')", "EVAL_RO")), "\"1\"");
  EXPECT_THAT(ask(bob, eval("return redis.call('GET', 'out')", "EVAL_RO")), HasSubstr(kNoKey));
  EXPECT_THAT(ask(bob, {"EVAL", "return 1", "1", "out"}), StartsWith("-NOPERM"));
  EXPECT_EQ(admin_.ask("ACL SETUSER bob -time"), "OK");
  EXPECT_THAT(ask(bob, eval("return redis.call('TIME')")), HasSubstr(kNoCommand));
  EXPECT_EQ(admin_.ask("GET out"), "\"1\"");
  EXPECT_TRUE(same_digests(cluster_, 3, "main"));
}

TEST_F(ScriptsOfUsers, AreJudgedInTransactionsAndOnceToo) {
  TestClient bob(cluster_, 2, "main");
  EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
  const auto id = bob.ask("KV.ONCE OPEN");
  auto once = eval("return redis.pcall('SET', 'out', 2)");
  EXPECT_EQ(bob.ask("MULTI"), "OK");
  EXPECT_EQ(ask(bob, once), "QUEUED");
  EXPECT_THAT(bob.ask("EXEC"), HasSubstr(kNoKey));
  once.insert(once.begin(), {"KV.ONCE", id, "1"});
  EXPECT_THAT(ask(bob, once), HasSubstr(kNoKey));
  EXPECT_EQ(admin_.ask("GET out"), "\"1\"");
}

TEST_F(ScriptsOfUsers, LeaveWhatTheyWereRefusedInTheLog) {
  TestClient bob(cluster_, 2, "main"), admin(cluster_, 2, "main");
  EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
  const auto logged = [&admin](const std::string& reason, const std::string& object, int count) {
    const auto log = admin.ask("ACL LOG");
    EXPECT_EQ(admin.ask("ACL LOG RESET"), "OK");
    EXPECT_THAT(log, AllOf(HasSubstr(fmt::format("\"count\" {} ", count)),
                           HasSubstr(fmt::format("\"reason\" \"{}\"", reason)),
                           HasSubstr("\"context\" \"lua\""),
                           HasSubstr(fmt::format("\"object\" \"{}\"", object)),
                           HasSubstr("\"username\" \"bob\"")));
  };
  ask(bob, eval("redis.pcall('SET', 'out', 2) return redis.pcall('GET', 'out')"));
  logged("key", "out", 2);
  ask(bob, eval("return redis.call('GET', 'out')", "EVAL_RO"));
  logged("key", "out", 1);
  ask(bob, eval("return redis.call('ZADD', 'z', 1, 1)"));
  EXPECT_EQ(admin_.ask("ACL SETUSER bob -zadd"), "OK");
  EXPECT_EQ(admin.ask("ACL LOG RESET"), "OK");
  EXPECT_EQ(bob.ask("MULTI"), "OK");
  ask(bob, eval("return redis.call('ZADD', 'inz', 1, 1)"));
  bob.ask("EXEC");
  logged("command", "zadd", 1);
  EXPECT_EQ(admin_.ask("ACL LOG"), "[]") << "another node has been asked";
}

TEST_F(ScriptsOfUsers, RunLibrariesOfOthersWithTheirOwnRights) {
  const std::string library =
      "#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, "
      "callback=function(keys, args) return redis.call('GET', args[1]) end}";
  TestClient bob(cluster_, 2, "main");
  EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
  EXPECT_THAT(ask(bob, {"FUNCTION", "LOAD", library}), StartsWith("-NOPERM"));
  cluster_.send(1, admin_.conn(), {"FUNCTION", "LOAD", library});
  ASSERT_TRUE(cluster_.run_until([&] { return admin_.last() == "\"l\""; }));
  EXPECT_THAT(bob.packet({"FCALL f 0 in", "FCALL_RO f 0 in"}), ElementsAre("nil", "nil"));
  EXPECT_THAT(bob.packet({"FCALL f 0 out", "FCALL_RO f 0 out"}),
              ElementsAre(HasSubstr(kNoKey), HasSubstr(kNoKey)));
}

}  // namespace
}  // namespace kvorum::node::script_caller_test
