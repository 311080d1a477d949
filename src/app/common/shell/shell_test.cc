// The shell's own words, without a network.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "app/common/shell/cli_words.h"
#include "app/common/shell/shell_clocks.h"
#include "app/common/shell/shell_replies.h"
#include "app/common/shell/shell_tables.h"
#include "app/common/shell/shell_words.h"

namespace kvorum::app::shell_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;
using Type = wire::Reply::Type;
using Words = std::vector<Bytes>;

std::string all_levels() { return "try all"; }

Plan planned(const std::vector<ByteView>& args, Rules rules = Rules::kPlain) {
  const auto out = plan(args, rules, all_levels);
  if (!out || !*out) {
    ADD_FAILURE() << (out ? "no word of the shell's" : out.error().detail);
    return {};
  }
  return **out;
}

std::string refused(const std::vector<ByteView>& args, Rules rules = Rules::kPlain) {
  const auto out = plan(args, rules, all_levels);
  return out ? "it is planned" : out.error().detail;
}

TEST(ShellWords, NodesCommandsAreLeftAlone) {
  for (const std::vector<ByteView>& args :
       {std::vector<ByteView>{"SET", "k", "v"}, {"del", "k"}, {"KV.DUMP"}, {"nope"}, {}}) {
    const auto out = plan(args, Rules::kPlain, all_levels);
    ASSERT_TRUE(out);
    EXPECT_FALSE(*out);
  }
}

TEST(ShellWords, OneRequestDoesItWhereThereIsOneOrder) {
  EXPECT_EQ(planned({"get", "k"}).command, (Words{"GET", "k"}));
  EXPECT_EQ(planned({"PUT", "k", "v"}).command, (Words{"SET", "k", "v"}));
  EXPECT_EQ(planned({"insert", "k", "v"}).command, (Words{"SET", "k", "v", "NX"}));
  EXPECT_EQ(planned({"update", "k", "v"}).command, (Words{"SET", "k", "v", "XX"}));
  EXPECT_EQ(planned({"delete", "k"}).command, (Words{"DEL", "k"}));
  EXPECT_EQ(planned({"show-all"}).command, (Words{"KV.AT", "eventual", "KV.DUMP"}));
  EXPECT_EQ(planned({"dump"}).command, (Words{"KV.AT", "eventual", "KV.DUMP"}));
  EXPECT_EQ(planned({"search", "k"}).command, (Words{"KV.SEARCH", "k"}));
  EXPECT_EQ(planned({"where", "k"}).command, (Words{"KV.WHERE", "k"}));
}

TEST(ShellWords, WithoutOneOrderItLooksFirst) {
  const auto insert = planned({"insert", "k", "v", "quorum"});
  EXPECT_EQ(insert.check, (Words{"KV.AT", "quorum", "EXISTS", "k"}));
  EXPECT_EQ(insert.unchecked, (Words{"KV.AT", "quorum", "SET", "k", "v"}));
  EXPECT_EQ(planned({"update", "k", "v"}).unchecked, (Words{"SET", "k", "v"}));
  EXPECT_EQ(planned({"delete", "k"}).check, (Words{"EXISTS", "k"}));
  EXPECT_EQ(planned({"delete", "k"}).unchecked, (Words{"DEL", "k"}));
  EXPECT_TRUE(planned({"put", "k", "v"}).check.empty());
  EXPECT_TRUE(planned({"get", "k"}).check.empty());
}

TEST(ShellWords, LevelsByNameAndByNumberUnderBothRules) {
  const auto level = [](ByteView word, Rules rules) {
    const auto command = planned({"get", "k", word}, rules).command;
    return command.size() == 4 ? command[1] : Bytes("none");
  };
  EXPECT_EQ(level("sequential", Rules::kPlain), "sequential");
  EXPECT_EQ(level("1", Rules::kPlain), "1");
  EXPECT_EQ(level("9", Rules::kPlain), "9");
  EXPECT_EQ(level("1", Rules::k2015), "linearizable");
  EXPECT_EQ(level("2", Rules::k2015), "sequential");
  EXPECT_EQ(level("3", Rules::k2015), "w=1,r=1");
  EXPECT_EQ(level("4", Rules::k2015), "w=2,r=2");
  EXPECT_EQ(level("all", Rules::k2015), "all");
  EXPECT_EQ(planned({"put", "k", "v", "4"}, Rules::k2015).command,
            (Words{"KV.AT", "w=2,r=2", "SET", "k", "v"}));
}

