// Scripts, key patterns and CLUSTER subcommands that find the keys of one slot.
#include <gmock/gmock.h>

#include <algorithm>

#include "base/checksum.h"
#include "base/sha1.h"
#include "model/slot_filter.h"
#include "node/tests/cluster_port_fixture.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::slot_keys_test {
namespace {

using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

constexpr const char* kCall = "return(redis.call(unpack(ARGV)))";

std::string eval(const std::string& call) { return fmt::format("EVAL {} 0 {}", kCall, call); }
std::string eval_ro(const std::string& call) { return fmt::format("EVAL_RO {} 0 {}", kCall, call); }
std::string count_in(ByteView tag) {
  return fmt::format("CLUSTER COUNTKEYSINSLOT {}", slot_of(tag).value());
}
std::string list_in(ByteView tag, std::int64_t count) {
  return fmt::format("CLUSTER GETKEYSINSLOT {} {}", slot_of(tag).value(), count);
}
std::string moved_c(int to) {
  return fmt::format("-MOVED {} h{}:700{}", slot_of("c").value(), to, to);
}
std::int64_t tagged_keys(const std::string& reply) { return std::ranges::count(reply, '{'); }

void fill(TestClient& client, ByteView tag, std::int64_t keys) {
  std::string line = "MSET";
  for (std::int64_t i = 0; i < keys; ++i) {
    line += fmt::format(" {{{}}}{} v", tag, i);
  }
  ASSERT_EQ(client.ask(line), "OK");
}

// A tag of the slot at that distance from the slot of "c".
std::string tag_near_c(int distance) {
  int number = 0;
  while (slot_of(std::to_string(number)).value() != slot_of("c").value() + distance) {
    ++number;
  }
  return std::to_string(number);
}

using SlotKeys = ClusterPortFixture;
using PlacedSlotKeys = PlacementFixture;

TEST(SlotOfPattern, NeedsATagBeforeTheFirstWildcard) {
  for (const auto* pattern : {"{a}", "{a}*", "x}:{a}{b}?", R"(\*\{\a\}[xy])"}) {
    EXPECT_EQ(slot_of_pattern(pattern), slot_of("a")) << pattern;
  }
  EXPECT_EQ(slot_of_pattern("{{a}}*"), slot_of("{{a}}"));
  for (const auto* pattern : {"", "a", "*{a}", "?{a}", "[{a}]", "{a*}", "{}{a}*", "{a\\"}) {
    EXPECT_EQ(slot_of_pattern(pattern), std::nullopt) << pattern;
  }
}

TEST_F(SlotKeys, AScriptWithoutKeysRunsAtTheMasterOfItsFirstKey) {
  start({2, 1, 1, 2});
  auto one = client(1);
  for (const std::string key : {"c", "d"}) {
    EXPECT_THAT(one.packet({"INCR " + key, eval("INCR " + key), "INCR " + key,
                            fmt::format("EVALSHA {} 0 INCR {}", sha1_hex(kCall), key),
                            eval_ro("GET " + key), "MULTI", eval("INCR " + key), "EXEC"}),
                ElementsAre("1", "2", "3", "4", "\"4\"", "OK", "QUEUED", "[5]"));
  }
  const std::string moved = "-MOVED 15495 h2:7002";
  EXPECT_THAT(one.packet({eval("INCR a"), eval_ro("GET a"), "READONLY", eval_ro("GET a")}),
              ElementsAre(moved, moved, "OK", "nil"));
  EXPECT_EQ(client(3).ask(eval("INCR a")), moved);
  EXPECT_EQ(client(2).ask(eval("INCR a")), "1");
}

TEST_F(SlotKeys, APartitionWithoutAnOwnerDoesNotStopTheOthers) {
  start({1, 1, 1, 1});
  for (const auto id : {1U, 2U, 3U}) {
    cluster->crash(id);
    cluster->deaf.insert({NodeId(id), PartitionId(4)});
  }
  for (const auto id : {1U, 2U, 3U}) {
    cluster->start(id);
  }
  cluster->run_for(3s);
  auto owner = client(cluster->node(1).node->group(PartitionId(2))->leader().value());
  ASSERT_THAT(owner.ask("CLUSTER SLOTS"), StartsWith("-CLUSTERDOWN"));
  EXPECT_THAT(owner.packet({eval("INCR c"), "MULTI", eval("INCR c"), "EXEC", count_in("c"),
                            list_in("c", 9), "DBSIZE"}),
              ElementsAre("1", "OK", "QUEUED", "[2]", "1", R"(["c"])", StartsWith("-CLUSTERDOWN")));
  cluster->deaf.clear();
  EXPECT_EQ(owner.ask(count_in("a")), "0");
}

TEST_F(SlotKeys, ATransactionMayContainClusterCommands) {
  start({2, 1, 1, 2});
  auto one = client(1);
  EXPECT_EQ(one.packet({"MULTI", "ASKING", "CLUSTER KEYSLOT a", "INCR c", count_in("c"),
                        list_in("c", 9), count_in(tag_near_c(1)), "EXEC"})
                .back(),
            R"([OK 15495 1 1 ["c"] 0])");
  EXPECT_THAT(one.packet({"MULTI", "INCR c", count_in("d"), "EXEC"}).back(),
              StartsWith("-CROSSSLOT"));
  EXPECT_THAT(one.packet({"MULTI", "INCR c", "CLUSTER COUNTKEYSINSLOT x", "EXEC"}).back(),
              StartsWith("-EXECABORT"));
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER u on >p ~* +@all -cluster"), "OK");
  EXPECT_THAT(one.packet({"AUTH u p", "MULTI", "CLUSTER MYID", "EXEC"}),
              ElementsAre("OK", "OK", StartsWith("-NOPERM"), StartsWith("-EXECABORT")));
}

TEST_F(PlacedSlotKeys, ScriptsAndQueriesReachEveryPartition) {
  start(5);
  place();
  std::uint32_t partition = 0;
  ASSERT_EQ(cluster->ask(1, "KV.ONCE OPEN 7"), "7");
  for (const std::string key : {"b", "c", "d", "a"}) {
    EXPECT_THAT(
        client(leader(++partition)).packet({eval("INCR " + key), count_in(key), list_in(key, 9)}),
        ElementsAre("1", "1", "[\"" + key + "\"]"));
    const auto once = fmt::format("KV.ONCE 7 {} {}", partition, eval("INCR " + key));
    EXPECT_EQ(ask(once), "2");
    EXPECT_EQ(ask(once), "2");
  }
  for (const auto at : nodes) {
    auto one = client(at);
    const auto replies = one.packet({count_in("a"), count_in("b"), count_in("c"), count_in("d")});
    EXPECT_EQ(std::to_string(std::ranges::count(replies, "1")), one.ask("DBSIZE")) << at;
  }
}

TEST_F(SlotKeys, ScriptsAndTransactionsListTheKeysOfAHashTag) {
  start({1, 1, 1, 2});
  const auto with_c = fmt::format("EVAL {} 1 c ", kCall);
  const std::string keys = R"(["{c}0"])";
  const std::string page = R"(["0" ["{c}0"]])";
  for (auto one : {client(1), TestClient(*cluster, 3, "main")}) {
    fill(one, "c", 1);
    EXPECT_THAT(one.packet({with_c + "KEYS {c}*", eval("KEYS {c}*"), eval_ro("SCAN 0 MATCH {c}*"),
                            with_c + "SCAN 0 MATCH {c}* COUNT 5", "KEYS {c}*"}),
                ElementsAre(keys, keys, page, page, keys));
    EXPECT_EQ(
        one.packet({"MULTI", "KEYS {c}*", "SCAN 0 MATCH {c}*", eval("DEL {c}0"), "EXEC"}).back(),
        fmt::format("[{} {} 1]", keys, page));
    EXPECT_THAT(one.ask(with_c + "KEYS {d}*"), StartsWith("-CROSSSLOT Keys in request"));
    EXPECT_THAT(one.packet({with_c + "KEYS *{c}*", with_c + "SCAN 0", with_c + "DBSIZE"}),
                Each(StartsWith("-CROSSSLOT a script covers only one partition")));
    EXPECT_THAT(one.packet({"MULTI", "KEYS {c}*", "GET d", "EXEC"}).back(),
                StartsWith("-CROSSSLOT"));
  }
  EXPECT_EQ(client(2).ask("KEYS {c}*"), client(1).ask("KEYS {c}*"));
}

TEST_F(SlotKeys, AScanWithAHashTagSkipsOtherSlots) {
  start({2, 1, 1, 2});
  auto one = client(1);
  for (const auto& tag : {tag_near_c(-1), tag_near_c(1), std::string("d")}) {
    fill(one, tag, 100);
  }
  fill(one, "c", 25);
  for (auto [scanner, expected] :
       {std::pair(one, 25), {client(2), 25}, {TestClient(*cluster, 3, "main"), 25}}) {
    std::string cursor = "0";
    std::int64_t found = 0;
    int pages = 0;
    do {
      const auto page = scanner.ask("SCAN " + cursor + " MATCH {c}*");
      cursor = page.substr(2, page.find('"', 2) - 2);
      found += tagged_keys(page);
      ASSERT_LE(++pages, 4);
    } while (cursor != "0");
    EXPECT_EQ(found, expected);
  }
}

TEST_F(SlotKeys, QueriesCountAndListOneSlotInSteps) {
  constexpr std::int64_t kKeys = 4 * kv::kScanRows + 1;
  for (const auto& leaders : {std::vector<std::uint32_t>{1}, {1, 1, 1, 2}}) {
    start(leaders);
    auto one = client(1);
    fill(one, tag_near_c(-1), 3);
    fill(one, tag_near_c(1), 3);
    fill(one, "c", kKeys + 1);
    EXPECT_THAT(
        one.packet({"DEL {c}0", count_in("c"), count_in("d"), list_in("d", 5), list_in("c", 0)}),
        ElementsAre("1", std::to_string(kKeys), "0", "[]", "[]"));
    EXPECT_EQ(tagged_keys(one.ask(list_in("c", 2))), 2);
    EXPECT_EQ(tagged_keys(one.ask(list_in("c", kKeys - 1))), kKeys - 1);
    auto other = client(1);
    const auto before = one.count();
    one.send(list_in("c", INT64_MAX));
    EXPECT_EQ(other.ask("GET c"), "nil");
    EXPECT_EQ(one.count(), before);
    ASSERT_TRUE(cluster->run_until([&] { return one.count() > before; }));
    EXPECT_EQ(tagged_keys(one.last()), kKeys);
  }
  EXPECT_THAT(client(2).packet({count_in("c"), list_in("c", 5)}), Each(moved_c(1)));
}

TEST_F(SlotKeys, QueriesWorkAtEveryNodeOfALeaderlessKeyspace) {
  cluster = std::make_unique<TestCluster>(3, 1, [](Options& options) {
    options.main = parse_keyspace("main", {"leaderless", "n=2", "w=2", "r=2"}, 3).value();
    options.redis_cluster_port = 7000;
  });
  cluster->run_for(3s);
  auto one = client(1);
  fill(one, "c", 5);
  fill(one, tag_near_c(1), 5);
  for (const auto at : {1U, 2U, 3U}) {
    EXPECT_EQ(client(at).ask(count_in("c")), "5");
    EXPECT_EQ(tagged_keys(client(at).ask(list_in("c", 3))), 3);
    EXPECT_EQ(tagged_keys(client(at).ask(list_in("c", 9))), 5);
    EXPECT_EQ(tagged_keys(client(at).ask("KEYS {c}*")), 5);
  }
}

TEST_F(SlotKeys, QueriesCoverASlotThatHasMovedUntilTheMapIsReloaded) {
  start({1, 2, 2, 2});
  auto two = client(2);
  fill(two, "c", 1);
  cluster->node(2).node->step(
      Query{NodeId(3), NodeId(2), 0, KeyspaceId(), {PartitionId(2)}, encode_message(LeadMessage{})},
      cluster->now());
  cluster->run_for(300ms);
  EXPECT_THAT(two.packet({count_in("c"), list_in("c", 5), "DBSIZE", "CLUSTER SLOTS"}),
              ElementsAre("1", R"(["{c}0"])", StartsWith("-CLUSTERDOWN"), StartsWith("[[")));
  EXPECT_EQ(two.ask(count_in("c")), moved_c(3));
  EXPECT_EQ(client(2).ask(list_in("c", 5)), moved_c(3));
  EXPECT_EQ(client(3).ask(count_in("c")), "1");
}

TEST_F(SlotKeys, QueriesCheckTheirArguments) {
  start({1});
  EXPECT_THAT(
      client(1).packet({"CLUSTER COUNTKEYSINSLOT 0", "cluster getkeysinslot 16383 1",
                        "CLUSTER COUNTKEYSINSLOT 16384", "CLUSTER COUNTKEYSINSLOT -1",
                        list_in("c", -1), "CLUSTER GETKEYSINSLOT x 1", "CLUSTER GETKEYSINSLOT 1"}),
      ElementsAre("0", "[]", "-ERR Invalid slot", "-ERR Invalid slot",
                  "-ERR Invalid slot or number of keys", HasSubstr("not an integer"),
                  HasSubstr("wrong number of arguments")));
}

TEST_F(SlotKeys, EveryUserGetsTheAddressesUnlessARuleNamesTheCommand) {
  start({1});
  for (const std::string rules : {"+get", "+@all -@dangerous db=1", "+@all -kv.members"}) {
    ASSERT_EQ(cluster->ask(1, "ACL SETUSER u reset on >p " + rules), "OK");
    EXPECT_THAT(client(1).packet({"AUTH u p", "KV.MEMBERS ADDRESSES", "KV.MEMBERS LIST"}),
                ElementsAre("OK", HasSubstr(rules.ends_with("members") ? "-NOPERM" : "\"h3\""),
                            StartsWith("-NOPERM")))
        << rules;
  }
}

TEST_F(SlotKeys, RulesApplyToCluster) {
  start({1});
  const struct {
    std::string rules;
    bool discovers;
    bool lists;
  } users[] = {{"+get", true, false},
               {"+@all -@slow", true, false},
               {"+@all -@dangerous", true, true},
               {"+@all -CLUSTER", false, false},
               {"+@all -cluster -@slow", false, false},
               {"+@all -cluster (+get)", false, false},
               {"+@all -cluster (+cluster|slots)", true, false},
               {"-cluster +@slow", true, true},
               {"+cluster -cluster|slots", false, true},
               {"+cluster|getkeysinslot db=0", true, true},
               {"+@all db=1 (+get db=0)", true, false}};
  for (const auto& [rules, discovers, lists] : users) {
    ASSERT_EQ(cluster->ask(1, "ACL SETUSER u reset on >p ~* " + rules), "OK");
    EXPECT_THAT(client(1).packet({"AUTH u p", "ASKING", "CLUSTER SLOTS", list_in("c", 1)}),
                ElementsAre("OK", "OK", StartsWith(discovers ? "[[0" : "-NOPERM"),
                            StartsWith(lists ? "[]" : "-NOPERM")))
        << rules;
    EXPECT_EQ(cluster->ask(1, "ACL DRYRUN u " + list_in("c", 1)) == "OK", lists) << rules;
  }
  EXPECT_THAT(cluster->ask(1, "ACL LOG"), HasSubstr("cluster|slots"));
}

}  // namespace
}  // namespace kvorum::node::slot_keys_test
