#include "node/replication/ordered/partition.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/codec.h"
#include "kv/storage/stored_row.h"
#include "node/base/cluster/test_metadata.h"

namespace kvorum::node::partition_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

struct ReadIndexTest : RuntimeFixture {
  void confirm(std::uint64_t round, Index index, Index applied) {
    raft::Output effects;
    effects.reads.push_back({round, index});
    reads.finish_rounds(effects, applied);
  }
  ReadIndex reads{runtime, ReadIndex::Confirmation::kMajority, {}};
};

TEST_F(ReadIndexTest, ReadsShareRoundAndWaitUntilItsIndexIsApplied) {
  const auto round = reads.request(ConnId(1), now().mono);
  EXPECT_EQ(reads.request(ConnId(2), now().mono), round);
  confirm(round, Index(5), Index(4));
  EXPECT_LT(reads.confirmed(), round);
  reads.finish_rounds({}, Index(5));
  EXPECT_EQ(reads.confirmed(), round);
  EXPECT_THAT(runtime.take_woken(), ElementsAre(ConnId(1), ConnId(2)));
}

TEST_F(ReadIndexTest, TheLowestOfSeveralAnswersCounts) {
  const auto round = reads.request(ConnId(1), now().mono);
  confirm(round, Index(5), Index(4));
  confirm(round, Index(9), Index(5));
  EXPECT_EQ(reads.confirmed(), round);
}

TEST_F(ReadIndexTest, StalenessCountsFromRequestNotConfirmation) {
  const auto round = reads.request(ConnId(1), now().mono);
  elapse(40ms);
  confirm(round, Index(1), Index(1));
  EXPECT_TRUE(reads.is_within(100ms, now().mono));
  EXPECT_FALSE(reads.is_within(100ms, now().mono + 60ms));
}

struct CheckpointerTest : RuntimeFixture {
  void SetUp() override {
    ASSERT_TRUE(checkpointer.open(*store::open_mem()));
    write();
  }
  void write() { log.apply(kv::Spec{Op::kSet, {"k", "v"}}); }
  // Whether a new checkpoint began. It is then completed in the batch.
  bool checkpoint() {
    const bool was_writing = checkpointer.is_writing();
    checkpointer.begin_if_due(true, now());
    if (was_writing || !checkpointer.is_writing()) {
      return false;
    }
    Output out;
    while (checkpointer.writer()->is_slice_due(Instant::max() - 1s)) {
      checkpointer.writer()->encode_slice(now().mono);
    }
    checkpointer.writer()->drain(batch, out);
    return true;
  }

  DiskBudget disk{runtime};
  MemoryBudget memory{runtime};
  AppliedState state{PartitionId(1), std::make_unique<kv::Machine>(PartitionId(1), options.kv)};
  kv::TestLog log{*state.machine};
  Checkpointer checkpointer{runtime, disk, memory, state, {}};
  store::Batch batch;
};

TEST_F(CheckpointerTest, WaitsForIntervalAndForPreviousCheckpoint) {
  EXPECT_FALSE(checkpoint());
  elapse(options.checkpoint_interval);
  EXPECT_TRUE(checkpoint());
  write();
  checkpointer.require();
  EXPECT_FALSE(checkpoint());
  EXPECT_EQ(checkpointer.on_written(), Index(1));
  EXPECT_TRUE(checkpoint());
}

TEST_F(CheckpointerTest, TruncatesLogOnlyAtDurableCheckpoint) {
  options.log_keep_bytes = 0;
  checkpointer.require();
  ASSERT_TRUE(checkpoint());
  EXPECT_FALSE(checkpointer.retention().compact(checkpointer.durable_applied(), batch));
  EXPECT_EQ(checkpointer.on_written(), Index(1));
  EXPECT_TRUE(checkpointer.retention().compact(checkpointer.durable_applied(), batch));
}

TEST_F(CheckpointerTest, ATransferKeepsTheLogBehindItsCheckpoint) {
  options.log_keep_bytes = 1;
  auto& retention = checkpointer.retention();
  const auto apply = [&] {
    write();
    Entry entry;
    entry.payload = share(Bytes(1000, 'x'));
    retention.on_applied(entry);
  };
  apply();
  retention.on_checkpoint();  // one that is skipped
  apply();
  EXPECT_FALSE(retention.compact(Index(1), batch));
  retention.on_transfer();
  retention.on_checkpoint();
  EXPECT_FALSE(retention.compact(state.machine->applied(), batch));
  elapse(3s);
  EXPECT_TRUE(retention.compact(state.machine->applied(), batch));
}

