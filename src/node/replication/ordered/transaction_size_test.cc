#include "node/replication/ordered/transaction_size.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "kv/commands/transaction_size.h"
#include "kv/machine/test_log.h"

namespace kvorum::node::transaction_size_test {

// Evaluation takes longer, so ordinary transactions must avoid it.
TEST(TransactionSize, OnlyCommandsThatCanUseMuchDataCount) {
  kv::Machine machine(kv::kTestPartition, {});
  kv::TestLog log(machine);
  std::string members = "ZADD large";
  for (int i = 0; i < 50'000; ++i) {
    members += fmt::format(" {0} {0}", i);
  }
  log.apply(kv::spec_from(members));
  log.apply(kv::spec_from("ZADD small 1 a"));
  const Outbox outbox(ClientId(7));
  const PendingGrowth pending(outbox, 1);
  const auto may_fail = [&](const std::vector<std::string>& lines,
                            TableAccess access = TableAccess::kOpen) {
    Bytes commands;
    for (const auto& line : lines) {
      encode(kv::spec_from(line).command(), commands);
    }
    Command exec{
        .op = Op::kExec, .number = static_cast<std::int64_t>(lines.size()), .args = {"", commands}};
    limit_memory(exec, std::size_t{4} << 20);
    return may_reach_limit(exec, machine.table(), access, pending);
  };
  EXPECT_FALSE(may_fail({"ZREMRANGEBYSCORE small 0 1", "ZADD small 2 b", "ZCARD small"}));
  EXPECT_FALSE(may_fail({"ZADD large 1 a", "ZREM large b", "ZSCORE large c"}));
  EXPECT_FALSE(may_fail({"ZADD large 1 a", "SET k v"}, TableAccess::kLocked));
  EXPECT_FALSE(may_fail({"ZADD large 1 a", "PERSIST large"}));
  EXPECT_TRUE(may_fail({"ZADD large 1 a", "ZPOPMIN small"}, TableAccess::kLocked));
  EXPECT_FALSE(may_fail({"ZADD small 2 b", "ZPOPMIN small"}, TableAccess::kLocked));
  EXPECT_TRUE(may_fail({"ZADD small 2 b", "ZRANDMEMBER small -9"}, TableAccess::kLocked));
  EXPECT_TRUE(may_fail({"ZADD small 2 b", "ZPOPMIN small"}, TableAccess::kLoading));
  EXPECT_TRUE(may_fail({"ZRANGEBYSCORE large 0 inf", "DEL large"}));
  EXPECT_TRUE(may_fail({"ZUNIONSTORE small 1 large", "ZPOPMIN small 50000"}));
}

// A replica with a list of 300 KB, and a transaction that renames and empties it.
struct ListReplica {
  ListReplica() {
    for (int i = 0; i < 30; ++i) {
      log.apply(kv::spec_from("RPUSH list " + std::string(10'000, 'v')));
    }
    for (const auto* line : {"RENAME list moved", "LPOP moved 30"}) {
      const auto spec = kv::spec_from(line);
      auto command = spec.command();
      limit_memory(command, std::size_t{200} << 10);
      encode(command, commands);
    }
  }
  Command transaction(std::uint32_t flags, std::size_t limit) const {
    Command exec{.op = Op::kExec, .flags = flags, .number = 2, .args = {"", commands}};
    limit_memory(exec, limit);
    return exec;
  }
  std::string apply(std::uint32_t flags, std::size_t limit) {
    Bytes body;
    encode(transaction(flags, limit), body);
    Bytes run;
    encode(RunHead{kv::kTestClient, log.seq++, 1, static_cast<std::uint32_t>(body.size())}, run);
    return log.apply(run + body).substr(0, 60);
  }

  kv::Machine machine{kv::kTestPartition, {}};
  kv::TestLog log{machine};
  Bytes commands;
};

TEST(TransactionSize, AReplicaRefusesAllOfALargeTransaction) {
  ListReplica replica;
  EXPECT_THAT(replica.apply(kCheckedOnce, 200 << 10),
              testing::StartsWith("-ERR this command needs more than 204800 bytes"));
  EXPECT_EQ(replica.log.run(kv::spec_from("LLEN list")), ":30");
}

TEST(TransactionSize, NoCommandOfAnAdmittedTransactionFailsAlone) {
  EXPECT_THAT(ListReplica().apply(kCheckedOnce, 4 << 20), testing::StartsWith("[+OK, [\"vvv"));
}

TEST(TransactionSize, OlderEntriesKeepTheirMeaning) {
  EXPECT_THAT(ListReplica().apply(0, 200 << 10), testing::StartsWith("[+OK, -ERR this command"));
}

TEST(TransactionSize, ANodeRequestsEvaluationFromHalfTheLimit) {
  ListReplica replica;
  const auto& table = replica.machine.table();
  const Outbox outbox(ClientId(7));
  const PendingGrowth pending(outbox, 1);
  const auto size = kv::transaction_size(replica.transaction(0, 4 << 20), &table);
  const auto is_evaluated = [&](std::size_t limit) {
    return may_reach_limit(replica.transaction(0, limit), table, TableAccess::kOpen, pending);
  };
  EXPECT_TRUE(is_evaluated(2 * size - 2048));
  EXPECT_FALSE(is_evaluated(2 * size + 2048));
}

}  // namespace kvorum::node::transaction_size_test
