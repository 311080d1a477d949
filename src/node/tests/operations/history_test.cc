// What nodes serve and keep for the follower of the history.
#include "node/features/history/log_server.h"
#include "node/tests/placement_fixture.h"

namespace kvorum::node::history_test {
namespace {

using testing::Each;
using testing::HasSubstr;
using testing::StartsWith;
using enum LogPiece::Status;

constexpr PartitionId kFirst{1};

void truncate_early(Options& options) {
  options.main.partitions = 1;
  options.log_keep_bytes = 0;
  options.checkpoint_interval = 100ms;
}

class FollowedLog : public PlacementFixture {
 protected:
  using Logs = std::map<PartitionId, std::map<Index, Bytes>>;

  static LogReply decode_reply(ByteView reply) {
    const auto decoded = reply.starts_with('"')
                             ? decode_message<LogReply>(reply.substr(1, reply.size() - 2))
                             : std::nullopt;
    EXPECT_TRUE(decoded) << reply.substr(0, 200);
    return decoded.value_or(LogReply());
  }
  std::string ask_log(std::uint32_t at, const LogRequest& request) {
    return call(at, {"KV.BACKUP", "LOG", encode_message(request)}, cluster->connect(at));
  }
  LogPiece read(std::uint32_t at, std::optional<LogCursor> after) {
    return decode_reply(ask_log(at, {{{kFirst, after}}})).pieces[kFirst];
  }
  // Begins at the current index, and makes the nodes keep what follows.
  LogCursor begin_following() {
    cluster->run_for(10s);
    const auto piece = read(1, std::nullopt);
    const auto time = piece.confirmation.value_or(LogConfirmation()).time;
    EXPECT_EQ(cluster->ask(1, fmt::format("KV.BACKUP CONFIRM {}", time.value())), "OK");
    cluster->run_for(500ms);
    return piece.last;
  }
  void write(std::uint32_t at, int keys, std::size_t bytes = 1, Duration pause = {}) {
    TestClient writer(*cluster, at, "0");
    for (int i = 0; i < keys; ++i) {
      ASSERT_EQ(writer.ask(fmt::format("SET key{} {}", i, std::string(bytes, 'v'))), "OK");
      cluster->run_for(pause);
    }
  }
  bool stores_entry_after(std::uint32_t at, const LogCursor& cursor) {
    return cluster->node(at).store->log(kFirst).value().base <= cursor.index;
  }
  std::int64_t reported_time(std::uint32_t at) {
    const std::string field = "history_time:";
    const auto info = cluster->ask(at, "INFO kvorum");
    return info.contains(field) ? std::stoll(info.substr(info.find(field) + field.size())) : -1;
  }

  // Reads until all partitions of `cursors_` are confirmed. Returns the number of their keys.
  std::uint64_t follow(std::uint32_t at) {
    std::uint64_t keys = 0;
    auto request = cursors_;
    for (int attempt = 0; attempt < 20 && !request.after.empty(); ++attempt) {
      for (const auto& [id, piece] : decode_reply(ask_log(at, request)).pieces) {
        EXPECT_EQ(piece.status, kOk) << id.value();
        add_entries(id, piece);
        request.after[id] = cursors_.after[id] = piece.last;
        if (piece.confirmation) {
          keys += piece.confirmation->keys;
          request.after.erase(id);
        }
      }
    }
    EXPECT_TRUE(request.after.empty());
    return keys;
  }
  void add_entries(PartitionId id, const LogPiece& piece) {
    auto index = cursors_.after[id].value_or(LogCursor()).index;
    for (Reader reader(piece.entries); reader.ok() && !reader.done();) {
      const auto entry = decode_entry(reader);
      index = index.next();
      EXPECT_EQ(entry.index, index);
      encode(entry, followed_[id][entry.index]);
    }
    EXPECT_EQ(piece.last.index, index);
  }
  // Adds what the disks have committed now.
  void record_committed() {
    for (const auto id : cursors_.after | std::views::keys) {
      for (const auto at : holders(id.value())) {
        const auto& raft = *group(at, id.value());
        const auto entries = cluster->node(at).store->read_log(
            id, raft.first_index(), std::min(raft.commit(), raft.persisted()), SIZE_MAX);
        for (const auto& entry : entries.value()) {
          encode(entry, committed_[id][entry.index] = Bytes());
        }
      }
    }
  }
  void expect_committed_log(std::uint32_t at, std::uint64_t keys) {
    EXPECT_EQ(follow(at), keys);
    cluster->run_for(200ms);
    record_committed();
    for (const auto& [id, entries] : followed_) {
      for (const auto& [index, bytes] : entries) {
        EXPECT_TRUE(committed_[id][index] == bytes) << id.value() << " " << index.value();
      }
    }
  }