TEST_F(CheckpointerTest, TheIndexOfTheKeptLogStaysWithinItsShareOfMemory) {
  options.log_keep_bytes = 0;
  options.memory_budget = 1;
  disk.kept_log().since = Instant::min();
  auto& retention = checkpointer.retention();
  retention.on_checkpoint();
  EXPECT_FALSE(retention.compact(state.machine->applied(), batch));
  for (std::size_t i = 0; i < KeptLog::max_entries(options.memory_budget); ++i) {
    write();
  }
  retention.on_checkpoint();
  EXPECT_TRUE(retention.compact(state.machine->applied(), batch));
}

TEST_F(CheckpointerTest, AnInterruptedSnapshotEndsWhenTheLogOvertakesIt) {
  SnapshotReceiver receiver(runtime, state);
  kv::Machine::Record record{};
  record.generation = Generation(1);
  record.applied = Index(2);
  raft::Config config;
  config.voters = {NodeId(1)};
  record.config = raft::encode(config);
  raft::SnapshotWrite chunk{};
  chunk.meta.index = record.applied;
  put_bytes(chunk.data, kv::Machine::encode(record));
  ASSERT_TRUE(receiver.verify(chunk));
  EXPECT_TRUE(receiver.is_receiving());
  write();
  EXPECT_FALSE(receiver.is_receiving());
}

TEST_F(CheckpointerTest, SmallBudgetStartsCheckpointsEarlier) {
  log.apply(kv::Spec{Op::kSet, {"k", Bytes(4 << 20, 'v')}});
  EXPECT_FALSE(checkpoint());
  options.memory_budget = 100 << 20;
  EXPECT_TRUE(checkpoint());
}

TEST_F(CheckpointerTest, WaitsWhileOtherPartitionsWriteMuch) {
  SharedTotal::Part other(memory.writing());
  other.set(memory.plan().writing_bytes);
  elapse(options.checkpoint_interval);
  EXPECT_FALSE(checkpoint());
  other.set(0);
  elapse(100ms);
  EXPECT_TRUE(checkpoint());
}

TEST_F(CheckpointerTest, ALargeOneHurriesOnlyIfOtherPartitionsWait) {
  log.apply(kv::Spec{Op::kSet, {"k", Bytes(memory.plan().writing_bytes, 'v')}});
  checkpointer.require();
  ASSERT_TRUE(checkpoint());
  checkpointer.begin_if_due(true, now());
  EXPECT_EQ(*disk.urgent_checkpoints(), 0);
  SharedTotal::Part other(memory.replay());
  other.set(memory.plan().checkpoint_bytes);
  checkpointer.begin_if_due(true, now());
  EXPECT_EQ(*disk.urgent_checkpoints(), 1);
}

TEST_F(CheckpointerTest, ASlowOneHurries) {
  checkpointer.require();
  ASSERT_TRUE(checkpoint());
  for (const int urgent : {0, 1}) {
    elapse(6s);
    checkpointer.begin_if_due(true, now());
    EXPECT_EQ(*disk.urgent_checkpoints(), urgent);
  }
}

TEST_F(CheckpointerTest, LimitsTheLogThatAllPartitionsWouldReplay) {
  options.memory_budget = 100 << 20;
  Entry entry;
  entry.payload = share(Bytes(memory.plan().replay_bytes / 2, 'v'));
  checkpointer.on_applied(entry);
  EXPECT_FALSE(checkpoint());
  SharedTotal::Part other(memory.replay());
  other.set(entry.payload->size());
  EXPECT_TRUE(checkpoint());
}

TEST_F(CheckpointerTest, DiscardedStateIsFreedInSlices) {
  for (std::size_t i = 0; i < 2 * options.kv.free_slice; ++i) {
    log.apply(kv::Spec{Op::kSet, {std::to_string(i), "v"}});
  }
  memory.discard(std::move(state.machine));
  int slices = 0;
  for (auto next = now().mono; next < now().mono + 100ms; ++slices) {
    elapse(next - now().mono);
    runtime.timers().fire_due(next);
    memory.drain(out);
    next = runtime.timers().next();
  }
  EXPECT_EQ(slices, 3);
}

struct FakeListener final : WriteListener {
  explicit FakeListener(Connections& clients) : connections(clients) {}
  ReplyWriter& before_write(ConnId conn) override { return connections.reply(conn); }
  void after_write(ConnId, const Applied& applied, Bytes) override {
    sequence.push_back(applied.seq);
  }
  void write_missed(ConnId) override { ADD_FAILURE() << "no snapshot was installed"; }
  void each_read(ConnId, const VisitRead&) override {}
  Connections& connections;
  std::vector<std::uint64_t> sequence;
};

