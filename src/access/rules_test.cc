#include "access/rules.h"

#include <gtest/gtest.h>

#include "access/password.h"

namespace kvorum::access {
namespace {

const Catalog& test_catalog() {
  static const Catalog kCatalog({{"get", bit(Category::kRead) | bit(Category::kString)},
                                 {"set", bit(Category::kWrite) | bit(Category::kString)},
                                 {"del", bit(Category::kWrite) | bit(Category::kKeyspace)},
                                 {"client", bit(Category::kSlow)},
                                 {"client|id", bit(Category::kSlow) | bit(Category::kConnection)},
                                 {"client|kill", bit(Category::kSlow) | bit(Category::kAdmin)}});
  return kCatalog;
}

User user_of(const std::vector<ByteView>& rules) {
  User user;
  const auto applied = apply(test_catalog(), rules, user);
  EXPECT_TRUE(applied) << applied.error().detail;
  return user;
}

std::string text_of(const std::vector<ByteView>& rules) { return to_text(user_of(rules)); }

std::string error_of(const std::vector<ByteView>& rules) {
  auto user = user_of({"on", "~kept", "+get"});
  const auto before = to_text(user);
  const auto applied = apply(test_catalog(), rules, user);
  EXPECT_EQ(to_text(user), before) << "a rule that is refused changes nothing";
  return applied ? "taken" : applied.error().detail;
}

std::string names(const Selector& selector) {
  std::string out;
  for (std::size_t i = 0; i < test_catalog().entries().size(); ++i) {
    out += selector.commands[i] ? test_catalog().entries()[i].name + " " : "";
  }
  return out;
}

TEST(DatabaseRules, EachRuleReplacesTheList) {
  EXPECT_EQ(text_of({"db=7", "DB=shop,10,02,2"}), "off resetchannels db=2,10,shop -@all");
  EXPECT_EQ(text_of({"&*", "resetdbs", "(db=1 +get)", "(+set)"}),
            "off &* resetdbs -@all (resetchannels db=1 -@all +get) (resetchannels -@all +set)");
  EXPECT_EQ(text_of({"db=1", "alldbs"}), text_of({}));
  EXPECT_EQ(text_of({"db=1", "reset"}), text_of({}));
  EXPECT_FALSE(user_of({"~*", "+@all", "db=0"}).may_do_all());
}

TEST(DatabaseRules, MalformedListsAreRefused) {
  for (const ByteView rule : {"db=", "db=1,", "db=,1", "db=1,,2", "db=1x", "db=a b", "db=*"}) {
    EXPECT_TRUE(error_of({rule}).ends_with("Syntax error")) << rule;
  }
  for (const ByteView rule : {"db=-1", "db=4294967296"}) {
    EXPECT_TRUE(error_of({rule}).ends_with("out of range")) << rule;
  }
}

TEST(ManyRules, KeepTheirOrderWithoutRepeats) {
  std::vector<Bytes> rules;
  for (int i = 5000; i > 0; --i) {
    for (const auto* kind : {"%R~", "%W~", "&", "&", ">", "+get|", "+set|"}) {
      rules.push_back(kind + std::to_string(i));
    }
    rules.emplace_back("+set");
  }
  rules.emplace_back("<7");
  const auto user = user_of({rules.begin(), rules.end()});
  const auto& own = user.selectors.front();
  EXPECT_TRUE(keys_text(own).starts_with("~5000 ~4999 "));
  EXPECT_TRUE(channels_text(own).starts_with("&5000 &4999 "));
  EXPECT_TRUE(commands_text(own).ends_with(" +get|2 +get|1 +set"));
  EXPECT_EQ(own.command_rules.size(), 5002U);
  EXPECT_EQ(own.first_arguments.size(), 5000U);
  EXPECT_EQ(user.passwords.size(), 4999U);
  EXPECT_EQ(user.passwords.back(), hash_password("1"));
}

TEST(Rules, TellUsersAsRedisDoes) {
  const auto pw = "#" + hash_password("pw");
  EXPECT_EQ(pw, "#30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4");
  EXPECT_EQ(text_of({}), "off resetchannels -@all");
  EXPECT_EQ(text_of({"on", ">pw", "~cache:*", "+get", "+set"}),
            "on " + pw + " ~cache:* resetchannels -@all +get +set");
  EXPECT_EQ(text_of({"on", "nopass", "allkeys", "allchannels", "allcommands"}),
            "on nopass ~* &* +@all");
  EXPECT_EQ(text_of({"on", "nopass", "%R~a:*", "%W~b:*", "~c", "&ch:*", "-@all", "+@read", "-get",
                     "+client|id", "(+set", "~x*", "%R~y)", "(+@write ~* &*)"}),
            "on nopass %R~a:* %W~b:* ~c resetchannels &ch:* -@all +@read -get +client|id "
            "(~x* %R~y resetchannels -@all +set) (~* &* -@all +@write)");
  EXPECT_EQ(text_of({"max-commands=50", "MAX-connections=7", "max-unread=9", "max-unread=0"}),
            "off max-connections=7 max-commands=50 resetchannels -@all");
  EXPECT_EQ(text_of({"max-unread=2kb"}), "off max-unread=2048 resetchannels -@all");
  EXPECT_EQ(text_of({"%R~a", "%W~a", "+client|id", "+CLIENT", "-get", "+get"}),
            "off ~a resetchannels -@all +client +get");
  EXPECT_EQ(text_of({"on", ">a", "nopass", "~a", "(+get ~b)", "reset"}), "off resetchannels -@all");
  EXPECT_EQ(text_of({">a", ">a", "<a", ">pw", "~a", "resetkeys", "(+get)", "clearselectors"}),
            "off " + pw + " resetchannels -@all");
}

TEST(Rules, SayWhatIsWrongAndChangeNothing) {
  const auto wrong = [](const std::string& rule, const std::string& why) {
    return "Error in ACL SETUSER modifier '" + rule + "': " + why;
  };
  const std::string unknown = "Unknown command or category name in ACL";
  const std::string syntax = "Syntax error";
  EXPECT_EQ(error_of({"+client|id|1"}),
            wrong("+client|id|1", "Allowing first-arg of a subcommand is not supported"));
  for (const std::string rule :
       {"+foo", "+@foo", "+client|foo", "-client|foo", "+get)", "+get set"}) {
    EXPECT_EQ(error_of({"+set", rule}), wrong(rule, unknown));
  }
  for (const std::string rule :
       {"blah", "%Q~a", "%~a", "%R", "~a b", "(on)", "", "(~a) +get)", "max-", "max-commands",
        "max-commands=", "max-commands=-1", "max-foo=1"}) {
    EXPECT_EQ(error_of({"off", rule}), wrong(rule, syntax));
  }
  EXPECT_EQ(error_of({"(+get"}), "Unmatched parenthesis in acl selector starting at '(+get'.");
  EXPECT_TRUE(error_of({"~*", "~a"}).starts_with(wrong("~a", "Adding a pattern after the *")));
  EXPECT_TRUE(error_of({"&*", "&a"}).starts_with(wrong("&a", "Adding a pattern after the *")));
}

TEST(Rules, ErrorsShowNoPassword) {
  for (const std::string rule :
       {"<secret", "#secret", "!secret", "(>secret)", "(~a >secret)", "(>secret"}) {
    const auto error = error_of({rule});
    EXPECT_NE(error, "taken");
    EXPECT_EQ(error.find("secret"), std::string::npos) << error;
  }
}

TEST(Rules, AllowCommandsInTheOrderOfTheWords) {
  const auto allowed = [](const std::vector<ByteView>& rules) {
    return names(user_of(rules).selectors.front());
  };
  EXPECT_EQ(allowed({"+@all", "-@string"}), "del client client|id client|kill ");
  EXPECT_EQ(allowed({"-@string", "+@all"}), "get set del client client|id client|kill ");
  EXPECT_EQ(allowed({"+client", "-client|kill"}), "client client|id ");
  EXPECT_EQ(allowed({"+client|id"}), "client|id ");
  EXPECT_EQ(allowed({"+@write", "-del", "+get"}), "get set ");
}

TEST(Rules, AllowKeys) {
  const auto user = user_of({"%R~in:*", "%W~out:*", "~both", "%RW~h?llo"});
  const auto& own = user.selectors.front();
  const struct {
    const char* key;
    bool reads, writes, both, looks;
  } rows[] = {{"in:1", true, false, false, true},    {"out:1", false, true, false, true},
              {"both", true, true, true, true},      {"hello", true, true, true, true},
              {"other", false, false, false, false}, {"", false, false, false, false}};
  for (const auto& row : rows) {
    EXPECT_EQ(own.may_use(row.key, kReads), row.reads) << row.key;
    EXPECT_EQ(own.may_use(row.key, kWrites), row.writes) << row.key;
    EXPECT_EQ(own.may_use(row.key, kReads | kWrites), row.both) << row.key;
    EXPECT_EQ(own.may_use(row.key, 0), row.looks) << row.key;
  }
  EXPECT_FALSE(own.may_use_all(kReads));
  EXPECT_TRUE(user_of({"~a", "%R~*"}).selectors.front().may_use_all(kReads));
  EXPECT_FALSE(user_of({"~a", "%R~*"}).selectors.front().may_use_all(kWrites));
}

TEST(Rules, OnlyWhoMayDoAllMayDoAll) {
  EXPECT_TRUE(user_of({"+@all", "~*"}).may_do_all());
  EXPECT_TRUE(user_of({"+@all", "-get", "+get", "%R~*", "%W~*"}).may_do_all());
  EXPECT_FALSE(user_of({"+@all", "~a*"}).may_do_all());
  EXPECT_FALSE(user_of({"+@all", "-get", "~*"}).may_do_all());
  EXPECT_FALSE(user_of({"+@all", "%R~*"}).may_do_all());
}

}  // namespace
}  // namespace kvorum::access
