// Backups of running clusters, and the clusters that are restored from them.
#include <gmock/gmock.h>

#include "dynamo/core.h"
#include "kv/machine/test_log.h"
#include "model/cluster/meta.h"
#include "node/base/cluster/identity.h"
#include "node/features/backup/messages.h"
#include "node/features/backup/restorer.h"
#include "node/tests/test_cluster.h"

namespace kvorum::node::backup_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::StartsWith;

void tune(Options& options) {
  options.databases = 2;
  options.kv.chunk_bytes = 64;
}

void make_cold(Options& options) {
  tune(options);
  options.memory_budget = 1;
  options.journal_bytes = 1024;
  options.checkpoint_interval = 50ms;
}

void settle(TestCluster& cluster) {
  cluster.wait_leader();
  cluster.run_for(2s);
}

// Returns the last reply.
std::string run(TestCluster& cluster, std::uint32_t node, const std::vector<std::string>& lines) {
  const auto conn = cluster.connect(node);
  for (const auto& line : lines) {
    cluster.send(node, conn, words(line));
  }
  const auto& replies = cluster.replies(node, conn);
  return cluster.run_until([&] { return replies.size() == lines.size(); }) ? replies.back()
                                                                           : "no reply";
}

// Returns the file, or an error reply. `started`: the connection has sent START already.
Bytes download(
    TestCluster& cluster, std::uint32_t node, ConnId started = ConnId(),
    const std::function<void()>& each_turn = [] {}) {
  const auto conn = started ? started : cluster.connect(node);
  const auto& replies = cluster.replies(node, conn);
  Bytes file;
  for (std::size_t piece = 0;; ++piece) {
    if (piece > 0 || !started) {
      cluster.send(node, conn, {"KV.BACKUP", piece == 0 ? "START" : "NEXT"});
    }
    const auto has_reply = [&] {
      each_turn();
      return replies.size() > piece;
    };
    if (!cluster.run_until(has_reply, 60s)) {
      return "no reply";
    }
    if (!replies[piece].starts_with('"')) {
      return replies[piece] == "nil" ? file : replies[piece];
    }
    file += replies[piece].substr(1, replies[piece].size() - 2);
  }
}

void each_frame(ByteView file, const std::function<void(const BackupFrame&)>& visit) {
  BackupDecoder decoder;
  decoder.feed(file);
  for (auto frame = decoder.next(); frame && *frame; frame = decoder.next()) {
    visit(**frame);
  }
  EXPECT_TRUE(decoder.finish()) << file.substr(0, 200);
}

std::vector<std::string> warnings_of(ByteView file) {
  std::vector<std::string> texts;
  each_frame(file, [&](const BackupFrame& frame) {
    if (const auto* warning = std::get_if<BackupWarning>(&frame)) {
      texts.emplace_back(warning->text);
    }
  });
  return texts;
}

bool asks_node_2_for_page(const Query& query) {
  const auto message = BackupMessage::of(query);
  return query.to == NodeId(2) && message && message->type == BackupMessage::Type::kReadPage;
}

// As on a host of its own. The node stays down.
void restore_node(TestCluster& cluster, std::uint32_t node, std::uint32_t nodes, ByteView file,
                  bool finishes = true) {
  std::vector<NodeId> members;
  for (std::uint32_t id = 1; id <= nodes; ++id) {
    members.emplace_back(id);
  }
  cluster.wipe(node);
  Restorer restorer(members, {{NodeId(node), cluster.node(node).store.get()}});
  each_frame(file, [&](const BackupFrame& frame) { EXPECT_TRUE(restorer.add(frame)); });
  EXPECT_TRUE(!finishes || restorer.finish());
}

// With `wall`, its clocks continue there.
std::unique_ptr<TestCluster> restored(ByteView file, std::uint32_t nodes,
                                      std::optional<WallMs> wall = {}) {
  auto cluster = std::make_unique<TestCluster>(nodes, 99, tune);
  for (std::uint32_t id = 1; id <= nodes; ++id) {
    restore_node(*cluster, id, nodes, file);
  }
  for (std::uint32_t id = 1; id <= nodes; ++id) {
    cluster->node(id).clock_ms = wall ? *wall - cluster->now().wall : 0;
    cluster->start(id);
  }
  settle(*cluster);
  return cluster;
}

