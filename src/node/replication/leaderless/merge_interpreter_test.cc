#include "node/replication/leaderless/merge_interpreter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "base/prng.h"
#include "commands/commands.h"
#include "kv/base/kept_reply.h"
#include "kv/commands/execute.h"
#include "kv/machine/test_log.h"
#include "node/replication/leaderless/merge_values.h"

namespace kvorum::node::merge_interpreter_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;
using Words = std::vector<std::string>;

Words words(const std::string& line) {
  std::istringstream stream(line);
  return {std::istream_iterator<std::string>(stream), std::istream_iterator<std::string>()};
}

// Borrows the words.
Command command_of(const Words& given) {
  const std::vector<ByteView> args(given.begin(), given.end());
  auto command = parse(args, {}).value().command;
  if (command.op == Op::kCall) {
    command.flags |= kMayBeLarge;
  }
  mark_version6(command);
  limit_memory(command, kv::Options().command_memory_bytes);
  mark_version7(command);
  return command;
}

// One key on one replica.
struct Key {
  explicit Key(std::uint32_t node = 1, std::size_t chunk_bytes = 64)
      : options{.chunk_bytes = chunk_bytes}, self{NodeId(node), Incarnation(1)} {}

  Result<Bytes> run_encoded(ByteView command, bool writes) {
    const dynamo::Interpreter::Call call{"k", command, record, record.bytes() > 512, now};
    Bytes reply;
    edits.assign(1, {});
    const auto done =
        writes ? interpreter.write(call, edits, reply) : interpreter.read(call, reply);
    if (done && writes) {
      ++counter;
      record.write(edits, {{self, counter}, HybridTime{HybridTime::at(now).packed + counter}}, now,
                   nullptr);
    }
    return done.transform([&] { return reply; });
  }
  Result<Bytes> recorded(const Words& given) {
    const auto command = command_of(given);
    Bytes encoded;
    encode(command, encoded);
    return run_encoded(encoded, is_write(command.op));
  }
  std::string run(const Words& given) {
    kv::TextReply text;
    const auto reply = recorded(given);
    reply ? kv::replay_own(*reply, text) : text.error(reply.error());
    return text.take();
  }
  std::string ask(const std::string& line) { return run(words(line)); }
  void merge(const Key& other) {
    std::vector<dynamo::Loser> losers;
    record.merge(other.record, {}, losers);
  }

  kv::Options options;
  MergeInterpreter interpreter{options};
  ReplicaId self;
  std::uint64_t counter = 0;
  WallMs now{1'000'000};
  dynamo::MergeRecord record;
  std::vector<dynamo::Edit> edits;  // of the last write
};

// The same key in an ordered keyspace.
struct OrderedKey {
  std::string ask(const std::string& line, WallMs now) {
    const auto given = words(line);
    const auto command = command_of(given);
    const kv::KeyRef key("k");
    kv::TextReply text;
    table.purge(now);
    if (is_write(command.op)) {
      kv::write(command, {table, Limits().value_bytes, now, Version(), text, key, scripts});
    } else {
      kv::read(command, {table, now, text, scripts});
    }
    return text.take();
  }

  kv::Table table{64};
  kv::Scripts scripts{PartitionId(1), {}};
};

