// KV.RANGE, and the index that it shares with SCAN and KEYS.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "kv/storage/table.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::ranges_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr const char* kFirstPage = R"(["c:2" ["c:1" "c:2"]])";

void fill(TestClient& client, const std::string& prefix, int count) {
  std::string line = "MSET";
  for (int i = 0; i < count; ++i) {
    line += fmt::format(" {}{} v", prefix, i);
  }
  ASSERT_EQ(client.ask(line), "OK");
}

void write_samples(TestClient& client) {
  for (const auto* key : {"c:3", "b", "c:1", "d", "c:4", "c:2", "c:0", "c*"}) {
    ASSERT_EQ(client.ask(fmt::format("SET {} v", key)), "OK");
  }
  ASSERT_EQ(client.ask("DEL c:0"), "1");
}

void expect_samples(TestClient client, const std::string& level) {
  const auto range = [&](const char* options) {
    return client.ask(fmt::format("KV.AT {} KV.RANGE {}", level, options));
  };
  EXPECT_EQ(range("PREFIX c: COUNT 2"), kFirstPage) << level;
  EXPECT_EQ(range("PREFIX c: COUNT 2 AFTER c:2"), R"([nil ["c:3" "c:4"]])") << level;
  EXPECT_EQ(range("FROM c:4"), R"([nil ["c:4" "d"]])") << level;
  EXPECT_EQ(range("BEFORE c:2"), R"([nil ["b" "c*" "c:1"]])") << level;
  EXPECT_EQ(range("PREFIX c*"), R"([nil ["c*"]])") << level;
  EXPECT_EQ(range("PREFIX c: FROM d"), "[nil []]") << level;
}

class Ranges : public PlacementFixture {
 protected:
  TestClient start_one_partition(const std::function<void(Options&)>& tune = {}) {
    cluster = std::make_unique<TestCluster>(3, 1, tune);
    at_ = cluster->wait_leader();
    return {*cluster, at_, "0"};
  }
  const kv::Machine& machine() { return *cluster->node(at_).node->machine(PartitionId(1)); }
  std::size_t index_bytes() {
    const auto& rows = machine().table().rows();
    return rows.has_index() ? rows.index().memory_bytes() : 0;
  }
  void expect_samples_everywhere() {
    TestClient ordered(*cluster, 1, "0");
    TestClient leaderless(*cluster, 1);
    write_samples(ordered);
    write_samples(leaderless);
    cluster->run_for(1s);
    for (const auto id : nodes) {
      for (const auto* level : {"linearizable", "lease", "sequential", "prefix", "eventual"}) {
        expect_samples({*cluster, id, "0"}, level);
      }
      for (const auto* level : {"all", "quorum", "session", "eventual"}) {
        expect_samples({*cluster, id}, level);
      }
      expect_samples(client(id), "linearizable");
    }
  }

  std::uint32_t at_ = 0;
};

TEST_F(Ranges, BadArgumentsAreExplained) {
  auto client = start_one_partition();
  for (const auto* count : {"4097", "0", "-1", "many"}) {
    EXPECT_EQ(client.ask(fmt::format("KV.RANGE COUNT {}", count)),
              "-ERR COUNT must be an integer from 1 to 4096");
  }
  EXPECT_THAT(client.ask("KV.RANGE FROM b BEFORE a"), HasSubstr("ends before it starts"));
  EXPECT_THAT(client.ask("KV.RANGE FROM a AFTER a"), HasSubstr("cannot be combined"));
  EXPECT_THAT(client.ask("KV.RANGE PREFIX"), HasSubstr("PREFIX needs exactly one value"));
  EXPECT_THAT(client.ask("KV.RANGE MATCH a"), HasSubstr("unknown option"));
  EXPECT_EQ(client.ask("KV.RANGE FROM a BEFORE a COUNT 4096"), "[nil []]");
}