TEST(ShellWords, WrongOnesGetAUsageLine) {
  EXPECT_EQ(refused({"put", "k"}), "usage: put key value [level]");
  EXPECT_EQ(refused({"put", "k", "v", "one", "x"}), "usage: put key value [level]");
  EXPECT_EQ(refused({"GET"}), "usage: get key [level]");
  EXPECT_EQ(refused({"show-all", "x"}), "usage: show-all");
  EXPECT_EQ(refused({"delay", "-1"}), "usage: delay milliseconds");
  EXPECT_EQ(refused({"delay", "soon"}), "usage: delay milliseconds");
  EXPECT_EQ(refused({"send", "2"}), "usage: send node text");
  EXPECT_THAT(refused({"get", "k", "5"}), StartsWith("bad level '5': "));
  EXPECT_THAT(refused({"get", "k", "5"}), HasSubstr("usage: get key [level]"));
  EXPECT_THAT(refused({"get", "k", "9"}, Rules::k2015), HasSubstr("'9': try all;"));
  EXPECT_THAT(refused({"get", "k", "0"}, Rules::k2015), StartsWith("bad level"));
}

TEST(ShellWords, DelayAndTexts) {
  EXPECT_EQ(planned({"delay", "400"}).delay, 400ms);
  EXPECT_EQ(planned({"send", "2", "two", "words"}).command, (Words{"KV.SEND", "2", "two words"}));
  EXPECT_EQ(planned({"bcast", "hi"}).command, (Words{"KV.SEND", "*", "hi"}));
}

TEST(ShellWords, In2015TheLastArgumentNamesTheNodeUnlessTheFirstDoes) {
  const auto sent = [](const std::vector<ByteView>& args) {
    return planned(args, Rules::k2015).command;
  };
  EXPECT_EQ(sent({"Send", "Hello", "B"}), (Words{"KV.SEND", "2", "Hello"}));
  EXPECT_EQ(sent({"send", "two", "words", "d"}), (Words{"KV.SEND", "4", "two words"}));
  EXPECT_EQ(sent({"send", "3", "A"}), (Words{"KV.SEND", "3", "A"}));
  EXPECT_EQ(sent({"send", "*", "A"}), (Words{"KV.SEND", "*", "A"}));
  EXPECT_THAT(refused({"send", "Hello", "you"}, Rules::k2015), StartsWith("usage: send text "));
  EXPECT_EQ(planned({"send", "Hello", "B"}).command, (Words{"KV.SEND", "Hello", "B"}));
}

TEST(ShellWords, HelpAndCompletionKnowThem) {
  EXPECT_THAT(help(""), HasSubstr("insert key value [level]"));
  EXPECT_THAT(help(""), HasSubstr("help redis"));
  EXPECT_THAT(complete("help red"), testing::Contains("redis"));
  EXPECT_THAT(help(""), StartsWith("shell:\n  get "));
  EXPECT_THAT(help("shell"), HasSubstr("show-all"));
  EXPECT_EQ(help("put"),
            "  put key value [level]\n  Sets a key, whether or not it exists\n  group: shell\n");
  EXPECT_THAT(help("get"), HasSubstr("\n\n  GET key\n"));
  using Offered = std::vector<std::string>;
  EXPECT_EQ(complete("show"), Offered{"show-all"});
  EXPECT_EQ(complete("help sho"), Offered{"show-all"});
  EXPECT_EQ(complete("KV.AT one show"), Offered{});
  EXPECT_EQ(complete("put k v lin"), Offered{"linearizable"});
  EXPECT_EQ(complete("put k lin"), Offered{});
}