struct PartitionTest : ClusterFixture {
  void SetUp() override { open(); }
  void open() {
    raft::Config config;
    config.voters = {options.self};
    partition.emplace(PartitionId(1), deps);
    ASSERT_TRUE(partition->open(*storage, config, now()));
    run();
    ASSERT_EQ(partition->raft().role(), raft::Role::kLeader);
  }
  // Runs for longer than an election takes.
  void run(bool disk_completes = true, int iterations = 20) {
    for (int i = 0; i < iterations; ++i) {
      elapse(options.heartbeat);
      runtime.timers().fire_due(now().mono);
      store::Batch batch;
      partition->drain(out, batch, now());
      ASSERT_TRUE(storage->write({&batch}));
      partition->log().ticketed(++ticket);
      if (disk_completes) {
        partition->log().persisted(ticket, now());
        read_cursors();
      }
    }
  }
  void read_cursors() {
    std::vector<DiskDone> done;
    for (auto* jobs : {&out.disk, &out.fetches}) {
      Disk(*storage).run(std::exchange(*jobs, {}), done);
    }
    for (auto& one : done) {
      if (auto* read = std::get_if<CursorDone>(&one)) {
        partition->step(std::move(*read));
      }
    }
  }
  void append(ByteView text) {
    partition->outbox().push({.op = Op::kAppend, .args = {"k", text}}, session.id);
  }

  DiskBudget disk{runtime};
  MemoryBudget memory{runtime};
  FakeListener listener{connections};
  MarkerGate gate{runtime, cluster.metadata};
  PartitionLists lists;
  Partition::Deps deps{runtime,
                       disk,
                       memory,
                       lists,
                       cluster.membership,
                       cluster.clock,
                       cluster.version,
                       listener,
                       gate,
                       {},
                       [](PartitionId, const std::vector<NodeId>& nodes) { return nodes.front(); }};
  std::optional<Partition> partition;
  std::uint64_t ticket = 0;
};

TEST_F(PartitionTest, IsOnTheReadyListOnlyWhileItHasWork) {
  const auto is_ready = [this] {
    lists.ready.retain([](Partition& one) { return one.end_iteration(); });
    return !lists.ready.empty();
  };
  EXPECT_FALSE(is_ready());
  append("a");
  run(false);
  EXPECT_TRUE(is_ready());
  run();
  EXPECT_FALSE(is_ready());
  EXPECT_EQ(lists.memory.bytes(), partition->memory_bytes());
  run();  // stores the commit index
  EXPECT_FALSE(is_ready());
  run();
  EXPECT_TRUE(lists.ready.empty()) << "a group of one node has no heartbeats";
}

TEST_F(PartitionTest, ReportsWritesInOrderOnceDurable) {
  append("a");
  append("bc");
  run(false);
  EXPECT_THAT(replies(), IsEmpty());
  run();
  EXPECT_THAT(replies(), ElementsAre("1", "3"));
  EXPECT_THAT(listener.sequence, ElementsAre(1, 2));
}

TEST_F(PartitionTest, StopsTheNodeAtAWriteInItsNameThatItDidNotMake) {
  append("a");
  run();
  runtime.drain(out);
  ASSERT_THAT(out.fatal, IsEmpty());
  const auto foreign = kv::run_of(runtime.client_id(), 2, {kv::Spec{Op::kSet, {"k", "b"}}});
  ASSERT_TRUE(partition->mutable_raft().propose(EntryType::kCommands, share(Bytes(foreign)),
                                                NodeId(), partition->log_now(now())));
  run();
  runtime.drain(out);
  EXPECT_THAT(out.fatal, testing::HasSubstr("writes in this node's name"));
  EXPECT_THAT(listener.sequence, ElementsAre(1));
}

TEST_F(PartitionTest, AppliesNothingWhileHeld) {
  auto hold = partition->applier().hold();
  append("a");
  run();
  EXPECT_FALSE(partition->machine().get("k"));
  hold.reset();
  run();
  EXPECT_EQ(partition->machine().get("k"), "a");
}

TEST_F(PartitionTest, ReopensFromCheckpoint) {
  append("a");
  run();
  partition->request_checkpoint();
  run();
  const auto applied = partition->machine().applied();
  options.checkpoint_interval = 3600s;
  open();
  EXPECT_EQ(partition->checkpointer().durable_applied(), applied);
  EXPECT_EQ(partition->machine().get("k"), "a");
}

struct PartitionSnapshotTest : PartitionTest {
  static constexpr Index kIndex{100};

