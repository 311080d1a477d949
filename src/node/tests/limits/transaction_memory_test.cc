// A transaction that meets command_memory_bytes has no effect.
#include "node/tests/placement_fixture.h"

namespace kvorum::node::transaction_memory_test {

using testing::StartsWith;

struct TransactionMemory : PlacementFixture {
  void SetUp() override {
    start(4, [](Options& options) {
      options.main.partitions = 1;
      options.kv.max_value_bytes = 16 << 10;
      options.kv.command_memory_bytes = 200 << 10;
    });
    auto client = in(1);
    ASSERT_EQ(client.ask("KV.KEYSPACE ALTER main replicas=3"), "OK");
    settle();
    const std::string value(10'000, 'v');
    client.packet({"SET string " + value, "HSET hash f " + value});
    client.packet(std::vector<std::string>(30, "RPUSH list " + value));
  }
  TestClient in(std::uint32_t at) { return {*cluster, at, "main"}; }
  std::string exec(std::uint32_t at, std::vector<std::string> lines) {
    lines.insert(lines.begin(), "MULTI");
    lines.emplace_back("EXEC");
    return in(at).packet(lines).back();
  }
};

auto is_refused() { return StartsWith("-ERR this command needs more than 204800 bytes"); }

TEST_F(TransactionMemory, NoPartTakesEffectThroughAnyNode) {
  std::vector<std::string> copies{"COPY string new"};
  std::vector<std::string> fields{"SET new 1"};
  for (int i = 0; i < 30; ++i) {
    copies.push_back(fmt::format("COPY new copy{}", i));
    fields.emplace_back("HGET hash f");
  }
  const std::vector<std::vector<std::string>> transactions{
      copies,
      fields,
      {"LRANGE list 0 -1", "DEL list"},
      {"SET new 1", "LPOP list 30"},
      {"RENAME list new", "LPOP new 30"},
      {"SET new 1", "EVAL return(#redis.call('LRANGE','list',0,-1)) 0"}};
  const auto digest = in(1).ask("KV.DIGEST");
  for (const auto at : nodes) {
    for (const auto& lines : transactions) {
      EXPECT_THAT(exec(at, lines).substr(0, 100), is_refused()) << at << " " << lines[1];
      ASSERT_EQ(in(at).ask("KV.DIGEST"), digest) << at << " " << lines[1];
    }
  }
}

TEST_F(TransactionMemory, NoPartTakesEffectThroughALaggingNode) {
  const auto replicas = holders(1);
  const auto behind = replicas.front() != leader(1) ? replicas.front() : replicas.back();
  auto current = in(leader(1));
  auto lagging = in(behind);
  const auto before = lagging.count();
  cluster->deaf.emplace(NodeId(behind), PartitionId(1));
  ASSERT_EQ(current.ask("RENAME list open"), "OK");
  for (const auto* line : {"MULTI", "RENAME open closed", "LPOP closed 30", "EXEC"}) {
    lagging.send(line);
  }
  cluster->run_for(10ms);
  cluster->deaf.clear();
  ASSERT_TRUE(cluster->run_until([&] { return lagging.count() == before + 4; }));
  EXPECT_THAT(lagging.last().substr(0, 100), is_refused());
  EXPECT_EQ(current.ask("LLEN open"), "30");
}

TEST_F(TransactionMemory, OneThatFitsRunsAsBefore) {
  for (const auto at : nodes) {
    EXPECT_THAT(exec(at, {"RPUSH list a", "LREM list -1 a", "INCR list", "LLEN list"}),
                testing::AllOf(StartsWith("[31 1 -WRONGTYPE"), testing::EndsWith(" 30]")));
  }
}

}  // namespace kvorum::node::transaction_memory_test
