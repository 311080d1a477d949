// Pipelined reads whose cold data depends on the writes before them.
#include <gmock/gmock.h>

#include "kv/machine/machine.h"
#include "node/tests/test_client.h"

namespace kvorum::node::cold_pipeline_test {
namespace {

class ColdPipeline : public testing::Test {
 protected:
  ColdPipeline() {
    cluster_.wait_leader();
    cluster_.run_for(2s);
    std::string add = "SADD big";
    for (int i = 0; i < 200; ++i) {
      add += " member" + std::to_string(i);
    }
    EXPECT_EQ(cluster_.ask(1, add), "200");
    EXPECT_EQ(cluster_.ask(1, "SET long " + std::string(100, 'v')), "OK");
  }

  // Sends the commands in one packet once the data is cold, and returns the last reply.
  std::string last_reply(const std::vector<std::string>& lines) {
    cluster_.run_for(300ms);
    EXPECT_GT(cluster_.node(1).node->machine(PartitionId(1))->cold(), 20U);
    const auto conn = cluster_.connect(1);
    for (const auto& line : lines) {
      cluster_.send(1, conn, words(line));
    }
    const auto done = [&] { return cluster_.replies(1, conn).size() == lines.size(); };
    return cluster_.run_until(done) ? cluster_.replies(1, conn).back() : "no reply";
  }

  TestCluster cluster_{3, 1, [](Options& options) {
                         options.memory_budget = 1;
                         options.checkpoint_interval = 10ms;
                         options.kv.chunk_bytes = 64;
                       }};
};

TEST_F(ColdPipeline, AReadFindsTheChunksThatAWriteMadeItNeed) {
  EXPECT_EQ(last_reply({"SADD small member7", "SINTERCARD 2 small big"}), "1");
  EXPECT_EQ(last_reply({"SADD small member8", "SADD small member9", "SINTERCARD 2 small big"}),
            "3");
}

TEST_F(ColdPipeline, TransactionsDoNotShiftTheRead) {
  EXPECT_EQ(last_reply({"MULTI", "SADD small member7", "EXEC", "SINTERCARD 2 small big"}), "1");
  EXPECT_EQ(last_reply({"SADD small member8", "MULTI", "SINTERCARD 2 small big", "EXEC"}), "[2]");
}

TEST_F(ColdPipeline, ScriptsAndSortFindTheKeysThatAWriteNamed) {
  EXPECT_EQ(
      last_reply({"SET name long", "EVAL_RO return#redis.call('GET',redis.call('GET','name')) 0"}),
      "100");
  EXPECT_EQ(last_reply({"RPUSH names long", "SORT_RO names ALPHA GET *"}),
            "[\"" + std::string(100, 'v') + "\"]");
}

TEST_F(ColdPipeline, AReadKeepsTheChunkThatLeadsItToTheNext) {
  std::string add = "ZADD scores";
  for (int i = 0; i < 200; ++i) {
    add += " " + std::to_string(i) + " player" + std::to_string(i);
  }
  ASSERT_EQ(cluster_.ask(1, add), "200");
  for (int i = 0; i < 200; i += 40) {
    EXPECT_EQ(last_reply({"ZRANK scores player" + std::to_string(i)}), std::to_string(i));
  }
}

// The two values arrive in different fetches.
TEST_F(ColdPipeline, AnMgetKeepsOneValueWhileItFetchesAnother) {
  const std::string value(100, 'v');
  ASSERT_EQ(cluster_.ask(1, "SET other " + value), "OK");
  cluster_.run_for(300ms);
  const auto& machine = *cluster_.node(1).node->machine(PartitionId(1));
  const auto cold = machine.cold();
  cluster_.node(1).fetches_held = true;
  cluster_.send(1, cluster_.connect(1), words("GET long"));
  cluster_.run_for(20ms);
  const auto conn = cluster_.connect(1);
  cluster_.send(1, conn, words("MGET long other"));
  cluster_.run_for(20ms);
  cluster_.node(1).fetches_held = false;
  ASSERT_TRUE(cluster_.run_until([&] { return !cluster_.replies(1, conn).empty(); }));
  EXPECT_THAT(cluster_.replies(1, conn).back(), testing::StartsWith("[\"" + value));
  EXPECT_TRUE(cluster_.run_until([&] { return machine.cold() == cold; })) << "nothing is kept";
}

// The write's key arrives while the partition still looks for the keys of the reads behind it.
TEST(ColdEntry, KeepsTheValuesThatHaveArrivedUntilItIsApplied) {
  TestCluster cluster(1, 1, [](Options& options) {
    options.memory_budget = 1;
    options.checkpoint_interval = 10ms;
    options.work_slice = std::chrono::microseconds(10);
  });
  cluster.wait_leader();
  cluster.run_for(2s);
  const std::string value(100, 'v');
  ASSERT_EQ(cluster.ask(1, "MSET written " + value + " read " + value), "OK");
  constexpr std::size_t kReads = 20;
  for (int turns = 1; turns <= 8; ++turns) {
    cluster.run_for(300ms);
    ASSERT_EQ(cluster.node(1).node->machine(PartitionId(1))->cold(), 2U);
    cluster.node(1).disk_held = cluster.node(1).fetches_held = true;
    const auto conn = cluster.connect(1);
    cluster.send(1, conn, words("APPEND written v"));
    cluster.run_for(1ms);
    for (std::size_t read = 0; read < kReads; ++read) {
      cluster.send(1, conn, words("MGET read read read read read read read read read read"));
    }
    cluster.node(1).disk_held = false;
    int passed = 0;
    const auto is_answered = [&] {
      cluster.node(1).fetches_held = ++passed % turns != 0;
      return cluster.replies(1, conn).size() > kReads;
    };
    ASSERT_TRUE(cluster.run_until(is_answered, 1s)) << "with a fetch in " << turns << " turns";
    EXPECT_EQ(cluster.replies(1, conn).front(), std::to_string(100 + turns));
  }
}

}  // namespace
}  // namespace kvorum::node::cold_pipeline_test
