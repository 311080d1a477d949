// Committed writes that turn out to need much memory run one at a time.
#include <gmock/gmock.h>

#include <algorithm>
#include <string>
#include <vector>

#include "node/tests/test_client.h"

namespace kvorum::node::unforeseen_replies_test {

constexpr std::size_t kMega = std::size_t{1} << 20;

// The first elements of each list are far larger than the average, so a pop gets no turn.
struct UnforeseenReplies : testing::Test {
  // One client for each of six databases.
  std::vector<TestClient> with_lists() {
    cluster.wait_leader();
    cluster.run_for(2s);
    std::vector<std::string> push = {"RPUSH", "list"};
    push.resize(102, std::string(kMega / 10, 'v'));
    push.resize(50'002, "v");
    std::vector<TestClient> clients;
    for (const auto* keyspace : {"0", "1", "2", "3", "4", "5"}) {
      cluster.send(1, clients.emplace_back(cluster, 1, keyspace).conn(), push);
      cluster.run_for(3s);
      EXPECT_EQ(clients.back().last(), "50000");
    }
    return clients;
  }
  // The most work memory that is used while the databases run these commands at once.
  std::uint64_t peak_during(const std::vector<std::string>& lines) {
    auto clients = with_lists();
    for (auto& client : clients) {
      std::ranges::for_each(lines, [&](const auto& line) { client.send(line); });
    }
    const auto has_reply = [this](const TestClient& client) {
      return std::ranges::any_of(cluster.replies(1, client.conn()),
                                 [](const auto& reply) { return reply.size() > 9 * kMega; });
    };
    std::uint64_t peak = 0;
    EXPECT_TRUE(cluster.run_until([&] {
      peak = std::max(peak, work_memory());
      return std::ranges::all_of(clients, has_reply);
    }));
    return peak;
  }
  std::uint64_t work_memory() {
    const std::string field = "used_memory_work:";
    const auto info = cluster.ask(1, "INFO memory");
    return std::stoull(info.substr(info.find(field) + field.size()));
  }
  static auto is_between(std::size_t least_mega, std::size_t most_mega) {
    return testing::AllOf(testing::Gt(least_mega * kMega), testing::Lt(most_mega * kMega));
  }

  TestCluster cluster{1, 1, [](Options& options) {
                        options.memory_budget = 128 * kMega;
                        options.kv.command_memory_bytes = 12 * kMega;
                        options.work_memory_divisor = 32;
                        options.databases = 6;
                        options.work_slice = std::chrono::microseconds(20);
                      }};
};

TEST_F(UnforeseenReplies, AreChargedAndBuiltOneAfterTheOther) {
  EXPECT_THAT(peak_during({"LPOP list 100"}), is_between(8, 15));
}

// One command may also use what an evaluation leaves of the overdraft.
TEST_F(UnforeseenReplies, BetweenTwoScriptsAtMostTwoAreHeldAtATime) {
  const std::string script = "EVAL return(redis.call('INCR','n')) 0";
  EXPECT_THAT(peak_during({script, "LPOP list 100", script}), is_between(8, 24));
}

TEST_F(UnforeseenReplies, DoNotWaitForATransactionOfManyShortScripts) {
  auto clients = with_lists();
  auto& scripts = clients[0];
  auto& pop = clients[1];
  const auto eval = [&](const std::string& body) {
    cluster.send(1, scripts.conn(), {"EVAL", body + " redis.call('INCR', 'n')", "0"});
  };
  scripts.send("MULTI");
  eval("local large = string.rep('x', 5000000)");
  for (int i = 0; i < 1000; ++i) {
    scripts.send("INCR n");
  }
  for (int i = 0; i < 1000; ++i) {
    eval("for i = 1, 20000 do end");
  }
  cluster.run_for(1s);
  scripts.send("EXEC");
  const auto answered = cluster.replies(1, scripts.conn()).size();
  ASSERT_TRUE(cluster.run_until([&] { return work_memory() > 0; }));
  cluster.run_for(200ms);
  pop.send("LPOP list 100");
  ASSERT_TRUE(cluster.run_until([&] { return pop.last().size() > 9 * kMega; }));
  EXPECT_EQ(cluster.replies(1, scripts.conn()).size(), answered) << "the EXEC is still running";
}

}  // namespace kvorum::node::unforeseen_replies_test
