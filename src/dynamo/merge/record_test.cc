#include "dynamo/merge/record.h"

#include <gtest/gtest.h>

#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "dynamo/merge/element_key.h"
#include "dynamo/merge/patch.h"
#include "dynamo/merge/test_commands.h"

namespace kvorum::dynamo::record_test {
namespace {

using test::row_bytes;
using test::show;

constexpr WallMs kNow(100);

struct Replica {
  explicit Replica(unsigned node) : last{{NodeId(node), Incarnation(node)}, 0} {}

  // Returns the delta. Each write is later than all before it.
  Bytes write(const std::string& command) {
    static std::uint64_t clock = 0;
    ++last.counter;
    Bytes delta;
    record.write(test::parse_edit(command).value(), {last, {HybridTime::at(kNow).packed + ++clock}},
                 kNow, &delta);
    return delta;
  }
  bool pull(const Replica& other) { return record.merge(other.record, {}, losers).changed; }
  MergeRecord::Applied apply(const Bytes& bytes, const Context& stable = {}) {
    Delta delta;
    EXPECT_TRUE(decode(bytes, delta));
    return record.apply(delta, stable, losers);
  }
  std::string lost() const {
    std::string text;
    for (const Loser& loser : losers) {
      text += (loser.element ? *loser.element + "=" : "") + loser.lost.value;
    }
    return text;
  }

  Dot last;
  MergeRecord record;
  std::vector<Loser> losers;
};

TEST(MergeRecord, ResolvesConcurrentOperations) {
  struct Case {
    const char* before;
    const char* earlier;
    const char* later;
    const char* result;
    const char* lost = "";
  };
  const std::vector<Case> cases = {
      {"incr 1", "incr 10", "incr 100", "111"},
      {"hset f 1", "hincr f 10", "hincr f -3", "[f=8]"},
      {"zadd m 1", "zincr m 10", "zincr m 100", "<m=111>"},
      // A removal affects only what it has seen.
      {"sadd a sadd b", "sadd a", "srem a srem b", "{a}"},
      {"sadd a", "sadd b", "del", "{b}"},
      {"hset f 1 hset g 1", "hset f 2", "del", "[f=2]"},
      {"sadd a sadd b", "srem a", "srem b", "-"},
      {"set old", "set new", "del", "-", "new"},
      // The new base, and the increments that it had not seen.
      {"incr 5", "incr 1", "set 100", "101"},
      {"incr 5", "set 100", "incr 1", "101"},
      {"incr 5", "incr 1", "del", "1"},
      {"set 7 incr 5", "incr 0", "del", "0"},
      {"hincr f 5", "hincr f 1", "hdel f", "[f=1]"},
      {"incr 5", "del", "del", "-"},
      // The last writer.
      {"set old", "set a", "set b", "b", "a"},
      {"set old", "set a", "set a", "a"},
      {"hset f old", "hset f a hset g c", "hset f b", "[f=b g=c]", "f=a"},
      {"zadd m 1", "zadd m 2.5", "zadd m 2", "<m=2>", "m=2.5"},
      // The later expiry time.
      {"set v", "expire 300", "expire 200", "v@300"},
      {"set v expire 900", "expire 200", "expire 300", "v@300"},
      {"set v expire 200", "persist", "expire 300", "v"},
      {"set v", "set w", "expire 300", "w"},
      {"sadd a", "expire 200", "sadd b", "{a b}@200"},
      {"set v expire 200", "expire 300", "del", "-"},
      // A write to an expired key first deletes what it sees.
      {"incr 5 expire 50", "incr 1", "incr 10", "11"},
      {"sadd a expire 50", "sadd b", "sadd c", "{b c}"},
      // The last writer's type.
      {"del", "set v", "sadd a", "{a}", "v"},
      {"del", "hset f 1", "incr 1", "1", "hash"},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(std::string(one.before) + ": " + one.earlier + " | " + one.later);
    Replica a(1);
    Replica b(2);
    a.write(one.before);
    b.pull(a);
    a.write(one.earlier);
    b.write(one.later);
    Replica copy(3);
    copy.pull(a);
    a.pull(b);
    b.pull(copy);
    EXPECT_FALSE(a.pull(b));
    EXPECT_EQ(show(a.record), one.result);
    EXPECT_EQ(row_bytes(a.record), row_bytes(b.record));
    EXPECT_EQ(a.lost(), one.lost);
    EXPECT_EQ(b.lost(), one.lost);
  }
}

TEST(MergeRecord, ALostTypeDoesNotReturnWhenTheKeyEmpties) {
  Replica a(1);
  Replica b(2);
  a.write("set v");
  b.write("sadd m");
  b.pull(a);
  b.write("srem m");
  a.pull(b);
  EXPECT_EQ(show(a.record), "-");
}

TEST(MergeRecord, AppliesADeltaOnceAndNotAcrossAGap) {
  Replica a(1);
  Replica b(2);
  const Bytes first = a.write("hincr f 1");
  const Bytes second = a.write("hincr g 1");
  EXPECT_EQ(b.apply(second), MergeRecord::Applied::kGap);
  EXPECT_TRUE(b.record.context().empty());
  EXPECT_EQ(b.apply(first), MergeRecord::Applied::kDone);
  EXPECT_EQ(b.apply(second), MergeRecord::Applied::kDone);
  EXPECT_EQ(b.apply(first), MergeRecord::Applied::kRepeated);
  EXPECT_EQ(row_bytes(b.record), row_bytes(a.record));
}

TEST(MergeRecord, FlattensToWhatAReaderSees) {
  Replica a(1);
  Replica b(2);
  a.write("sadd lost");
  b.write("hset f 1 hincr f 2 hincr g 4 expire 200");
  a.pull(b);
  const Dot dot{{NodeId(9), Incarnation(9)}, 1};
  a.record.flatten(dot);
  Row row;
  a.record.to_row(row);
  ASSERT_TRUE(b.record.load(row));
  EXPECT_EQ(show(b.record), "[f=3 g=4]@200");
  EXPECT_EQ(row.context.seen().size(), 1U);
  EXPECT_EQ(row.siblings.front().value.find("lost"), Bytes::npos);
}

Bytes pair_of(ByteView key, const Entries& entries) {
  Bytes bytes;
  put_bytes(bytes, key);
  put_bytes(bytes, encoded(entries));
  return bytes;
}

TEST(MergeRecord, RefusesMalformedElements) {
  const Dot dot{{NodeId(1), Incarnation(1)}, 5};
  const auto value = [&](ByteView text) {
    return Entry{dot, {1}, Entry::Kind::kValue, {}, 0, {}, 0, text};
  };
  const auto total = [&](ByteView text) {
    return Entry{dot, {1}, Entry::Kind::kTotal, {}, 0, dot, 5, text};
  };
  const Bytes field = element_key(ValueType::kHash, "f");
  const Bytes good = pair_of(field, {value("v"), total("\2")});
  Entry unseen = value("v");
  ++unseen.dot.counter;
  Bytes nan;
  put_fixed(nan, std::nan(""));
  const std::vector<Bytes> cases = {
      good,
      good + good,
      good.substr(0, good.size() - 1),
      good + pair_of(element_key(ValueType::kHash, "a"), {value("v")}),
      pair_of("", {value("v")}),
      pair_of("\5x", {value("v")}),
      pair_of(element_key(ValueType::kString, "name"), {value("v")}),
      pair_of(element_key(ValueType::kNone, "x"), {value("")}),
      pair_of(field, {unseen}),
      pair_of(field, {value("v"), value("w")}),
      pair_of(field, {total("\x80")}),
      pair_of(element_key(ValueType::kSet, "m"), {value("v")}),
      pair_of(element_key(ValueType::kSet, "m"), {total("\2")}),
      pair_of(element_key(ValueType::kSortedSet, "m"), {value("1")}),
      pair_of(element_key(ValueType::kSortedSet, "m"), {value(nan)}),
      pair_of(kExpiryKey, {value("soon")}),
      pair_of(kRetiredKey, {value("\7")}),
  };
  for (std::size_t i = 0; i < cases.size(); ++i) {
    Row row;
    put(row, {dot, {1}, false, std::nullopt, cases[i]}, {});
    MergeRecord record;
    EXPECT_EQ(record.load(row), i == 0) << i;
    EXPECT_EQ(show(record), i == 0 ? "[f=v]" : "-") << i;
    Bytes bytes;
    encode(Delta{{}, dot, {1}, {}, cases[i]}, bytes);
    Delta delta;
    EXPECT_EQ(decode(bytes, delta), i == 0) << i;
  }
}

// Whatever is accepted must leave a record that can be stored and loaded.
TEST(MergeRecord, SurvivesDamagedPatches) {
  Replica a(1);
  a.write("hincr f 5");
  Replica b(2);
  b.pull(a);
  Bytes bytes;
  begin_patch(b.record.context(), bytes);
  add_step({0, b.write("hset f 1 hincr g 2 expire 200")}, bytes);
  EXPECT_FALSE(is_patch(row_bytes(b.record)));
  int refused = 0;
  for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
    Bytes damaged = bytes;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ 1 << bit % 8);
    Patch patch;
    Delta delta;
    if (!decode(damaged, patch) || patch.steps.empty() || !decode(patch.steps[0].delta, delta)) {
      ++refused;
      continue;
    }
    Replica c(3);
    c.pull(a);
    c.record.apply(delta, {}, c.losers);
    Row row;
    c.record.to_row(row);
    ASSERT_TRUE(c.record.load(row)) << bit;
  }
  EXPECT_GT(refused, 100);
  Patch patch;
  EXPECT_FALSE(decode(bytes.substr(0, bytes.size() - 1), patch));
}

