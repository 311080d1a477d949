// Damaged replicas in a cluster: detection, quarantine and repair. Times are simulated.
#include "node/replication/ordered/integrity/integrity.h"

#include <gmock/gmock.h>

#include "node/tests/test_client.h"

namespace kvorum::node::integrity_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

constexpr PartitionId kData{1};

class Repair : public ::testing::Test {
 protected:
  void start(const std::function<void(Options&)>& tune = {}, std::uint64_t seed = 1) {
    cluster_.emplace(3, seed, [tune](Options& options) {
      options.faults = true;
      if (tune) {
        tune(options);
      }
    });
    leader_ = cluster_->wait_leader();
    follower_ = leader_ % 3 + 1;
    other_ = follower_ % 3 + 1;
    ASSERT_EQ(ask(leader_, "MSET a good b good"), "OK");
    for (int i = 0; i < 8; ++i) {  // several chunks
      ASSERT_EQ(ask(leader_, fmt::format("SET big{} {}", i, Bytes(100001, 'x'))), "OK");
    }
    cluster_->run_for(4s);
  }
  std::string ask(std::uint32_t node, const std::string& line) { return cluster_->ask(node, line); }
  void corrupt(std::uint32_t node, const std::string& what = "1 a") {
    ASSERT_EQ(ask(node, "KV.FAULT CORRUPT " + what), "OK");
  }
  void restart(std::uint32_t node) {
    cluster_->crash(node);
    cluster_->start(node);
  }
  std::string field(std::uint32_t node, const std::string& name, int partition = 1) {
    const auto status = ask(node, "KV.STATUS");
    const auto line = status.find(fmt::format("partition:{} ", partition));
    return line == std::string::npos ? "" : status_word(status.substr(line), name);
  }
  bool logged(std::uint32_t node, ByteView text) {
    return cluster_->node(node).notes.find(text) != std::string::npos;
  }
  bool await_log(std::uint32_t node, ByteView text, Duration limit = 15s) {
    return cluster_->run_until([&] { return logged(node, text); }, limit);
  }
  void expect_healthy(const std::string& values = R"(["good" "good"])") {
    for (const std::uint32_t node : {1U, 2U, 3U}) {
      EXPECT_TRUE(cluster_->run_until(
          [&] { return field(node, "integrity") == "ok" && field(node, "verified") != "0"; }, 60s))
          << cluster_->node(node).notes;
      EXPECT_EQ(ask(node, "MGET a b"), values) << node;
    }
    EXPECT_TRUE(same_digests(*cluster_, 3, "main"));
  }
  // The stored key and value of a string; empty if the generation lacks it.
  std::pair<Bytes, Bytes> stored(std::uint32_t node, Generation generation, ByteView key) {
    for (auto rows = cluster_->node(node).store->rows(kData, generation); rows->valid();
         rows->next()) {
      if (rows->key().starts_with('r') && rows->key().substr(3) == key) {
        return {Bytes(rows->key()), Bytes(rows->value())};
      }
    }
    return {};
  }
  void corrupt_disk(std::uint32_t node, ByteView key) {
    auto [name, value] = stored(node, Generation(1), key);
    ASSERT_FALSE(value.empty());
    value.back() ^= 1;
    store::RowChanges changes;
    changes.put(name, value);
    store::Batch batch;
    batch.operations.emplace_back(store::ChangeRows{kData, Generation(1), std::move(changes)});
    ASSERT_TRUE(cluster_->node(node).store->write({&batch}));
  }
  // As in a checkpoint of an earlier release, so that the next start accepts damaged records.
  void forget_stored_digest(std::uint32_t node) {
    auto& store = *cluster_->node(node).store;
    auto record = kv::Machine::decode(store.partition_record(kData).value().value()).value();
    record.digest.reset();
    store::Batch batch;
    batch.operations.emplace_back(store::PutPartition{kData, kv::Machine::encode(record)});
    ASSERT_TRUE(store.write({&batch}));
  }
  // Leaves the follower quarantined with no majority to verify a checkpoint for it.
  void stall_repair() {
    corrupt(follower_);
    ASSERT_TRUE(await_log(follower_, "it is quarantined"));
    cluster_->crash(other_);
  }
  // Increments a counter at every node until `done`, and checks every reply against its end value.
  void load_until(const std::function<bool()>& done) {
    const std::vector conns = {cluster_->connect(1), cluster_->connect(2), cluster_->connect(3)};
    std::size_t sent = 0;
    for (const auto end = cluster_->now().mono + 15s; !done(); ++sent) {
      ASSERT_LT(cluster_->now().mono, end);
      for (const std::uint32_t node : {1U, 2U, 3U}) {
        cluster_->send(node, conns[node - 1], {"INCR", "n"});
      }
      cluster_->run_for(5ms);
    }
    std::set<std::size_t> values;
    std::size_t unknown = 0;
    for (const std::uint32_t node : {1U, 2U, 3U}) {
      const auto& replies = cluster_->replies(node, conns[node - 1]);
      ASSERT_TRUE(cluster_->run_until([&] { return replies.size() == sent; }));
      for (const auto& reply : replies) {
        if (!reply.starts_with('-')) {
          EXPECT_TRUE(values.insert(std::stoul(reply)).second) << reply;
        } else {
          EXPECT_TRUE(logged(node, kAlarmPrefix)) << "healthy nodes keep serving: " << reply;
          unknown += reply.starts_with("-UNKNOWN") ? 1 : 0;
        }
      }
    }
    const auto total = std::stoul(ask(other_, "INCRBY n 0"));
    EXPECT_GE(total, *values.rbegin());
    EXPECT_LE(total, values.size() + unknown);
  }
  void repair_under_load(std::uint32_t node, const std::string& damage) {
    corrupt(node, damage);
    load_until([&] { return logged(node, "replica is repaired"); });
    expect_healthy();
    EXPECT_NE(cluster_->wait_leader(), node);
    EXPECT_FALSE(logged(other_, kAlarmPrefix));
    EXPECT_EQ(cluster_->node(node).store->log(kData)->base, Index()) << "it keeps its log";
    restart(node);
    expect_healthy();
    EXPECT_EQ(field(node, "repairs"), "0");
  }