TEST(BackupWithoutANode, IsIncompleteOnlyIfFastIsUsed) {
  for (const bool is_used : {false, true}) {
    TestCluster cluster(3, 1, [](Options& options) { options.tracks_fast_use = true; });
    settle(cluster);
    cluster.run_for(3s);  // all nodes report that `fast` is empty
    if (is_used) {
      ASSERT_EQ(run(cluster, 3, {"SELECT fast", "SET k v"}), "OK");
    }
    cluster.crash(3);
    cluster.run_for(3s);
    EXPECT_EQ(warnings_of(download(cluster, 1)).size(), is_used ? 1U : 0U);
  }
}

TEST(Restore, RefusesADamagedPasswordRecord) {
  kv::Machine meta(kMetaPartition, {});
  kv::TestLog(meta).apply(kv::Spec{Op::kSet, {Bytes(kPasswordKey), "damaged"}});
  store::Batch batch;
  meta.take_dirty({}, batch);
  const auto source = store::open_mem();
  ASSERT_TRUE(source->write({&batch}));
  Bytes records;
  for (const auto rows = source->rows(kMetaPartition, meta.generation()); rows->valid();
       rows->next()) {
    put_bytes(records, rows->key());
    put_bytes(records, rows->value());
  }
  const auto record = kv::Machine::decode(source->partition_record(kMetaPartition).value().value());
  BackupHeader header;
  header.max_value_bytes = kv::Options().max_value_bytes;

  Restorer restorer({NodeId(1)}, {});
  ASSERT_TRUE(restorer.add(header));
  ASSERT_TRUE(restorer.add(BackupPartition{kMetaPartition, record.value(), meta.state_digest()}));
  ASSERT_TRUE(restorer.add(BackupRecords{kMetaPartition, 0, records}));
  const auto ended = restorer.add(BackupEnd{});
  ASSERT_FALSE(ended);
  EXPECT_EQ(ended.error().detail, "the backup's password record is damaged");
}

class Backups : public testing::Test {
 protected:
  explicit Backups(void (*tuning)(Options&) = tune) : cluster_(3, 1, tuning) { settle(cluster_); }

  TestCluster cluster_;
};

TEST_F(Backups, RestoreEverythingToAClusterOfAnySize) {
  run(cluster_, 1,
      {"SET k v EX 3600", "XADD s 1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >",
       "CONFIG SET notify-keyspace-events Kx", "ACL SETUSER alice on nopass ~* +get",
       "KV.KEYSPACE CREATE parts ordered partitions=4", "SELECT parts", "SET a 1", "SET b 2",
       "SELECT fast", "SET l v", "SET gone v", "DEL gone"});
  const auto conn = cluster_.connect(1);
  cluster_.send(1, conn, {"EVAL", "for i = 1, 500 do redis.call('ZADD', 'z', i, i) end", "0"});
  cluster_.send(
      1, conn,
      {"FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 7 end)"});
  cluster_.run_for(1s);
  const auto file = download(cluster_, 2);
  EXPECT_THAT(warnings_of(file), IsEmpty());
  for (const std::uint32_t nodes : {1, 3, 7}) {
    const auto copy = restored(file, nodes, cluster_.now().wall);
    for (const auto* line : {"KV.DIGEST", "PEXPIRETIME k", "XPENDING s g", "ZCARD z", "FCALL f 0",
                             "ACL GETUSER alice", "CONFIG GET notify-keyspace-events"}) {
      EXPECT_EQ(copy->ask(nodes, line), cluster_.ask(1, line)) << line;
    }
    EXPECT_EQ(run(*copy, nodes, {"SELECT parts", "INCR a", "INCR b"}), "3");
    EXPECT_EQ(run(*copy, nodes, {"SELECT fast", "KEYS *"}), R"(["l"])");
    copy->run_for(10s);
    EXPECT_THAT(copy->node(nodes).notes, Not(HasSubstr("ALARM")));
  }
}