TEST(LargeRecord, PatchesOnlyReplicasThatItsHistoryReaches) {
  Replica a(1);
  a.write("sadd first");
  Replica behind(2);
  behind.pull(a);
  Replica copy(3);
  copy.pull(a);
  LargeRecord large(std::move(copy.record), true);
  const auto add = [&](const std::string& member) {
    const Bytes bytes = a.write("sadd " + member);
    Delta delta;
    ASSERT_TRUE(decode(bytes, delta));
    large.record.apply(delta, {}, copy.losers);
    large.add(1, delta, bytes);
  };
  add("x");
  add("y");
  const Context old = behind.record.context();
  Bytes bytes;
  EXPECT_FALSE(large.patch_for({}, {}, bytes));
  ASSERT_TRUE(large.patch_for(old, {}, bytes));
  Patch patch;
  ASSERT_TRUE(decode(bytes, patch));
  for (const Patch::Step& step : patch.steps) {
    behind.apply(Bytes(step.delta));
  }
  EXPECT_EQ(show(behind.record), "{first x y}");
  for (int i = 0; i < 1000; ++i) {
    add("x");
  }
  EXPECT_FALSE(large.patch_for(old, {}, bytes));
  EXPECT_LT(large.memory_bytes(), 20'000U);
  EXPECT_EQ(large.take_unwritten(), row_bytes(a.record)) << "it is smaller than its deltas";
}

}  // namespace
}  // namespace kvorum::dynamo::record_test