  LogRequest cursors_;
  Logs followed_;
  Logs committed_;
};

TEST_F(FollowedLog, CrashesAndMovesYieldExactlyTheCommittedLog) {
  start(4, [](Options& options) { options.checkpoint_interval = 200ms; });
  for (std::uint32_t id = 1; id <= kPartitions; ++id) {
    cursors_.after[PartitionId(id)] = LogCursor();
  }
  write(1, 10);
  expect_committed_log(2, 10);
  place();
  write(1, 20);
  const auto crashed = leader(1);
  cluster->crash(crashed);
  cluster->run_for(4s);
  write(any(), 30);
  expect_committed_log(outsider(1), 30);
  cluster->start(crashed);
  cluster->run_for(2s);
  write(any(), 35);
  record_committed();
  join(5);
  settle();
  write(any(), 40);
  cluster->run_for(1s);
  restart_all();  // the entries are now on disk only
  cluster->run_for(2s);
  expect_committed_log(5, 40);
  EXPECT_EQ(followed_.size(), kPartitions);
}

TEST_F(FollowedLog, ABacklogArrivesInLimitedPiecesAndIsConfirmedAtItsEnd) {
  start(3, [](Options& options) { options.main.partitions = 1; });
  write(1, 10, kMaxLogReplyBytes / 4);
  const auto piece = read(2, LogCursor());
  EXPECT_EQ(piece.status, kOk);
  EXPECT_LE(piece.entries.size(), kMaxLogReplyBytes);
  EXPECT_FALSE(piece.confirmation);
  write(1, 1, kMaxLogReplyBytes + 1);
  cursors_.after[kFirst] = LogCursor();
  expect_committed_log(2, 10);
}

TEST_F(FollowedLog, AConfirmationDescribesTheStateAndTheTime) {
  start(3);
  write(1, 20);
  const auto before = cluster->now().wall;
  const auto reply = decode_reply(ask_log(3, {{{kFirst, std::nullopt}, {kMetaPartition, {}}}}));
  const auto& piece = reply.pieces.at(kFirst);
  const auto& machine = *cluster->node(3).node->machine(kFirst);
  const auto confirmation = piece.confirmation.value_or(LogConfirmation());
  EXPECT_EQ(piece.entries, "");
  EXPECT_EQ(confirmation.index, machine.applied());
  EXPECT_EQ(confirmation.digest, machine.digest());
  EXPECT_EQ(confirmation.keys, machine.size());
  EXPECT_LE(std::abs(confirmation.time - before), 100);
  EXPECT_EQ(reply.pieces.at(kMetaPartition).status, kUnavailable) << "it has the passwords";
  EXPECT_EQ(encode(reply.keyspaces), encode(table()));
  EXPECT_EQ(reply.cluster_version, kNewestVersion);
  EXPECT_TRUE(reply.bootstrap_id);
}

TEST_F(FollowedLog, AnIsolatedReplicaConfirmsNothing) {
  start(3);
  const auto isolated = leader(1);
  cluster->isolate(isolated);
  EXPECT_THAT(ask_log(isolated, {{{kFirst, std::nullopt}}}), StartsWith("-NOLEADER"));
  cluster->heal();
  cluster->run_for(2s);

  for (const auto id : nodes) {
    cluster->deaf.emplace(NodeId(id), kFirst);
  }
  auto pieces = decode_reply(ask_log(leader(1), {{{kFirst, {}}, {PartitionId(2), {}}}})).pieces;
  EXPECT_EQ(pieces[kFirst].status, kUnavailable);
  EXPECT_FALSE(pieces[kFirst].confirmation);
  EXPECT_TRUE(pieces[PartitionId(2)].confirmation);
}

TEST_F(FollowedLog, AStuckPartitionDoesNotHoldUpTheOthers) {
  start(3);
  for (const auto id : nodes) {
    cluster->deaf.emplace(NodeId(id), kFirst);
  }
  const auto at = leader(1);
  for (int round = 0; round < 10; ++round) {
    const auto before = cluster->now().mono;
    auto pieces = decode_reply(ask_log(at, {{{kFirst, {}}, {PartitionId(2), {}}}})).pieces;
    EXPECT_LT((cluster->now().mono - before) / 1ms, 600) << round;
    EXPECT_EQ(pieces[kFirst].status, kUnavailable) << round;
    EXPECT_TRUE(pieces[PartitionId(2)].confirmation) << round;
  }
}

TEST_F(FollowedLog, ASlowPartitionIsWaitedForFromTheNextRequestOn) {
  start(4);
  place();
  const auto at = outsider(1);
  LogRequest request;
  for (std::uint32_t id = 1; id <= kPartitions; ++id) {
    request.after.emplace(PartitionId(id), std::nullopt);
  }
  // Only the queries for the log are slow, so the leaders stay.
  std::vector<Query> held;
  cluster->intercept = [&](const Query& query) {
    const bool is_held = decode_message<LogQuery>(query.command).has_value();
    if (is_held) {
      held.push_back(query);
    }
    return is_held;
  };
  for (const auto expected : {kUnavailable, kOk, kOk}) {
    const auto conn = cluster->connect(at);
    cluster->send(at, conn, {"KV.BACKUP", "LOG", encode_message(request)});
    cluster->run_for(700ms);
    for (const auto& query : std::exchange(held, {})) {
      cluster->node(query.to.value()).node->step(query, cluster->now());
    }
    cluster->run_for(300ms);
    ASSERT_EQ(cluster->replies(at, conn).size(), 1U);
    EXPECT_EQ(decode_reply(cluster->replies(at, conn).front()).pieces[kFirst].status, expected);
  }
  cluster->intercept = {};
}

TEST_F(FollowedLog, AnotherReplicaConfirmsWhatTheNodesOwnHasMissed) {
  start(3, [](Options& options) { options.main.partitions = 1; });
  const auto behind = leader(1) % 3 + 1;
  cluster->deaf.emplace(NodeId(behind), kFirst);
  write(behind % 3 + 1, 3);
  EXPECT_EQ(read(behind, std::nullopt).confirmation.value_or(LogConfirmation()).keys, 3U);
}

TEST_F(FollowedLog, ACursorFromAnotherLogIsReported) {
  start(3, [](Options& options) { options.main.partitions = 1; });
  write(1, 1);
  const auto own = read(1, std::nullopt).last;
  for (const int later_writes : {0, 2}) {
    write(1, later_writes);
    EXPECT_EQ(read(2, own).status, kOk);
    EXPECT_EQ(read(2, LogCursor{own.index, own.term, own.stamp + 1}).status, kDiverged);
    EXPECT_EQ(read(2, LogCursor{own.index, own.term.next(), own.stamp}).status, kDiverged);
    EXPECT_EQ(read(2, LogCursor{Index(UINT64_MAX), own.term, own.stamp}).status, kDiverged);
  }
}

TEST_F(FollowedLog, AllReplicasKeepUnconfirmedEntriesUntilTheFollowerIsForgotten) {
  start(3, truncate_early);
  const auto cursor = begin_following();
  write(1, 10, 100, 200ms);
  restart_all();
  for (const auto at : nodes) {
    EXPECT_TRUE(stores_entry_after(at, cursor)) << at;
    EXPECT_TRUE(read(at, cursor).confirmation) << at;
  }
  ASSERT_EQ(cluster->ask(2, "KV.BACKUP FORGET"), "OK");
  cluster->run_for(2s);
  EXPECT_EQ(read(1, cursor).status, kTruncated);
}

TEST_F(FollowedLog, ConfirmedEntriesAreTruncated) {
  start(3, truncate_early);
  const auto cursor = begin_following();
  write(1, 5, 100, 200ms);
  ASSERT_TRUE(stores_entry_after(2, cursor));
  begin_following();
  EXPECT_TRUE(cluster->run_until([&] { return !stores_entry_after(2, cursor); }));
}

TEST_F(FollowedLog, ANodeThatGotASnapshotAsksAnotherForOlderEntries) {
  start(3, truncate_early);
  write(1, 3, 100, 200ms);
  const auto cursor = begin_following();
  write(1, 5, 100, 200ms);
  cluster->wipe(3);
  cluster->start(3);
  cluster->run_for(5s);
  ASSERT_FALSE(stores_entry_after(3, cursor));
  cursors_.after[kFirst] = cursor;
  expect_committed_log(3, 5);
}

TEST_F(FollowedLog, ADeadFollowerCostsAtMostTheLimitInBytes) {
  static constexpr std::size_t kLimit = 20'000;
  start(3, [](Options& options) {
    truncate_early(options);
    options.history_keep_bytes = kLimit;
  });
  begin_following();
  write(1, 50, 1000, 200ms);
  cluster->run_for(2s);
  for (const auto at : nodes) {
    const auto& raft = *group(at, 1);
    const auto bytes =
        cluster->node(at).store->log_bytes(kFirst, raft.first_index(), raft.last_index());
    EXPECT_LE(bytes, kLimit) << at;
    EXPECT_GT(bytes, kLimit / 2) << at;
  }
}

TEST_F(FollowedLog, ADeadFollowerIsWaitedForOnlySoLong) {
  start(3, [](Options& options) {
    truncate_early(options);
    options.history_keep_time = 20s;
  });
  const auto cursor = begin_following();
  write(1, 3, 100, 200ms);
  cluster->run_for(15s);
  EXPECT_TRUE(stores_entry_after(2, cursor));
  cluster->run_for(10s);
  EXPECT_FALSE(stores_entry_after(2, cursor));
}

TEST_F(FollowedLog, ALowDiskKeepsNothing) {
  start(3, truncate_early);
  const auto cursor = begin_following();
  write(1, 3, 100, 200ms);
  cluster->node(2).node->step(DiskSpace{{true, 1 << 20}}, cluster->now());
  EXPECT_TRUE(cluster->run_until([&] { return !stores_entry_after(2, cursor); }));
  EXPECT_TRUE(stores_entry_after(3, cursor));
}

TEST_F(FollowedLog, AllNodesReportTheTimeUntilItIsForgottenOrRestored) {
  start(3);
  const auto expect_time = [this](std::int64_t seconds) {
    cluster->run_for(500ms);
    EXPECT_THAT((std::vector{reported_time(1), reported_time(2), reported_time(3)}), Each(seconds));
  };
  expect_time(0);
  ASSERT_EQ(cluster->ask(2, "KV.BACKUP CONFIRM 1001999"), "OK");
  expect_time(1001);
  EXPECT_EQ(decode_reply(ask_log(1, {{{kFirst, std::nullopt}}})).history_time, WallMs(1001999));
  for (int repeat = 0; repeat < 2; ++repeat) {
    ASSERT_EQ(cluster->ask(3, "KV.BACKUP FORGET"), "OK");
    expect_time(0);
  }
  ASSERT_EQ(cluster->ask(2, fmt::format("KV.BACKUP CONFIRM {}", INT64_MAX)), "OK");
  expect_time(INT64_MAX / 1000);
  restore(download(1));
  expect_time(0);
}

TEST_F(FollowedLog, BadArgumentsAreRefused) {
  start(1);
  for (const auto* const arguments : {"LOG", "LOG x", "LOG x y", "CONFIRM", "CONFIRM 0",
                                      "CONFIRM soon", "FORGET x", "START x", "DONE x", "OTHER"}) {
    EXPECT_THAT(cluster->ask(1, fmt::format("KV.BACKUP {}", arguments)), StartsWith("-ERR"))
        << arguments;
  }
  LogRequest huge;
  for (std::uint32_t id = 1; id < 300'000; ++id) {
    huge.after.emplace_hint(huge.after.end(), PartitionId(id), std::nullopt);
  }
  EXPECT_THAT(ask_log(1, huge), HasSubstr("too long"));
}

TEST_F(FollowedLog, ANodeServesALimitedNumberOfRequestsAtOnce) {
  start(1);
  ConnId last;
  for (std::size_t i = 0; i <= LogServer::kMaxQueries; ++i) {
    last = cluster->connect(1);
    cluster->send(1, last, {"KV.BACKUP", "LOG", encode_message(LogRequest{{{kFirst, {}}}})});
  }
  ASSERT_TRUE(cluster->run_until([&] { return !cluster->replies(1, last).empty(); }));
  EXPECT_EQ(decode_reply(cluster->replies(1, last).front()).pieces[kFirst].status, kUnavailable);
  cluster->run_for(1s);
  EXPECT_EQ(read(1, std::nullopt).status, kOk);
}

TEST_F(FollowedLog, NeedsThePermissionsOfABackup) {
  start(3);
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER app on >secret ~* +@all -@admin"), "OK");
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER keeper on >secret +kv.backup"), "OK");
  ASSERT_EQ(cluster->ask(1, "ACL SETUSER tenant on >secret ~* +@all db=0"), "OK");
  const std::vector<std::vector<std::string>> commands = {
      {"KV.BACKUP", "LOG", encode_message(LogRequest())},
      {"KV.BACKUP", "CONFIRM", "1"},
      {"KV.BACKUP", "FORGET"}};
  for (const auto door : {Door::kLogin, Door::kCluster}) {
    for (const std::string user : {"app", "tenant", "keeper"}) {
      const auto conn = cluster->connect(2, door);
      ASSERT_EQ(call(2, {"AUTH", user, "secret"}, conn), "OK");
      for (const auto& command : commands) {
        const auto reply = call(2, command, conn);
        EXPECT_EQ(reply.starts_with("-NOPERM"), user != "keeper") << user << reply;
        EXPECT_EQ(reply.starts_with('-'), user != "keeper") << user << reply;
      }
    }
  }
}

TEST(FollowedLogDuringAnUpgrade, IsRefusedUntilAllNodesCanServeIt) {
  TestCluster cluster(3);
  const auto restart = [&](std::set<std::uint32_t> old_programs) {
    cluster.old_programs = std::move(old_programs);
    for (const std::uint32_t id : {1U, 2U, 3U}) {
      cluster.crash(id);
      cluster.start(id);
    }
    cluster.wait_leader();
    cluster.run_for(2s);
  };
  restart({3});
  for (const auto* const line : {"KV.BACKUP LOG x", "KV.BACKUP CONFIRM 1", "KV.BACKUP FORGET"}) {
    EXPECT_THAT(cluster.ask(1, line), HasSubstr("needs cluster version 22")) << line;
  }
  restart({});
  EXPECT_EQ(cluster.ask(1, "KV.BACKUP CONFIRM 1"), "OK");
}

}  // namespace
}  // namespace kvorum::node::history_test
