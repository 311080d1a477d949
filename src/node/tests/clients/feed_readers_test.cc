// What the readers of a change feed see through failures, gaps, backups and repairs.
#include <gmock/gmock.h>

#include "kv/commands/streams/stream_wait.h"
#include "kv/rdb/export.h"
#include "node/base/cluster/identity.h"
#include "node/tests/feed_fixture.h"

namespace kvorum::node::feed_readers_test {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::SizeIs;
using testing::StartsWith;

std::string time_of(const std::string& id, std::int64_t later_ms) {
  return std::to_string(std::stoll(id) + later_ms);
}

class FeedReaders : public FeedFixture {
 protected:
  static void with_little_memory(Options& options) {
    options.faults = true;
    options.memory_budget = 1;
    options.log_keep_bytes = 4096;
    options.checkpoint_interval = 100ms;
    options.kv.chunk_bytes = 256;
  }
  static std::string read_after(const std::string& id) { return "XREAD STREAMS changes " + id; }
  static std::string wait_after(const std::string& id) {
    return "XREAD BLOCK 0 STREAMS changes " + id;
  }
  // A time after the last entry is a position, also with "-0". An ID that no entry has is lost.
  void expect_time_as_id() {
    const auto time = time_of(last_id(), 50);
    cluster->run_for(100ms);
    expect_ok("SET later v");
    for (const auto& line :
         {read_after(time), read_after(time + "-0"), wait_after(time + "-0"),
          "XRANGE changes " + time + "-0 +", "XREVRANGE changes + " + time + "-0",
          "XRANGE changes (" + time + "-0 +"}) {
      EXPECT_THAT(feed_events(run(line)), ElementsAre("put later")) << line;
    }
    EXPECT_THAT(run(read_after(time + "-1")), StartsWith("-GAP"));
  }
  void restart_as_copies(const std::vector<std::uint32_t>& copied) {
    for (const auto at : copied) {
      cluster->crash(at);
    }
    for (const auto at : copied) {
      const auto& node = cluster->node(at);
      ASSERT_TRUE(identify(*node.store, ClusterId(7), node.id, node.incarnation, true));
      cluster->start(at);
    }
    cluster->run_for(5s);
  }
  // Every replica has the whole feed, and appends to it.
  void expect_feed_continues(std::size_t entries) {
    expect_ok("SET next v");
    for (const auto at : nodes) {
      EXPECT_THAT(feed_entries(cluster->ask(at, "XRANGE changes - +")), SizeIs(entries + 1)) << at;
    }
    expect_equal_replicas();
  }
};

TEST_F(FeedReaders, ReplayingReproducesTheStrings) {
  start_single();
  expect_ok("KV.FEED CREATE changes VALUES");
  plain(follower())
      .packet({"MSET a 1 b 2 c 3", "INCR a", "RENAME b d", "SET e 5 PX 100", "MULTI", "APPEND c x",
               "SET f 6", "DEL f", "EXEC", "EVAL redis.call('SET','g',redis.call('GET','a')) 0"});
  cluster->run_for(1s);
  std::map<std::string, std::string> strings;
  replay_feed(run(read_after("0")), strings);
  EXPECT_EQ(strings, (decltype(strings){{"a", "2"}, {"c", "3x"}, {"d", "2"}, {"g", "2"}}));
  expect_equal_replicas();
}

TEST_F(FeedReaders, FailedScriptsAndRetriesAddNothing) {
  start_single(3, [](Options& options) { options.script_timeout = 100ms; });
  expect_ok("KV.FEED CREATE changes");
  run("KV.ONCE OPEN 7");
  for (const auto at : nodes) {
    EXPECT_EQ(cluster->ask(at, "KV.ONCE 7 1 INCR n"), "1");
  }
  EXPECT_THAT(
      call(1, {"EVAL", "redis.call('SET', 'k', 1) while true do end", "0"}, cluster->connect(1)),
      StartsWith("-"));
  EXPECT_THAT(run("EVAL redis.call('SET','k',1);redis.call('LPOP','k') 0"), HasSubstr("WRONGTYPE"));
  EXPECT_EQ(run("EXISTS k"), "0");
  EXPECT_THAT(events(), ElementsAre("start", "put n"));
}

TEST_F(FeedReaders, ScriptsBehindWritesLeaveTheReplicasEqual) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  expect_ok("SET lock other");
  const auto replies =
      plain(follower())
          .packet({"SET a 1", "EVAL return(redis.call('INCR','a')) 0", "DEL lock changes",
                   "EVAL return(redis.call('SET','lock','me','NX')) 0", "SET b 1",
                   "EVAL return(redis.call('INCR','b')) 0"});
  EXPECT_THAT(replies, ElementsAre("OK", "2", StartsWith("-REFUSED"), "nil", "OK", "2"));
  EXPECT_THAT(events(), ElementsAre("start", "put lock", "put a", "put a", "put b", "put b"));
  cluster->run_for(5s);
  expect_equal_replicas();
  for (const auto at : nodes) {
    EXPECT_THAT(cluster->node(at).notes, Not(HasSubstr("quarantin")));
  }
}

