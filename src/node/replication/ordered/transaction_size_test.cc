#include "node/replication/ordered/transaction_size.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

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
    return may_fail_in_part(exec, machine.table(), access, pending);
  };
  EXPECT_FALSE(may_fail({"ZREMRANGEBYSCORE small 0 1", "ZADD small 2 b", "ZCARD small"}));
  EXPECT_FALSE(may_fail({"ZADD large 1 a", "ZREM large b", "ZSCORE large c"}));
  EXPECT_FALSE(may_fail({"ZADD large 1 a", "SET k v"}, TableAccess::kLocked));
  EXPECT_TRUE(may_fail({"ZADD large 1 a", "ZPOPMIN small"}, TableAccess::kLocked));
  EXPECT_FALSE(may_fail({"ZADD small 2 b", "ZPOPMIN small"}, TableAccess::kLocked));
  EXPECT_TRUE(may_fail({"ZADD small 2 b", "ZRANDMEMBER small -9"}, TableAccess::kLocked));
  EXPECT_TRUE(may_fail({"ZADD small 2 b", "ZPOPMIN small"}, TableAccess::kLoading));
  EXPECT_TRUE(may_fail({"ZRANGEBYSCORE large 0 inf", "DEL large"}));
  EXPECT_TRUE(may_fail({"ZUNIONSTORE small 1 large", "ZPOPMIN small 50000"}));
}

}  // namespace kvorum::node::transaction_size_test