// In these patterns, M is a member, I an integer, F a float, S a score and V any value.
const std::vector<Words> kPatterns = {
    {"SET k V",
     "SET k V KEEPTTL",
     "SET k V PX 50",
     "SET k V PXAT 5",
     "INCR k",
     "DECRBY k 3",
     "INCRBY k I",
     "INCRBYFLOAT k F",
     "GET k",
     "STRLEN k",
     "GETRANGE k 1 -2",
     "GETEX k PX 70",
     "GETEX k PERSIST",
     "BITCOUNT k",
     "GETBIT k 3",
     "SET k V NX PX 40",
     "SET k V XX KEEPTTL",
     "SET k V GET",
     "SET k V IFEQ 5",
     "SETNX k V",
     "MSETNX k V",
     "GETSET k V",
     "GETDEL k",
     "DELEX k IFNE 5",
     "DELIFEQ k 5",
     "KV.CAS k 5 V",
     "KV.CAS k 5 V KEEPTTL",
     "INCREX k BYINT 2 UBOUND 9 PX 30 ENX",
     "INCREX k BYFLOAT F PERSIST",
     "PFADD k M",
     "PFCOUNT k"},
    {"HSET k M V",
     "HSET k M V M V M V",
     "HMSET k M V",
     "HSET k M V M",
     "HDEL k M M",
     "HINCRBY k M I",
     "HINCRBY k M V",
     "HINCRBYFLOAT k M F",
     "HGET k M",
     "HMGET k M M",
     "HLEN k",
     "HEXISTS k M",
     "HSTRLEN k M",
     "HGETALL k",
     "HVALS k",
     "HRANDFIELD k 100",
     "HTTL k FIELDS 1 M",
     "HSETNX k M V",
     "HGETDEL k FIELDS 2 M M",
     "HGETDEL k FIELDS 3 M"},
    {"SADD k M", "SADD k M M M", "SREM k M M", "SISMEMBER k M", "SMISMEMBER k M M", "SCARD k",
     "SMEMBERS k", "SUNION k", "SORT_RO k ALPHA", "ZUNION 1 k WITHSCORES"},
    {"ZADD k S M",
     "ZADD k CH S M S M S M",
     "ZADD k INCR S M",
     "ZADD k V M",
     "ZINCRBY k S M",
     "GEOADD k CH 13.4 52.5 M 2.3 48.8 M",
     "ZREM k M M",
     "ZREMRANGEBYRANK k 1 1",
     "ZREMRANGEBYSCORE k 1 (2",
     "ZREMRANGEBYSCORE k a b",
     "ZSCORE k M",
     "ZMSCORE k M M",
     "ZCARD k",
     "ZRANK k M",
     "ZCOUNT k S S",
     "ZRANGE k 0 -1 WITHSCORES",
     "ZADD k GT CH S M S M",
     "ZADD k LT S M",
     "ZADD k NX S M S M",
     "ZADD k XX INCR S M",
     "ZADD k GT INCR S M",
     "GEOADD k XX 1 1 M",
     "ZPOPMIN k",
     "ZPOPMAX k 2",
     "ZMPOP 1 k MIN COUNT 2"}};
const Words kAnyTypePatterns = {"DEL k",           "PEXPIRE k 90",    "PEXPIRE k -1",
                                "PERSIST k",       "PTTL k",          "TYPE k",
                                "EXISTS k",        "KV.GET k",        "PEXPIRE k 80 NX",
                                "PEXPIRE k 60 GT", "PEXPIRE k 50 LT", "PEXPIRE k -1 XX"};

std::string filled(const std::string& pattern, Prng& prng) {
  const Words integers = {"1", "-7", "0", "9223372036854775807", "-9223372036854775807"};
  const Words floats = {"0.1", "-2.5", "1000.1", "1e30", "-1e30", "3", "1e-20"};
  const Words scores = {"0.1",    "-2.5", "1",    "1.5", "1e308",
                        "-1e308", "inf",  "-inf", "-0",  "5e-324"};
  const Words values = {"text", "5", "007", "1.50", "2e3", "inf", "9223372036854775806"};
  const auto any = [&](const Words& from) { return from[prng.below(from.size())]; };
  std::string line;
  for (const auto& word : words(pattern)) {
    line += line.empty() ? "" : " ";
    line += word == "M"   ? fmt::format("a-long-member-{}", prng.below(50))
            : word == "I" ? any(integers)
            : word == "F" ? any(floats)
            : word == "S" ? any(scores)
            : word == "V" ? any(values)
                          : word;
  }
  return line;
}

