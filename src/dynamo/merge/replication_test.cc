// Mergeable records in whole cores: requests, deltas, repair and storage.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "dynamo/merge/patch.h"
#include "dynamo/merge/test_merging.h"

namespace kvorum::dynamo::replication_test {
namespace {

using test::kMergedKey;
using test::kPartition;
using test::merging;
using test::MergingCluster;

// Loses all that is sent to the node, without anybody noticing.
void deafen(MergingCluster& cluster, unsigned id) {
  cluster.loses = [id](const Message& message) {
    return message.to == NodeId(id) || message.type == MessageType::kSync;
  };
}

TEST(MergeReplication, BothSidesOfAPartitionCount) {
  MergingCluster cluster;
  cluster.run(1, "set 100", 3);
  cluster.isolate(3);
  cluster.run(1, "incr 1");
  cluster.run(2, "incr 2");
  cluster.run(3, "incr 10");
  EXPECT_EQ(cluster.agreed(), "103 | 103 | 110");
  cluster.heal();
  ASSERT_TRUE(cluster.converge());
  EXPECT_EQ(cluster.agreed(), "113");
}

TEST(MergeReplication, TheLedgerNamesTheFieldThatLost) {
  MergingCluster cluster;
  cluster.isolate(3);
  cluster.run(3, "hset f early");
  cluster.run_for(10ms);
  cluster.run(1, "hset f late");
  cluster.heal();
  ASSERT_TRUE(cluster.converge());
  EXPECT_EQ(cluster.agreed(), "[f=late]");
  ASSERT_EQ(cluster.node(3).losses.size(), 1U);
  EXPECT_EQ(cluster.node(3).losses[0].element, "f");
  EXPECT_EQ(cluster.node(3).losses[0].lost.value, "early");
}

TEST(MergeReplication, MessagesAndTheLogFollowTheChange) {
  MergingCluster cluster;
  cluster.add_members(2000);
  cluster.run_for(200ms);
  std::size_t largest = 0;
  cluster.on_send = [&](const Message& message) {
    largest = std::max(largest, message.rows.bytes().size());
  };
  cluster.on_drain = [&](test::Node& node) {
    for (const RowsWrite& write : node.last.rows) {
      largest = std::max(largest, write.rows.bytes().size());
    }
  };
  EXPECT_EQ(cluster.run(2, "sadd new", 3), "2000");
  EXPECT_EQ(cluster.run(3, "srem m7", 3), "2001");
  cluster.run_for(5s);
  EXPECT_GT(largest, 0U);
  EXPECT_LT(largest, 400U);
}

TEST(MergeReplication, ADeltaAcrossAGapIsHeldAndThenFetched) {
  MergingCluster cluster;
  cluster.add_members(100);
  deafen(cluster, 3);
  cluster.run(2, "sadd missed");
  cluster.drop_anti_entropy();
  const auto ticket = cluster.write(1, cluster.write_of("sadd next", 3));
  EXPECT_EQ(cluster.outcome(1, ticket), "waits");
  const auto counter = cluster.core(1).last_counter(kPartition);
  EXPECT_EQ(cluster.core(3).stats().deltas_held, 1U);
  EXPECT_EQ(cluster.record(3).size(), 100U);
  EXPECT_LT(cluster.core(3).cover_of(kPartition, cluster.replica(1)), counter);

  const auto whole_before = cluster.total(&Stats::large_records_sent);
  cluster.run_for(50ms);
  EXPECT_EQ(cluster.outcome(1, ticket), "101");
  EXPECT_EQ(cluster.record(3).size(), 102U);
  EXPECT_GE(cluster.core(3).cover_of(kPartition, cluster.replica(1)), counter);
  EXPECT_EQ(cluster.total(&Stats::large_records_sent), whole_before);
}

TEST(MergeReplication, AHeldDeltaIsAppliedWhenItsBaseArrives) {
  MergingCluster cluster;
  cluster.add_members(100);
  std::vector<Message> delayed;
  cluster.loses = [&](const Message& message) {
    const bool is_delayed = message.from == NodeId(2) && message.to == NodeId(3);
    if (is_delayed) {
      delayed.push_back(message);
    }
    return is_delayed;
  };
  cluster.run(2, "sadd first");
  const auto ticket = cluster.write(1, cluster.write_of("srem first", 3));
  EXPECT_EQ(cluster.outcome(1, ticket), "waits");
  for (const Message& message : delayed) {
    cluster.deliver(message);
  }
  EXPECT_EQ(cluster.outcome(1, ticket), "101");
  EXPECT_EQ(test::row_bytes(cluster.record(3)), test::row_bytes(cluster.record(1)));
}

TEST(MergeReplication, ADeltaThatIsGivenUpAdvancesNoCover) {
  MergingCluster cluster;
  cluster.add_members(100);
  deafen(cluster, 3);
  cluster.run(2, "sadd missed");
  cluster.loses = [](const Message& message) {
    return message.type == MessageType::kSync || message.type == MessageType::kPrints;
  };
  const auto ticket = cluster.write(1, cluster.write_of("sadd next", 3));
  const auto counter = cluster.core(1).last_counter(kPartition);
  for (int i = 0; i < 10; ++i) {
    WriteRequest other = cluster.write_of("incr 1");
    other.key = "other";
    cluster.write(1, other);
    cluster.run_for(1s);
    ASSERT_LT(cluster.core(3).cover_of(kPartition, cluster.replica(1)), counter);
  }
  EXPECT_EQ(cluster.result(1, ticket)->ended, Ended::kUnknown);
}

TEST(MergeReplication, AMalformedRecordIsNotAcknowledged) {
  MergingCluster cluster;
  cluster.add_members(100);
  const std::string before = cluster.agreed();
  cluster.write(1, cluster.write_of("sadd x", 3));
  const Message real = test::of_type(cluster.network(), MessageType::kRows, 2).at(0);
  Bytes patch;
  begin_patch({}, patch);
  add_step({0, "no delta"}, patch);
  Row row;
  put(row, {{cluster.replica(1), 1'000'000}, {1}, false, std::nullopt, "no elements"}, {});
  Bytes record;
  encode(row, record);
  for (const Bytes& bytes : {patch, patch.substr(0, 5), record, record.substr(0, 9)}) {
    Message message = real;
    message.rows = {};
    message.rows.add(kMergedKey, bytes);
    cluster.deliver(message);
    EXPECT_TRUE(test::of_type(cluster.network(), MessageType::kRowsDone).empty());
    EXPECT_EQ(test::show(cluster.record(2)), before);
  }
}

TEST(MergeReplication, QuorumReadsUnderWritesSendNoWholeRecord) {
  MergingCluster cluster;
  cluster.add_members(500);
  const auto whole_before = cluster.total(&Stats::large_records_sent);
  Prng prng(1);
  std::vector<std::uint64_t> reads;
  for (unsigned i = 0; i < 300; ++i) {
    cluster.write(1 + i % 3, cluster.write_of("sadd new" + std::to_string(i), 1 + i % 2));
    reads.push_back(cluster.read(1 + i / 3 % 3, cluster.read_of("size", 2)));
    cluster.pass(1ms);
    for (auto left = prng.below(2 * cluster.network().size()); left > 0; --left) {
      if (!cluster.network().empty()) {
        cluster.deliver_at(0);
      }
    }
  }
  cluster.run_for(5s);
  for (unsigned i = 0; i < reads.size(); ++i) {
    ASSERT_EQ(cluster.result(1 + i / 3 % 3, reads[i])->ended, Ended::kDone);
  }
  EXPECT_EQ(cluster.query(2, "size", 2), "800");
  EXPECT_GT(cluster.total(&Stats::read_repairs), 0U);
  EXPECT_EQ(cluster.total(&Stats::large_records_sent), whole_before);
}

TEST(MergeReplication, AQuorumReadWritesBackWhatItShows) {
  for (const int members : {1, 100}) {
    MergingCluster cluster;
    cluster.add_members(members);
    cluster.loses = [](const Message&) { return true; };
    cluster.run(1, "sadd x");
    cluster.run(2, "sadd y");
    cluster.isolate(3);
    cluster.drop_anti_entropy();
    EXPECT_EQ(cluster.query(1, "size", 2), std::to_string(members + 2));
    EXPECT_EQ(cluster.record(2).size(), members + 2);
  }
}

TEST(MergeReplication, ARemovalAtQuorumSeesAcknowledgedAdditions) {
  MergingCluster cluster;
  cluster.add_members(1);
  deafen(cluster, 3);
  cluster.run(1, "sadd x", 2);
  cluster.drop_anti_entropy();
  WriteRequest removal = cluster.write_of("srem x", 2);
  removal.r = 2;
  EXPECT_EQ(cluster.outcome(3, cluster.write(3, removal)), "2");
  EXPECT_EQ(cluster.agreed(), "{m0}");
}

TEST(MergeReplication, ANodeWithoutAReplicaForwardsCommands) {
  MergingCluster cluster(merging(4));
  EXPECT_EQ(cluster.query(4), "-");
  EXPECT_EQ(cluster.run(4, "sadd a", 2), "0");
  EXPECT_EQ(cluster.run(4, "sadd b", 2), "1");
  EXPECT_EQ(cluster.query(4, "all", 2), "{a b}");
  EXPECT_EQ(cluster.run(4, "nonsense"), "unknown command");
  EXPECT_EQ(cluster.query(4, "nonsense"), "unknown command");
  EXPECT_EQ(cluster.agreed(), "{a b}");
}

TEST(MergeReplication, ForwardedCommandsOfOneKeySeeEachOtherWithoutReplication) {
  MergingCluster cluster(merging(4));
  cluster.run(1, "set 0", 3);
  cluster.run_for(5s);
  cluster.loses = [](const Message& message) {
    return message.from != NodeId(4) && message.to != NodeId(4);
  };
  for (int count = 1; count <= 20; ++count) {
    cluster.run(4, "incr 1");
    ASSERT_EQ(cluster.query(4), std::to_string(count));
  }
}

TEST(MergeReplication, AForwardedReadTriesAnotherReplicaButAWriteDoesNot) {
  MergingCluster cluster(merging(4));
  cluster.run(1, "set 0", 3);
  int lost = 0;
  cluster.loses = [&](const Message& message) {
    return message.type == MessageType::kWriteDone ||
           (message.type == MessageType::kQueryDone && ++lost < 3);
  };
  const auto write = cluster.write(4, cluster.write_of("incr 1", 3));
  cluster.run_for(5s);
  EXPECT_EQ(cluster.result(4, write)->ended, Ended::kUnknown);
  const auto read = cluster.read(4, cluster.read_of("all"));
  cluster.run_for(5s);
  EXPECT_EQ(cluster.outcome(4, read), "1");
  EXPECT_EQ(lost, 3);
}

TEST(MergeReplication, HintsCarryMissedWrites) {
  auto setup = merging(4);
  setup.options.hint_life = 60s;
  MergingCluster cluster(setup);
  cluster.add_members(100);
  cluster.drop_anti_entropy();
  cluster.stop(3);
  cluster.run(1, "srem m1");
  cluster.start(3);
  cluster.run_for(1s);
  EXPECT_EQ(cluster.record(3).size(), 99U);

  // Only the stand-in is left to deliver these two concurrent writes.
  cluster.stop(3);
  cluster.cut(1, 2, false);
  for (const unsigned id : {1, 2}) {
    WriteRequest request = cluster.write_of("srem m1" + std::to_string(id), 2);
    request.sloppy = true;
    EXPECT_EQ(cluster.outcome(id, cluster.write(id, request)), "99");
  }
  cluster.crash(1);
  cluster.crash(2);
  cluster.start(3);
  cluster.run_for(1s);
  EXPECT_EQ(cluster.record(3).size(), 97U);
}

TEST(MergeReplication, ARestartReplaysPatches) {
  auto setup = merging();
  setup.fsync = true;
  MergingCluster cluster(setup);
  cluster.add_members(100);
  cluster.run(2, "srem m1", 3);
  cluster.checkpoint(1);
  cluster.run(3, "sadd x", 3);
  ASSERT_GE(cluster.node(1).synced.patches.begin()->second.size(), 2U);
  const Bytes before = test::row_bytes(cluster.record(1));
  for (const unsigned id : {1, 2, 3}) {
    cluster.restart(id, id != 2);
    EXPECT_EQ(test::row_bytes(cluster.record(id)), before);
  }
  EXPECT_TRUE(cluster.converged());
}

TEST(MergeReplication, ColdRecordsAreFetchedForEveryUse) {
  auto setup = merging();
  setup.cold = true;
  MergingCluster cluster(setup);
  cluster.add_members(100);
  const auto chill = [&cluster] {
    cluster.run_for(1s);
    for (const unsigned id : {1, 2, 3}) {
      cluster.checkpoint(id);
    }
    return cluster.total(&Stats::cold) == 3;
  };
  ASSERT_TRUE(chill());
  EXPECT_EQ(cluster.query(1, "size"), "100");
  ASSERT_TRUE(chill());
  EXPECT_EQ(cluster.run(2, "srem m1", 3), "100");
  ASSERT_TRUE(chill());
  EXPECT_EQ(cluster.query(3, "size", 3), "99");
  ASSERT_TRUE(chill());
  EXPECT_EQ(cluster.run(1, ""), "empty command");
  EXPECT_EQ(cluster.run(1, "del", 3), "99");
  EXPECT_EQ(cluster.agreed(), "-");
}

TEST(MergeReplication, CountsAcrossMovesThereAndBack) {
  MergingCluster cluster(merging(5));
  int count = 0;
  for (const std::vector<unsigned>& to : {std::vector<unsigned>{4, 5, 3}, {1, 2, 3}}) {
    do {
      for (unsigned id = 1; id <= 5; ++id, ++count) {
        cluster.write(id, cluster.write_of("hincr n 1 hset f" + std::to_string(count) + " v", 2));
        cluster.settle();
      }
      ASSERT_TRUE(cluster.advance_move(to));
      ASSERT_EQ(cluster.query(1, "size", 2), std::to_string(count + 1));
    } while (cluster.config().phase != MovePhase::kStable);
  }
  test::rest(cluster);
  EXPECT_TRUE(cluster.agreed().ends_with(" n=60]")) << cluster.agreed();
}

TEST(MergeReplication, ASessionSeesAndRemovesItsOwnAddition) {
  for (const int members : {1, 100}) {
    MergingCluster cluster;
    cluster.add_members(members);
    const auto add_unseen = [&](const std::string& command) {
      deafen(cluster, 3);
      const auto ticket = cluster.write(1, cluster.write_of(command));
      cluster.settle();
      cluster.drop_anti_entropy();
      return cluster.result(1, ticket)->row.context;
    };
    ReadRequest read = cluster.read_of("size");
    read.since = add_unseen("sadd x");
    EXPECT_EQ(cluster.core(3).query_here(read, cluster.now(3)), nullptr);
    EXPECT_EQ(cluster.outcome(3, cluster.read(3, read)), std::to_string(members + 1));
    WriteRequest removal = cluster.write_of("srem y");
    removal.since = add_unseen("sadd y");
    cluster.outcome(3, cluster.write(3, removal));
    EXPECT_EQ(cluster.record(1).size(), members + 1);
  }
}

TEST(MergeReplication, AWriteCatchesUpIfItsNodeBecomesACoordinatorWhileItWaits) {
  auto setup = merging(4);
  setup.cold = true;
  MergingCluster cluster(setup);
  cluster.add_members(20);
  while (cluster.config().phase != MovePhase::kSync) {
    ASSERT_TRUE(cluster.advance_move({1, 2, 4}));
  }
  deafen(cluster, 4);
  const auto added = cluster.write(1, cluster.write_of("sadd x"));
  cluster.settle();
  cluster.drop_anti_entropy();
  ASSERT_TRUE(cluster.core(4).table(kPartition)->is_cold(kMergedKey));

  WriteRequest removal = cluster.write_of("srem x");
  removal.since = cluster.result(1, added)->row.context;
  const auto removed = cluster.write(4, removal);
  auto& config = cluster.config();
  config.complete = config.placement++;
  config.phase = MovePhase::kSwitch;
  std::swap(config.replicas, config.others);
  cluster.configure();
  cluster.outcome(4, removed);
  ASSERT_EQ(cluster.result(4, removed)->coordinator, NodeId(4));
  EXPECT_EQ(cluster.query(1, "size", 3), "20");
}

TEST(MergeReplication, ADeltaCarriesItsCauses) {
  auto setup = merging();
  setup.causal = true;
  MergingCluster cluster(setup);
  cluster.add_members(100);
  deafen(cluster, 3);
  WriteRequest question = cluster.write_of("set why");
  question.key = "question";
  const auto asked = cluster.write(1, question);
  cluster.settle();
  cluster.drop_anti_entropy();
  WriteRequest answer = cluster.write_of("sadd answer");
  answer.since = cluster.result(1, asked)->row.context;
  cluster.outcome(2, cluster.write(2, answer));

  const auto seen = cluster.read(3, cluster.read_of("size"));
  ASSERT_EQ(cluster.outcome(3, seen), "101");
  ReadRequest read = cluster.read_of("all");
  read.key = "question";
  read.since = cluster.result(3, seen)->row.context;
  EXPECT_EQ(cluster.outcome(3, cluster.read(3, read)), "why");
}

TEST(MergeReplication, APipelineKeepsItsOrderWhenItsReadsEndInAnother) {
  MergingCluster cluster;
  cluster.run_for(2s);
  const auto begin = [&cluster](const std::string& command) {
    auto request = MergingCluster::write_of(command, 2);
    request.r = 2;
    request.pipeline = 1;
    return cluster.write(1, request);
  };
  const auto first = begin("set 10");
  ASSERT_EQ(test::of_type(cluster.network(), MessageType::kRead).size(), 1U);
  cluster.lose(MessageType::kRead, 2);
  cluster.lose(MessageType::kRead, 3);
  const auto second = begin("incr 1");
  EXPECT_EQ(cluster.outcome(1, second), "waits");
  cluster.run_for(1s);
  EXPECT_EQ(cluster.outcome(1, first), "0");
  EXPECT_EQ(cluster.outcome(1, second), "1");
  EXPECT_EQ(cluster.agreed(), "11");
}

}  // namespace
}  // namespace kvorum::dynamo::replication_test