TEST_F(Ranges, EveryNodeListsAllPartitions) {
  start(3);
  expect_samples_everywhere();
}

TEST_F(Ranges, NodesWithoutAReplicaListThemToo) {
  start(5);
  place();
  expect_samples_everywhere();
}

TEST_F(Ranges, AQuorumCorrectsAStaleReplica) {
  start(3);
  TestClient writer(*cluster, 1);
  TestClient stale(*cluster, 3);
  fill(writer, "c:", 2);
  cluster->run_for(1s);
  cluster->isolate(3);
  ASSERT_EQ(writer.ask("KV.AT quorum DEL c:0"), "1");
  ASSERT_EQ(writer.ask("KV.AT quorum MSET c:2 v c:3 v"), "OK");
  cluster->crash(1);  // with its hints
  cluster->heal();
  EXPECT_EQ(stale.ask("KV.AT quorum KV.RANGE PREFIX c:"), R"([nil ["c:1" "c:2" "c:3"]])");
}

TEST_F(Ranges, WritesContinueWhileTheIndexIsBuilt) {
  auto client = start_one_partition([](Options& options) { options.index_slice_keys = 8; });
  fill(client, "other:", 2000);
  TestClient reader(*cluster, at_, "0");
  const auto replies = reader.count();
  reader.send("KV.RANGE PREFIX c: COUNT 2");
  write_samples(client);
  ASSERT_EQ(reader.count(), replies);
  ASSERT_TRUE(cluster->run_until([&] { return reader.count() > replies; }));
  EXPECT_EQ(reader.last(), kFirstPage);
}

TEST_F(Ranges, ItOutlastsTheTimeoutWhileTheIndexGrows) {
  auto client = start_one_partition([](Options& options) {
    options.index_slice_keys = 1;
    options.request_timeout = 50ms;
  });
  fill(client, "c:", 2000);
  const auto began = cluster->now().mono;
  EXPECT_EQ(client.ask("KV.RANGE PREFIX c: COUNT 1"), R"(["c:0" ["c:0"]])");
  EXPECT_GT(cluster->now().mono - began, 150ms);
}

TEST_F(Ranges, ItTimesOutWhicheverPartitionIsLocked) {
  for (const auto& [key, partition] : {std::pair("b", 1U), std::pair("a", 4U)}) {
    start(3, [](Options& options) {
      options.memory_budget = 1;
      options.checkpoint_interval = 50ms;
    });
    const auto& replica = *cluster->node(1).node->machine(PartitionId(partition));
    const std::string value(1 << 19, 'v');
    ASSERT_EQ(cluster->ask(1, fmt::format("XADD {} 1-1 f {}", key, value)), R"("1-1")");
    ASSERT_TRUE(cluster->run_until([&] { return replica.cold() == 1; }));
    cluster->node(1).fetches_held = true;
    TestClient(*cluster, 1, "0")
        .send("EVAL_RO return(#redis.call('XRANGE',KEYS[1],'-','+')) 1 " + std::string(key));
    ASSERT_TRUE(cluster->run_until([&] { return replica.is_locked(); }));
    std::vector<TestClient> readers;
    for (const auto* line : {"KV.RANGE", "KEYS *", "DBSIZE"}) {
      readers.emplace_back(*cluster, 1, "0").send(line);
    }
    for (const auto& reader : readers) {
      ASSERT_TRUE(cluster->run_until([&] { return reader.count() > 1; })) << key;
      EXPECT_EQ(reader.last(), "-TIMEOUT the database is busy with a long command") << key;
    }
  }
}