TEST_F(FeedReaders, ARestartedReplicaAppendsExpiriesInTheSameOrder) {
  start_single(3, [](Options& options) { options.checkpoint_interval = 100ms; });
  expect_ok("KV.FEED CREATE changes EVENTS expired");
  fill("k", 200, expiring_in(5000));
  cluster->run_for(1s);
  const auto restarted = follower();
  cluster->crash(restarted);
  cluster->start(restarted);
  cluster->run_for(6s);
  EXPECT_THAT(events(), SizeIs(201));
  EXPECT_EQ(cluster->ask(restarted, read_after("0")), cluster->ask(leader(1), read_after("0")));
  expect_equal_replicas();
}

TEST_F(FeedReaders, AnExpiryInAnIdlePartitionWakesReadersOnEveryNode) {
  start_single(4);
  place();
  expect_ok("KV.FEED CREATE changes EVENTS expired");
  expect_ok("XGROUP CREATE changes g $");
  expect_ok("SET session v PX 3000");
  std::vector<TestClient> readers;
  for (const auto at : nodes) {
    readers.push_back(blocked_in(at, wait_after("$")));
  }
  readers.push_back(blocked_in(outsider(1), "XREADGROUP GROUP g one BLOCK 0 STREAMS changes >"));
  for (const auto& reader : readers) {
    EXPECT_THAT(feed_events(await(reader)), ElementsAre("expired session"));
  }
}

TEST_F(FeedReaders, AGroupThatWasOfflineThroughAFailoverGetsEachExpiryOnce) {
  constexpr int kExpiring = 10'000;
  start_single();
  expect_ok("KV.FEED CREATE changes EVENTS expired");
  expect_ok("XGROUP CREATE changes g $");
  fill("early", kExpiring / 2, "v PX 100");
  fill("late", kExpiring / 2, expiring_in(5000));
  lose({leader(1)});
  cluster->run_for(6s);
  std::multiset<std::string> keys;
  for (std::string reply; reply != "nil";) {
    reply = run("XREADGROUP GROUP g one COUNT 1000 STREAMS changes >");
    ASSERT_TRUE(reply == "nil" || reply.starts_with('[')) << reply;
    for (const auto& entry : feed_entries(reply)) {
      keys.insert(entry.key);
    }
  }
  EXPECT_THAT(keys, SizeIs(kExpiring));
  EXPECT_EQ(std::ranges::adjacent_find(keys), keys.end());
}