TEST_F(Backups, NoNodeAppliesBeyondItsMarkerWhileAnotherPartitionLacksOne) {
  const auto script = cluster_.connect(2);  // delays the marker of database 1
  cluster_.send(2, script, words("SELECT 1"));
  cluster_.send(2, script, {"EVAL", "while true do end", "0"});
  cluster_.run_for(200ms);
  const auto backup = cluster_.connect(1);
  cluster_.send(1, backup, {"KV.BACKUP", "START"});
  cluster_.run_for(20ms);
  const auto writer = cluster_.connect(3);
  cluster_.send(3, writer, words("SET first 1"));
  cluster_.run_for(60ms);
  EXPECT_THAT(cluster_.replies(3, writer), IsEmpty());
  EXPECT_EQ(cluster_.ask(1, "SCRIPT KILL"), "OK");
  cluster_.run_for(50ms);
  EXPECT_THAT(cluster_.replies(3, writer), ElementsAre("OK"));
  EXPECT_EQ(restored(download(cluster_, 1, backup), 1)->ask(1, "GET first"), "nil");
}

TEST_F(Backups, APartitionThatCannotCommitPausesTheOthersOnlyBrieflyAndTheCutIsRetried) {
  run(cluster_, 1, {"KV.LEAD", "SELECT 1", "KV.LEAD"});
  cluster_.run_for(1s);
  cluster_.deaf = {{NodeId(2), PartitionId(2)}, {NodeId(3), PartitionId(2)}};
  const auto backup = cluster_.connect(1);
  cluster_.send(1, backup, {"KV.BACKUP", "START"});
  cluster_.run_for(20ms);
  const auto start = cluster_.now().mono;
  EXPECT_EQ(cluster_.ask(3, "SET first 1"), "OK");
  EXPECT_LT(cluster_.now().mono - start, 300ms);
  cluster_.deaf.clear();
  EXPECT_EQ(restored(download(cluster_, 1, backup), 1)->ask(1, "GET first"), "\"1\"");
}

TEST_F(Backups, KeepPoliciesAndFitThemToTheClusterWithoutATransition) {
  ASSERT_EQ(run(cluster_, 1, {"KV.KEYSPACE ALTER main level=eventual"}), "OK");
  ASSERT_EQ(run(cluster_, 1, {"KV.POLICY SET fast lock: w=3,r=2"}), "OK");
  cluster_.crash(3);
  settle(cluster_);
  ASSERT_THAT(run(cluster_, 1, {"KV.KEYSPACE ALTER fast level=r=3"}), HasSubstr("UNKNOWN"));
  const auto file = download(cluster_, 1);

  const auto copy = restored(file, 2);
  const auto stored = copy->node(1).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
  const auto table = decode_keyspaces(stored.value()).value();
  EXPECT_EQ(table.find(ByteView("main"))->level, *parse_level("eventual"));
  const auto& fast = *table.find(ByteView("fast"));
  EXPECT_EQ(fast.level, *parse_level("r=2"));
  EXPECT_THAT(std::vector(fast.prefixes.all().begin(), fast.prefixes.all().end()),
              ElementsAre(PrefixPolicy{"lock:", *parse_level("w=2,r=2")}));
  EXPECT_FALSE(fast.transition.has_value());
  EXPECT_EQ(run(*copy, 1, {"SELECT fast", "SET lock:1 v", "GET lock:1"}), "\"v\"");
}

TEST_F(Backups, OmitTheCountsOfAnOrderedPolicyThatExceedTheNewMajority) {
  ASSERT_EQ(run(cluster_, 1, {"KV.POLICY SET main lock: w=2,r=2"}), "OK");
  const auto copy = restored(download(cluster_, 1), 1);
  EXPECT_EQ(run(*copy, 1, {"SET lock:1 v", "GET lock:1"}), "\"v\"");
  EXPECT_THAT(run(*copy, 1, {"KV.POLICY LIST"}), HasSubstr("quorum"));
}

std::int64_t reported_backup_time(TestCluster& cluster, std::uint32_t node) {
  const std::string field = "last_backup_time:";
  const auto info = cluster.ask(node, "INFO kvorum");
  const auto at = info.find(field);
  return at == std::string::npos ? -1 : std::stoll(info.substr(at + field.size()));
}

