// What other features do when a split switches.
#include <gmock/gmock.h>

#include "base/sha1.h"
#include "model/audit_record.h"
#include "model/keyspaces/partitions.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::split_features_test {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::StartsWith;

class SplitFeatures : public PlacementFixture {
 protected:
  static constexpr std::uint32_t kChildren = 4;

  void SetUp() override {
    start(3, [](Options& options) { options.main.partitions = 1; });
  }

  Keyspace keyspace() { return *table().find(KeyspaceId(0)); }
  TestClient plain(std::uint32_t at) { return {*cluster, at, "main"}; }
  void admin(const std::string& line) { ASSERT_EQ(cluster->ask(1, line), "OK") << line; }
  void plan() {
    admin(fmt::format("KV.KEYSPACE SPLIT main PLAN partitions={} scope=transaction",
                      kChildren * keyspace().partitions));
  }
  void start_split() {
    plan();
    admin("KV.KEYSPACE SPLIT main START FORCE");
  }
  void await_phase(SplitPhase phase) {
    ASSERT_TRUE(
        cluster->run_until([&] { return keyspace().split.value_or(Split()).phase >= phase; }));
  }
  void await_switch() {
    ASSERT_TRUE(cluster->run_until([this] { return !keyspace().split; })) << encode(table());
    cluster->run_for(500ms);
  }
  void split() {
    start_split();
    await_switch();
  }
  void set_keys() {
    for (const auto* key : {"a", "b", "c", "d"}) {
      admin(fmt::format("SET {} 1", key));
    }
  }
  std::ptrdiff_t received(std::uint32_t at, const TestClient& one, const std::string& text) {
    return std::ranges::count_if(cluster->replies(at, one.conn()),
                                 [&](const std::string& reply) { return reply.contains(text); });
  }
  void expect_notifications_continue(std::uint32_t at) {
    admin("CONFIG SET notify-keyspace-events EA");
    auto listener = plain(at);
    listener.ask("SUBSCRIBE __keyevent@0__:set");
    set_keys();
    split();
    set_keys();
    cluster->run_for(3s);  // longer than a subscriber waits for the end of a term
    EXPECT_EQ(received(at, listener, "\"message\""), 8);
    EXPECT_FALSE(cluster->node(at).connections->closed.contains(listener.conn()));
  }
};

class PlacedSplitFeatures : public SplitFeatures {
 protected:
  void SetUp() override {
    start(5, [](Options& options) { options.main.partitions = 1; });
    place();
  }
};

TEST_F(SplitFeatures, KeyspaceNotificationsContinue) { expect_notifications_continue(2); }

TEST_F(PlacedSplitFeatures, RelayedNotificationsContinue) {
  expect_notifications_continue(outsider(1));
}

TEST_F(SplitFeatures, ShardSubscribersContinue) {
  auto listener = plain(2);
  listener.ask("SSUBSCRIBE c");
  split();
  EXPECT_EQ(cluster->ask(3, "EVAL return(redis.call('SPUBLISH',KEYS[1],'m')) 1 c"), "1");
  cluster->run_for(500ms);
  EXPECT_EQ(received(2, listener, "\"smessage\""), 1);
}

TEST_F(SplitFeatures, ASubscriptionThatMeetsTheSealIsConfirmed) {
  auto listener = plain(2);
  start_split();
  await_phase(SplitPhase::kSeal);
  listener.send("SUBSCRIBE news");
  await_switch();
  EXPECT_THAT(listener.last(), HasSubstr("\"subscribe\""));
}

TEST_F(SplitFeatures, TrackingInvalidatesEverythingOnce) {
  auto one = plain(2);
  one.packet({"HELLO 3", "CLIENT TRACKING ON", "GET a"});
  split();
  EXPECT_EQ(one.ask("GET a"), "nil");
  admin("SET a 1");
  cluster->run_for(3s);
  EXPECT_EQ(received(2, one, "\"invalidate\""), 2);
  EXPECT_THAT(one.last(), HasSubstr("[\"a\"]"));
}

