// KV.AUDIT: which requests a node records, and with which positions.
#include "health/node_status.h"
#include "model/audit_record.h"
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::audit_test {

using testing::AllOf;
using testing::Each;
using testing::ElementsAre;
using testing::Field;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::SizeIs;
using testing::StartsWith;

std::uint64_t hash_of(ByteView key) { return audit_hash(7, key); }

struct Auditor : TestClient {
  Auditor(TestCluster& cluster, std::uint32_t at, const std::string& sample = "1")
      : TestClient(cluster, at, "0") {
    EXPECT_EQ(ask("KV.AUDIT START 7 " + sample), "OK");
  }
  AuditBatch read() {
    const auto reply = ask("KV.AUDIT READ");
    return decode_audit_batch(ByteView(reply).substr(1, reply.size() - 2)).value();
  }
};

// As in "rww miss=1": the reads and writes, and the reasons for all others.
std::string outline(const AuditBatch& batch) {
  std::string text;
  for (const auto& request : batch.requests) {
    text += request.is_write ? 'w' : 'r';
  }
  for (std::size_t i = 0; i < kUncheckedReasons; ++i) {
    if (const auto count = batch.counts.unchecked[i]; count > 0) {
      text += fmt::format(" {}={}", to_string(static_cast<Unchecked>(i)), count);
    }
  }
  return text;
}

// With four partitions, all these keys are in the first.
void expect_each_kind_recorded(TestCluster& cluster, std::uint32_t at, Door door) {
  TestClient client(cluster, at, "0", door);
  ASSERT_EQ(client.ask("KV.ONCE OPEN 9"), "9");
  const std::pair<std::vector<std::string>, std::string> cases[] = {
      {{"SET b 1", "GET b", "PING", "SET b 2", "GET b", "GET b"}, "wrwrr"},
      {{"HSET {b}h f 1", "HSET {b}h g 1", "HGET {b}h f", "HGET {b}h g"}, "wwrr"},
      {{"SETNX b 3", "DEL {b}none", "LPUSH b wrongtype"}, "www"},
      {{"MSET b 1 {b}2 2", "MGET b {b}2"}, "wwrr"},
      {{"EVAL return(redis.call('incr',KEYS[1])) 1 b", "EVAL return(1) 1 b",
        "EVAL_RO return(1) 1 b"},
       "wwr"},
      {{"MULTI", "INCR b", "GET b", "EXEC", "MULTI", "GET b", "EXEC"}, "wr"},
      {{"WATCH b", "INCR b", "MULTI", "INCR b", "EXEC"}, "rww"},
      {{"KV.ONCE 9 1 INCR b", "INCR b", "KV.ONCE 9 1 INCR b"}, "www"},
      {{"RPUSH {b}l x", "BLPOP {b}l 0.1", "BLPOP {b}l 0.1"}, "wwr"},
      {{"XADD {b}s * f v", "XREAD BLOCK 50 STREAMS {b}s 0", "XREAD BLOCK 50 STREAMS {b}s $"},
       "wrr"},
      {{"SET {b}long " + std::string(900'000, 'x'), "GETDEL {b}long"}, "ww"},
      {{"KV.RECEIPT KV.AT sequential GET b", "SCAN 0"}, "rr"},
      {{"PUBLISH c m", "KV.DIGEST", "SCRIPT LOAD return(2)", "GET"}, ""},
  };
  Auditor auditor(cluster, at);
  AuditRequest last{.position = 1};
  for (const auto& [lines, expected] : cases) {
    SCOPED_TRACE(lines.back());
    client.packet(lines);
    const auto batch = auditor.read();
    EXPECT_EQ(outline(batch), expected);
    for (const auto& request : batch.requests) {
      EXPECT_EQ(request.partition, PartitionId(1));
      EXPECT_GE(request.position, last.position);
      if (request.is_write && last.is_write && request.began != last.began) {
        EXPECT_GT(std::pair(request.position, request.tiebreak),
                  std::pair(last.position, last.tiebreak));
      }
      last = request;
    }
  }
}

struct AuditRecords : testing::Test {
  void SetUp() override { cluster.run_for(2s); }
  TestClient client(const std::string& keyspace = "0") { return {cluster, leader, keyspace}; }
  void admin(const std::string& line) { ASSERT_EQ(cluster.ask(leader, line), "OK"); }
  ClientMemory& memory() { return cluster.node(leader).connections->memory(); }
  void disconnect(const TestClient& one) { cluster.node(leader).node->disconnect(one.conn()); }

  TestCluster cluster{3};
  std::uint32_t leader = cluster.wait_leader();
  std::uint32_t follower = leader % 3 + 1;
};

TEST_F(AuditRecords, EachKindOfRequestAtTheLeader) {
  expect_each_kind_recorded(cluster, leader, Door::kLogin);
}

TEST_F(AuditRecords, EachKindOfRequestAtAFollower) {
  expect_each_kind_recorded(cluster, follower, Door::kLogin);
}

TEST_F(AuditRecords, HaveThePositionAndTheEffectiveLevelButNoValue) {
  admin("KV.POLICY SET main cache: prefix");
  cluster.run_for(1s);
  Auditor auditor(cluster, leader);
  const auto replies = client().packet({"KV.RECEIPT SET cache:key secret", "GET cache:key",
                                        fmt::format("GET {}", status::kProbeKey)});
  const auto batch = auditor.read();
  ASSERT_EQ(outline(batch), "wr");
  EXPECT_THAT(auditor.last(), Not(HasSubstr("secret")));
  EXPECT_EQ(batch.counts.seen, 2U);
  EXPECT_EQ(batch.node, NodeId(leader));
  EXPECT_THAT(replies[0], HasSubstr(fmt::format("\"index\" {} ", batch.requests[0].position)));
  const auto& read = batch.requests[1];
  EXPECT_EQ(read.level.kind, LevelKind::kPrefix);
  EXPECT_EQ(read.key, hash_of("cache:key"));
  EXPECT_EQ(read.keyspace + "/" + read.prefix, "main/cache:");
}

TEST_F(AuditRecords, ARequestBeginsAfterThePollBeforeItsArrival) {
  auto early = client();
  auto late = client();
  early.send("BLPOP l 0");
  Auditor auditor(cluster, leader);
  auditor.read();
  late.send("BLPOP l 0");
  auditor.read();
  client().ask("RPUSH l a b");
  cluster.run_for(100ms);
  late.ask("GET k");
  const auto batch = auditor.read();
  ASSERT_EQ(outline(batch), "wwr");
  const auto& push = batch.requests[0];
  const auto& pop = batch.requests[1];
  EXPECT_THAT((std::array{pop.after_poll, push.after_poll, batch.poll}), ElementsAre(1, 2, 3));
  EXPECT_THAT((std::array{pop.began, push.began, push.ended, pop.ended, batch.requests[2].began}),
              ElementsAre(1, 2, 3, 4, 5));
}

TEST_F(AuditRecords, ASessionEndsInTheOrderOfItsPipeline) {
  Auditor auditor(cluster, leader);
  client().packet({"SET k 1", "KV.SESSION", "GET k", "KV.SESSION NEW", "GET k", "RESET", "GET k"});
  client().ask("GET k");
  std::vector<std::uint64_t> sessions;
  for (const auto& request : auditor.read().requests) {
    sessions.push_back(request.session);
  }
  EXPECT_THAT(sessions, ElementsAre(1, 1, 2, 3, 4));
}

TEST_F(AuditRecords, AWaitThatEndsBeforeItHasReadHasNoPosition) {
  Auditor auditor(cluster, follower);
  TestClient waiting(cluster, follower, "0");
  cluster.isolate(follower);
  for (const auto* line : {"XREAD BLOCK 0 STREAMS s $", "BLPOP l 0"}) {
    waiting.send(line);
    cluster.run_for(10ms);
    ASSERT_EQ(cluster.ask(follower, fmt::format("CLIENT UNBLOCK {}", waiting.conn().value())), "1");
    cluster.run_for(10ms);
    EXPECT_THAT(waiting.ask("KV.RECEIPT"), HasSubstr(R"("met" "none")"));
  }
  EXPECT_EQ(outline(auditor.read()), " failed=2");
}

TEST(AuditOfALockedReplica, APopThatTimesOutIsNotOlderThanThePopThatWasFaster) {
  TestCluster cluster(1, 1,
                      [](Options& options) { options.work_slice = std::chrono::microseconds(2); });
  cluster.run_for(2s);
  ASSERT_EQ(cluster.ask(1, "RPUSH l x"), "1");
  Auditor auditor(cluster, 1);
  std::string long_write = "SADD s";
  for (int i = 0; i < 10'000; ++i) {
    long_write += fmt::format(" m{}", i);
  }
  for (const auto* line : {"LPOP l", "BLPOP l 0.001", long_write.c_str()}) {
    cluster.send(1, cluster.connect(1), words(line));
  }
  cluster.run_for(10s);
  const auto batch = auditor.read();
  ASSERT_EQ(outline(batch), "wrw");
  EXPECT_GE(batch.requests[1].position, batch.requests[0].position);
}

TEST_F(AuditRecords, AWatchIsInThePartitionOfItsKey) {
  admin("KV.KEYSPACE CREATE wide ordered partitions=4");
  cluster.run_for(2s);
  Auditor auditor(cluster, leader);
  client("wide").packet({"SET a 1", "WATCH a", "GET a"});
  const auto batch = auditor.read();
  ASSERT_EQ(outline(batch), "wrr");
  EXPECT_EQ(batch.requests[1].partition, batch.requests[2].partition);
  EXPECT_EQ(batch.requests[1].position, batch.requests[2].position);
}

TEST_F(AuditRecords, FailuresAreCounted) {
  Auditor auditor(cluster, leader);
  auto patient = client();
  auto gone = client();
  cluster.isolate(leader);
  gone.send("SET k 1");
  disconnect(gone);
  EXPECT_THAT(patient.ask("SET k 2"), StartsWith("-UNKNOWN"));
  EXPECT_THAT(patient.ask("GET k"), StartsWith("-NOLEADER"));
  EXPECT_EQ(outline(auditor.read()), " failed=1 unknown_outcome=2");
}

TEST_F(AuditRecords, ChangesIncludeScriptsExpiryAndFlushes) {
  Auditor auditor(cluster, leader);
  client().ask("EVAL redis.call('set','k',1,'px',100) 0");
  cluster.run_for(2s);
  client().ask("FLUSHDB");
  const auto batch = auditor.read();
  ASSERT_EQ(outline(batch), "ww");
  const auto change = [](std::uint64_t key, auto index) {
    return AllOf(Field(&AuditChange::key, key), Field(&AuditChange::index, index));
  };
  const Index written(batch.requests[0].position);
  EXPECT_THAT(batch.changes,
              ElementsAre(change(hash_of("k"), written), change(hash_of("k"), testing::Gt(written)),
                          change(0, Index(batch.requests[1].position))));
}

TEST_F(AuditRecords, OnlySampledKeysWithThePrefix) {
  Auditor auditor(cluster, leader, "4 in:");
  std::vector<std::string> lines{"DBSIZE"};
  std::size_t sampled = 0;
  for (int i = 0; i < 200; ++i) {
    lines.push_back(fmt::format("MSET out:{0} v in:{0} v", i));
    lines.push_back(fmt::format("GET out:{}", i));
    sampled += hash_of(fmt::format("in:{}", i)) % 4 == 0 ? 1 : 0;
  }
  client().packet(lines);
  const auto batch = auditor.read();
  EXPECT_TRUE(sampled > 30 && sampled < 70) << sampled;
  EXPECT_EQ(batch.counts.seen, 200U);
  EXPECT_THAT(batch.requests, AllOf(SizeIs(sampled), Each(Field(&AuditRequest::prefix, "in:"))));
  EXPECT_THAT(batch.changes, SizeIs(sampled));
}

TEST_F(AuditRecords, OfLeaderlessKeyspaces) {
  admin("KV.KEYSPACE CREATE lww leaderless conflict=lww");
  admin("KV.KEYSPACE CREATE merged leaderless conflict=merge");
  cluster.run_for(3s);
  Auditor auditor(cluster, leader);
  client("lww").packet({"KV.AT all SET k v", "KV.AT quorum GET k", "GET k", "GET no", "MGET k no"});
  client("merged").ask("INCR n");
  const auto batch = auditor.read();
  ASSERT_EQ(outline(batch), "wrrrrrw conflict_rule=1");
  EXPECT_EQ(batch.requests[1].position, batch.requests[0].position);
  EXPECT_EQ(batch.requests[2].position, batch.requests[0].position);
  EXPECT_TRUE(batch.requests[3].is_miss);
  EXPECT_EQ(batch.requests[0].quorum, 3);
  EXPECT_EQ(batch.requests[1].quorum, 2);
}

// The key's record, of which there must be one.
AuditRequest record_of(const AuditBatch& batch, ByteView key) {
  EXPECT_EQ(std::ranges::count(batch.requests, key, &AuditRequest::key_name), 1) << key;
  const auto found = std::ranges::find(batch.requests, key, &AuditRequest::key_name);
  return found != batch.requests.end() ? *found : AuditRequest();
}

TEST_F(AuditRecords, InDetailFollowEachKeyAndNameTheClient) {
  Auditor auditor(cluster, leader, "1,1,1");
  client().packet({"CLIENT SETNAME shop", "MGET a:1 b:1 a:1"});
  const auto batch = auditor.read();
  ASSERT_EQ(outline(batch), "rr");
  EXPECT_EQ(batch.counts.seen, 1U);
  const auto second = record_of(batch, "b:1");
  EXPECT_EQ(second.prefix, "b:");
  EXPECT_TRUE(second.has_several_keys);
  EXPECT_EQ(second.began, record_of(batch, "a:1").began);
  EXPECT_THAT(second.client, AllOf(StartsWith("id="), HasSubstr("user=default name=shop")));
}

TEST_F(AuditRecords, EachClassHasItsOwnSampleWhichChangesWithoutARestart) {
  Auditor auditor(cluster, leader, "1,1,1000000007");
  const std::vector<std::string> lines{"SET k v", "KV.AT lease GET k", "KV.AT prefix GET k"};
  client().packet(lines);
  EXPECT_EQ(outline(auditor.read()), "wr");
  ASSERT_EQ(auditor.ask("KV.AUDIT START 7 1000000007,1,1"), "OK");
  client().packet(lines);
  const auto batch = auditor.read();
  EXPECT_EQ(outline(batch), "rr");
  EXPECT_EQ(batch.poll, 2U);
  EXPECT_THAT(batch.counts.seen_by_class.values, ElementsAre(2, 2, 2));
}

TEST_F(AuditRecords, ReadsWithARuleAreSampledWithLeaseReadsButOnlyWithTheirWrites) {
  Auditor auditor(cluster, leader, "1,1,1000000007");
  const std::vector<std::string> lines{"KV.AT sequential GET k", "KV.AT bounded:200ms GET k",
                                       "KV.AT lease GET k", "KV.AT prefix GET k"};
  client().packet(lines);
  EXPECT_EQ(outline(auditor.read()), "rrr");
  ASSERT_EQ(auditor.ask("KV.AUDIT START 7 1000000007,1,1000000007"), "OK");
  client().packet(lines);
  EXPECT_EQ(outline(auditor.read()), "r");
}

TEST_F(AuditRecords, InDetailHaveTheVersionOfEachLeaderlessKey) {
  admin("KV.KEYSPACE CREATE lww leaderless conflict=lww durability=fsync");
  cluster.run_for(3s);
  Auditor auditor(cluster, leader, "1,1,1");
  auto user = client("lww");
  user.packet({"KV.AT all MSET a 1 b 2", "KV.AT all SET t v PX 60000", "KV.AT all DEL d"});
  const auto writes = auditor.read();
  ASSERT_EQ(outline(writes), "wwww");
  EXPECT_TRUE(record_of(writes, "a").is_synced);
  EXPECT_EQ(record_of(writes, "a").lifetime_ms, -1);
  EXPECT_GT(record_of(writes, "t").lifetime_ms, 50'000);
  EXPECT_EQ(record_of(writes, "d").lifetime_ms, 0);
  user.ask("MGET b t none a b");
  const auto reads = auditor.read();
  for (const auto* key : {"a", "b", "t"}) {
    EXPECT_EQ(record_of(reads, key).position, record_of(writes, key).position) << key;
    EXPECT_EQ(record_of(reads, key).epoch, record_of(writes, key).epoch) << key;
  }
  EXPECT_TRUE(record_of(reads, "none").is_miss);
  user.ask("FLUSHDB");
  cluster.run_for(1s);
  user.ask("GET a");
  EXPECT_NE(record_of(auditor.read(), "a").lineage, record_of(reads, "a").lineage);
}

TEST_F(AuditRecords, InDetailHaveTheDotOfAnLwwVersionAndThenTheOtherWritesSeen) {
  admin("KV.KEYSPACE CREATE lww leaderless conflict=lww");
  cluster.run_for(3s);
  TestClient other(cluster, follower, "lww");
  ASSERT_EQ(other.ask("KV.AT all SET k old"), "OK");
  Auditor auditor(cluster, leader, "1,1,1");
  auto user = client("lww");
  const auto dots_of = [&](const char* line) {
    user.ask(line);
    return record_of(auditor.read(), "k").dots;
  };
  const auto old = dots_of("KV.AT quorum GET k");
  ASSERT_THAT(old, SizeIs(1));
  const auto written = dots_of("KV.AT all SET k new");
  ASSERT_THAT(written, SizeIs(2));
  EXPECT_NE(written[0].replica, old[0].replica);
  EXPECT_EQ(written[1], old[0]);
  EXPECT_EQ(dots_of("KV.AT quorum GET k"), written);
}

TEST_F(AuditRecords, AreDroppedWhenTheirMemoryIsFull) {
  constexpr std::size_t kMiB = std::size_t{1} << 20;
  const std::vector lines(25'000, fmt::format("KV.AT prefix GET {0}:{0}:1", std::string(40, 'p')));
  auto reader = client();
  for (const auto& [limit, most] : {std::pair(100 * kMiB, 4 * kMiB), {2 * kMiB, kMiB}}) {
    memory().set_limit(limit);
    const auto idle = memory().shared().bytes();
    Auditor auditor(cluster, leader);
    EXPECT_THAT(reader.packet(lines), AllOf(SizeIs(lines.size()), Each("nil")));
    EXPECT_LE(memory().shared().bytes() - idle, most);
    EXPECT_GT(memory().shared().bytes() - idle, most / 2);
    const auto batch = auditor.read();
    EXPECT_GT(batch.counts.dropped, 0U);
    EXPECT_EQ(batch.requests.size() + batch.counts.dropped, lines.size());
    EXPECT_EQ(memory().shared().bytes(), idle);
    reader.ask("GET k");
    EXPECT_GT(memory().shared().bytes(), idle);
    disconnect(auditor);
    EXPECT_EQ(memory().shared().bytes(), idle);
  }
}

TEST_F(AuditRecords, ANodeHasOneAuditAtATime) {
  Auditor first(cluster, leader);
  cluster.run_for(1ms);
  EXPECT_THAT(cluster.node(leader).notes,
              AllOf(HasSubstr("KV.AUDIT START"), Not(HasSubstr("START 7"))));
  auto other = client();
  EXPECT_THAT(other.ask("KV.AUDIT START 8 1"), StartsWith("-REFUSED another audit"));
  EXPECT_THAT(other.ask("KV.AUDIT READ"), StartsWith("-ERR no audit"));
  client().send("BLPOP l 1");
  Auditor reconnected(cluster, leader);
  EXPECT_THAT(first.ask("KV.AUDIT READ"), StartsWith("-ERR no audit"));
  disconnect(first);
  cluster.run_for(2s);
  EXPECT_EQ(outline(reconnected.read()), "");
  cluster.run_for(61s);
  EXPECT_EQ(other.ask("KV.AUDIT START 8 1"), "OK");
  EXPECT_EQ(other.ask("KV.AUDIT START 9 1"), "OK");
  disconnect(other);
  EXPECT_EQ(reconnected.ask("KV.AUDIT START 7 1"), "OK");
  client().send("BLPOP l 0");  // the node is destroyed with its probe
}

TEST_F(AuditRecords, BadArgumentsAreRefused) {
  for (const std::string rest :
       {"START", "START 1", "START x 1", "START 1 0", "START 1 -1", "START 1 1,1", "START 1 1,0,1",
        "START 1 1,1,1,1", "START 1 1,1,", "START 1 1 p q", "READ 1", "STOP"}) {
    EXPECT_THAT(cluster.ask(leader, "KV.AUDIT " + rest), StartsWith("-ERR")) << rest;
  }
  EXPECT_THAT(cluster.ask(leader, "KV.AUDIT START 1 1 " + std::string(5000, 'p')),
              StartsWith("-ERR the prefix"));
}

TEST_F(AuditRecords, NeedAnAdministratorWhoMayReadAllKeys) {
  for (const std::string limit : {"-@admin", "db=0", "resetkeys ~app:*", "resetkeys %W~*"}) {
    SCOPED_TRACE(limit);
    admin("ACL SETUSER u reset on nopass %R~* +@admin");
    auto user = client();
    EXPECT_THAT(user.packet({"AUTH u any", "KV.AUDIT START 7 1"}), ElementsAre("OK", "OK"));
    admin("ACL SETUSER u " + limit);
    EXPECT_THAT(user.ask("KV.AUDIT READ"), StartsWith("-NOPERM"));
    EXPECT_THAT(user.ask("KV.AUDIT START 7 1"), StartsWith("-NOPERM"));
  }
}

using PlacedAuditRecords = ForwardingFixture;

TEST_F(PlacedAuditRecords, AForwardedRequestIsRecordedOnlyAtItsOrigin) {
  Auditor host(*cluster, leader(1));
  expect_each_kind_recorded(*cluster, origin, Door::kLogin);
  const auto batch = host.read();
  EXPECT_EQ(outline(batch), "");
  EXPECT_THAT(batch.changes, Not(IsEmpty()));
}

TEST_F(PlacedAuditRecords, EachKindOfRequestOnTheClusterPort) {
  expect_each_kind_recorded(*cluster, leader(1), Door::kCluster);
}

TEST_F(PlacedAuditRecords, ARequestNeedsOnePartition) {
  ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE ALTER main scope=partition"), "OK");
  cluster->run_for(1s);
  for (const auto at : {origin, leader(1)}) {
    Auditor auditor(*cluster, at);
    plain(at).packet(
        {"DBSIZE", "SCAN 0", "FLUSHALL", "EVAL redis.call('set','a',1) 0", "WATCH a b"});
    const auto batch = auditor.read();
    ASSERT_EQ(outline(batch), "rw several_partitions=3");
    EXPECT_EQ(batch.requests[0].partition, PartitionId(1));
    EXPECT_EQ(batch.requests[1].partition, PartitionId(4));  // the script was redirected
  }
}

TEST_F(PlacedAuditRecords, InDetailADividedCommandHasAPositionInEachPartition) {
  ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE ALTER main scope=partition"), "OK");
  cluster->run_for(1s);
  for (const auto at : {origin, leader(1)}) {
    Auditor auditor(*cluster, at, "1,1,1");
    plain(at).ask("MSET a 1 b 2");
    const auto writes = auditor.read();
    plain(at).ask("MGET a b");
    const auto reads = auditor.read();
    for (const auto& [key, partition] : {std::pair("a", 4U), {"b", 1U}}) {
      EXPECT_EQ(record_of(reads, key).partition, PartitionId(partition));
      EXPECT_EQ(record_of(reads, key).position, record_of(writes, key).position);
    }
  }
}

TEST_F(PlacedAuditRecords, ARecoverySeparatesTheEpochs) {
  Auditor auditor(*cluster, 1);
  auto reader = plain(1);
  reader.ask("GET b");
  lose({4, 5, 6});
  recovery_step({"KV.RECOVER", "PREPARE", "ab", "1,2,3"});
  reader.ask("KV.AT prefix GET b");
  recover_without({});
  reader.packet({"KV.SESSION NEW", "GET b"});
  const auto batch = auditor.read();
  ASSERT_EQ(outline(batch), "rr recovery=1");
  EXPECT_NE(batch.requests[0].epoch, batch.requests[1].epoch);
}

}  // namespace kvorum::node::audit_test
