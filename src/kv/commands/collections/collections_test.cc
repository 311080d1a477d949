// Collections as rows: what tests/e2e/redis_api/redis_test.py, which compares replies with those of
// Redis, cannot see.
#include <gmock/gmock.h>

#include "kv/machine/test_log.h"
#include "model/calls.h"

namespace kvorum::kv {
namespace {

using ::testing::StartsWith;

const std::string kWrongType = "-WRONGTYPE Operation against a key holding the wrong kind of value";

Spec call(Call which, std::vector<Bytes> args) {
  const auto number = static_cast<std::uint8_t>(which);
  const auto op = cmd::kByCall[number]->op;
  return {op, std::move(args), 0, number};
}

class Collections : public ::testing::Test {
 protected:
  void fill() {
    log_.run(call(Call::hset, {"h", "a", "1", "b", "2"}));
    log_.run(call(Call::sadd, {"s", "x", "y", "z"}));
    log_.run(call(Call::rpush, {"l", "1", "2", "3"}));
    log_.run(call(Call::zadd, {"z", "2", "b", "1", "a"}));
    log_.run({Op::kSet, {"t", "text"}});
    log_.run({Op::kExpire, {"h"}, kRelativeTtl, 5000});
  }

  Machine machine_{kTestPartition, Options{}};
  TestLog log_{machine_};
  std::unique_ptr<store::Store> store_ = store::open_mem();
};

TEST_F(Collections, TooManyRepeatsAreOutOfRangeFromVersion7) {
  auto spec = spec_from("hrandfield h -9223372036854770000 withvalues");
  spec.flags |= kVersion6;
  EXPECT_THAT(log_.run(spec), StartsWith("-ERR no more than"));
  spec.flags |= kVersion7;
  EXPECT_THAT(log_.run(spec), StartsWith("-ERR value is out of range"));
}

TEST_F(Collections, RepeatedNamesCountOnceAmongFewAndManyArguments) {
  const auto run = [this](const std::string& line) { return log_.run(spec_from(line)); };
  EXPECT_EQ(run("hset h a 1 b 2 a 3"), ":2");
  EXPECT_EQ(run("hset h c 4 b 5 d 6 c 7 b 8"), ":2");
  EXPECT_EQ(run("hmget h a b c d b"), R"(["3", "8", "7", "6", "8"])");
  EXPECT_EQ(run("hdel h a a x"), ":1");
  EXPECT_EQ(run("sadd s a b a"), ":2");
  EXPECT_EQ(run("sadd s c a d c e"), ":3");
  EXPECT_EQ(run("srem s a x a y b"), ":2");
  EXPECT_EQ(run("srem s c d e e"), ":3");
  EXPECT_EQ(run("exists s"), ":0");
}

TEST_F(Collections, CopyChecksItsDatabaseNumberFromVersion7) {
  auto spec = spec_from("copy a b DB text");
  spec.flags |= kVersion6;
  EXPECT_EQ(log_.run(spec), "-ERR a copy stays in its database");
  spec.flags |= kVersion7;
  EXPECT_EQ(log_.run(spec), "-ERR value is not an integer or out of range");
}

TEST_F(Collections, SumsScoresAndUnsortedSetsFollowTheVersionOfTheCommand) {
  const auto run = [this](const std::string& line, int flags = kVersion7) {
    auto spec = spec_from(line);
    spec.flags |= kVersion6 | flags;
    return log_.run(spec);
  };
  run("zadd big 0.1 m 1e-5 x inf y");
  run("zadd middle 0.2 m 5 y");
  run("zadd small 0.3 m");
  for (const std::string name : {"zunionstore", "zinterstore"}) {
    run(name + " sum 3 big middle small");
    EXPECT_EQ(run("zscore sum m"), "\"0.6\"");
    run(name + " sum 3 big middle small", 0);
    EXPECT_EQ(run("zscore sum m"), "\"0.6000000000000001\"");
  }
  run("zinterstore product 2 big middle weights 0 2");
  EXPECT_EQ(run("zmscore product m y"), R"(["0.4", "0"])");
  EXPECT_EQ(run("zscore big x"), "\"0.00001\"");
  EXPECT_EQ(run("zscore big x", 0), "\"1e-05\"");
  run("sadd set b c aa a");
  EXPECT_EQ(run("sort_ro set by nosort"), R"(["a", "aa", "b", "c"])");
  EXPECT_EQ(run("sort_ro set by nosort", 0), run("smembers set"));
}

TEST_F(Collections, ComeBackFromTheDiskAsTheyWere) {
  fill();
  checkpoint(machine_, *store_);
  auto again = reload(*store_, {});
  EXPECT_EQ(again.digest(), machine_.digest());
  TestLog log(again);
  EXPECT_EQ(log.run({Op::kDump}), log_.run({Op::kDump}));
  EXPECT_EQ(log.run(call(Call::hgetall, {"h"})), "[\"a\", \"1\", \"b\", \"2\"]");
  EXPECT_EQ(log.run({Op::kType, {"z"}}), "+zset");
  EXPECT_EQ(log.run({Op::kSearch, {"t"}}).substr(0, 8), "[[\"text\"");
  log.now = log_.now;
  log.pass(5000);
  EXPECT_EQ(log.run({Op::kExists, {"h", "s"}}), ":1");
}

TEST_F(Collections, StringsLieOnTheDiskAsBefore) {
  log_.run({Op::kSet, {"t", "text"}});
  checkpoint(machine_, *store_);
  auto rows = store_->rows(kTestPartition, machine_.generation());
  Bytes row;
  for (; rows->valid(); rows->next()) {
    row = rows->key().starts_with('r') ? Bytes(rows->value()) : row;
  }
  EXPECT_EQ(row.substr(8), Bytes("\0text", 5));
}

TEST_F(Collections, AGetOfAnyTypeSaysWhichItIs) {
  fill();
  EXPECT_EQ(log_.read({Op::kGet, {"t"}, 0, 1}), "\"text\"");
  EXPECT_EQ(log_.read({Op::kGet, {"none"}, 0, 1}), "nil");
  for (const auto& [key, type] :
       {std::pair("h", "hash"), {"l", "list"}, {"s", "set"}, {"z", "zset"}}) {
    EXPECT_THAT(log_.read({Op::kGet, {key}, 0, 1}), StartsWith("[\"" + Bytes(type) + "\", ["))
        << key;
  }
}

TEST_F(Collections, AreSmallAsLongAsInRedis) {
  const auto encoding_of = [&](Call add, std::size_t size) {
    log_.run({Op::kDel, {"k"}});
    for (std::size_t i = 0; i < size; ++i) {
      const auto number = std::to_string(i);
      log_.run(add == Call::sadd ? call(add, {"k", number}) : call(add, {"k", number, number}));
    }
    return log_.read(call(Call::object, {"ENCODING", "k"}));
  };
  EXPECT_EQ(encoding_of(Call::hset, 512), "\"listpack\"");
  EXPECT_EQ(encoding_of(Call::hset, 513), "\"hashtable\"");
  EXPECT_EQ(encoding_of(Call::sadd, 512), "\"intset\"");
  EXPECT_EQ(encoding_of(Call::sadd, 513), "\"hashtable\"");
  EXPECT_EQ(encoding_of(Call::zadd, 128), "\"listpack\"");
  EXPECT_EQ(encoding_of(Call::zadd, 129), "\"skiplist\"");
}

TEST_F(Collections, OfAnotherTypeAreRefusedAndStayAsTheyAre) {
  fill();
  const auto digest = machine_.digest();
  const Spec wrong[] = {{Op::kGet, {"h"}},
                        {Op::kAppend, {"s", "x"}},
                        {Op::kIncrBy, {"l"}, 0, 1},
                        {Op::kStrLen, {"z"}},
                        {Op::kGetDel, {"h"}},
                        {Op::kCas, {"h", "", "x"}},
                        {Op::kSet, {"h", "x"}, kReturnOld},
                        call(Call::hget, {"t", "a"}),
                        call(Call::sadd, {"h", "a"}),
                        call(Call::lpush, {"z", "a"}),
                        call(Call::zadd, {"l", "1", "a"})};
  for (const auto& spec : wrong) {
    EXPECT_EQ(log_.run(spec), kWrongType) << static_cast<int>(spec.op) << " " << spec.number;
  }
  EXPECT_EQ(log_.run({Op::kMGet, {"h", "t"}}), "[nil, \"text\"]");
  EXPECT_EQ(machine_.digest(), digest);
}

TEST_F(Collections, ThatAreTooLongAreRefusedAndStayAsTheyAre) {
  Options options;
  options.max_value_bytes = 100;
  Machine small(kTestPartition, options);
  TestLog log(small);
  EXPECT_EQ(log.run(call(Call::rpush, {"l", Bytes(80, 'x')})), ":1");
  const auto digest = small.digest();
  EXPECT_THAT(log.run(call(Call::rpush, {"l", Bytes(30, 'x')})), StartsWith("-ERR string exceeds"));
  EXPECT_EQ(small.digest(), digest);
  // Where the source would fit and the target would not, neither changes.
  EXPECT_EQ(log.run(call(Call::rpush, {"m", Bytes(80, 'y')})), ":1");
  EXPECT_THAT(log.run(call(Call::lmove, {"l", "m", "LEFT", "RIGHT"})),
              StartsWith("-ERR string exceeds"));
  EXPECT_EQ(log.run(call(Call::llen, {"l"})), ":1");
}

// The destination's row moves as it grows, and may hold the link to the source's.
TEST_F(Collections, MoveElementsBetweenKeysOfOneBucket) {
  const Bytes element(200, 'e');
  for (int tag = 0; tag < 16; ++tag) {
    const auto from = fmt::format("{{{}}}from", tag);
    const auto to = fmt::format("{{{}}}to", tag);
    log_.run(spec_from(fmt::format("RPUSH {} a b {}", from, element)));
    log_.run(spec_from(fmt::format("RPUSH {} x", to)));
    log_.run(spec_from(fmt::format("LMOVE {} {} RIGHT LEFT", from, to)));
    EXPECT_EQ(log_.run(spec_from("LLEN " + from)), ":2");
    EXPECT_EQ(log_.run(spec_from("LLEN " + to)), ":2");
  }
}

TEST_F(Collections, ChanceIsTheSameOnEveryNode) {
  Machine other(kTestPartition, {});
  TestLog log(other);
  for (auto* one : {&log_, &log}) {
    one->run(call(Call::sadd, {"s", "1", "2", "3", "4", "5", "6", "7", "8", "9"}));
    one->run(call(Call::spop, {"s", "4"}));
    one->run(call(Call::spop, {"s"}));
  }
  EXPECT_EQ(machine_.digest(), other.digest());
  EXPECT_EQ(log.run(call(Call::scard, {"s"})), ":4");
}

TEST_F(Collections, ColdOnesComeBackBeforeTheyAreNeeded) {
  log_.run(call(Call::rpush, {"l", Bytes(200, 'x')}));
  log_.run(call(Call::rpush, {"m", Bytes(200, 'y')}));
  checkpoint(machine_, *store_);
  while (machine_.evict(1000)) {
  }
  EXPECT_EQ(machine_.cold(), 2U);
  EXPECT_EQ(log_.run({Op::kType, {"l"}}), "+list");
  std::vector<ColdRow> missing;
  machine_.missing(call(Call::rpoplpush, {"l", "m"}).command(), missing);
  ASSERT_EQ(missing.size(), 2U);
  for (const auto& row : missing) {
    EXPECT_TRUE(machine_.restore(
        row, store_->find_rows(kTestPartition, machine_.generation(), {row.key}).value().front()));
  }
  EXPECT_THAT(log_.run(call(Call::rpoplpush, {"l", "m"})), StartsWith("\"xxx"));
  EXPECT_EQ(log_.run(call(Call::llen, {"m"})), ":2");
}

TEST_F(Collections, BytesFromElsewhereAreNoCommands) {
  EXPECT_THAT(log_.run({Op::kCall, {"h"}, 0, 1}), StartsWith("-ERR malformed"));   // HSET h
  EXPECT_THAT(log_.run({Op::kAsk, {"h"}, 0, 255}), StartsWith("-ERR malformed"));  // no such one
  EXPECT_THAT(log_.run({Op::kAsk, {"s", "a"}, 0, 32}), StartsWith("-ERR malformed"));  // SADD
}

}  // namespace
}  // namespace kvorum::kv