  static raft::Config config() { return {{NodeId(2)}, {}, {NodeId(1)}, {}}; }
  static Bytes chunk(Index applied = kIndex, const Bytes& members = raft::encode(config())) {
    Bytes data;
    put_bytes(data, kv::Machine::encode({Generation(1), applied, Term(1), WallMs(), members}));
    return data;
  }
  // Node 2 sends these chunks as the leader of a new term. Returns which ones were rejected.
  std::vector<bool> transfer(const std::vector<Bytes>& chunks, int iterations = 20) {
    raft::Message message;
    message.type = raft::MessageType::kSnapshot;
    message.from = NodeId(2);
    message.to = options.self;
    message.term = partition->raft().term().next();
    message.snapshot = {kIndex, message.term, config()};
    for (const auto& data : chunks) {
      message.data = data;
      message.last_chunk = message.chunk + 1 == chunks.size();
      partition->step(message, now());
      ++message.chunk;
    }
    out.messages.clear();
    run(true, iterations);
    std::vector<bool> rejected(chunks.size());
    for (const auto& sent : out.messages) {
      if (sent.message.type == raft::MessageType::kSnapshotReply && sent.message.reject) {
        rejected.at(sent.message.chunk) = true;
      }
    }
    return rejected;
  }
};

TEST_F(PartitionSnapshotTest, RejectsMalformedChunksAndAcceptsTheNextTransfer) {
  append("a");
  run();
  auto unknown_row = chunk();
  put_bytes(unknown_row, "x");
  put_bytes(unknown_row, "value");
  auto wrong_slot = chunk();
  put_bytes(wrong_slot, kv::stored_slot_key(slot_of("other")) + "k");
  put_bytes(wrong_slot, Bytes(9, '\0') + "value");
  const std::vector<Bytes> malformed{
      wrong_slot,       "", "garbage", unknown_row, chunk() + "\x05k", chunk(Index(99)),
      chunk(kIndex, "")};
  for (const auto& data : malformed) {
    EXPECT_THAT(transfer({data}), ElementsAre(true));
    EXPECT_EQ(partition->machine().get("k"), "a");
  }
  EXPECT_THAT(transfer({chunk(), unknown_row, chunk()}), ElementsAre(false, true, true));
  EXPECT_EQ(partition->machine().get("k"), "a");

  EXPECT_THAT(transfer({chunk(), chunk()}), ElementsAre(false, false));
  EXPECT_EQ(partition->machine().applied(), kIndex);
  EXPECT_FALSE(partition->machine().get("k"));
}

TEST_F(PartitionSnapshotTest, FreesTheOldKeysAndStaysLockedUntilTheNewOnesAreLoaded) {
  append("a");
  run();
  const auto before = partition->machine().applied();
  transfer({chunk()}, 1);
  EXPECT_EQ(partition->machine().get("k"), "a") << "until the switch is on disk";
  run(false, 2);
  EXPECT_TRUE(partition->is_locked());
  EXPECT_TRUE(partition->is_catching_up());
  EXPECT_EQ(partition->machine().table().size(), 0U);
  EXPECT_EQ(partition->machine().applied(), before);
  run();
  EXPECT_FALSE(partition->is_locked());
  EXPECT_EQ(partition->machine().applied(), kIndex);
}

TEST_F(PartitionSnapshotTest, RestartsWithTheNewStateAfterACrashDuringTheLoad) {
  append("a");
  run();
  transfer({chunk()}, 1);
  run(false, 2);
  ASSERT_TRUE(partition->is_locked());
  partition.emplace(PartitionId(1), deps);
  ASSERT_TRUE(partition->open(*storage, config(), now()));
  EXPECT_EQ(partition->machine().applied(), kIndex);
  EXPECT_FALSE(partition->machine().get("k"));
}

TEST_F(PartitionTest, ReadDoesNotJoinRoundInFlight) {
  auto& reads = partition->read_index();
  const auto first = reads.request(session.id, now().mono);
  store::Batch batch;
  partition->drain(out, batch, now());
  const auto second = reads.request(session.id, now().mono);
  EXPECT_GT(second, first);
  run();
  EXPECT_EQ(reads.confirmed(), second);
}

TEST(CheckpointStep, FollowsEvictionChangesAndOtherCheckpointsInThisOrder) {
  using enum CheckpointStep;
  const std::pair<DueCheckpoint, CheckpointStep> cases[] = {
      {{false, false, true, false}, kBegin}, {{false, true, true, false}, kAwaitEviction},
      {{true, true, true, false}, kBegin},   {{false, true, false, true}, kAwaitEviction},
      {{true, false, false, true}, kSkip},   {{true, true, true, true}, kPostpone}};
  for (const auto& [due, step] : cases) {
    EXPECT_EQ(next_checkpoint_step(due), step);
  }
}

}  // namespace
}  // namespace kvorum::node::partition_test
