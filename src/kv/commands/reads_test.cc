#include <gmock/gmock.h>

#include "kv/commands/execute.h"
#include "kv/machine/test_log.h"

namespace kvorum::kv::reads_test {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string numbered(const std::string& pattern, int count) {
  std::string all;
  for (int i = 0; i < count; ++i) {
    all += fmt::format(fmt::runtime(pattern), i);
  }
  return all;
}

class DirectReads : public testing::Test {
 protected:
  void write(const std::string& line) { log_.apply(spec_from(line)); }

  std::string read(const std::string& line) {
    const auto spec = spec_from(line);
    auto command = spec.command();
    limit_memory(command, std::size_t{100} << 10);
    TextReply reply;
    machine_.read(command, {WallMs(), &lookups_}, reply);
    return reply.take();
  }

  bool is_short(const std::string& line) const {
    return is_short_read(spec_from(line).command(), machine_.table());
  }

  Machine machine_{kTestPartition, {}};
  TestLog log_{machine_};
  Lookups lookups_;
};

TEST_F(DirectReads, ManyKeysKeepTheirOrderAndCountOnce) {
  write("MSET k1 overwritten" + numbered(" k{0} v{0}", 70));
  TextReply expected;
  expected.array(75);
  for (int i = 0; i < 75; ++i) {
    i < 70 ? expected.bulk(fmt::format("v{}", i)) : expected.nil();
  }
  EXPECT_EQ(read("MGET" + numbered(" k{}", 75)), expected.take());
  expected.integer(2);
  EXPECT_EQ(read("EXISTS k1 absent k1"), expected.take());
  read("STRLEN k1");
  EXPECT_EQ(lookups_.hits, 73U);
  EXPECT_EQ(lookups_.misses, 6U);
}

TEST_F(DirectReads, MgetObeysTheMemoryLimitAfterAStringHasGrown) {
  for (const auto flags : {0U, unsigned{kVersion6}}) {  // flat, and paged
    write("FLUSHDB");
    write("MSET a 1 b 2");
    auto append = spec_from("APPEND a " + std::string(20'000, 'x'));
    append.flags = flags;
    log_.apply(append);
    log_.apply(append);
    EXPECT_THAT(read("MGET a a b"), Not(HasSubstr("needs more than")));
    EXPECT_THAT(read("MGET a a a"), HasSubstr("needs more than"));
  }
}

TEST_F(DirectReads, AFastReadObeysTheMemoryLimitAndCountsOnce) {
  write("HSET h f " + std::string(20'000, 'x'));
  EXPECT_THAT(read("HMGET h f"), HasSubstr("xxx"));
  EXPECT_THAT(read("HMGET h f f f f f f"), HasSubstr("needs more than"));
  read("HGET absent f");
  EXPECT_EQ(lookups_.hits, 2U);
  EXPECT_EQ(lookups_.misses, 1U);
}

TEST_F(DirectReads, ARepeatedLookupSeesEveryChange) {
  const auto expect_after = [this](const std::string& line, const std::optional<Bytes>& value) {
    write(line);
    EXPECT_EQ(machine_.get("{t}"), value) << line;
  };
  expect_after("SET {t} 1", "1");
  expect_after("SET {t} " + Bytes(500, 'x'), Bytes(500, 'x'));
  expect_after("MSET" + numbered(" {{t}}{} v", 100), Bytes(500, 'x'));
  expect_after("DEL {t}", std::nullopt);
  expect_after("SET {t} 2", "2");
  expect_after("FLUSHDB", std::nullopt);
}

TEST_F(DirectReads, ReportsOnFewConsumersAreShortHoweverManyEntriesArePending) {
  for (int i = 0; i < 300; ++i) {
    write("XADD x * f v");
  }
  write("XGROUP CREATE x g 0");
  write("XREADGROUP GROUP g c STREAMS x >");
  const auto reports = {"XINFO GROUPS x", "XINFO CONSUMERS x g", "XPENDING x g",
                        "XPENDING x g - + 100"};
  for (const auto* line : reports) {
    EXPECT_TRUE(is_short(line)) << line;
  }
  for (const auto* line : {"XINFO STREAM x", "XPENDING x g - + 101", "XPENDING x g IDLE 1 1 + 1"}) {
    EXPECT_FALSE(is_short(line)) << line;
  }
  write("XGROUP CREATECONSUMER x g " + Bytes(3000, 'd'));
  for (const auto* line : reports) {
    EXPECT_FALSE(is_short(line)) << line;
  }
}

// A pipeline continues only while the estimates of its replies are small.
TEST_F(DirectReads, TheEstimateOfAConsumersHistoryIgnoresTheEntriesOfOthers) {
  write("XGROUP CREATE x g 0 MKSTREAM");
  for (int i = 0; i < 1000; ++i) {
    write("XADD x * f " + Bytes(100, 'v'));
  }
  write("XREADGROUP GROUP g me COUNT 2 STREAMS x >");
  write("XREADGROUP GROUP g busy COUNT 500 STREAMS x >");
  const auto estimate = [this](const std::string& consumer, const std::string& id) {
    return machine_.value_bytes(
        spec_from("XREADGROUP GROUP g " + consumer + " STREAMS x " + id).command());
  };
  EXPECT_LT(estimate("me", "0"), 5000U);
  EXPECT_LT(estimate("new", "0"), 5000U);
  EXPECT_GT(estimate("busy", "0"), 50'000U);
  EXPECT_GT(estimate("me", ">"), 49'800U);

  const auto disk = store::open_mem();
  checkpoint(machine_, *disk);
  while (machine_.evict(1'000'000)) {
  }
  ASSERT_GT(machine_.cold(), 0U);
  EXPECT_LT(estimate("me", "0"), 50'000U);
  EXPECT_GT(estimate("busy", "0"), 50'000U);
}

TEST_F(DirectReads, OnlyBoundedWorkIsShort) {
  write("SADD few a b");
  write("SADD many" + numbered(" {:050}", 1000));
  write("ZADD z" + numbered(" 1 {:050}", 1000));
  write("SET bits " + Bytes(50'000, 'x'));
  for (const auto* line : {"SINTER few few", "SSCAN few 0 COUNT 5", "SRANDMEMBER many 3",
                           "ZRANGE z 0 1", "BITCOUNT absent"}) {
    EXPECT_TRUE(is_short(line)) << line;
  }
  for (const auto* line : {"SINTER many many", "SSCAN few 0 match *a*", "SRANDMEMBER few -999999",
                           "ZRANGE z 0 1 BYSCORE", "BITCOUNT bits", "SORT_RO few", "LCS a b"}) {
    EXPECT_FALSE(is_short(line)) << line;
  }
}

TEST_F(DirectReads, OneHugeElementAmongSmallOnesIsNotShort) {
  write("RPUSH l" + numbered(" {:050}", 1000));
  write("HSET h" + numbered(" {:050} v", 1000));
  const auto reads = {"LINDEX l 5", "LRANGE l 5 5", "HRANDFIELD h 1 WITHVALUES"};
  for (const auto* line : reads) {
    EXPECT_TRUE(is_short(line)) << line;
  }
  write("LSET l 5 " + Bytes(50'000, 'x'));
  write("HSET h huge " + Bytes(50'000, 'x'));
  for (const auto* line : reads) {
    EXPECT_FALSE(is_short(line)) << line;
  }
}

}  // namespace
}  // namespace kvorum::kv::reads_test
