// The parts of the digest check and the repair, without a node.
#include "kv/machine/test_log.h"
#include "node/replication/ordered/integrity/integrity.h"

namespace kvorum::node::integrity_parts_test {
namespace {

using Kind = DigestTally::Verdict::Kind;
constexpr NodeId kSelf{1}, kSecond{2}, kThird{3}, kLearner{4};
constexpr Index kCheck{1};
constexpr Instant kStart{1s};
constexpr Instant kLate = kStart + DigestTally::kReportTimeout;
const std::vector kVoters = {kSelf, kSecond, kThird};

TEST(DigestTally, ARecoverysChoiceLastsUntilMostOfItsReplicasAgree) {
  const std::vector heir{NodeId(1)};
  DigestTally tally(NodeId(1));
  tally.choose({NodeId(1), NodeId(2)}, Index(5));
  const auto check = [&](std::uint64_t index, std::uint64_t other) {
    tally.applied(Index(index), 7, Instant());
    tally.reported(NodeId(2), Index(index), other, false);
    tally.decide(heir, Instant());
    return tally.chosen();
  };
  EXPECT_TRUE(check(5, 7));
  EXPECT_TRUE(check(6, 8));
  EXPECT_FALSE(check(7, 7));
}

TEST(DigestTally, OnlyAMajorityOfVotersOutvotes) {
  DigestTally tally(kSelf);
  tally.applied(kCheck, 10, kStart);
  EXPECT_EQ(tally.decide(kVoters, kLate).kind, Kind::kUnverified);
  tally.reported(kSecond, kCheck, 20, false);
  tally.reported(kSecond, kCheck, 20, false);
  tally.reported(kLearner, kCheck, 20, false);
  EXPECT_EQ(tally.decide(kVoters, kStart).kind, Kind::kNone);
  EXPECT_EQ(tally.decide(kVoters, kLate).kind, Kind::kNoMajority);
  tally.reported(kThird, kCheck, 20, false);
  EXPECT_EQ(tally.decide(kVoters, kStart).kind, Kind::kOutvoted);
}

TEST(DigestTally, NewVotersDoNotOverturnACheckThatHasPassed) {
  DigestTally tally(kSelf);
  tally.applied(kCheck, 10, kStart);
  tally.reported(kSecond, kCheck, 20, false);
  tally.reported(kThird, kCheck, 20, false);
  EXPECT_EQ(tally.decide({kSelf}, kStart).kind, Kind::kNone);
  EXPECT_EQ(tally.decide(kVoters, kLate).kind, Kind::kNone);
}

TEST(DigestTally, AChosenReplicaYieldsToNobodyUntilAMajorityAgrees) {
  DigestTally tally(kSelf);
  tally.choose();
  tally.applied(kCheck, 10, kStart);
  tally.reported(kSecond, kCheck, 20, true);
  EXPECT_EQ(tally.decide(kVoters, kLate).kind, Kind::kNone);
  EXPECT_TRUE(tally.chosen());
  tally.reported(kThird, kCheck, 10, false);
  tally.decide(kVoters, kLate);
  EXPECT_FALSE(tally.chosen());
}

TEST(DigestTally, ForgetsTheOldestChecks) {
  DigestTally tally(kSelf);
  for (std::uint64_t index = 1; index <= DigestTally::kMaxChecks + 1; ++index) {
    tally.applied(Index(index), 10, kStart);
  }
  EXPECT_FALSE(tally.has_applied(Index(1)));
  EXPECT_TRUE(tally.has_applied(Index(2)));
}

TEST(IntegrityMessage, TruncatedOnesAreRejected) {
  auto query = to_query({.peer = kSecond, .data = "data"}, kSelf, kv::kTestPartition);
  EXPECT_EQ(integrity_message(query).value().data, "data");
  while (!query.command.empty()) {
    query.command.pop_back();
    EXPECT_FALSE(integrity_message(query));
  }
}

class StateTransfer : public ::testing::Test {
 protected:
  void SetUp() override {
    kv::Machine machine(kv::kTestPartition, {});
    kv::TestLog(machine).apply({Op::kSet, {"k", "value"}});
    raft::Config config;
    config.voters = kVoters;
    kv::checkpoint(machine, *store_, raft::encode(config));
    digest_ = machine.state_digest();
    written_ = {machine.generation(), machine.applied(), machine.log_time(), digest_,
                machine.digest()};
    tally_.applied(kCheck, digest_, kStart);
    source_.on_request(target_.next_request(kStart).value(), kStart);
    source_.on_checkpoint(kCheck);
    run_source();
  }
  std::vector<IntegrityMessage> run_source() {
    std::vector<DiskJob> jobs;
    std::vector<DiskDone> done;
    std::vector<IntegrityMessage> sent;
    source_.drain(tally_, jobs, sent, kStart);
    for (auto& job : jobs) {  // as TransferQueue does
      if (auto& read = std::get<SnapshotJob>(job); read.request.chunk == 0) {
        read.cursor = store_->rows(kv::kTestPartition, Generation(1));
        read.check = std::make_shared<ScanCheck>(kv::kTestPartition, written_);
      }
    }
    disk_.run(std::move(jobs), done);
    for (auto& one : done) {
      source_.on_read(std::get<SnapshotDone>(one).chunk);
    }
    return sent;
  }
  IntegrityMessage verified_chunk() {
    tally_.reported(kThird, kCheck, digest_, false);
    tally_.decide(kVoters, kStart);
    return run_source().at(0);
  }
  void commit(std::uint64_t index, std::size_t bytes = 0) {
    target_.hold({Term(3), Index(index), EntryType::kCommands, {}, share(Bytes(bytes, 'x'))});
  }