TEST_F(Backups, CountOnlyOnceTheirClientHasStoredTheFile) {
  const auto conn = cluster_.connect(2);
  const auto& replies = cluster_.replies(2, conn);
  const auto confirm = [&] {
    const auto before = replies.size();
    cluster_.send(2, conn, {"KV.BACKUP", "DONE"});
    return cluster_.run_until([&] { return replies.size() > before; }) ? replies.back() : "";
  };
  cluster_.send(2, conn, {"KV.BACKUP", "START"});
  const auto file = download(cluster_, 2, conn);
  std::int64_t taken = 0;
  each_frame(file, [&](const BackupFrame& frame) {
    if (const auto* header = std::get_if<BackupHeader>(&frame)) {
      taken = header->time.value() / 1000;
    }
  });
  ASSERT_GT(taken, 0);
  cluster_.run_for(2s);
  EXPECT_THAT(cluster_.ask(2, "KV.BACKUP DONE"), HasSubstr("has not read a complete backup"));
  EXPECT_EQ(reported_backup_time(cluster_, 2), 0);
  EXPECT_EQ(confirm(), "OK");
  EXPECT_THAT(confirm(), HasSubstr("has not read a complete backup"));

  cluster_.wipe(2);
  cluster_.start(2);
  cluster_.crash(1);
  cluster_.start(1);
  settle(cluster_);
  for (const std::uint32_t node : {1, 2, 3}) {
    EXPECT_TRUE(cluster_.run_until([&] { return reported_backup_time(cluster_, node) == taken; }))
        << node;
  }
  EXPECT_EQ(reported_backup_time(*restored(download(cluster_, 3), 1), 1), 0);
}

TEST_F(Backups, ARequestPastTheEndGetsNilUntilTheNextStart) {
  const auto conn = cluster_.connect(1);
  cluster_.send(1, conn, {"KV.BACKUP", "START"});
  ASSERT_THAT(download(cluster_, 1, conn), StartsWith("kvorum backup"));
  const auto ask = [&](const std::string& subcommand) {
    const auto& replies = cluster_.replies(1, conn);
    const auto before = replies.size();
    cluster_.send(1, conn, {"KV.BACKUP", subcommand});
    return cluster_.run_until([&] { return replies.size() > before; }) ? replies.back()
                                                                       : "no reply";
  };
  EXPECT_EQ(ask("NEXT"), "nil");
  EXPECT_EQ(ask("NEXT"), "nil");
  cluster_.send(1, cluster_.connect(1), {"KV.BACKUP", "START"});
  cluster_.run_for(100ms);
  EXPECT_THAT(ask("START"), StartsWith("-BUSY"));
  EXPECT_THAT(ask("NEXT"), HasSubstr("no backup in progress"));
}

TEST_F(Backups, NeedAMajorityAndOneRunsAtATime) {
  const auto first = cluster_.connect(1);
  cluster_.send(1, first, {"KV.BACKUP", "START"});
  EXPECT_THAT(download(cluster_, 1), StartsWith("-BUSY"));
  EXPECT_THAT(cluster_.ask(1, "KV.BACKUP NEXT"), HasSubstr("no backup in progress"));
  cluster_.node(1).node->disconnect(first);
  EXPECT_THAT(download(cluster_, 1), StartsWith("kvorum backup"));
  cluster_.isolate(1);
  EXPECT_THAT(download(cluster_, 1), HasSubstr("no consistent cut"));
}

TEST_F(Backups, AFullDiskIsNamedAsTheCause) {
  cluster_.ask(1, "SET k v");
  cluster_.node(1).node->step(DiskSpace{{true, 0}}, cluster_.now());
  const auto conn = cluster_.connect(1);
  cluster_.send(1, conn, {"KV.BACKUP", "START"});
  ASSERT_TRUE(cluster_.run_until([&] { return !cluster_.replies(1, conn).empty(); }, 60s));
  EXPECT_THAT(cluster_.replies(1, conn), ElementsAre(HasSubstr("this node's disk is full")));
}

TEST_F(Backups, MergeLeaderlessReplicasAndNameTheMissingOnes) {
  run(cluster_, 1, {"SELECT fast", "SET old 1", "SET deleted 1"});
  cluster_.run_for(1s);
  cluster_.cut(2, 1);
  cluster_.cut(2, 3);
  run(cluster_, 2, {"SELECT fast", "SET old 2", "DEL deleted", "SET new 2"});
  EXPECT_THAT(warnings_of(download(cluster_, 1)), ElementsAre(HasSubstr("only node 2 had")));
  cluster_.heal();
  const auto copy = restored(download(cluster_, 1), 3);
  EXPECT_EQ(run(*copy, 1, {"SELECT fast", "MGET old deleted new"}), R"(["2" nil "2"])");
}