TEST(Numbered, BlockingCommandsWaitForTheirOwnTimeout) {
  using Args = std::vector<ByteView>;
  EXPECT_EQ(blocking_time(Args{"blpop", "a", "b", "1.5"}), 1500ms);
  EXPECT_EQ(blocking_time(Args{"kv.at", "lease", "blmpop", "2", "1", "a", "left"}), 2s);
  EXPECT_EQ(blocking_time(Args{"xread", "block", "250", "streams", "a", "0"}), 250ms);
  EXPECT_GT(blocking_time(Args{"bzpopmin", "a", "0"}), std::chrono::hours(24));
  for (const auto& args : {Args{"xread", "streams", "a", "0"}, Args{"xread", "block"},
                           Args{"blmpop"}, Args{"lpop", "a", "1"}}) {
    EXPECT_EQ(blocking_time(args), Duration());
  }
  EXPECT_FALSE(is_key_write(Args{"blpop", "a", "0"}));
}

TEST(Numbered, TheIdStandsRightBeforeTheCommand) {
  using Args = std::vector<ByteView>;
  EXPECT_EQ(numbered(Args{"APPEND", "k", "v"}, "7", "1"),
            (Args{"KV.ONCE", "7", "1", "APPEND", "k", "v"}));
  EXPECT_EQ(numbered(Args{"KV.RECEIPT", "KV.AT", "one", "SET", "k", "v"}, "7", "2"),
            (Args{"KV.RECEIPT", "KV.AT", "one", "KV.ONCE", "7", "2", "SET", "k", "v"}));
  EXPECT_TRUE(is_numbered(Args{"KV.AT", "one", "KV.ONCE", "7", "1", "INCR", "k"}));
  EXPECT_FALSE(is_numbered(Args{"INCR", "k"}));
  EXPECT_TRUE(is_key_write(Args{"kv.at", "one", "incr", "k"}));
  for (const auto& args : {Args{"GET", "k"}, {"FLUSHDB"}, {"KV.ONCE", "1", "1", "INCR", "k"}, {}}) {
    EXPECT_FALSE(is_key_write(args));
  }
}

wire::Reply bulk(Bytes text) { return {Type::kBulk, 0, std::move(text), {}}; }
wire::Reply integer(std::int64_t value) { return {Type::kInteger, value, {}, {}}; }
wire::Reply array(std::vector<wire::Reply> elements) {
  return {Type::kArray, 0, {}, std::move(elements)};
}

TEST(ShellLevels, SuggestionsAreThoseThatTheKeyspaceServes) {
  const auto leaderless = [](std::int64_t n, const char* conflict, const char* level) {
    return array({bulk("core"), bulk("leaderless"), bulk("n"), integer(n), bulk("conflict"),
                  bulk(conflict), bulk("level"), bulk(level)});
  };
  EXPECT_EQ(suggest_levels(leaderless(3, "lww", "causal"), 3, Rules::kPlain),
            "try eventual, session, causal, one, quorum, all, w=2,r=2, 1 (one), 9 (all)");
  EXPECT_EQ(suggest_levels(leaderless(1, "lexical", "one"), 3, Rules::k2015),
            "try eventual, one, quorum, all, 3 (one)");
  EXPECT_EQ(suggest_levels(array({bulk("core"), bulk("ordered")}), 3, Rules::kPlain),
            "try linearizable, lease, sequential, bounded:1s, prefix, eventual, session, causal, "
            "one, quorum, "
            "w=2,r=2, 1 (one)");
  EXPECT_THAT(suggest_levels({}, 1, Rules::k2015), HasSubstr("all, w=2,r=2, 1 (linearizable)"));
}

TEST(ShellReplies, PairsOfOrderedRows) {
  const auto pairs = pairs_of(array({array({bulk("a"), bulk("1"), integer(9), integer(-1)}),
                                     array({bulk("b"), bulk(""), integer(9), integer(-1)})}));
  EXPECT_EQ(format_pairs(pairs), "\"a\" => \"1\"\n\"b\" => \"\"");
  EXPECT_EQ(format_pairs(pairs_of(array({}))), "(no pairs)");
}