TEST_F(FeedReaders, TrimmingGivesReadersAndGroupsAGap) {
  start_single();
  expect_ok("KV.FEED CREATE changes MAXBYTES 1kb");
  expect_ok("XGROUP CREATE changes g $");
  const auto id = last_id();
  const auto reader = blocked_in(follower(), wait_after(id));
  std::string many = "MSET";
  for (int i = 0; i < 100; ++i) {
    many += fmt::format(" k{} v", i);
  }
  expect_ok(many);
  EXPECT_THAT(await(reader), StartsWith("-GAP"));
  EXPECT_THAT(run(read_after(id)), StartsWith("-GAP"));
  EXPECT_THAT(run("XREADGROUP GROUP g one BLOCK 0 STREAMS changes >"), StartsWith("-GAP"));
  expect_ok("XGROUP SETID changes g $");
  expect_ok("SET next v");
  EXPECT_THAT(feed_events(run("XREADGROUP GROUP g one STREAMS changes >")),
              ElementsAre("put next"));
}

TEST_F(FeedReaders, RangesReportATrim) {
  start_single();
  expect_ok("KV.FEED CREATE changes MAXBYTES 1kb");
  const auto old = last_id();
  fill("k", 100, "v");
  for (const auto& range :
       {"XRANGE changes (" + old + " +", "XRANGE changes " + old + " + COUNT 1",
        "XREVRANGE changes + " + old, "XRANGE changes " + time_of(old, -1) + " +"}) {
    EXPECT_THAT(run(range), StartsWith("-GAP")) << range;
  }
  const auto id = last_id();
  const auto next = kv::format_stream_id(kv::parse_stream_id(id).value().next());
  expect_ok("SET next v");
  for (const auto& range : {"XRANGE changes (" + id + " +", "XRANGE changes " + next + " +",
                            "XREVRANGE changes + " + old + " COUNT 1"}) {
    EXPECT_THAT(feed_events(run(range)), ElementsAre("put next")) << range;
  }
  const auto first = feed_entries(run("XRANGE changes 0 + COUNT 1")).at(0).id;
  EXPECT_THAT(feed_entries(run("XRANGE changes " + first + " " + first)), SizeIs(1));
}

TEST_F(FeedReaders, ATrimThatEndsAtAPositionIsNoGap) {
  start_single();
  expect_ok("KV.FEED CREATE changes MAXBYTES 1kb");
  expect_ok("SET missed v");
  const auto behind = last_id();
  cluster->run_for(100ms);
  expect_ok("SET seen v");
  const auto id = last_id();
  expect_ok("XGROUP CREATE changes behind " + behind);
  expect_ok("XGROUP CREATE changes g $");
  const auto reader = blocked_in(follower(), wait_after(id));
  const std::string key(1024, 'k');  // its entry displaces all others
  expect_ok("SET " + key + " v");
  EXPECT_THAT(feed_events(await(reader)), ElementsAre("put " + key));
  restart_all();
  ASSERT_THAT(events(), SizeIs(1));
  for (const auto& line :
       {read_after(id), read_after(time_of(id, 1)), "XRANGE changes (" + id + " +",
        std::string("XREADGROUP GROUP g one STREAMS changes >")}) {
    EXPECT_THAT(feed_events(run(line)), ElementsAre("put " + key)) << line;
  }
  for (const auto& line :
       {read_after(behind), read_after(time_of(id, 0)), "XRANGE changes " + id + " +",
        std::string("XREADGROUP GROUP behind one STREAMS changes >")}) {
    EXPECT_THAT(run(line), StartsWith("-GAP")) << line;
  }
  expect_equal_replicas();
  expect_ok("FLUSHDB");
  EXPECT_THAT(run(read_after(id)), StartsWith("-GAP"));
}

TEST_F(FeedReaders, ATimeMayBeWrittenAsAnId) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  const auto since = time_of(last_id(), 50) + "-0";
  cluster->run_for(100ms);
  const auto reader = blocked_in(follower(), wait_after(since));
  expect_ok("SET next v");
  EXPECT_THAT(last_id(), testing::EndsWith("-1")) << "no entry looks like a time";
  for (const auto& reply :
       {await(reader), run(read_after(since)), run(read_after(time_of(last_id(), 0) + "-0")),
        run("XRANGE changes " + since + " +"), run("XRANGE changes (" + since + " +")}) {
    EXPECT_THAT(feed_events(reply), ElementsAre("put next")) << reply;
  }
  restore(download(1));
  EXPECT_THAT(run(read_after(since)), StartsWith("-GAP"));
  expect_time_as_id();
  restart_all();
  expect_time_as_id();
}