TEST_F(SplitFeatures, NoNodeStopsBeingReady) {
  start_split();
  await_phase(SplitPhase::kHold);
  std::map<std::uint32_t, ConnId> probes;
  for (const auto at : nodes) {
    probes[at] = cluster->connect(at);
  }
  cluster->run_until(
      [&] {
        for (const auto& [at, conn] : probes) {
          cluster->send(at, conn, {"KV.READY"});
        }
        return false;
      },
      500ms);
  ASSERT_EQ(keyspace().partitions, kChildren);
  for (const auto& [at, conn] : probes) {
    EXPECT_THAT(cluster->replies(at, conn), testing::Each("\"reads:ready writes:ready\""));
  }
}

TEST_F(PlacedSplitFeatures, WaitCountsTheReplicasOfTheChildren) {
  auto one = plain(leader(1));
  ASSERT_EQ(one.ask("SET a 1"), "OK");
  split();
  EXPECT_EQ(one.ask("WAIT 4 200"), "2");
  EXPECT_EQ(one.ask("WAITAOF 1 2 0"), "[1 2]");
}

TEST_F(SplitFeatures, ScriptsAndFunctionsWorkInEveryChild) {
  const auto* library = "#!lua name=lib\nredis.register_function('f', function() return 7 end)";
  ASSERT_EQ(call(1, {"FUNCTION", "LOAD", library}, cluster->connect(1)), "\"lib\"");
  ASSERT_EQ(cluster->ask(1, "SCRIPT LOAD return(1)"), '"' + sha1_hex("return(1)") + '"');
  ASSERT_EQ(cluster->ask(1, "EVAL return(2) 0"), "2");
  split();
  for (const auto* key : {"a", "b", "c", "d"}) {
    EXPECT_EQ(cluster->ask(2, fmt::format("EVALSHA {} 1 {}", sha1_hex("return(1)"), key)), "1");
    EXPECT_EQ(cluster->ask(2, fmt::format("EVALSHA {} 1 {}", sha1_hex("return(2)"), key)), "2");
    EXPECT_EQ(cluster->ask(2, fmt::format("FCALL f 1 {}", key)), "7");
  }
}

TEST_F(SplitFeatures, AScriptFlushThatMeetsTheSealReachesTheChildren) {
  ASSERT_EQ(cluster->ask(1, "EVAL return(redis.call('INCR','a')) 0"), "1");
  TestClient other(*cluster, 1, "1");
  start_split();
  await_phase(SplitPhase::kSeal);
  EXPECT_EQ(other.ask("SCRIPT FLUSH"), "OK");
  await_switch();
  const auto id = sha1_hex("return(redis.call('INCR','a'))");
  EXPECT_THAT(cluster->ask(2, fmt::format("EVALSHA {} 1 a", id)), StartsWith("-NOSCRIPT"));
}

