// Requests over long links do not wait for each other's round trips.
#include "node/replication/ordered/overlap.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "commands/short_replies.h"
#include "node/tests/test_client.h"

namespace kvorum::node::overlap_test {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(Overlap, ASlowBatchIsNoDistance) {
  Overlap overlap;
  overlap.on_started(1, Instant(0s), 1ms);
  overlap.on_finished(1, Instant(5s));
  EXPECT_EQ(overlap.next_start(), Instant::min());
  overlap.on_started(2, Instant(6s), 1ms);
  EXPECT_EQ(overlap.next_start(), Instant::max());
  overlap.on_started(3, Instant(7s), 80ms);
  EXPECT_EQ(overlap.next_start(), Instant(7s + 15ms));
}

TEST(Overlap, SixteenSlowBatchesAreSpreadOverTheirDuration) {
  Overlap overlap;
  overlap.on_started(1, Instant(0s), 80ms);
  overlap.on_finished(1, Instant(160ms));
  Instant now(1s);
  for (std::uint64_t number = 2; number <= 16; ++number, now += 10ms) {
    overlap.on_started(number, now, 80ms);
    EXPECT_EQ(overlap.next_start(), now + 10ms);
  }
  overlap.on_started(17, now, 80ms);
  EXPECT_EQ(overlap.next_start(), Instant::max());
  EXPECT_EQ(overlap.on_finished(2, now + 10ms), 160ms);
  EXPECT_EQ(overlap.next_start(), now + 10ms);
}

TEST(ShortReplies, ExcludeEverythingThatCanReturnAValue) {
  const auto is_short = [](const char* line) {
    const auto args = words(line);
    return has_short_reply(std::vector<ByteView>(args.begin(), args.end()));
  };
  for (const auto* line : {"SET k get", "setex k 1 v", "KV.AT quorum DEL k", "HSET k f v",
                           "XADD k * f v", "SUBSCRIBE a", "UNSUBSCRIBE a"}) {
    EXPECT_TRUE(is_short(line)) << line;
  }
  for (const auto* line : {"SET k v NX get", "GETSET k v", "GET k", "LPOP k", "EVAL s 0", "EXEC",
                           "PUBSUB CHANNELS", "SET k", "KV.AT", "nonsense"}) {
    EXPECT_FALSE(is_short(line)) << line;
  }
}

// Node 1 leads, and all round trips take 160 ms.
struct DistantFollower : testing::Test {
  void SetUp() override {
    cluster.wait_leader();
    cluster.run_for(2s);
    ASSERT_EQ(cluster.ask(1, "KV.LEAD"), "OK");
    for (const auto from : {1U, 2U, 3U}) {
      for (const auto to : {1U, 2U, 3U}) {
        cluster.delays[{NodeId(from), NodeId(to)}] = 80ms;
      }
    }
    cluster.run_for(3s);  // the nodes measure the distances
    ASSERT_EQ(cluster.ask(2, "SET k v"), "OK");
    ASSERT_EQ(cluster.ask(2, "GET k"), "\"v\"");
  }
  ConnId send(const std::vector<std::string>& lines) {
    const auto conn = cluster.connect(2);
    for (const auto& line : lines) {
      cluster.send(2, conn, words(line));
    }
    return conn;
  }
  void publish(const std::string& message) {
    TestClient(cluster, 1, "main").packet({"MULTI", "DEL r", "PUBLISH " + message, "EXEC"});
  }
  // Blocks and subscribes to another channel first, reads on another connection, and then
  // publishes.
  std::vector<std::string> messages_after_read(const std::vector<std::string>& commands,
                                               const std::string& message) {
    std::vector<std::string> lines{"BLPOP none 3", "SUBSCRIBE a"};
    lines.insert(lines.end(), commands.begin(), commands.end());
    const auto conn = send(lines);
    cluster.ask(2, "GET r");
    publish(message);
    EXPECT_THAT(cluster.replies(2, conn), ElementsAre());
    cluster.run_for(8s);
    const auto& replies = cluster.replies(2, conn);
    return {replies.begin() + 2, replies.end()};
  }

  TestCluster cluster{3};
};

TEST_F(DistantFollower, ARequestDoesNotWaitForAnEarlierOne) {
  for (const auto* line : {"SET k v", "GET k"}) {
    send({line});
    cluster.run_for(10ms);
    const auto start = cluster.now().mono;
    EXPECT_NE(cluster.ask(2, line)[0], '-');
    const int round_trips = line[0] == 'G' ? 1 : 2;
    EXPECT_LT(cluster.now().mono - start, (round_trips + 1) * 160ms) << line;
  }
}

TEST_F(DistantFollower, AnUnconfirmedSubscriptionGetsWhatALaterReadMissed) {
  publish("result old");
  EXPECT_THAT(messages_after_read({"SUBSCRIBE result", "UNSUBSCRIBE result", "SUBSCRIBE result"},
                                  "result new"),
              ElementsAre(HasSubstr("\"subscribe"), HasSubstr("new"), HasSubstr("unsubscribe"),
                          HasSubstr("\"subscribe")));
}

TEST_F(DistantFollower, ARefusedSubscriptionGetsNoHeldMessage) {
  ASSERT_EQ(cluster.ask(2, "ACL SETUSER default resetchannels &? &result"), "OK");
  EXPECT_THAT(messages_after_read({"SUBSCRIBE result secret", "SUBSCRIBE z"}, "result new"),
              ElementsAre(HasSubstr("NOPERM"), HasSubstr("subscribe")));
}

}  // namespace kvorum::node::overlap_test