TEST_F(Backups, WaitForALeaderlessReplicaWhileItsLinkDeliversALongMessage) {
  run(cluster_, 1, {"SELECT fast", "SET k v"});
  // Node 2 gets the first request for a page late, while the link to `busy` makes progress.
  const auto asks_again = [&](Duration delay, NodeId busy, bool is_one_message = true) {
    std::optional<Query> held;
    std::optional<Instant> due;
    bool is_repeated = false;
    cluster_.intercept = [&](const Query& query) {
      if (!asks_node_2_for_page(query)) {
        return false;
      }
      if (due) {
        is_repeated |= held && query.partitions == held->partitions;
        return false;
      }
      held = query;
      due = cluster_.now().mono + delay;
      return true;
    };
    const auto file = download(cluster_, 1, ConnId(), [&] {
      const auto now = cluster_.now();
      if (held && now.mono < *due) {
        cluster_.node(1).node->moving(busy, is_one_message ? *due - delay : now.mono, now);
      } else if (held) {
        cluster_.node(2).node->step(*std::exchange(held, {}), now);
      }
    });
    cluster_.intercept = {};
    EXPECT_THAT(warnings_of(file), IsEmpty());
    return is_repeated;
  };
  EXPECT_FALSE(asks_again(20s, NodeId(2)));
  EXPECT_TRUE(asks_again(20s, NodeId(3)));
  EXPECT_FALSE(asks_again(70s, NodeId(2))) << "and no piece takes 60 s";
  EXPECT_TRUE(asks_again(70s, NodeId(2), false)) << "the request may be lost";
}

TEST_F(Backups, AskALeaderlessReplicaAgainOnlyAFewTimesAndWhileItIsUp) {
  run(cluster_, 1, {"SELECT fast", "SET k v"});
  int lost = 0;
  const auto warnings_after = [&](int losses, bool freezes = false) {
    lost = 0;
    cluster_.intercept = [&](const Query& query) {
      if (lost == losses || !asks_node_2_for_page(query)) {
        return false;
      }
      if (freezes) {
        cluster_.isolate(2);
      }
      ++lost;
      return true;
    };
    const auto file = download(cluster_, 1);
    cluster_.intercept = {};
    return warnings_of(file);
  };
  const auto lacks_node_2 = ElementsAre(HasSubstr("only node 2 had"));
  EXPECT_THAT(warnings_after(4), IsEmpty());
  EXPECT_THAT(warnings_after(100), lacks_node_2);
  EXPECT_EQ(lost, 5);
  EXPECT_THAT(warnings_after(100, true), lacks_node_2);
  EXPECT_EQ(lost, 1);
}

TEST_F(Backups, AskALeaderlessReplicaAgainAfterItsLinkHasReconnected) {
  run(cluster_, 1, {"SELECT fast", "SET k v"});
  std::optional<Instant> lost_at;
  cluster_.intercept = [&](const Query& query) {
    const bool is_first = !lost_at && asks_node_2_for_page(query);
    lost_at = is_first ? cluster_.now().mono : lost_at;
    return is_first;
  };
  int changes = 0;
  const auto file = download(cluster_, 1, ConnId(), [&] {
    if (lost_at && changes == 0) {
      ++changes;
      cluster_.cut(1, 2);
      cluster_.node(1).node->peer_down(NodeId(2), cluster_.now());
    } else if (changes == 1 && cluster_.now().mono > *lost_at + 300ms) {
      ++changes;
      cluster_.heal();
    }
  });
  cluster_.intercept = {};
  EXPECT_EQ(changes, 2);
  EXPECT_THAT(warnings_of(file), IsEmpty());
}

TEST_F(Backups, RestoredLeaderlessKeysServeSessionsRefillAndStayDeleted) {
  std::vector<std::string> lines{"KV.KEYSPACE CREATE talk level=causal", "SELECT talk"};
  for (int i = 0; i < 200; ++i) {
    lines.push_back(fmt::format("SET k{} v", i));
  }
  run(cluster_, 1, lines);
  const auto file = download(cluster_, 1);
  const auto copy = restored(file, 3);
  EXPECT_EQ(run(*copy, 2, {"SELECT talk", "GET k1", "GET k2", "DEL k3", "GET k4"}), "\"v\"");
  copy->wipe(1);
  copy->start(1);
  copy->run_for(240s);
  EXPECT_EQ(copy->node(1).node->leaderless()->stats().rows, 199U);
  copy->crash(3);
  restore_node(*copy, 3, 3, file);
  copy->start(3);
  copy->run_for(30s);
  EXPECT_EQ(run(*copy, 3, {"SELECT talk", "KV.AT all GET k3"}), "nil");
}

