// The catch-ups in INFO health. Each test holds a transfer up, and then lets it finish.
#include "health/health_text.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::catch_up_progress_test {
namespace {

using status::CatchUpProgress;

constexpr PartitionId kFirst(1);
constexpr std::uint64_t kValueBytes = 100'000;
constexpr std::uint64_t kValues = 80;
constexpr std::uint64_t kDataBytes = kValues * kValueBytes;

class CatchUpReport : public PlacementFixture {
 protected:
  void start_with(std::uint32_t count, std::uint64_t log_keep_bytes = 64 << 20) {
    start(count, [=](Options& options) {
      options.resource_usage = [] { return status::ResourceUsage(); };
      options.main.partitions = 1;
      options.faults = true;
      options.log_keep_bytes = log_keep_bytes;
      options.checkpoint_interval = 100ms;
    });
    settle();
  }
  void fill(std::uint32_t at, const std::string& keyspace = "main") {
    TestClient writer(*cluster, at, keyspace);
    for (std::uint64_t i = 0; i < kValues; ++i) {
      ASSERT_EQ(writer.ask(fmt::format("SET key{} {}", i, Bytes(kValueBytes, 'v'))), "OK");
    }
    cluster->run_for(3s);
  }
  // Restarts a follower that has missed all the data.
  std::uint32_t restart_behind() {
    const auto source = leader(1);
    const auto follower = source % 3 + 1;
    cluster->crash(follower);
    cluster->run_for(3s);
    fill(source);
    for (const auto at : nodes) {
      cluster->delays[{NodeId(at), NodeId(follower)}] = 20ms;
    }
    cluster->start(follower);
    return follower;
  }
  std::vector<CatchUpProgress> catch_ups(std::uint32_t at) {
    const auto quoted = cluster->ask(at, "INFO health");
    return status::decode_health(quoted.substr(1, quoted.size() - 2)).value().catch_ups;
  }
  // Waits until the node reports a matching catch-up.
  CatchUpProgress await(std::uint32_t at, const std::string& kind, const std::string& keyspace,
                        const std::function<bool(const CatchUpProgress&)>& condition) {
    for (int i = 0; i < 120; ++i) {
      for (const auto& one : catch_ups(at)) {
        EXPECT_LT(one.done_bytes, one.total_bytes);
        EXPECT_EQ(one.remaining_seconds.value_or(0) > 0, one.bytes_per_sec > 0);
        if (one.kind == kind && one.keyspace == keyspace && condition(one)) {
          return one;
        }
      }
      cluster->run_for(250ms);
    }
    ADD_FAILURE() << "no such " << kind << ": " << cluster->ask(at, "INFO health");
    return {};
  }
  static bool is_running(const CatchUpProgress& one) { return one.bytes_per_sec > 0; }
  static bool is_stalled(const CatchUpProgress& one) { return one.bytes_per_sec == 0; }
  void expect_stalled_everywhere(const std::string& kind, std::uint32_t receiver) {
    for (const auto at : nodes) {
      const auto one = await(at, kind, "main", is_stalled);
      EXPECT_EQ(one.node, NodeId(receiver));
      EXPECT_EQ(one.partitions, 1U);
      EXPECT_GT(one.total_bytes, kDataBytes / 2);
      EXPECT_LT(one.total_bytes, kDataBytes * 2);
      EXPECT_GE(one.elapsed_seconds, 2U);
    }
  }
  void expect_end() {
    for (int i = 0; i < 60 && !catch_ups(1).empty(); ++i) {
      cluster->run_for(1s);
    }
    cluster->run_for(1s);
    for (const auto at : nodes) {
      EXPECT_TRUE(catch_ups(at).empty()) << cluster->ask(at, "INFO health");
    }
  }
};

TEST_F(CatchUpReport, ShowsTheLog) {
  start_with(3);
  const auto follower = restart_behind();
  ASSERT_TRUE(cluster->run_until([&] {
    const auto* machine = cluster->node(follower).node->machine(kFirst);
    return machine != nullptr && machine->get("key0").has_value();
  }));
  cluster->deaf.insert({NodeId(follower), kFirst});
  EXPECT_GT(await(follower, "log", "main", is_running).done_bytes, 0U);
  expect_stalled_everywhere("log", follower);
  cluster->deaf.clear();
  expect_end();
}

TEST_F(CatchUpReport, ShowsASnapshot) {
  start_with(3, 1);
  const auto follower = restart_behind();
  const auto is_chunk = [](const Output::PeerMessage& one) {
    return one.partition == kFirst && one.message.type == raft::MessageType::kSnapshot;
  };
  ASSERT_TRUE(cluster->run_until([&] {
    return std::ranges::any_of(nodes, [&](std::uint32_t at) {
      return std::ranges::any_of(cluster->node(at).out.messages, is_chunk);
    });
  }));
  cluster->deaf.insert({NodeId(follower), kFirst});
  EXPECT_GT(await(follower, "snapshot", "main", is_running).done_bytes, 0U);
  expect_stalled_everywhere("snapshot", follower);
  cluster->deaf.clear();
  expect_end();
}

TEST_F(CatchUpReport, ShowsARepair) {
  start_with(3);
  fill(1);
  const auto damaged = leader(1) % 3 + 1;
  cluster->intercept = [](const Query& query) { return query.is_bulk; };
  ASSERT_EQ(cluster->ask(damaged, "KV.FAULT CORRUPT 1 key0"), "OK");
  const auto repair = await(damaged, "repair", "main", is_running);
  EXPECT_EQ(repair.node, NodeId(damaged));
  EXPECT_GT(repair.done_bytes, 0U);
  EXPECT_GE(repair.total_bytes, kDataBytes);
  await(damaged, "repair", "main", is_stalled);
  cluster->intercept = {};
  ASSERT_TRUE(cluster->run_until(
      [&] { return cluster->node(damaged).notes.find("replica is repaired") != std::string::npos; },
      60s));
  expect_end();
}

TEST_F(CatchUpReport, ShowsAnOrderedMove) {
  start_with(4);
  place();
  fill(leader(1));
  const auto receiver = outsider(1);
  cluster->deaf.insert({NodeId(receiver), kFirst});
  ASSERT_EQ(cluster->ask(1, "KV.KEYSPACE ALTER main replicas=4"), "OK");
  expect_stalled_everywhere("move", receiver);
  cluster->deaf.clear();
  settle();
  expect_end();
}

TEST_F(CatchUpReport, ShowsALeaderlessMove) {
  start_with(3);
  fill(1, "fast");
  join(4);
  ASSERT_TRUE(cluster->run_until([&] {
    const auto* core = cluster->node(4).node->leaderless();
    return core->stats().rows > 0 && std::ranges::any_of(table().keyspaces, [](const auto& one) {
             return one.name == "fast" && one.placement.phase == MovePhase::kCopy;
           });
  }));
  cluster->node(4).disk_held = true;  // a copy is finished once it is on disk
  for (const auto at : nodes) {
    const auto move = await(at, "move", "fast", [](const CatchUpProgress& one) {
      return one.done_bytes > 0 && one.total_bytes > kDataBytes / 4;
    });
    EXPECT_EQ(move.node, NodeId(4));
    EXPECT_LT(move.total_bytes, kDataBytes * 3 / 2) << "each partition counts once";
  }
  await(1, "move", "fast", is_stalled);
  cluster->node(4).disk_held = false;
  settle();
  expect_end();
}

TEST_F(CatchUpReport, ADistantFollowerUnderLoadIsNotCatchingUp) {
  start_with(3);
  const auto source = leader(1);
  cluster->delays[{NodeId(source), NodeId(source % 3 + 1)}] = 75ms;
  TestClient writer(*cluster, source, "main");
  for (int i = 0; i < 300; ++i) {
    ASSERT_EQ(writer.ask("SET key value"), "OK");
    cluster->run_for(20ms);
    ASSERT_TRUE(catch_ups(source).empty());
  }
}

}  // namespace
}  // namespace kvorum::node::catch_up_progress_test
