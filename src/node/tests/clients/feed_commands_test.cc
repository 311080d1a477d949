// KV.FEED on every route, with permissions, limits and several partitions.
#include <gmock/gmock.h>

#include "commands/command_table.h"
#include "node/base/version.h"
#include "node/tests/feed_fixture.h"

namespace kvorum::node::feed_commands_test {

using testing::AllOf;
using testing::Contains;
using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::SizeIs;
using testing::StartsWith;

class FeedCommand : public FeedFixture {
 protected:
  TestClient log_in(const std::string& rules, std::uint32_t at = 1) {
    const auto name = fmt::format("user{}", ++users_);
    expect_ok(fmt::format("ACL SETUSER {} on nopass {}", name, rules));
    cluster->run_for(200ms);
    auto user = plain(at);
    EXPECT_EQ(user.ask(fmt::format("AUTH {} any", name)), "OK");
    return user;
  }
  std::vector<std::string> names() {
    auto list = run("KV.FEED NAMES changes");
    std::erase_if(list, [](char c) { return c == '"' || c == '[' || c == ']'; });
    return words(list);
  }

 private:
  int users_ = 0;
};

TEST_F(FeedCommand, CreatesDescribesAndDropsAFeed) {
  start_single();
  EXPECT_EQ(run("KV.FEED INFO"), "[]");
  expect_ok("SET used v");
  EXPECT_THAT(run("KV.FEED CREATE used"), StartsWith("-BUSYKEY"));
  expect_ok("kv.feed create changes prefix a events put maxbytes 1mb");
  EXPECT_THAT(run("KV.FEED CREATE second"), StartsWith("-ERR"));
  EXPECT_THAT(cluster->ask(follower(), "KV.FEED INFO"),
              AllOf(HasSubstr(R"("key" "changes")"), HasSubstr(R"("maxbytes" 1048576)")));
  expect_ok("MSET a 1 b 2");
  EXPECT_EQ(run("DEL a"), "1");
  EXPECT_THAT(run("KV.FEED DROP used"), StartsWith("-ERR"));
  expect_ok("KV.FEED DROP changes");
  expect_ok("SET a 3");
  EXPECT_THAT(events(), ElementsAre("start", "put a", "end"));
  EXPECT_EQ(run("KV.FEED INFO"), "[]");
  EXPECT_EQ(run("DEL changes"), "1");
}

TEST_F(FeedCommand, RejectsBadArguments) {
  start_single(1);
  for (const std::string rest :
       {"", "NOPE", "CREATE", "DROP", "DROP a b", "INFO a", "NAMES", "CREATE c PREFIX",
        "CREATE c EVENTS put,", "CREATE c MAXBYTES 1", "CREATE c MAXBYTES 257mb", "CREATE c X"}) {
    EXPECT_THAT(run("KV.FEED " + rest), StartsWith("-ERR")) << rest;
  }
  EXPECT_THAT(run("KV.FEED CREATE " + std::string(65537, 'k')), HasSubstr("longer than"));
  EXPECT_THAT(run("KV.FEED HELP"), HasSubstr("DROP key"));
  EXPECT_EQ(run("COMMAND GETKEYS KV.FEED CREATE c VALUES"), R"(["c"])");
  EXPECT_EQ(run("DBSIZE"), "0");
}

TEST_F(FeedCommand, IsRefusedInTransactionsScriptsAndLeaderlessKeyspaces) {
  start_single();
  for (const std::string rest : {"CREATE c", "DROP c", "INFO", "NAMES c"}) {
    const auto line = "KV.FEED " + rest;
    EXPECT_THAT(plain(1).packet({"MULTI", line, "EXEC"}),
                ElementsAre("OK", HasSubstr("not allowed"), StartsWith("-EXECABORT")));
    EXPECT_THAT(run("EVAL return(redis.call(unpack(ARGV))) 0 " + line), HasSubstr("not allowed"));
    EXPECT_THAT(run("KV.ONCE 1 1 " + line), HasSubstr("applies only to writes"));
    EXPECT_THAT(TestClient(*cluster, 1).ask(line), HasSubstr("need an ordered keyspace"));
  }
  EXPECT_EQ(run("DBSIZE"), "0");
}

TEST_F(FeedCommand, EachDatabaseHasItsOwnFeed) {
  start_single();
  TestClient second(*cluster, 2, "1");
  ASSERT_EQ(second.ask("KV.FEED CREATE changes"), "OK");
  EXPECT_EQ(run("KV.FEED INFO"), "[]");
  expect_ok("KV.FEED CREATE changes");
  expect_ok("SET a 1");
  ASSERT_EQ(second.ask("SET b 1"), "OK");
  EXPECT_THAT(events(), ElementsAre("start", "put a"));
  EXPECT_THAT(feed_events(second.ask("XRANGE changes - +")), ElementsAre("start", "put b"));
  expect_ok("FLUSHALL");
  EXPECT_THAT(feed_events(second.ask("XRANGE changes - +")), ElementsAre("start"));
}

TEST_F(FeedCommand, ChangesNeedAdminAndAllKeys) {
  start_single(1);
  for (const auto* rules : {"~* +@all -@admin", "~changes +@all", "%R~* +@all"}) {
    EXPECT_THAT(log_in(rules).packet({"KV.FEED CREATE changes", "KV.FEED DROP changes"}),
                Each(StartsWith("-NOPERM")))
        << rules;
  }
  EXPECT_THAT(log_in("~* +@all db=1").packet({"KV.FEED CREATE changes", "KV.FEED INFO"}),
              Each(StartsWith("-NOPERM")));
  EXPECT_EQ(log_in("~* +@admin").ask("KV.FEED CREATE changes"), "OK");
  EXPECT_THAT(log_in("~changes +@read").packet({"KV.FEED INFO", "KV.FEED NAMES changes"}),
              Each(HasSubstr("changes\"")));
}

TEST_F(FeedCommand, ClaimingNeedsReadAccessAlsoWithoutAReplica) {
  start_single(4);
  place();
  expect_ok("KV.FEED CREATE changes");
  expect_ok("XGROUP CREATE changes g 0");
  expect_ok("XGROUP CREATE jobs g 0 MKSTREAM");
  const auto id = feed_entries(run("XREADGROUP GROUP g one STREAMS changes >")).at(0).id;
  for (const auto at : {leader(1), outsider(1)}) {
    const std::vector<std::string> claims{"XCLAIM jobs g two 0 " + id,
                                          "XCLAIM changes g two 0 " + id,
                                          "XAUTOCLAIM changes g two 0 0"};
    EXPECT_THAT(log_in("%W~* +@all", at).packet(claims),
                ElementsAre("[]", StartsWith("-NOPERM"), StartsWith("-NOPERM")));
    EXPECT_THAT(log_in("%W~* %R~changes +@all", at).packet(claims),
                ElementsAre("[]", HasSubstr("start"), HasSubstr("start")));
  }
}

TEST_F(FeedCommand, NoOtherWriteChangesTheFeed) {
  start_single(1);
  expect_ok("KV.FEED CREATE changes PREFIX covered:");
  expect_ok("SET covered:a 1");
  EXPECT_EQ(run("RPUSH list 1"), "1");
  const auto before = run("XINFO STREAM changes FULL");
  for (const auto* line :
       {"SET changes v", "DEL list changes", "UNLINK changes", "PEXPIRE changes 1",
        "RENAME changes other", "RENAME list changes", "COPY list changes REPLACE",
        "SORT list STORE changes", "SUNIONSTORE changes none", "XADD changes * a b",
        "XTRIM changes MAXLEN 0", "XSETID changes 99999999999999-0", "MSET a 1 changes 2",
        "EVAL return(redis.call('DEL','changes')) 0"}) {
    EXPECT_THAT(run(line), AllOf(StartsWith("-"), HasSubstr("feed"))) << line;
  }
  for (const auto& spec : command_table()) {
    const auto count = static_cast<std::size_t>(std::abs(spec.arity));
    for (std::size_t at = 1; at < count && spec.has(cmd::kWrite); ++at) {
      std::vector<std::string> args(count, "1");
      args[0] = spec.name;
      args[at] = "changes";
      call(1, args, cluster->connect(1));
      ASSERT_EQ(run("XINFO STREAM changes FULL"), before) << spec.name << ' ' << at;
    }
  }
  EXPECT_EQ(run("TTL changes"), "-1");
}

TEST_F(FeedCommand, FeedsMayUseAQuarterOfTheLimit) {
  start_single(4);
  place();
  const auto far = outsider(1);
  expect_ok("CONFIG SET maxmemory 8mb");
  EXPECT_THAT(run("KV.FEED CREATE changes"), HasSubstr("can be at most 2097152"));
  expect_ok("KV.KEYSPACE ALTER main maxmemory=4mb");
  EXPECT_THAT(cluster->ask(far, "KV.FEED CREATE changes MAXBYTES 1048577"),
              HasSubstr("can be at most 1048576"));
  EXPECT_EQ(cluster->ask(far, "KV.FEED CREATE changes MAXBYTES 1mb"), "OK");
  cluster->run_for(200ms);
  for (const auto at : nodes) {
    EXPECT_THAT(cluster->ask(at, "KV.KEYSPACE ALTER main maxmemory=3mb"),
                HasSubstr("at least 4194304 bytes"));
  }
  expect_ok("KV.KEYSPACE ALTER main maxmemory=0");
  expect_ok("KV.FEED DROP changes");
  cluster->run_for(200ms);
  EXPECT_EQ(cluster->ask(far, "KV.KEYSPACE ALTER main maxmemory=3mb"), "OK");
}

TEST_F(FeedCommand, EvictionContinuesAroundTheFeed) {
  start_single();
  expect_ok("CONFIG SET maxmemory 100000 maxmemory-policy allkeys-lru");
  expect_ok("KV.FEED CREATE changes EVENTS evicted MAXBYTES 16kb");
  for (int round = 0; round < 30; ++round) {
    fill(fmt::format("k{}:", round), 10, std::string(1000, 'v'));
    cluster->run_for(20ms);
  }
  EXPECT_LT(std::stoi(run("DBSIZE")), 100);
  EXPECT_THAT(events(), Contains(StartsWith("evicted k")));
  expect_equal_replicas();
}

TEST_F(FeedCommand, ConsumersContinueAtTheLimit) {
  start_single();
  expect_ok("KV.FEED CREATE changes MAXBYTES 16kb");
  expect_ok("XGROUP CREATE changes g $");
  fill("k", 3);
  expect_ok("CONFIG SET maxmemory 100");
  EXPECT_THAT(run("SET more v"), StartsWith("-OOM"));
  const auto entries = feed_entries(run("XREADGROUP GROUP g one STREAMS changes >"));
  ASSERT_THAT(entries, SizeIs(3));
  EXPECT_EQ(run("XACK changes g " + entries[0].id), "1");
  EXPECT_EQ(plain(1).packet({"MULTI", "DEL k1", "XACK changes g " + entries[1].id, "EXEC"}).back(),
            "[1 1]");
  expect_ok("KV.FEED DROP changes");
}

TEST_F(FeedCommand, AFeedAloneIsNothingToEvict) {
  start_single(4);
  place();
  expect_ok("KV.FEED CREATE changes");
  expect_ok("CONFIG SET maxmemory 50 maxmemory-policy allkeys-lru");
  cluster->run_for(2s);
  for (const auto at : nodes) {
    const auto before = cluster->now().mono;
    EXPECT_THAT(cluster->ask(at, "SET k v"), StartsWith("-OOM"));
    EXPECT_LT(cluster->now().mono - before, 1s) << "node " << at << " waited for an eviction";
  }
}

TEST_F(FeedCommand, FourFeedsReproduceFourPartitions) {
  start(6);
  place();
  EXPECT_THAT(run("KV.FEED CREATE changes"), HasSubstr("option PARTITION"));
  const auto feeds = names();
  ASSERT_THAT(feeds, SizeIs(kPartitions));
  for (std::uint32_t i = 0; i < kPartitions; ++i) {
    EXPECT_THAT(run("KV.WHERE " + feeds[i]), HasSubstr(fmt::format(R"("partition" {})", i + 1)));
    const auto create = fmt::format("KV.FEED CREATE {} VALUES PARTITION", feeds[i]);
    EXPECT_EQ(i % 2 == 0 ? ask(create) : cluster->ask(outsider(i + 1), create), "OK");
  }
  increment_to(1);
  increment_to(2);
  EXPECT_EQ(ask("DEL key0"), "1");
  std::map<std::string, std::string> expected;
  for (int i = 1; i < kKeys; ++i) {
    expected[fmt::format("key{}", i)] = "2";
  }
  std::map<std::string, std::string> through_cluster_port;
  std::map<std::string, std::string> forwarded;
  for (std::uint32_t i = 0; i < kPartitions; ++i) {
    const auto read = fmt::format("XREAD BLOCK 0 STREAMS {} 0", feeds[i]);
    replay_feed(ask(read), through_cluster_port);
    replay_feed(cluster->ask(outsider(i + 1), read), forwarded);
    for (const auto at : nodes) {
      EXPECT_THAT(cluster->ask(at, "KV.FEED INFO"), HasSubstr(feeds[i]));
      EXPECT_THAT(client(at).ask("KV.FEED INFO"), HasSubstr(feeds[i]));
    }
  }
  EXPECT_EQ(through_cluster_port, expected);
  EXPECT_EQ(forwarded, expected);
  EXPECT_EQ(ask("KV.FEED DROP " + feeds[1]), "OK");
  EXPECT_THAT(run("KV.FEED INFO"), AllOf(HasSubstr(feeds[0]), Not(HasSubstr(feeds[1]))));
}

}  // namespace kvorum::node::feed_commands_test