// Hashes and sets have no order.
Words comparable(const std::string& line, std::string reply) {
  const Words unordered = {"HGETALL", "HVALS", "HRANDFIELD", "SMEMBERS", "SUNION", "KV.GET"};
  if (std::ranges::count(unordered, words(line).front()) == 0) {
    return {reply};
  }
  std::erase_if(reply, [](char c) { return c == '[' || c == ']' || c == ','; });
  auto elements = words(reply);
  std::ranges::sort(elements);
  return elements;
}

TEST(MergeInterpreter, RepliesLikeAnOrderedKeyspaceToRandomCommands) {
  std::size_t with_view = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Prng prng(seed);
    Key key;
    OrderedKey ordered;
    for (int i = 0; i < 1000; ++i) {
      const auto& patterns = prng.chance(1, 30)   ? kAnyTypePatterns
                             : prng.chance(1, 60) ? kPatterns[prng.below(kPatterns.size())]
                                                  : kPatterns[seed % kPatterns.size()];
      const auto line = filled(patterns[prng.below(patterns.size())], prng);
      key.now = key.now + 1;
      ASSERT_EQ(comparable(line, key.ask(line)), comparable(line, ordered.ask(line, key.now)))
          << "seed " << seed << ", command " << i << ": " << line;
      with_view += key.record.view() != nullptr ? 1 : 0;
    }
  }
  EXPECT_GT(with_view, 0U);
}

void fill(Key& key, const std::string& command, std::size_t first, std::size_t count) {
  Words given = {command, "k"};
  for (auto i = first; i < first + count; ++i) {
    given.insert(given.end(), command == "SADD" ? 1 : 2, std::to_string(i));
  }
  ASSERT_EQ(key.run(given), fmt::format(":{}", count));
}

TEST(MergeInterpreter, WritesPointReadsAndSizesNeedNoView) {
  Key key;
  fill(key, "ZADD", 0, 1000);
  for (const auto* line : {"ZADD k 1 a", "ZINCRBY k 1 7", "ZREM k 8", "EXPIRE k 100"}) {
    key.ask(line);
    EXPECT_LE(key.edits.front().steps.size(), 1U) << line;
  }
  EXPECT_EQ(key.ask("ZSCORE k 7"), "\"8\"");
  EXPECT_EQ(key.ask("ZCARD k"), ":1000");
  EXPECT_EQ(key.ask("TTL k"), ":100");
  EXPECT_THAT(key.ask("INCR k"), StartsWith("-WRONGTYPE"));
  EXPECT_THAT(key.ask("HGETALL k"), StartsWith("-WRONGTYPE"));
  EXPECT_EQ(key.record.view(), nullptr);

  EXPECT_EQ(key.ask("ZRANGE k 0 2"), R"(["0", "1", "a"])");
  const auto* const view = key.record.view().get();
  ASSERT_NE(view, nullptr);
  EXPECT_EQ(key.ask("ZREMRANGEBYRANK k 0 1"), ":2");
  EXPECT_EQ(key.ask("ZINCRBY k -20 9"), "\"-11\"");
  EXPECT_EQ(key.ask("ZRANGE k 0 2"), R"(["9", "a", "2"])");
  EXPECT_EQ(key.record.view().get(), view);
}

TEST(MergeInterpreter, BuildsAViewInSlicesWhileTheRecordChanges) {
  Key sliced, at_once;
  Prng prng(1);
  fill(sliced, "ZADD", 0, 3000);
  fill(at_once, "ZADD", 0, 3000);
  int slices = 1;
  for (; !sliced.interpreter.update_view(sliced.record, 100); ++slices) {
    for (const auto* command : {"ZREM k", "ZINCRBY k 7", "ZADD k -1"}) {
      const auto line = fmt::format("{} {}", command, prng.below(4000));
      ASSERT_EQ(sliced.ask(line), at_once.ask(line));
    }
  }
  EXPECT_GE(slices, 29);
  EXPECT_EQ(sliced.ask("ZRANGE k 0 -1 WITHSCORES"), at_once.ask("ZRANGE k 0 -1 WITHSCORES"));
}

