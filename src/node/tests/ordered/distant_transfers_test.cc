// Backups, repairs and lanes with round trips of 150 ms. Times are simulated.
#include "node/base/version.h"
#include "node/features/backup/checker.h"
#include "node/features/backup/messages.h"
#include "node/features/backup/source.h"
#include "node/features/forwarding/lane_window.h"
#include "node/tests/forwarding_fixture.h"

namespace kvorum::node::distant_transfers_test {
namespace {

using testing::HasSubstr;

constexpr Duration kRoundTrip = 150ms;
constexpr std::size_t kValueBytes = std::size_t{256} << 10;
constexpr std::size_t kValues = 24;

class DistantTransfers : public ForwardingFixture {
 protected:
  void SetUp() override {}
  void start_filled(Duration request_timeout = Options().request_timeout) {
    start(4, [request_timeout](Options& options) {
      options.faults = true;
      options.request_timeout = request_timeout;
    });
    place();
    origin = outsider(1);
    auto writer = plain(leader(1));
    for (std::size_t i = 0; i < kValues; ++i) {
      ASSERT_EQ(writer.ask(fmt::format("SET {{b}}{} {}", i, value)), "OK");
    }
  }
  void move_away(std::uint32_t far) {
    for (const auto at : nodes) {
      cluster->delays[{NodeId(at), NodeId(far)}] = kRoundTrip / 2;
      cluster->delays[{NodeId(far), NodeId(at)}] = kRoundTrip / 2;
    }
    cluster->run_for(3s);
  }
  std::int64_t round_trips(const std::function<void()>& work) {
    const auto began = cluster->now().mono;
    work();
    return (cluster->now().mono - began) / kRoundTrip;
  }
  void expect_backup_of(std::uint64_t expected_keys, std::size_t expected_warnings = 0) {
    BackupDecoder decoder;
    BackupChecker checker;
    decoder.feed(download(origin));
    std::uint64_t keys = 0;
    std::size_t warnings = 0;
    for (auto frame = decoder.next(); frame && *frame; frame = decoder.next()) {
      ASSERT_TRUE(checker.add(**frame));
      const auto* const records = std::get_if<BackupRecords>(&**frame);
      keys += records != nullptr ? records->keys : 0;
      warnings += std::holds_alternative<BackupWarning>(**frame) ? 1 : 0;
    }
    EXPECT_TRUE(decoder.finish());
    EXPECT_EQ(keys, expected_keys);
    EXPECT_EQ(warnings, expected_warnings);
  }
  // Drops the messages of the type for which `drops` returns true.
  void intercept(BackupMessage::Type type, const std::function<bool(const Query&)>& drops) {
    cluster->intercept = [=](const Query& query) {
      const auto message = BackupMessage::of(query);
      return message && message->type == type && drops(query);
    };
  }
  std::int64_t time_pipeline(const std::string& line, const std::string& reply) {
    auto one = plain(origin);
    return round_trips([&] {
      EXPECT_TRUE(one.packet(std::vector(kValues, line)) == std::vector(kValues, reply));
    });
  }
  std::int64_t time_reads() { return time_pipeline("GET {b}0", '"' + value + '"'); }