TEST_F(SplitFeatures, AKeyspaceKeepsItsLimitAndItsAccessTimes) {
  admin("KV.KEYSPACE ALTER main maxmemory=1mb maxmemory-policy=allkeys-lru");
  set_keys();
  cluster->run_for(5s);
  admin("SET a 2");
  split();
  EXPECT_GE(std::stoi(cluster->ask(1, "OBJECT IDLETIME b")),
            std::stoi(cluster->ask(1, "OBJECT IDLETIME a")) + 4);
  auto one = plain(1);
  for (int i = 0; i < 200; ++i) {
    ASSERT_EQ(one.ask(fmt::format("SET key{} {}", i, Bytes(10'000, 'v'))), "OK");
  }
  EXPECT_LT(std::stoi(one.ask("DBSIZE")), 120);
}

TEST_F(SplitFeatures, ABackupThatMeetsTheSealHasTheNewLayout) {
  set_keys();
  start_split();
  await_phase(SplitPhase::kSeal);
  restore(download(1));
  EXPECT_EQ(keyspace().partitions, kChildren);
  EXPECT_EQ(cluster->ask(2, "MGET a b c d"), R"(["1" "1" "1" "1"])");
}

TEST_F(SplitFeatures, ABackupInProgressEndsWithTheOldLayout) {
  set_keys();
  plan();
  const auto conn = cluster->connect(1);
  auto piece = call(1, {"KV.BACKUP", "START"}, conn);
  split();
  Bytes file;
  for (; piece.starts_with('"'); piece = call(1, {"KV.BACKUP", "NEXT"}, conn)) {
    file += piece.substr(1, piece.size() - 2);
  }
  ASSERT_EQ(piece, "nil");
  restore(file);
  EXPECT_EQ(keyspace().partitions, 1U);
  EXPECT_FALSE(keyspace().split);
  EXPECT_EQ(cluster->ask(2, "DBSIZE"), "4");
}

TEST_F(SplitFeatures, TheAuditContinuesInTheChildren) {
  auto auditor = plain(2);
  ASSERT_EQ(auditor.ask("KV.AUDIT START 7 1"), "OK");
  auto blocked = plain(2);
  blocked.send("BLPOP queue 0");
  split();
  ASSERT_EQ(plain(2).ask("RPUSH queue job"), "1");
  cluster->run_for(200ms);
  ASSERT_EQ(blocked.last(), R"(["queue" "job"])");
  const auto reply = auditor.ask("KV.AUDIT READ");
  const auto batch = decode_audit_batch(ByteView(reply).substr(1, reply.size() - 2)).value();
  ASSERT_EQ(batch.requests.size(), 1U);  // not the pop, which began before the switch
  EXPECT_EQ(batch.requests.front().partition, keyspace().partition_of(slot_of("queue")));
}

TEST_F(SplitFeatures, AFeedThatRacesWithTheHoldPreventsTheSwitchOrIsRefused) {
  auto one = plain(leader(0) % 3 + 1);
  start_split();
  ASSERT_TRUE(cluster->run_until([this] {
    return cluster->node(leader(0))
        .node->machine(kMetaPartition)
        ->get(kKeyspacesRowKey)
        .value_or(Bytes())
        .contains(" hold ");
  }));
  const bool is_created = one.ask("KV.FEED CREATE changes") == "OK";
  cluster->run_for(3s);
  EXPECT_EQ(keyspace().partitions, is_created ? 1 : kChildren) << one.last();
}

TEST_F(SplitFeatures, APolicyChangeDuringTheSwitchIsKept) {
  start_split();
  await_phase(SplitPhase::kSeal);
  EXPECT_EQ(TestClient(*cluster, 1, "1").ask("KV.KEYSPACE ALTER main level=lease"), "OK");
  await_switch();
  EXPECT_THAT(cluster->ask(1, "KV.KEYSPACE DESCRIBE main"), HasSubstr("\"lease\""));
  EXPECT_FALSE(keyspace().transition);
}

TEST_F(SplitFeatures, DroppingASealedKeyspaceLeavesNoPartition) {
  admin("KV.KEYSPACE CREATE other ordered");
  ASSERT_EQ(TestClient(*cluster, 1, "other").ask("SET a 1"), "OK");
  const auto parent = table().find("other")->first_partition;
  admin("KV.KEYSPACE SPLIT other PLAN partitions=2 scope=transaction");
  admin("KV.KEYSPACE SPLIT other START FORCE");
  ASSERT_TRUE(cluster->run_until([this] {
    return table().find("other")->split.value_or(Split()).phase == SplitPhase::kSeal;
  }));
  admin("KV.KEYSPACE DROP other");
  cluster->run_for(1s);
  EXPECT_THAT(cluster->node(2).store->partitions().value(), testing::Each(testing::Lt(parent)));
}

TEST_F(SplitFeatures, TheLeadersOfTheChildrenSpread) {
  split();
  const auto ids = partitions_of(keyspace());
  const auto is_spread = [&] {
    std::set<std::uint32_t> leaders;
    for (const auto id : ids) {
      leaders.insert(leader(id.value()));
    }
    return leaders == nodes;
  };
  EXPECT_TRUE(cluster->run_until(is_spread, 120s));
}

TEST_F(SplitFeatures, TheAuditLogShowsAForcedStart) {
  start_split();
  EXPECT_THAT(cluster->node(1).notes, HasSubstr("SPLIT main START FORCE"));
}

TEST_F(SplitFeatures, APlanCountsATransactionOnce) {
  plan();
  const std::string script = "EVAL return(redis.call('INCR','c')) 1 a";
  auto one = plain(2);
  EXPECT_THAT(one.packet({"MULTI", "SET b 1", script, "EXEC"}), Contains("[OK 1]"));
  EXPECT_THAT(one.packet({"MULTI", script, script, "EXEC"}), Contains("[2 3]"));
  cluster->run_for(300ms);
  EXPECT_THAT(one.ask("KV.KEYSPACE DESCRIBE main"), HasSubstr(R"("split-crossslot" 2 )"));
}

}  // namespace
}  // namespace kvorum::node::split_features_test