TEST(MergeInterpreter, ConcurrentIncrementsHaveTheSameSumOnBothReplicas) {
  const std::vector<Words> cases = {
      {"INCRBYFLOAT k 0.1", "INCRBYFLOAT k 0.2", "GET k", "\"0.3\""},
      {"HINCRBY k f 5", "HINCRBYFLOAT k f 0.5", "HGET k f", "\"5.5\""},
      {"ZINCRBY k 1.5 m", "ZADD k INCR 2 m", "ZSCORE k m", "\"3.5\""},
      {"ZINCRBY k inf m", "ZINCRBY k 2 m", "ZSCORE k m", "\"inf\""},
      {"SET k 1e2", "INCR k", "GET k", "\"101\""},
      {"SET k text", "INCR k", "GET k", "\"text\""},
      {"INCRBY k 9223372036854775807", "INCRBY k 3", "GET k", "\"9223372036854775810\""},
      {"INCRBY k 9223372036854775807", "INCRBY k 3", "DECR k",
       "-ERR value is not an integer or out of range"}};
  for (const auto& one : cases) {
    Key first(1), second(2);
    first.ask(one[0]);
    second.ask(one[1]);
    first.merge(second);
    second.merge(first);
    EXPECT_EQ(first.ask(one[2]), one[3]) << one[0];
    EXPECT_EQ(second.ask(one[2]), one[3]) << one[0];
  }
}

TEST(MergeInterpreter, AddingAPresentMemberSurvivesAConcurrentRemoval) {
  Key first(1), second(2);
  first.ask("SADD k a b");
  second.merge(first);
  EXPECT_EQ(first.ask("SADD k a"), ":0");
  EXPECT_EQ(second.ask("SREM k a b"), ":2");
  first.merge(second);
  EXPECT_EQ(first.ask("SMEMBERS k"), R"(["a"])");
}

TEST(MergeInterpreter, ConcurrentConditionalScoresKeepTheExtreme) {
  const std::vector<Words> cases = {{"ZADD k GT 9 m", "ZADD k GT 7 m", "\"9\""},
                                    {"ZADD k LT 1 m", "ZADD k LT 3 m", "\"1\""},
                                    {"ZADD k GT 9 m", "ZADD k 6 m", "\"6\""},
                                    {"ZADD k GT 9 m", "ZADD k LT 3 m", "\"3\""},
                                    {"ZREM k m", "ZADD k GT 4 m", "nil"}};
  for (const auto& one : cases) {
    Key first(1), later(2);
    first.ask("ZADD k 5 m");
    later.merge(first);
    later.now = later.now + 1;
    first.ask(one[0]);
    later.ask(one[1]);
    first.merge(later);
    EXPECT_EQ(first.ask("ZSCORE k m"), one[2]) << one[0] << " and " << one[1];
  }
}

TEST(MergeInterpreter, ConcurrentSketchesKeepTheirUnionAlsoWhenFlattened) {
  Key first(1), second(2);
  first.ask("PFADD k a b c");
  second.ask("PFADD k c d");
  first.merge(second);
  EXPECT_EQ(first.ask("PFCOUNT k"), ":4");
  EXPECT_EQ(first.ask("PFADD k a d"), ":0");
  first.record.flatten({first.self, 9}, [](const auto& value) { return text_of(value); });
  EXPECT_EQ(first.ask("PFCOUNT k"), ":4");
}