TEST_F(FeedReaders, ATimeIsAPosition) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  const auto since = time_of(last_id(), 50);
  cluster->run_for(100ms);
  const auto reader = blocked_in(follower(), wait_after(since));
  expect_ok("XGROUP CREATE changes g " + since);
  expect_ok("SET next v");
  for (const auto& reply :
       {await(reader), run(read_after(since)), run("XRANGE changes " + since + " +"),
        run("XREADGROUP GROUP g one STREAMS changes >")}) {
    EXPECT_THAT(feed_events(reply), ElementsAre("put next")) << reply;
  }
  expect_ok("FLUSHDB");
  EXPECT_THAT(run(read_after(since)), StartsWith("-GAP"));
}

TEST_F(FeedReaders, AGroupAtZeroBeginsWithTheOldestEntry) {
  start_single();
  expect_ok("KV.FEED CREATE changes MAXBYTES 1kb");
  fill("k", 100, "v");
  expect_ok("XGROUP CREATE changes g 0");
  expect_ok("XGROUP CREATE changes overtaken 0");
  EXPECT_EQ(feed_events(run("XREADGROUP GROUP g one NOACK STREAMS changes >")), events());
  fill("k", 100, "v");
  const std::string read = "XREADGROUP GROUP overtaken one NOACK STREAMS changes >";
  EXPECT_THAT(run(read), StartsWith("-GAP"));
  expect_ok("XGROUP SETID changes overtaken 0");
  EXPECT_EQ(feed_events(run(read)), events());
}

TEST_F(FeedReaders, ClaimsReturnTrimmedEntriesWithoutFields) {
  start_single();
  expect_ok("KV.FEED CREATE changes MAXBYTES 1kb");
  expect_ok("XGROUP CREATE changes g 0");
  const auto id = feed_entries(run("XREADGROUP GROUP g one STREAMS changes >")).at(0).id;
  fill("k", 100, "v");
  expect_ok("XGROUP SETID changes g $");
  for (const auto& claim :
       std::vector<std::string>{"XCLAIM changes g two 0 " + id, "XAUTOCLAIM changes g one 0 0",
                                "XREADGROUP GROUP g one BLOCK 0 CLAIM 500 STREAMS changes >",
                                "XREADGROUP GROUP g one STREAMS changes 0"}) {
    EXPECT_THAT(run(claim), testing::HasSubstr(fmt::format("[\"{}\" nil", id))) << claim;
  }
  EXPECT_EQ(run("XACK changes g " + id), "1");
  EXPECT_EQ(run("XCLAIM changes g two 0 " + id + " FORCE"), "[]");
  expect_equal_replicas();
}

TEST_F(FeedReaders, RaisingTheLimitKeepsEntriesAndGroups) {
  start_single();
  expect_ok("KV.FEED CREATE changes MAXBYTES 1kb");
  expect_ok("XGROUP CREATE changes g $");
  expect_ok("KV.FEED CREATE changes MAXBYTES 1mb");
  for (const std::string other : {"", " MAXBYTES 1kb", " MAXBYTES 2mb VALUES"}) {
    EXPECT_THAT(run("KV.FEED CREATE changes" + other), testing::HasSubstr("already a feed"));
  }
  fill("k", 100, "v");
  restart_all();
  EXPECT_THAT(run("KV.FEED INFO"), testing::HasSubstr("1048576"));
  EXPECT_THAT(feed_entries(run("XREADGROUP GROUP g one STREAMS changes >")), SizeIs(100));
}

TEST_F(FeedReaders, AFlushGivesBlockedReadersAGapOnEveryNode) {
  start_single(4);
  place();
  expect_ok("KV.FEED CREATE changes");
  const auto id = last_id();
  std::vector<TestClient> readers;
  for (const auto at : nodes) {
    readers.push_back(blocked_in(at, wait_after("$")));
  }
  expect_ok("FLUSHDB");
  for (const auto& reader : readers) {
    EXPECT_THAT(await(reader), StartsWith("-GAP"));
  }
  EXPECT_THAT(run(read_after(id)), StartsWith("-GAP"));
  EXPECT_THAT(events(), ElementsAre("start"));
}