TEST_F(Ranges, TheIndexFollowsExpiryUndoAndFlushes) {
  auto client = start_one_partition();
  write_samples(client);
  ASSERT_EQ(client.ask("KV.RANGE PREFIX c: COUNT 2"), kFirstPage);
  ASSERT_EQ(client.ask("PEXPIRE c:3 50"), "1");
  ASSERT_EQ(client.ask("RENAME c:4 c:5"), "OK");
  cluster->run_for(100ms);
  EXPECT_EQ(client.ask("KV.RANGE PREFIX c:"), R"([nil ["c:1" "c:2" "c:5"]])");
  EXPECT_EQ(
      client.ask("EVAL redis.call('DEL','c:1')return(redis.call('KV.RANGE','PREFIX','c:')) 0"),
      R"([nil ["c:2" "c:5"]])");
  ASSERT_EQ(client.ask("FLUSHDB"), "OK");
  EXPECT_EQ(index_bytes(), 0U);
  EXPECT_EQ(client.ask("KV.RANGE PREFIX c:"), "[nil []]");
}

TEST_F(Ranges, TransactionsAndScriptsDoNotWaitButStartAnIndex) {
  auto client = start_one_partition();
  write_samples(client);
  fill(client, "c:9", 500);
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(client.packet({"MULTI", "KV.RANGE PREFIX c: COUNT 2", "EXEC"}).back(),
              fmt::format("[{}]", kFirstPage));
    EXPECT_EQ(client.packet({"MULTI", "SET x 1", "KV.RANGE PREFIX c: COUNT 2", "EXEC"}).back(),
              fmt::format("[OK {}]", kFirstPage));
    EXPECT_EQ(client.ask("EVAL_RO return(redis.call('KV.RANGE','PREFIX','c:','COUNT',2)) 0"),
              kFirstPage);
    EXPECT_TRUE(cluster->run_until([this] { return index_bytes() > 0; }));
  }
}

TEST_F(Ranges, AScriptNeedsAHashTagAmongSeveralPartitions) {
  start(3);
  TestClient client(*cluster, 1, "0");
  fill(client, "{a}", 2);
  const std::string script = "EVAL_RO return(redis.call('KV.RANGE','PREFIX',ARGV[1])) 0 ";
  EXPECT_EQ(client.ask(script + "{a}"), R"([nil ["{a}0" "{a}1"]])");
  EXPECT_THAT(client.ask(script + "{a"), HasSubstr("CROSSSLOT"));
}

TEST_F(Ranges, TheIndexCountsAsKeyMemoryAndGoesWhenIdle) {
  auto client = start_one_partition([](Options& options) { options.index_idle_timeout = 5s; });
  const auto reported_keys = [&client] {
    const std::string field = "used_memory_keys:";
    const auto info = client.ask("INFO memory");
    return std::stoul(info.substr(info.find(field) + field.size()));
  };
  fill(client, "c:", 1000);
  cluster->run_for(10s);
  const auto memory = machine().memory_bytes();
  const auto keys = machine().key_bytes();
  const auto reported = reported_keys();
  client.ask("KV.RANGE PREFIX c:");
  EXPECT_GT(machine().memory_bytes(), memory + 5000);
  EXPECT_EQ(reported_keys(), reported + index_bytes());
  EXPECT_EQ(machine().key_bytes(), keys) << "it must not cause -OOM";
  cluster->run_for(8s);
  EXPECT_FALSE(machine().table().rows().has_index());
  EXPECT_EQ(machine().memory_bytes(), memory);
}

TEST_F(Ranges, AFullNodeKeepsASmallIndexAndFetchesNoValues) {
  auto client = start_one_partition([](Options& options) { options.memory_budget = 1; });
  const auto prefix = "c:" + std::string(4000, 'x');
  for (int i = 0; i < 10; ++i) {
    fill(client, prefix + std::to_string(i), 100);
  }
  cluster->node(at_).fetches_held = true;
  EXPECT_EQ(client.ask("KV.RANGE PREFIX c: COUNT 1"),
            fmt::format(R"(["{0}00" ["{0}00"]])", prefix));
  EXPECT_EQ(client.ask("KV.RANGE PREFIX c: AFTER " + prefix + "998"),
            fmt::format(R"([nil ["{}999"]])", prefix));
  cluster->run_for(100ms);
  EXPECT_LT(index_bytes(), 4 * KeyIndex::kMinRangeBytes);
}