  std::unique_ptr<store::Store> store_ = store::open_mem();
  Disk disk_{*store_};
  std::uint64_t digest_ = 0;
  CheckpointDigests written_;
  DigestTally tally_{kSecond};
  RepairSource source_{kv::kTestPartition};
  RepairTarget target_{{kv::kTestPartition, Generation(2), Index(), {kSecond, kThird}}};
  store::Batch batch_;
};

TEST_F(StateTransfer, WaitsForVerificationAndForTheLocalLog) {
  EXPECT_TRUE(run_source().empty());
  ASSERT_TRUE(target_.on_chunk(verified_chunk(), batch_, kStart));
  EXPECT_FALSE(target_.is_ready());
  commit(1);
  commit(2);
  ASSERT_TRUE(target_.is_ready());
  const auto repaired = target_.take();
  EXPECT_EQ(repaired.checkpoint.digests.state, digest_);
  EXPECT_EQ(repaired.checkpoint.record.generation, Generation(2));
  ASSERT_EQ(repaired.backlog.size(), 1U);
  EXPECT_EQ(repaired.backlog.front().index, Index(2));
}

TEST_F(StateTransfer, ADamagedCheckpointIsRejectedAndTheNextPeerAsked) {
  auto chunk = verified_chunk();
  chunk.data[chunk.data.find("value")] ^= 1;
  commit(1);
  EXPECT_FALSE(target_.on_chunk(chunk, batch_, kStart));
  EXPECT_FALSE(target_.is_ready());
  EXPECT_EQ(target_.next_request(kStart + RepairTarget::kSourceTimeout).value().peer, kThird);
}

TEST_F(StateTransfer, AFullBacklogIsDroppedBeforeTheTransfer) {
  commit(1);
  commit(2, RepairTarget::kMaxBacklogBytes);
  EXPECT_FALSE(target_.is_full());
  EXPECT_FALSE(target_.on_chunk(verified_chunk(), batch_, kStart)) << "entry 2 is gone";
}

TEST_F(StateTransfer, AFullBacklogPausesReplicationDuringTheTransfer) {
  ASSERT_TRUE(target_.on_chunk(verified_chunk(), batch_, kStart));
  commit(1);
  commit(2, RepairTarget::kMaxBacklogBytes);
  EXPECT_TRUE(target_.is_full());
  EXPECT_TRUE(target_.is_ready());
}

}  // namespace
}  // namespace kvorum::node::integrity_parts_test