  std::optional<TestCluster> cluster_;
  std::uint32_t leader_ = 0, follower_ = 0, other_ = 0;
};

TEST_F(Repair, AFollowerIsRepairedUnderLoad) {
  start();
  repair_under_load(follower_, "1 a");
}

TEST_F(Repair, ALeaderStepsDownAndIsRepairedUnderLoad) {
  start();
  repair_under_load(leader_, "1 a");
}

TEST_F(Repair, TheScanFindsDamageThatTheDigestMisses) {
  start();
  repair_under_load(leader_, "1 a SILENT");
  EXPECT_TRUE(logged(leader_, "background scan"));
}

TEST_F(Repair, TheScanFindsADamagedColdValue) {
  start([](Options& options) { options.memory_budget = 1; });
  corrupt_disk(follower_, "big0");
  ASSERT_TRUE(await_log(follower_, "replica is repaired"));
  EXPECT_EQ(ask(follower_, "GETRANGE big0 -1 -1"), "\"x\"");
}

TEST_F(Repair, ADamagedColdValueLeavesTheStoredDigestForTheNextStart) {
  start([](Options& options) { options.memory_budget = 1; });
  cluster_->run_for(20s);  // until a checkpoint has stored the digest
  cluster_->crash(leader_);
  cluster_->crash(other_);
  corrupt_disk(follower_, "big0");
  ASSERT_TRUE(await_log(follower_, "the background scan found", 60s));
  cluster_->run_for(30s);
  const auto record = cluster_->node(follower_).store->partition_record(kData);
  EXPECT_TRUE(kv::Machine::decode(record.value().value()).value().digest);
}

TEST_F(Repair, AnIdlePartitionIsCheckedOnlyAfterARestart) {
  start();
  const auto last = field(leader_, "last");
  cluster_->run_for(20s);
  EXPECT_EQ(field(leader_, "last"), last);
  corrupt_disk(follower_, "a");
  forget_stored_digest(follower_);
  restart(follower_);
  ASSERT_TRUE(await_log(follower_, "replica is repaired"));
  expect_healthy();
}

TEST_F(Repair, QuarantineSurvivesARestartAndKeepsTheVote) {
  start();
  stall_repair();
  cluster_->run_for(1s);
  restart(follower_);
  EXPECT_EQ(field(follower_, "integrity"), "quarantined");
  restart(leader_);
  cluster_->run_for(5s);
  for (const auto* command :
       {"GET a", "KV.AT prefix GET a", "KEYS *", "WATCH a", "SET a x", "KV.LEAD"}) {
    EXPECT_THAT(ask(follower_, command), StartsWith("-LOADING partition 1 is quarantined"));
  }
  EXPECT_EQ(ask(follower_, "KV.READY"), "\"reads:quarantined writes:quarantined\"");
  EXPECT_THAT(ask(follower_, "KV.REPAIR KEEP 1"), StartsWith("-REFUSED"));
  EXPECT_EQ(ask(leader_, "SET c 1"), "OK");
  EXPECT_EQ(cluster_->wait_leader(), leader_);
  cluster_->start(other_);
  expect_healthy();
}

