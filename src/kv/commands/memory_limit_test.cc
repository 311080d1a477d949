#include "kv/commands/memory_limit.h"

#include <gmock/gmock.h>

#include <map>
#include <sstream>

#include "kv/base/kept_reply.h"
#include "kv/machine/test_log.h"
#include "model/calls.h"

namespace kvorum::kv::memory_limit_test {
namespace {

constexpr std::size_t kLimit = 100 << 10;
constexpr const char* kRefusal =
    "-ERR this command needs more than 102400 bytes of memory; nothing was done";

Bytes repeat(const Bytes& text, int count) {
  Bytes all;
  for (int i = 0; i < count; ++i) {
    all += fmt::format(fmt::runtime(text), i);
  }
  return all;
}

Bytes encoded(const Spec& spec, std::size_t limit = kLimit) {
  auto command = spec.command();
  if (limit != 0) {
    limit_memory(command, limit);
  }
  Bytes bytes;
  encode(command, bytes);
  return bytes;
}

Bytes encoded(const std::string& line, std::size_t limit = kLimit) {
  return encoded(spec_from(line), limit);
}

constexpr const char* kAdvice = ". To raise the limit, use CONFIG SET command_memory_bytes";

// As a node logs it from cluster version 7 on.
Bytes exact(const std::string& line) {
  auto spec = spec_from(line);
  spec.flags |= kVersion7;
  return encoded(spec);
}

Bytes transaction(const std::string& lines, Op op = Op::kExec) {
  Spec spec{op, {"", ""}};
  std::istringstream stream(lines);
  for (std::string line; std::getline(stream, line, ';'); ++spec.number) {
    spec.args[1] += encoded(line);
  }
  return encoded(spec);
}

// The parameter says whether all values are cold. The replies are the same.
class MemoryLimit : public testing::TestWithParam<bool> {
 protected:
  MemoryLimit() {
    const Bytes value(10'000, 'v');
    const Bytes member = " {0}" + Bytes(1000, 'm');
    for (const auto& line :
         {"MSET" + repeat(" k{} " + value, 30), "SET short " + Bytes(1000, 's'),
          "SADD one " + value, "HSET h f " + value, "RPUSH l" + repeat(member, 300),
          "SADD s" + repeat(member, 300), "ZADD z" + repeat(" {0}" + member, 300),
          "RPUSH ids" + repeat(" {}", 30), "SADD a" + repeat(" a{:08}", 700),
          "SADD b" + repeat(" b{:08}", 700), "GEOADD g" + repeat(" 1 1" + member, 300)}) {
      log_.apply(spec_from(line));
    }
  }

  bool fetch(std::vector<ColdRow>& missing) {
    for (const auto& row : missing) {
      const auto stored =
          store_->find_rows(kTestPartition, machine_.generation(), {row.key}).value().front();
      fetched_[row.key] = stored.value_or("").size();
      EXPECT_TRUE(machine_.restore(row, stored));
    }
    return !std::exchange(missing, {}).empty();
  }

  std::size_t fetched_bytes() const {
    std::size_t bytes = 0;
    for (const auto& [key, size] : fetched_) {
      bytes += size;
    }
    return bytes;
  }

  // Applies one entry; reads run at their place in it.
  std::string apply(const Bytes& commands, std::uint32_t count = 1) {
    checkpoint(machine_, *store_);
    while (GetParam() && machine_.evict(1000)) {
    }
    fetched_.clear();
    Bytes run;
    encode(RunHead{kTestClient, log_.seq, count, static_cast<std::uint32_t>(commands.size())}, run);
    log_.seq += count;
    const Entry entry{Term(3), machine_.applied().next(), EntryType::kCommands, log_.now,
                      share(run + commands)};
    std::vector<ColdRow> missing;
    for (bool again = GetParam(); again; again = fetch(missing)) {
      machine_.missing(entry, missing);
      if (missing.empty()) {
        machine_.try_out(entry, [](auto&&...) {}, missing);
      }
    }
    return log_.apply(*entry.payload);
  }

  void expect_refusal_only(const Bytes& command, const Bytes& advice = "") {
    const auto digest = machine_.digest();
    EXPECT_EQ(apply(command).substr(0, 200), kRefusal + advice);
    EXPECT_EQ(machine_.digest(), digest);
  }

  void expect_refusal(const Bytes& command) {
    expect_refusal_only(command);
    EXPECT_LE(fetched_bytes(), kLimit + kLimit / 10);
  }

  Machine machine_{kTestPartition, {}};
  TestLog log_{machine_};
  std::unique_ptr<store::Store> store_ = store::open_mem();
  std::map<Bytes, std::size_t> fetched_;
};

TEST_P(MemoryLimit, RefusesWithoutChangingOrFetchingMuch) {
  for (const auto& line : std::vector<Bytes>{"MGET" + repeat(" k0", 11),
                                             "MGET" + repeat(" k{}", 30),
                                             "HMGET h" + repeat(" f", 11),
                                             "BITOP OR d" + repeat(" k{}", 30),
                                             "SORT ids" + repeat(" GET #", 300),
                                             "SORT ids LIMIT 0 1" + repeat(" GET k*", 11),
                                             "SORT ids GET k* STORE d",
                                             "SORT ids BY k* ALPHA",
                                             "SORT l ALPHA",
                                             "SRANDMEMBER one -11",
                                             "SRANDMEMBER a -1000000",
                                             "HRANDFIELD h -11 WITHVALUES",
                                             "SPOP s 200",
                                             "SMEMBERS s",
                                             "SUNION a b",
                                             "SUNIONSTORE d a b",
                                             "SINTERSTORE d s s",
                                             "SDIFF s a",
                                             "ZUNIONSTORE d 2 a b",
                                             "ZUNION 2 a b",
                                             "ZRANGESTORE d z 0 -1",
                                             "ZRANGEBYSCORE z 0 200",
                                             "ZPOPMAX z 200",
                                             "ZMPOP 1 z MIN COUNT 200",
                                             "LRANGE l 0 -1",
                                             "RPOP l 200",
                                             "LMPOP 1 l LEFT COUNT 200",
                                             "LPOS l none",
                                             "LREM l 0 none",
                                             "GEORADIUS g 1 1 5 km",
                                             "COPY l d",
                                             "DUMP l",
                                             "LCS short short"}) {
    SCOPED_TRACE(line.substr(0, 40));
    expect_refusal(encoded(line));
  }
}

TEST_P(MemoryLimit, AllowsSmallPartsOfLargeKeys) {
  for (const auto& line : std::vector<Bytes>{
           "MGET" + repeat(" k{}", 10), "SUNIONSTORE d" + repeat(" a", 30), "SRANDMEMBER one -10",
           "SRANDMEMBER one 1000000", "HRANDFIELD h -11", "SINTER s one", "SDIFF one s", "SPOP s 5",
           "ZRANGEBYSCORE z -inf +inf LIMIT 100 50", "LRANGE l 100 190", "LPUSH l x", "LPOS l x",
           "GEORADIUS g 50 50 5 km", "RENAME z other", "LTRIM l 0 1", "DEL s"}) {
    EXPECT_NE(apply(encoded(line)).front(), '-') << line;
    EXPECT_LE(fetched_bytes(), kLimit) << line;
  }
}

TEST_P(MemoryLimit, CoversStreams) {
  for (int i = 1; i <= 40; ++i) {
    log_.apply(spec_from(fmt::format("XADD x {}-0 f {}", i, Bytes(10'000, 'v'))));
  }
  log_.apply(spec_from("XGROUP CREATE x g 0"));
  log_.apply(spec_from("XREADGROUP GROUP g c COUNT 20 STREAMS x >"));
  const auto digest = machine_.digest();
  for (const auto& line :
       std::vector<Bytes>{"XRANGE x - +", "XREVRANGE x + - COUNT 11",
                          "XREAD COUNT 6 STREAMS x x 0 0", "XREADGROUP GROUP g c STREAMS x >",
                          "XREADGROUP GROUP g c STREAMS x 0", "XAUTOCLAIM x g d 0 0",
                          "XCLAIM x g d 0" + repeat(" 1-0", 11), "XINFO STREAM x FULL COUNT 0"}) {
    EXPECT_EQ(apply(encoded(line)).substr(0, 100), kRefusal) << line;
  }
  EXPECT_EQ(machine_.digest(), digest);
  EXPECT_THAT(apply(encoded("XREVRANGE x + - COUNT 9")), testing::StartsWith("[[\"40-0"));
  EXPECT_THAT(apply(encoded("XREADGROUP GROUP g c COUNT 9 STREAMS x >")),
              testing::HasSubstr("29-0"));
}

TEST_P(MemoryLimit, RepliesCountAtTheirRealSizeInNewEntriesOnly) {
  const Bytes name(40'000, 'n');
  for (const auto& line : std::vector<Bytes>{
           "GEOADD place 1 1 m", "XGROUP CREATE owned g 0 MKSTREAM",
           "XADD fields * " + repeat(" f v", 10'000), "XGROUP CREATE uneven g 0 MKSTREAM",
           "XADD uneven 1-0" + repeat(" f " + name, 3)}) {
    log_.apply(spec_from(line));
  }
  for (int i = 2; i <= 4; ++i) {
    for (const auto* line :
         {"XADD owned {0}-0 f v", "XADD uneven {0}-0 f v", "XGROUP CREATE owned {1}{0} 0",
          "XGROUP CREATECONSUMER uneven g {1}{0}"}) {
      log_.apply(spec_from(fmt::format(fmt::runtime(line), i, name)));
    }
  }
  log_.apply(spec_from("XREADGROUP GROUP g " + name + " STREAMS owned >"));
  log_.apply(spec_from("XREADGROUP GROUP g c STREAMS uneven >"));
  for (const auto& line :
       std::vector<Bytes>{"XPENDING owned g - + 3", "XINFO STREAM owned FULL", "XINFO GROUPS owned",
                          "XINFO CONSUMERS uneven g", "XINFO STREAM uneven", "XRANGE fields - +",
                          "XREAD STREAMS fields 0", "XAUTOCLAIM uneven g d 0 0 COUNT 1",
                          "GEOPOS place" + repeat(" m", 2000)}) {
    SCOPED_TRACE(line.substr(0, 30));
    expect_refusal_only(exact(line), kAdvice);
    EXPECT_EQ(apply(encoded(line)).front(), '[');
  }
  EXPECT_EQ(apply(exact("XPENDING owned g - + 2")).front(), '[');
  EXPECT_EQ(apply(exact("XAUTOCLAIM uneven g d 0 2 COUNT 1")).front(), '[');
}

TEST_P(MemoryLimit, BlockingPopIsRefusedBeforeItReplies) {
  log_.apply(spec_from("ZADD huge 1 " + Bytes(kLimit, 'm')));
  expect_refusal_only(exact("BZPOPMIN huge 0"), kAdvice);
}

TEST_P(MemoryLimit, OldEntriesHaveNoLimit) { EXPECT_EQ(apply(encoded("COPY l d", 0)), ":1"); }

TEST_P(MemoryLimit, TransactionIsRefusedAsAWhole) {
  expect_refusal(transaction("SET x 1;" + repeat("COPY k0 c{};", 11)));
  expect_refusal(transaction(repeat("SETBIT c{} 160000 1;", 6)));
  expect_refusal(transaction(repeat("GET k{};", 30), Op::kExecRead));
  log_.apply({Op::kOpenClient, {}, 0, 9});
  expect_refusal(encoded(Spec{Op::kOnce, {transaction(repeat("GETDEL k{};", 30)), "1"}, 0, 9, 1}));
  EXPECT_THAT(apply(transaction(repeat("SETBIT c 160000 1;GETBIT k0 1;", 50))),
              testing::Not(testing::HasSubstr("ERR")));
}

TEST_P(MemoryLimit, TransactionThatGrowsWhileItRunsStaysWithinTheLimit) {
  const auto keys = machine_.size();
  EXPECT_THAT(apply(transaction("COPY k0 new;" + repeat("COPY new c{};", 30))),
              testing::HasSubstr(kRefusal));
  EXPECT_EQ(machine_.size(), keys + 10);
  const auto reply = apply(transaction(repeat("HGET h f;", 30) + "COPY k0 last"));
  EXPECT_LT(reply.size(), kLimit);
  EXPECT_THAT(reply, testing::EndsWith("done, :1]")) << "reads do not make a write fail";
}

TEST_P(MemoryLimit, EarlierCommandOfTheEntryCanMakeRoom) {
  EXPECT_EQ(
      apply(encoded("DEL" + repeat(" k{}", 28)) + encoded("BITOP OR d" + repeat(" k{}", 30)), 2),
      ":28 :10000");
}

INSTANTIATE_TEST_SUITE_P(Cold, MemoryLimit, testing::Bool());

Bytes recorded_read(const Machine& machine, const Spec& spec) {
  auto command = spec.command();
  limit_memory(command, 64 << 20);
  Bytes recorded;
  ReplyRecorder recorder(recorded);
  machine.read(command, {}, recorder);
  return recorded;
}

// A buffer that only doubles is twice as large as some of these replies.
TEST(ReservedReply, ItsBufferEndsNearItsSize) {
  Machine machine(kTestPartition, {});
  TestLog log(machine);
  const Bytes value(200'000, 'v');
  for (int i = 0; i < 50; ++i) {
    log.apply(spec_from("RPUSH l " + value));
    log.apply(spec_from(fmt::format("HSET h {} {}", i, value)));
    if (i < 20) {
      continue;
    }
    for (const auto* const line : {"LRANGE l 0 -1", "HGETALL h"}) {
      const auto recorded = recorded_read(machine, spec_from(line));
      EXPECT_GT(recorded.size(), (i + 1) * value.size()) << line;
      EXPECT_LT(recorded.capacity(), recorded.size() / 4 * 5) << line << " of " << i + 1;
    }
  }
}

TEST(ReservedReply, ATransactionsBufferEndsNearItsSize) {
  struct Case {
    std::size_t first, second, value_bytes;
  };
  for (const auto one : {Case{40, 10, 200'000}, Case{3, 4, 1'000'000}, Case{3, 4, 3'000'000}}) {
    Machine machine(kTestPartition, {});
    TestLog log(machine);
    const Bytes value(one.value_bytes, 'v');
    for (std::size_t i = 0; i < one.first + one.second; ++i) {
      log.apply(spec_from(fmt::format("HSET {} {} {}", i < one.first ? "a" : "b", i, value)));
    }
    const auto commands = encoded("HGETALL a", 0) + encoded("HGETALL b", 0);
    const auto recorded = recorded_read(machine, {Op::kExecRead, {"", commands}, 0, 2});
    EXPECT_GT(recorded.size(), (one.first + one.second) * value.size());
    EXPECT_LT(recorded.capacity(), recorded.size() / 4 * 5) << "values of " << value.size();
  }
}

// The transaction's estimate omits the range, so it proves too low at the second command.
TEST(ReservedReply, ACommandCorrectsItsTransactionsEstimate) {
  Machine machine(kTestPartition, {});
  TestLog log(machine);
  const Bytes value(200'000, 'v');
  for (int i = 0; i < 50; ++i) {
    log.apply(spec_from(fmt::format("HSET h {} {}", i, value)));
    if (i < 10) {
      log.apply(spec_from("RPUSH l " + value));
    }
  }
  const auto commands = encoded("LRANGE l 0 -1", 0) + encoded("HGETALL h", 0);
  const auto recorded = recorded_read(machine, {Op::kExecRead, {"", commands}, 0, 2});
  EXPECT_GT(recorded.size(), 60 * value.size());
  EXPECT_LT(recorded.capacity(), recorded.size() / 4 * 5);
}

TEST(ReservedReply, ASmallValueAfterALargeOneNeedsNoCopy) {
  Bytes recorded;
  ReplyRecorder recorder(recorded);
  recorder.expect(11'000'000);
  recorder.array(2);
  recorder.bulk(Bytes(8'000'000, 'v'));
  const auto capacity = recorded.capacity();
  recorder.bulk(Bytes(3'000'000, 'v'));
  EXPECT_EQ(recorded.capacity(), capacity);
}

TEST(ReservedReply, AnEstimateThatIsFarTooHighTakesNoMemory) {
  Bytes recorded;
  ReplyRecorder recorder(recorded);
  recorder.expect(100 << 20);
  for (int i = 0; i < 30; ++i) {
    recorder.bulk(Bytes(100'000, 'v'));
    EXPECT_LE(recorded.capacity(), 2 * recorded.size() + 1000);
  }
}

}  // namespace
}  // namespace kvorum::kv::memory_limit_test
