#include "node/base/version.h"
#include "node/features/pubsub/relay_format.h"
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::remote_tracking_test {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

using Lines = std::vector<std::string>;

constexpr const char* kInvalidatesB = R"(["invalidate" ["b"]])";
constexpr const char* kInvalidatesAll = R"(["invalidate" nil])";

class RemoteTrackingTest : public ForwardingFixture {
 protected:
  TestClient tracking(const std::string& options = "") {
    auto one = plain(origin);
    one.ask("HELLO 3");
    EXPECT_EQ(one.ask("CLIENT TRACKING ON" + options), "OK");
    return one;
  }
  // The replies and invalidations that the client receives after the action.
  Lines after(const TestClient& one, const std::function<void()>& action, Duration wait = 500ms) {
    const auto before = static_cast<std::ptrdiff_t>(one.count());
    action();
    cluster->run_for(wait);
    const auto& all = cluster->replies(origin, one.conn());
    return {all.begin() + before, all.end()};
  }
  Lines run(TestClient& one, const Lines& lines, Duration wait = 500ms) {
    const auto send = [&] {
      for (const auto& line : lines) {
        one.send(line);
      }
    };
    return after(one, send, wait);
  }
  Lines after_write(const TestClient& one, const std::string& line, Duration wait = 500ms) {
    return after(one, [&] { EXPECT_THAT(plain(leader(1)).ask(line), Not(HasSubstr("-"))); }, wait);
  }
  // Loses the relay's frames from the leader of partition 1 to `origin`.
  void lose_changes() {
    cluster->intercept = [from = NodeId(leader(1)), to = NodeId(origin)](const Query& query) {
      return query.from == from && query.to == to && decode_message<RelayFrame>(query.command);
    };
  }
};

TEST_F(RemoteTrackingTest, TheFirstReadIsCachedUntilTheKeyChanges) {
  ASSERT_EQ(ask("SET b 1"), "OK");
  auto one = plain(origin);
  one.ask("HELLO 3");
  EXPECT_THAT(run(one, {"CLIENT TRACKING ON", "GET b"}, 3s), ElementsAre("OK", "\"1\""));
  EXPECT_THAT(after_write(one, "SET {b}other 1"), IsEmpty());
  EXPECT_THAT(after_write(one, "SET b 2"), ElementsAre(kInvalidatesB));
  EXPECT_THAT(after_write(one, "SET b 3"), IsEmpty());
  EXPECT_THAT(run(one, {"GET b"}), ElementsAre("\"3\""));
}

TEST_F(RemoteTrackingTest, ExpiryAndFlushesInvalidate) {
  auto one = tracking();
  ASSERT_EQ(ask("SET b 1 PX 1000"), "OK");
  EXPECT_THAT(run(one, {"GET b"}, 2s), ElementsAre("\"1\"", kInvalidatesB));
  EXPECT_THAT(after_write(one, "FLUSHDB"), Contains(kInvalidatesAll));
}

TEST_F(RemoteTrackingTest, OptInTracksOnlyTheChosenReads) {
  auto one = tracking(" OPTIN");
  run(one, {"GET {b}other", "CLIENT CACHING YES", "GET b"});
  EXPECT_THAT(after_write(one, "MSET b 1 {b}other 1"), ElementsAre(kInvalidatesB));
}

TEST_F(RemoteTrackingTest, BroadcastReportsItsPrefixes) {
  const auto one = tracking(" BCAST PREFIX b");
  EXPECT_THAT(after_write(one, "MSET b 1 {b}other 1", 3s), ElementsAre(kInvalidatesB));
}

TEST_F(RemoteTrackingTest, AReplyWaitsForTheInvalidationsBeforeIt) {
  auto one = tracking();
  run(one, {"GET b"});
  lose_changes();
  EXPECT_THAT(run(one, {"SET b 1"}, 100ms), IsEmpty());
  EXPECT_THAT(after(one, [this] { cluster->intercept = nullptr; }),
              ElementsAre(kInvalidatesB, "OK"));
}

TEST_F(RemoteTrackingTest, AnOvertakenReplyIsInvalidated) {
  auto one = tracking();
  EXPECT_THAT(run(one, {"MULTI", "GET b", "INCR b", "EXEC"}),
              ElementsAre("OK", "QUEUED", "QUEUED", "[nil 1]", kInvalidatesB));
  const auto replies = run(one, {"GET b", "INCR b"});
  ASSERT_EQ(replies.size(), 3U);
  EXPECT_EQ(replies.front(), "\"1\"");
  EXPECT_THAT(replies, Contains(kInvalidatesB));
}

TEST_F(RemoteTrackingTest, NoLoopSkipsOnlyTheClientsOwnWrites) {
  for (const std::string mode : {" NOLOOP", " NOLOOP BCAST"}) {
    auto one = tracking(mode);
    run(one, {"MGET b {b}own"});
    auto neighbour = plain(origin);
    const auto write_both = [&] {
      neighbour.send("SET b 1");
      one.send("SET {b}own 1");
      one.send("SET {b}own 2");
    };
    EXPECT_THAT(after(one, write_both), testing::UnorderedElementsAre("OK", "OK", kInvalidatesB))
        << mode;
  }
}

TEST_F(RemoteTrackingTest, ABlockedNoLoopClientStillGetsInvalidations) {
  auto one = tracking(" NOLOOP");
  run(one, {"GET b"});
  run(one, {"BLPOP {b}list 0"});
  EXPECT_THAT(after_write(one, "SET b 1"), ElementsAre(kInvalidatesB));
}

TEST_F(RemoteTrackingTest, ADividedReadIsTrackedInEachPartition) {
  ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE ALTER main scope=partition"), "OK");
  cluster->run_for(500ms);
  auto one = tracking();
  EXPECT_THAT(run(one, {"MGET a b c d"}), ElementsAre("[nil nil nil nil]"));
  for (const std::string key : {"a", "b", "c", "d"}) {
    EXPECT_THAT(after_write(one, "SET " + key + " 1"),
                ElementsAre(fmt::format(R"(["invalidate" ["{}"]])", key)));
  }
}

TEST_F(RemoteTrackingTest, ABacklogOfChangesInvalidatesEverything) {
  auto one = tracking();
  run(one, {"GET b"});
  auto writer = plain(leader(1));
  const auto write_long_keys = [&] {
    cluster->delays[{NodeId(origin), NodeId(leader(1))}] = 400ms;  // the acknowledgements
    for (int i = 0; i < 100; ++i) {
      writer.send(fmt::format("SET {{b}}{}{} 1", i, std::string(std::size_t{32} << 10, 'k')));
    }
    cluster->run_for(200ms);
    EXPECT_EQ(writer.last(), "OK");
    writer.send("SET b 1");
    cluster->run_for(100ms);
    cluster->delays.clear();
  };
  EXPECT_THAT(after(one, write_long_keys, 3s), Contains(kInvalidatesAll));
  EXPECT_THAT(run(one, {"GET b"}), ElementsAre("\"1\""));
}

TEST_F(RemoteTrackingTest, PublishDoesNotWaitForANodeWithoutSubscribers) {
  const auto one = tracking();
  const auto replicas = holders(1);
  auto subscriber = plain(replicas[replicas.front() == leader(1) ? 1 : 0]);
  subscriber.ask("SUBSCRIBE news");
  auto publisher = plain(leader(1));
  lose_changes();
  after_write(one, "SET b 1", 200ms);  // changes and a progress report remain unacknowledged
  publisher.send("PUBLISH news hello");
  cluster->run_for(300ms);
  EXPECT_EQ(publisher.last(), "1");
}

TEST_F(RemoteTrackingTest, ASilentLeaderInvalidatesEverything) {
  auto one = tracking();
  const auto broadcast = tracking(" BCAST");
  run(one, {"GET b"});
  lose_changes();
  EXPECT_THAT(after_write(one, "SET b 1", 2s), Contains(kInvalidatesAll));
  EXPECT_THAT(run(one, {"GET b"}), testing::IsSupersetOf({"\"1\"", kInvalidatesB}));
  EXPECT_THAT(after_write(broadcast, "SET b 2", 2s), Contains(kInvalidatesAll));
  cluster->intercept = nullptr;
  cluster->run_for(2s);
  EXPECT_THAT(run(one, {"GET b"}), ElementsAre("\"2\""));
}

TEST_F(RemoteTrackingTest, AWriteThatACrashedLeaderDidNotReportInvalidates) {
  auto one = tracking();
  run(one, {"GET b"});
  lose_changes();
  after_write(one, "SET b 1", 200ms);
  const auto crash_leader = [this] { cluster->crash(leader(1)); };
  EXPECT_THAT(after(one, crash_leader, 3s), Contains(HasSubstr("invalidate")));
}

TEST_F(RemoteTrackingTest, ACleanStopKeepsTheCache) {
  auto one = tracking();
  run(one, {"GET b"});
  const auto stop_leader = [this] {
    const auto at = leader(1);
    cluster->node(at).node->begin_shutdown(cluster->now());
    ASSERT_TRUE(cluster->run_until([&] { return cluster->node(at).node->idle(); }));
    cluster->crash(at);
  };
  EXPECT_THAT(after(one, stop_leader, 3s), IsEmpty());
  EXPECT_THAT(after_write(one, "SET b 1"), ElementsAre(kInvalidatesB));
}

TEST_F(RemoteTrackingTest, CachingContinuesAfterReplicasHaveMoved) {
  auto one = tracking();
  run(one, {"GET b"});
  while (group(origin, 1) == nullptr && !HasFailure()) {
    remove(leader(1));
  }
  cluster->run_for(2s);
  EXPECT_THAT(run(one, {"GET b"}), Contains("nil"));
  EXPECT_THAT(after_write(one, "SET b 1"), ElementsAre(kInvalidatesB));
}

TEST_F(RemoteTrackingTest, NoChangesAreSentWhileNobodyTracks) {
  auto one = tracking();
  int ranges = 0;
  cluster->intercept = [&ranges](const Query& query) {
    Reader reader(decode_message<RelayFrame>(query.command).value_or(RelayFrame{}).records);
    for (RelayRecord record; decode(reader, record);) {
      ranges += record.type == RelayRecord::Type::kChanges ? 1 : 0;
    }
    return false;
  };
  after_write(one, "SET b 1");
  EXPECT_GT(ranges, 0);
  run(one, {"CLIENT TRACKING OFF"});
  ranges = 0;
  after_write(one, "SET b 2");
  EXPECT_EQ(ranges, 0);
  EXPECT_EQ(connections(origin).memory().used(MemoryKind::kTracking), 0U);
  cluster->intercept = nullptr;
}

}  // namespace
}  // namespace kvorum::node::remote_tracking_test