TEST_F(Repair, RequestsInFlightGetNoReplyFromQuarantinedData) {
  start();
  corrupt(follower_);
  // The follower applies the check now, and the reports arrive in its next iteration.
  const auto& machine = *cluster_->node(follower_).node->machine(kData);
  const auto before = machine.applied();
  ASSERT_TRUE(cluster_->run_until([&] { return machine.applied() > before; }));
  const auto replies = TestClient(*cluster_, follower_, "main").packet({"GETSET a new", "GET a"});
  EXPECT_THAT(replies, ::testing::ElementsAre(StartsWith("-UNKNOWN"), "\"new\""));
  expect_healthy(R"(["new" "good"])");
}

TEST_F(Repair, ACrashAtAnyStepIsHarmless) {
  bool finished = false;
  for (std::uint64_t step = 0; !finished; ++step) {
    start();
    corrupt(follower_);
    ASSERT_TRUE(await_log(follower_, "it is quarantined"));
    const auto& node = cluster_->node(follower_);
    std::uint64_t writes = 0;
    ASSERT_TRUE(cluster_->run_until([&] {
      finished = logged(follower_, "replica is repaired");
      return finished || (!node.jobs.empty() && writes++ == step);
    }));
    restart(follower_);
    expect_healthy();
  }
}

TEST_F(Repair, EndsDespiteLostMessagesCrashesAndSnapshots) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    start(
        [seed](Options& options) {
          options.log_keep_bytes = 1;
          options.checkpoint_interval = 100ms;
          options.memory_budget = seed % 2;
        },
        seed);
    const auto victim = seed % 4 < 2 ? leader_ : follower_;
    corrupt(victim);
    ASSERT_TRUE(await_log(victim, "it is quarantined"));
    cluster_->drop_chance(10);
    Prng prng(seed);
    for (int round = 0; round < 40; ++round) {
      const auto node = static_cast<std::uint32_t>(1 + prng.below(3));
      prng.chance(1, 10) ? restart(node) : void();
      cluster_->send(node, cluster_->connect(node), {"APPEND", "big1", "x"});
      cluster_->run_for(prng.below(100) * 1ms);
    }
    cluster_->drop_chance(0);
    cluster_->run_for(6s);
    expect_healthy();
    EXPECT_FALSE(logged(other_, kAlarmPrefix));
  }
}

TEST_F(Repair, ARaftSnapshotAlsoEndsTheQuarantine) {
  start([](Options& options) { options.log_keep_bytes = 1; });
  corrupt(follower_);
  ASSERT_TRUE(await_log(follower_, "it is quarantined"));
  cluster_->isolate(follower_);
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(ask(leader_, "SET c 1"), "OK");
    cluster_->run_for(16s);
  }
  cluster_->heal();
  ASSERT_TRUE(await_log(follower_, "installed a snapshot"));
  expect_healthy();
  restart(follower_);
  EXPECT_EQ(field(follower_, "integrity"), "ok");
}

TEST_F(Repair, WithoutAMajorityTheOperatorChooses) {
  start();
  EXPECT_THAT(ask(follower_, "KV.REPAIR KEEP 1"), StartsWith("-REFUSED"));
  corrupt(leader_, "1 a");
  corrupt(follower_, "1 b");
  cluster_->run_for(15s);
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    EXPECT_EQ(field(node, "integrity"), "no-majority");
    EXPECT_THAT(ask(node, "KV.READY"), HasSubstr("diverged"));
  }
  EXPECT_EQ(ask(leader_, "GET a"), "\"food\"");
  EXPECT_EQ(ask(follower_, "KV.REPAIR KEEP 1"), "OK");
  expect_healthy(R"(["good" "food"])");
  cluster_->run_for(4s);
  corrupt(follower_);
  EXPECT_TRUE(await_log(follower_, "replica is repaired")) << "the choice has ended";
}