  const std::string value = std::string(kValueBytes, 'v');
};

TEST_F(DistantTransfers, ABackupTakesFewRoundTripsAndSurvivesLosses) {
  start_filled();
  move_away(origin);
  EXPECT_LE(round_trips([this] { expect_backup_of(kValues); }), 8);
  for (const auto type : {BackupMessage::Type::kPiece, BackupMessage::Type::kStream}) {
    intercept(type, [count = 0](const Query&) mutable { return count++ % 7 == 0; });
    expect_backup_of(kValues);
  }
}

TEST_F(DistantTransfers, ABackupWaitsUntilTheSourceOfALargePartitionIsPrepared) {
  start_filled();
  auto writer = plain(leader(1));
  for (auto i = kValues; i < 2 * kValues; ++i) {
    ASSERT_EQ(writer.ask(fmt::format("SET {{b}}{} {}", i, value)), "OK");
  }
  cluster->run_for(3s);
  int answers = 0;
  intercept(BackupMessage::Type::kPrepared, [&answers](const Query&) { return ++answers < 3; });
  expect_backup_of(2 * kValues);
  EXPECT_GE(answers, 3);
  cluster->intercept = {};
}

TEST_F(DistantTransfers, ASourceStopsAtTheWindowAndItsRestartFailsTheBackup) {
  start_filled();
  move_away(origin);
  std::size_t bytes = 0;
  NodeId source;
  intercept(BackupMessage::Type::kPiece, [&](const Query& query) {
    bytes += query.command.size();
    source = query.command.size() > kValueBytes ? query.from : source;
    return false;
  });
  const auto conn = cluster->connect(origin);
  auto piece = call(origin, {"KV.BACKUP", "START"}, conn);
  cluster->run_for(2s);
  EXPECT_GT(bytes, raft::TransferWindows::kMaxBytes / 2);
  EXPECT_LE(bytes, raft::TransferWindows::kMaxBytes + 2 * kValueBytes);
  cluster->crash(source.value());
  cluster->start(source.value());
  while (piece.starts_with('"')) {
    piece = call(origin, {"KV.BACKUP", "NEXT"}, conn);
  }
  EXPECT_THAT(piece, HasSubstr("it has restarted"));
}

TEST_F(DistantTransfers, LeaderlessPagesHaveEachKeyOnceAndWaitOnceForASilentReplica) {
  constexpr std::size_t kPagedKeys = 400;
  constexpr Duration kTimeout = 2s;
  start_filled(kTimeout);
  ASSERT_EQ(cluster->ask(origin, "KV.KEYSPACE CREATE paged leaderless partitions=2 n=4"), "OK");
  TestClient writer(*cluster, origin, "paged");
  for (std::size_t i = 0; i < kPagedKeys; ++i) {
    const std::size_t bytes = i < 2 ? 5 * kValueBytes : 16'000;  // two cannot be read ahead
    ASSERT_EQ(writer.ask(fmt::format("SET {} {}", i, Bytes(bytes, 'v'))), "OK");
  }
  move_away(origin);
  EXPECT_LE(round_trips([&] { expect_backup_of(kValues + kPagedKeys); }), 20);
  intercept(BackupMessage::Type::kReadPage,
            [silent = NodeId(leader(1))](const Query& query) { return query.to == silent; });
  EXPECT_LE(round_trips([&] { expect_backup_of(kValues + kPagedKeys, 2); }),  // `fast` too
            20 + BackupSource::kMaxReadAttempts * kTimeout / kRoundTrip);
}

TEST_F(DistantTransfers, ARepairTakesFewRoundTripsAndSurvivesALoss) {
  start_filled();
  const auto replicas = holders(1);
  const auto damaged = replicas.at(replicas.front() == leader(1) ? 1 : 0);
  move_away(damaged);
  int chunks = 0;
  cluster->intercept = [&](const Query& query) {
    return query.command.size() > kValueBytes && ++chunks == 3;
  };
  ASSERT_EQ(cluster->ask(damaged, "KV.FAULT CORRUPT 1 {b}0"), "OK");
  ASSERT_TRUE(cluster->run_until([&] { return chunks > 0; }));
  EXPECT_TRUE(cluster->run_until(
      [&] { return cluster->node(damaged).notes.find("is repaired") != std::string::npos; },
      1s + 12 * kRoundTrip));
}

TEST_F(DistantTransfers, LaneWindowsGrowInBothDirectionsWithinClientMemory) {
  start_filled();
  move_away(origin);
  EXPECT_LE(time_reads(), 6);
  EXPECT_LE(time_pipeline("SET b " + value, "OK"), 6);
  expect_nothing_held();
  connections(origin).memory().set_limit(8 * kValueBytes);
  EXPECT_GE(time_reads(), 16);
  expect_nothing_held();
}

}  // namespace
}  // namespace kvorum::node::distant_transfers_test