TEST_F(Backups, ANodeThatIsRestoredAgainDoesNotVoteWithItsOldData) {
  cluster_.ask(1, "SET k old");
  const auto file = download(cluster_, 1);
  const auto copy = restored(file, 3);
  copy->crash(1);
  EXPECT_EQ(copy->ask(2, "SET k new"), "OK");
  copy->crash(2);
  restore_node(*copy, 3, 3, file);
  copy->start(1);
  copy->start(3);
  EXPECT_THAT(copy->ask(1, "GET k"), StartsWith("-"));
  copy->start(2);
  settle(*copy);
  EXPECT_EQ(copy->ask(3, "GET k"), "\"new\"");
}

TEST_F(Backups, OnlyNodesOfTheSameBackupBootstrapTogether) {
  const auto one = download(cluster_, 1);
  const auto other = download(cluster_, 1);
  TestCluster copy(3, 99, tune);
  restore_node(copy, 1, 3, one);
  restore_node(copy, 2, 3, other);
  copy.wipe(3);
  for (const std::uint32_t id : {1, 2, 3}) {
    copy.start(id);
  }
  copy.run_for(3s);
  EXPECT_EQ(copy.leader(), 0U);
  EXPECT_THAT(copy.node(1).node->objection(copy.hello(NodeId(2))), HasSubstr("the same file"));
  EXPECT_THAT(copy.node(3).node->objection(copy.hello(NodeId(1))), HasSubstr("no backup"));
  EXPECT_THAT(copy.node(1).node->objection(cluster_.hello(NodeId(2))), HasSubstr("no backup"));
}

TEST_F(Backups, AnUnfinishedRestoreDoesNotStart) {
  const auto file = download(cluster_, 1);
  restore_node(cluster_, 1, 3, file, false);
  const auto opened = identify(*cluster_.node(1).store, ClusterId(8), NodeId(1), Incarnation(1));
  ASSERT_FALSE(opened);
  EXPECT_THAT(opened.error().detail, HasSubstr("did not finish"));
}

TEST_F(Backups, TheCheckerFindsRecordsThatDifferFromTheDigest) {
  cluster_.ask(1, "SET key right");
  BackupChecker checker;
  std::string errors;
  each_frame(download(cluster_, 1), [&](BackupFrame frame) {
    auto* const records = std::get_if<BackupRecords>(&frame);
    Bytes changed(records != nullptr ? records->records : ByteView());
    if (const auto at = changed.find("right"); at != Bytes::npos) {
      records->records = changed.replace(at, 5, "wrong");
    }
    const auto checked = checker.add(frame);
    errors += checked ? "" : checked.error().detail;
  });
  EXPECT_THAT(errors, HasSubstr("partition 1 does not match its digest"));
}

class ColdBackups : public Backups {
 protected:
  ColdBackups() : Backups(make_cold) {}
};

TEST_F(ColdBackups, HaveAllValuesOfBothCores) {
  const auto value = [](int i) { return std::string(20'000, static_cast<char>('a' + i % 26)); };
  run(cluster_, 1, {"KV.KEYSPACE CREATE two leaderless n=2 partitions=2"});
  for (const auto* keyspace : {"main", "two"}) {
    std::vector<std::string> lines{fmt::format("SELECT {}", keyspace)};
    for (int i = 0; i < 100; ++i) {
      lines.push_back(fmt::format("SET k{} {}", i, value(i)));
    }
    run(cluster_, 1, lines);
  }
  cluster_.run_for(2s);
  ASSERT_GT(cluster_.node(1).node->leaderless()->stats().cold, 0U);
  const auto copy = restored(download(cluster_, 1), 1);
  for (int i = 0; i < 100; ++i) {
    for (const auto* select : {"SELECT main", "SELECT two"}) {
      ASSERT_TRUE(run(*copy, 1, {select, fmt::format("GET k{}", i)}) == '"' + value(i) + '"') << i;
    }
  }
}

}  // namespace
}  // namespace kvorum::node::backup_test