TEST_F(FeedReaders, ALaggingReplicaReportsNoGap) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  const auto leading = leader(1);
  const auto lagging = follower();
  auto weak = plain(lagging);
  auto reader = plain(lagging);
  ASSERT_EQ(weak.packet({"XLEN changes", "KV.LEVEL READ prefix"}).back(), "OK");
  ASSERT_EQ(reader.ask("KV.LEVEL READ prefix"), "OK");
  cluster->deaf = {{NodeId(lagging), PartitionId(1)}};
  ASSERT_EQ(cluster->ask(leading, "SET a 1"), "OK");
  const auto id = feed_entries(cluster->ask(leading, read_after("0"))).at(1).id;
  EXPECT_THAT(weak.packet({"XLEN changes", read_after(id), "MULTI", wait_after(id), "EXEC"}),
              ElementsAre("1", "nil", "OK", "QUEUED", "[nil]"));
  reader.send(wait_after(id));
  cluster->run_for(100ms);
  cluster->deaf.clear();
  cluster->run_for(1s);
  expect_ok("SET b 1");
  ASSERT_TRUE(cluster->run_until([&] { return reader.count() == 3; }));
  EXPECT_THAT(feed_events(reader.last()), ElementsAre("put b"));
}

TEST_F(FeedReaders, ARestoreGivesReadersAGapAndRewindsGroups) {
  start_single(3, with_little_memory);
  expect_ok("KV.FEED CREATE changes VALUES");
  expect_ok("XGROUP CREATE changes g $");
  fill("k", 50, std::string(100, 'v'));
  const auto saved = last_id();
  const auto file = download(1);
  expect_ok("SET lost v");
  const auto id = last_id();
  EXPECT_THAT(feed_entries(run("XREADGROUP GROUP g one STREAMS changes >")), SizeIs(51));
  restore(file);
  EXPECT_THAT(cluster->ask(follower(), wait_after(id)), StartsWith("-GAP"));
  EXPECT_THAT(run(read_after(saved)), StartsWith("-GAP")) << "it may have loaded the lost key";
  const auto restarted = last_id();
  restart_all();
  expect_feed_continues(52);
  EXPECT_THAT(run(read_after(id)), StartsWith("-GAP"));
  EXPECT_THAT(feed_events(run(read_after(restarted))), ElementsAre("put next"));
  const auto delivered = feed_events(run("XREADGROUP GROUP g one STREAMS changes >"));
  ASSERT_THAT(delivered, SizeIs(52));
  EXPECT_EQ(delivered[50], "start");
}

TEST_F(FeedReaders, ARecoveryGivesAGapAlthoughThePositionSurvives) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  expect_ok("XGROUP CREATE changes g $");
  expect_ok("SET kept v");
  const auto id = last_id();
  expect_equal_replicas();
  const auto leading = leader(1);
  const auto survivor = follower();
  cluster->deaf = {{NodeId(survivor), PartitionId(1)}};
  ASSERT_EQ(cluster->ask(leading, "SET lost v"), "OK");
  recover_without({leading, survivor % 3 + 1});
  cluster->deaf.clear();
  ASSERT_EQ(run("EXISTS lost"), "0");
  EXPECT_THAT(run(read_after(id)), StartsWith("-GAP"));
  EXPECT_THAT(run("XRANGE changes (" + id + " +"), StartsWith("-GAP"));
  EXPECT_THAT(run(read_after(time_of(id, 1))), StartsWith("-GAP"));
  EXPECT_THAT(feed_events(run("XRANGE changes " + id + " " + id)), ElementsAre("put kept"));
  EXPECT_THAT(feed_events(run("XREADGROUP GROUP g one STREAMS changes >")),
              ElementsAre("put kept", "start"));
  expect_time_as_id();
}