TEST(MergeInterpreter, PopsFromALargeSetWithoutRebuildingItsView) {
  Key key;
  fill(key, "SADD", 0, 2000);
  std::set<std::string> popped = {key.ask("SPOP k")};
  const auto* const view = key.record.view().get();
  ASSERT_NE(view, nullptr);
  while (popped.size() < 100) {
    ASSERT_TRUE(popped.insert(key.ask("SPOP k")).second);
  }
  EXPECT_EQ(key.record.view().get(), view);
  EXPECT_EQ(key.ask("SCARD k"), ":1900");
  key.ask("SPOP k 5000");
  EXPECT_EQ(key.ask("EXISTS k"), ":0");
}

TEST(MergeInterpreter, RemovesARangeOfNames) {
  Key key;
  key.ask("ZADD k 0 a 0 b 0 c");
  EXPECT_EQ(key.ask("ZREMRANGEBYLEX k (a +"), ":2");
  EXPECT_EQ(key.ask("ZRANGE k 0 -1"), R"(["a"])");
}

TEST(MergeInterpreter, RestoresItsOwnDump) {
  Key source;
  fill(source, "HSET", 0, 300);
  const Bytes payload(kv::recorded_bulk(source.recorded({"DUMP", "k"}).value()));
  Key key;
  key.ask("SADD k old");
  EXPECT_THAT(key.run({"RESTORE", "k", "0", payload + "x", "REPLACE"}), HasSubstr("checksum"));
  EXPECT_EQ(key.run({"RESTORE", "k", "5000", payload, "REPLACE"}), "+OK");
  EXPECT_EQ(key.ask("HGETALL k"), source.ask("HGETALL k"));
  EXPECT_EQ(key.ask("TTL k"), ":5");
}

TEST(MergeInterpreter, BeyondTheElementLimitOnlyGrowthIsRefused) {
  Key key(1, 1024), other(2);
  fill(key, "SADD", 0, MergeInterpreter::kMaxElements);
  const auto too_many = AllOf(StartsWith("-ERR"), HasSubstr("at most 250000 elements"));
  EXPECT_THAT(key.ask("SADD k 1 new"), too_many);
  other.ask("SADD k a b");
  key.merge(other);
  EXPECT_EQ(key.ask("SCARD k"), ":250002");
  EXPECT_EQ(key.ask("SADD k a"), ":0");
  EXPECT_EQ(key.ask("SREM k a"), ":1");
  EXPECT_THAT(key.ask("SADD k a"), too_many);
}

TEST(MergeInterpreter, RefusesGrowthBeyondTheByteLimit) {
  Key key(1, 1024);
  const std::string value(MergeInterpreter::kMaxBytes / 5, 'v');
  for (const auto* field : {"a", "b", "c", "d"}) {
    EXPECT_EQ(key.run({"HSET", "k", field, value}), ":1");
  }
  EXPECT_THAT(key.run({"HSET", "k", "e", value}), HasSubstr("at most 67108864 bytes"));
  EXPECT_EQ(key.run({"HSET", "k", "a", value}), ":0");
  EXPECT_EQ(key.ask("HLEN k"), ":4");
}

TEST(MergeInterpreter, RefusesMalformedAndUnsupportedCommands) {
  Key key;
  for (const bool writes : {false, true}) {
    EXPECT_FALSE(key.run_encoded("", writes));
    EXPECT_FALSE(key.run_encoded(kv::Spec{Op::kSet, {"k"}}.encoded(), writes));
    EXPECT_FALSE(key.run_encoded(kv::Spec{Op::kCall, {"k"}, 0, 999}.encoded(), writes));
    EXPECT_FALSE(key.run_encoded(kv::Spec{writes ? Op::kGet : Op::kDel, {"k"}}.encoded(), writes));
  }
  for (const auto* line :
       {"LPUSH k a", "DEL k other", "MSET k a", "SUNION k other", "ZMPOP 2 k other MIN"}) {
    EXPECT_THAT(key.ask(line), StartsWith("-REFUSED")) << line;
  }
}

}  // namespace
}  // namespace kvorum::node::merge_interpreter_test