TEST(ShellReplies, PairsOfLeaderlessRowsLeaveOutTheDeleted) {
  const auto row = [](const char* value, const char* state) {
    return array({bulk(value), bulk("n1:1"), integer(-1), bulk(state)});
  };
  const auto pairs =
      pairs_of(array({array({bulk("gone"), array({row("", "deleted")})}),
                      array({bulk("one"), array({row("x", "live")})}),
                      array({bulk("two"), array({row("x", "live"), row("y", "live")})})}));
  EXPECT_EQ(format_pairs(pairs), "\"one\" => \"x\"\n\"two\" => \"x\" | \"y\"");
}

TEST(ShellTables, SearchHasALinePerNodeAndSibling) {
  const auto row = [](const char* value, const char* version, const char* state) {
    return array({bulk(value), bulk(version), integer(-1), bulk(state)});
  };
  EXPECT_EQ(format_search_table(
                array({array({integer(1), row("x", "n1:1", "live"), row("", "n2:1", "deleted")}),
                       array({integer(2)}), array({integer(3), bulk("down")})})),
            "NODE  VERSION  EXPIRES  VALUE\n"
            "1     n1:1     never    \"x\"\n"
            "1     n2:1     never    (deleted)\n"
            "2     -        -        (nil)\n"
            "3     -        -        (down)");
}

TEST(ShellTables, SearchComparesVectorClocks) {
  const auto replica = [](std::int64_t node, const char* state, const char* seen) {
    const auto clock = array({bulk("n1:00000000000000aa:1"), bulk(seen)});
    return array({integer(node), array({bulk("x"), bulk(seen), integer(-1), bulk(state), clock})});
  };
  const auto without_key = array({integer(3)});
  EXPECT_EQ(format_clock_table(array({replica(1, "live", "n1:00000000000000bb:5"),
                                      replica(2, "live", "n2:00000000000000cc:2"), without_key,
                                      array({integer(4), bulk("down")})})),
            "NODE  VECTOR CLOCK           COMPARED\n"
            "1     {n1.00aa:1,n1.00bb:5}  concurrent with 2; ahead of 3\n"
            "2     {n1:1,n2:2}            concurrent with 1; ahead of 3\n"
            "3     {}                     behind 1, 2");
  // Node 3 may have removed its tombstone already.
  EXPECT_EQ(
      format_clock_table(array({replica(1, "deleted", "n2:00000000000000cc:2"),
                                replica(2, "deleted", "n2:00000000000000cc:2"), without_key})),
      "NODE  VECTOR CLOCK  COMPARED\n"
      "1     {n1:1,n2:2}   equal\n"
      "2     {n1:1,n2:2}   equal");
}

TEST(ShellTables, DumpEscapesValuesAndShowsDeadlines) {
  EXPECT_EQ(format_dump_table(array(
                {array({bulk("a"), bulk("1\n"), integer(9), integer(2000)}),
                 array({bulk("list"), array({bulk("x"), bulk("y")}), integer(10), integer(-1)})})),
            "KEY     VERSION  EXPIRES               VALUE\n"
            "\"a\"     9        1970-01-01T00:00:02Z  \"1\\n\"\n"
            "\"list\"  10       never                 [\"x\", \"y\"]");
  EXPECT_EQ(format_dump_table(array({})), "(no keys)");
}

TEST(ShellReplies, DeliveriesShowBothTimes) {
  EXPECT_EQ(format_deliveries(array({array({integer(2), integer(1000), integer(2034)}),
                                     array({integer(3), bulk("down")})})),
            "node 2: sent 1970-01-01T00:00:01.000Z, arrived 1970-01-01T00:00:02.034Z (1034 ms)\n"
            "node 3: down");
}

TEST(ShellHistory, OmitsLinesThatMayHoldAPassword) {
  for (const auto* line : {"auth pw", "auth\tpw", "\"AUTH\" pw", "KV.RECEIPT HELLO 3 AUTH u pw",
                           "acl 'setuser' u >pw", "config set requirepass pw"}) {
    EXPECT_TRUE(may_hold_password(line)) << line;
  }
  EXPECT_FALSE(may_hold_password("GET author"));
}

}  // namespace
}  // namespace kvorum::app::shell_test