TEST_F(Ranges, ValuesAreEvictedBeforeTheIndex) {
  auto client = start_one_partition([](Options& options) {
    options.memory_budget = std::size_t{20} << 20;
    options.checkpoint_interval = 100ms;
  });
  for (int i = 0; i < 10; ++i) {
    fill(client, fmt::format("c:{}:{:x<4000}", i, ""), 100);
  }
  client.ask("KV.RANGE PREFIX c:0: COUNT 1");
  const auto whole = index_bytes();
  ASSERT_GT(whole, 4'000'000U);
  const std::string value(1 << 18, 'v');
  for (int i = 0; i < 64; ++i) {
    ASSERT_EQ(client.ask(fmt::format("SET image:{} {}", i, value)), "OK");
  }
  ASSERT_TRUE(cluster->run_until([this] { return machine().cold() > 0; }));
  cluster->run_for(1s);
  EXPECT_EQ(index_bytes(), whole);
}

TEST_F(Ranges, AScriptIsNotChargedForTheIndex) {
  auto client = start_one_partition(
      [](Options& options) { options.kv.command_memory_bytes = std::size_t{14} << 20; });
  ASSERT_EQ(client.ask("KV.RANGE PREFIX c:"), "[nil []]");
  // The script needs three times the 4 MB of its keys. Their index would exceed the limit.
  const auto conn = cluster->connect(at_);
  EXPECT_EQ(call(at_,
                 {"EVAL",
                  "for i = 1, 1000 do redis.call('SET', 'c:' .. string.rep('x', 4000) .. i, '') "
                  "end return 1",
                  "0"},
                 conn),
            "1");
  EXPECT_GT(index_bytes(), 4'000'000U);
}

TEST_F(Ranges, RepeatedScansEndInOneStep) {
  start_one_partition();
  ASSERT_EQ(cluster->ask(at_, "KV.KEYSPACE CREATE one leaderless partitions=1"), "OK");
  for (const auto* keyspace : {"0", "one"}) {
    TestClient client(*cluster, at_, keyspace);
    fill(client, "other:", 5000);
    fill(client, "c:", 3);
    EXPECT_THAT(client.ask("SCAN 0 MATCH c:*1"), testing::Not(StartsWith(R"(["0")")));
    for (int i = 0; i < 2; ++i) {
      client.ask("SCAN 0 MATCH c:*1");
    }
    cluster->run_for(2s);
    EXPECT_EQ(client.ask("SCAN 0 MATCH c:*1"), R"(["0" ["c:1"]])") << keyspace;
    EXPECT_EQ(client.ask("SCAN 0 MATCH c:* TYPE hash"), R"(["0" []])") << keyspace;
    ASSERT_EQ(client.ask("DEL c:0 c:1"), "2");
    EXPECT_EQ(client.ask("KEYS c:*"), R"(["c:2"])") << keyspace;
  }
}

TEST_F(Ranges, TheRuleForScanCoversIt) {
  auto admin = start_one_partition();
  ASSERT_EQ(admin.ask("SET secret v"), "OK");
  const auto list_with = [&](const std::string& rules) {
    EXPECT_EQ(admin.ask("ACL SETUSER bob reset on >pw ~bob:* " + rules), "OK");
    return TestClient(*cluster, at_, "0").packet({"AUTH bob pw", "KV.RANGE"}).back();
  };
  EXPECT_EQ(list_with("+scan"), R"([nil ["secret"]])");
  EXPECT_EQ(list_with("+kv.range"), R"([nil ["secret"]])");
  for (const auto* rules : {"+get", "+@all -scan", "+scan -kv.range"}) {
    EXPECT_THAT(list_with(rules), StartsWith("-NOPERM")) << rules;
  }
}

}  // namespace
}  // namespace kvorum::node::ranges_test