TEST_F(Repair, AReplicaWithAnAlarmSendsNoSnapshot) {
  start([](Options& options) { options.log_keep_bytes = 1; });
  cluster_->crash(other_);
  corrupt(leader_);
  cluster_->run_for(35s);
  cluster_->start(other_);
  EXPECT_FALSE(await_log(other_, "partition 1: installed a snapshot", 10s));
  EXPECT_EQ(ask(follower_, "KV.REPAIR KEEP 1"), "OK");
  expect_healthy();
  EXPECT_TRUE(logged(other_, "partition 1: installed a snapshot"));
}

TEST_F(Repair, TheOperatorMayChooseTheOnlyHealthyReplica) {
  start();
  stall_repair();
  EXPECT_FALSE(await_log(follower_, "replica is repaired", 10s));
  EXPECT_THAT(ask(follower_, "KV.STATUS"), HasSubstr("run KV.REPAIR KEEP 1 on one node"));
  EXPECT_EQ(field(leader_, "alarm"), "0");
  EXPECT_EQ(ask(leader_, "KV.REPAIR KEEP 1"), "OK");
  EXPECT_TRUE(await_log(follower_, "replica is repaired", 20s));
}

TEST_F(Repair, TheDamagedCopyStaysUntilItIsDiscardedOrTheDiskFills) {
  start();
  for (const auto generation : {Generation(1), Generation(2)}) {
    cluster_->node(follower_).notes.clear();
    corrupt(follower_);
    ASSERT_TRUE(await_log(follower_, "replica is repaired"));
    restart(follower_);
    EXPECT_EQ(field(follower_, "damaged-copy"), std::to_string(generation.value()));
    EXPECT_THAT(stored(follower_, generation, "a").second, HasSubstr("food"));
    if (generation == Generation(1)) {
      EXPECT_EQ(ask(follower_, "KV.REPAIR DISCARD 1"), "OK");
    } else {
      cluster_->node(follower_).node->step(DiskSpace{{true, 1 << 20}}, cluster_->now());
    }
    cluster_->run_for(1s);
    EXPECT_EQ(stored(follower_, generation, "a").second, "");
    expect_healthy();
  }
}

TEST_F(Repair, DamagedMetadataSuspendsAllKeyspacesUntilItIsRepaired) {
  start();
  corrupt(follower_, "0 keyspaces");
  ASSERT_TRUE(await_log(follower_, "it is quarantined"));
  EXPECT_THAT(ask(follower_, "GET a"), StartsWith("-LOADING partition 0"));
  ASSERT_TRUE(await_log(follower_, "partition 0: this replica is repaired"));
  EXPECT_EQ(ask(follower_, "KV.KEYSPACE CREATE more"), "OK");
  expect_healthy();
}

TEST_F(Repair, ReloadsUsersAndKeyspacesThatCameFromDamagedMetadata) {
  start();
  for (const auto* change : {"KV.KEYSPACE CREATE one", "ACL SETUSER ann", "ACL SETUSER bob"}) {
    ASSERT_EQ(ask(leader_, change), "OK");
  }
  corrupt(follower_, "0 keyspaces");
  corrupt(follower_, "0 users");
  ASSERT_TRUE(await_log(follower_, "it is quarantined"));
  cluster_->isolate(follower_);
  cluster_->run_for(1s);
  restart(follower_);
  cluster_->heal();
  ASSERT_TRUE(await_log(follower_, "partition 0: this replica is repaired", 60s));
  // Both compare the node's copy with the cluster's value.
  EXPECT_EQ(ask(follower_, "KV.KEYSPACE CREATE two"), "OK");
  EXPECT_EQ(ask(follower_, "ACL SETUSER eve"), "OK");
}

TEST_F(Repair, CommandsRejectBadArguments) {
  start([](Options& options) { options.faults = options.self == NodeId(1); });
  EXPECT_THAT(ask(2, "KV.FAULT CORRUPT 1 a"), HasSubstr("--faults"));
  for (const auto* command :
       {"KV.FAULT CORRUPT", "KV.FAULT CORRUPT 1 none", "KV.FAULT CORRUPT 1 a x",
        "KV.FAULT CORRUPT 999 a", "KV.REPAIR KEEP -1", "KV.REPAIR x 1", "KV.REPAIR KEEP"}) {
    EXPECT_THAT(ask(1, command), StartsWith("-ERR")) << command;
  }
  EXPECT_THAT(ask(1, "KV.REPAIR DISCARD 1"), Not("OK"));
  expect_healthy();
}

}  // namespace
}  // namespace kvorum::node::integrity_test