TEST_F(FeedReaders, AStartFromCopiedDirectoriesGivesOneGap) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  expect_ok("XGROUP CREATE changes g $");
  expect_ok("SET kept v");
  const auto id = last_id();
  restart_as_copies({1, 2, 3});
  EXPECT_THAT(run(read_after(id)), StartsWith("-GAP"));
  restart_all();
  EXPECT_THAT(feed_events(run("XREADGROUP GROUP g one STREAMS changes >")),
              ElementsAre("put kept", "start"));
}

TEST_F(FeedReaders, OneCopiedDirectoryInARunningClusterGivesNoGap) {
  start_single();
  expect_ok("KV.FEED CREATE changes");
  expect_ok("SET kept v");
  const auto id = last_id();
  const auto copied = follower();
  restart_as_copies({copied});
  ASSERT_EQ(cluster->ask(copied, "KV.LEAD"), "OK");
  expect_ok("SET later v");
  EXPECT_THAT(feed_events(run(read_after(id))), ElementsAre("put later"));
}

TEST_F(FeedReaders, AFeedSurvivesRestartSnapshotRepairAndRecovery) {
  start_single(3, with_little_memory);
  expect_ok("KV.FEED CREATE changes VALUES");
  fill("a", 50, std::string(100, 'v'));
  cluster->run_for(1s);
  restart_all();
  expect_feed_continues(51);

  const auto behind = follower();
  cluster->crash(behind);
  for (int round = 0; round < 4; ++round) {
    fill("b", 50, std::string(1000, 'v'));
    cluster->run_for(1s);
  }
  cluster->start(behind);
  cluster->run_for(3s);
  expect_feed_continues(252);

  const auto damaged = follower();
  expect_ok("SET small v");
  ASSERT_EQ(cluster->ask(damaged, "EXISTS small"), "1");
  ASSERT_EQ(cluster->ask(damaged, "KV.FAULT CORRUPT 1 small"), "OK");
  ASSERT_EQ(cluster->ask(leader(1), "SET unrelated v"), "OK");
  ASSERT_TRUE(cluster->run_until(
      [&] { return cluster->node(damaged).notes.find("replica is repaired") != Bytes::npos; },
      60s));
  expect_feed_continues(255);

  recover_without({damaged % 3 + 1, (damaged + 1) % 3 + 1});
  expect_feed_continues(257);  // with `start`
}

TEST_F(FeedReaders, AnExportOmitsTheFeed) {
  start_single(1);
  expect_ok("KV.FEED CREATE changes");
  run("XADD ordinary * field kept");
  expect_ok("SAVE");
  const auto& store = *cluster->node(1).store;
  const auto record = kv::Machine::decode(store.partition_record(PartitionId(1)).value().value());
  const auto rows = store.rows(PartitionId(1), record.value().generation);
  Bytes file;
  std::uint64_t digest = 0;
  ASSERT_TRUE(kv::export_keys(*rows, {SIZE_MAX, SIZE_MAX}, file, &digest));
  EXPECT_THAT(file,
              AllOf(HasSubstr("kept"), HasSubstr("omitted-feed:changes"), Not(HasSubstr("start"))));
  EXPECT_EQ(digest, machine(1).digest());
}

TEST_F(FeedReaders, ARestoreDoesNotDivideAFeed) {
  start_single(1);
  expect_ok("KV.FEED CREATE changes");
  BackupDecoder decoder;
  decoder.feed(download(1));
  const auto plan = PartitionPlan::make(table(), {"main=2"}).value();
  cluster->wipe(1);
  Restorer restorer({NodeId(1)}, {{NodeId(1), cluster->node(1).store.get()}}, plan);
  Result<void> added;
  for (auto frame = decoder.next(); added && frame && *frame; frame = decoder.next()) {
    added = restorer.add(**frame);
  }
  ASSERT_FALSE(added);
  EXPECT_THAT(added.error().detail, HasSubstr("KV.FEED DROP"));
}

}  // namespace kvorum::node::feed_readers_test
