// Rows colder than memory: values that are on the disk alone.
#include <gmock/gmock.h>

#include <algorithm>
#include <tuple>

#include "base/prng.h"
#include "kv/machine/test_log.h"
#include "kv/storage/table.h"
#include "model/calls.h"

namespace kvorum::kv {
namespace {

const Bytes kLong(100, 'v');

// A machine over a store, whose rows come back from there whenever a command needs them.
class ColdLog : public ::testing::Test {
 protected:
  static constexpr std::size_t kAll = 1'000'000;  // rows: more than there are

  void save() { checkpoint(machine_, *store_); }
  // Makes all rows cold that can be.
  void chill() {
    while (machine_.evict(kAll)) {
    }
  }
  std::vector<ColdRow> missing(const Spec& spec) const {
    std::vector<ColdRow> rows;
    if (!is_write(spec.op)) {
      machine_.missing(spec.command(), rows);
      return rows;
    }
    Entry entry;
    entry.type = EntryType::kCommands;
    entry.payload = share(run_of(kTestClient, log_.seq, {spec}));
    machine_.missing(entry, rows);
    return rows;
  }
  std::optional<Bytes> stored(const ColdRow& row) const {
    return store_->find_rows(kTestPartition, machine_.generation(), {row.key}).value().front();
  }
  std::string run(const Spec& spec) {
    for (const auto& row : missing(spec)) {
      EXPECT_TRUE(machine_.restore(row, stored(row)));
    }
    return log_.run(spec);
  }
  void fill(int rows) {
    for (int i = 0; i < rows; ++i) {
      run({Op::kSet, {"key" + std::to_string(i), kLong + std::to_string(i)}});
    }
  }

  std::unique_ptr<store::Store> store_ = store::open_mem();
  Machine machine_{kTestPartition, {}};
  TestLog log_{machine_};
};

// What memcached's clients call flags.
TEST_F(ColdLog, AValueKeepsItsTagWhereverItIs) {
  const auto tag = [&](const Bytes& key) {
    TextReply reply;
    return machine_.read(Spec{Op::kGet, {key}}.command(), {}, reply).tag;
  };
  run({Op::kSet, {"a", kLong, "4294967295"}});
  run({Op::kSet, {"b", "1", "2"}, kRelativeTtl, 60'000});
  EXPECT_EQ(tag("a"), 4294967295U);
  const auto digest = machine_.digest();
  save();
  chill();
  EXPECT_GT(machine_.cold(), 0U);
  EXPECT_EQ(reload(*store_, {}).digest(), digest);
  EXPECT_EQ(run({Op::kGet, {"a"}}), '"' + kLong + '"');
  EXPECT_EQ(tag("a"), 4294967295U);

  run({Op::kAppend, {"a", "x"}});
  run({Op::kExpire, {"a"}, kRelativeTtl, 60'000});
  run({Op::kPersist, {"a"}});
  run({Op::kIncrBy, {"b"}, 0, 1});
  run({Op::kCas, {"b", "2", "3"}, kKeepTtl});
  EXPECT_EQ(run({Op::kCall, {"b", "c"}, 0, static_cast<std::int64_t>(Call::copy)}), ":1");
  EXPECT_EQ(tag("a"), 4294967295U);
  EXPECT_EQ(tag("b"), 2U);
  EXPECT_EQ(tag("c"), 2U);
  const auto tagged = machine_.digest();
  run({Op::kSet, {"b", "3"}, kKeepTtl});
  EXPECT_EQ(tag("b"), 0U);
  EXPECT_NE(machine_.digest(), tagged);
}

TEST_F(ColdLog, ValuesLeaveMemoryOnceTheDiskHasThemAndTheRestStays) {
  fill(500);
  chill();
  EXPECT_EQ(machine_.cold(), 0U);  // the disk knows none of them
  const auto before = machine_.memory_bytes();
  const auto digest = machine_.digest();
  save();
  chill();
  EXPECT_EQ(machine_.cold(), 500U);
  EXPECT_LT(machine_.memory_bytes() + std::size_t{500} * 80, before);
  EXPECT_EQ(machine_.digest(), digest);
  EXPECT_EQ(machine_.size(), 500U);
  for (const Spec& spec : {Spec{Op::kExists, {"key7"}}, Spec{Op::kTtl, {"key7"}, 0, 1},
                           Spec{Op::kType, {"key7"}}, Spec{Op::kDbSize}, Spec{Op::kKeys, {"key7"}},
                           Spec{Op::kScan, {}, 0, 0, 10}, Spec{Op::kDigest}}) {
    EXPECT_TRUE(missing(spec).empty()) << static_cast<int>(spec.op);
  }
  EXPECT_EQ(log_.run({Op::kStrLen, {"key7"}}), ":101");
  EXPECT_EQ(missing({Op::kMGet, {"key1", "key2", "nokey"}}).size(), 2U);
  EXPECT_EQ(run({Op::kGet, {"key7"}}), '"' + kLong + "7\"");
  EXPECT_EQ(machine_.cold(), 499U);
}

TEST_F(ColdLog, BlindWritesNeverNeedTheDisk) {
  fill(4);
  save();
  chill();
  for (const Spec& spec : {Spec{Op::kSet, {"key0", "new"}}, Spec{Op::kDel, {"key1"}},
                           Spec{Op::kMSet, {"key2", "x"}}, Spec{Op::kSetNx, {"key3", "x"}}}) {
    EXPECT_TRUE(missing(spec).empty()) << static_cast<int>(spec.op);
    log_.run(spec);
  }
  EXPECT_EQ(machine_.cold(), 1U);  // key3: SETNX found it
  EXPECT_EQ(log_.run({Op::kMGet, {"key0", "key1", "key2"}}), R"(["new", nil, "x"])");
}

TEST_F(ColdLog, WhatWasLookedUpGetsASecondChance) {
  fill(200);
  save();
  machine_.evict(200);  // all were just written: their first chance
  ASSERT_EQ(machine_.cold(), 0U);
  for (int i = 0; i < 50; ++i) {
    run({Op::kGet, {"key" + std::to_string(i)}});
  }
  machine_.evict(200);
  EXPECT_GT(machine_.cold(), 100U);
  for (int i = 0; i < 50; ++i) {
    EXPECT_TRUE(missing({Op::kGet, {"key" + std::to_string(i)}}).empty()) << i;
  }
}

TEST_F(ColdLog, ShortValuesStay) {
  run({Op::kSet, {"a key of some length", "12345"}});
  save();
  chill();
  EXPECT_EQ(machine_.cold(), 0U);
}

TEST_F(ColdLog, AValueThatComesLateIsNotTaken) {
  fill(4);
  save();
  chill();
  std::vector<ColdRow> asked;
  std::vector<std::optional<Bytes>> values;
  for (int i = 0; i < 4; ++i) {
    asked.push_back(missing({Op::kGet, {"key" + std::to_string(i)}}).front());
    values.push_back(stored(asked.back()));
  }
  run({Op::kSet, {"key0", "written meanwhile"}});
  run({Op::kDel, {"key1"}});
  run({Op::kSet, {"key2", kLong + "and cold again"}});
  save();
  chill();
  ASSERT_EQ(machine_.cold(), 3U);
  const auto digest = machine_.digest();
  for (std::size_t i = 0; i < 4; ++i) {
    EXPECT_TRUE(machine_.restore(asked[i], values[i])) << i;
  }
  EXPECT_EQ(machine_.digest(), digest);
  EXPECT_EQ(machine_.cold(), 2U);  // key3 alone came back
  EXPECT_EQ(run({Op::kMGet, {"key0", "key1", "key2"}}),
            "[\"written meanwhile\", nil, \"" + kLong + "and cold again\"]");
}

TEST_F(ColdLog, ARowThatTheDiskLacksIsDamage) {
  fill(1);
  save();
  chill();
  const auto row = missing({Op::kGet, {"key0"}}).front();
  auto other = *stored(row);
  other.back() = 'x';
  EXPECT_FALSE(machine_.restore(row, std::nullopt));
  EXPECT_FALSE(machine_.restore(row, other));
  EXPECT_FALSE(machine_.restore(row, "not a row"));
  EXPECT_TRUE(machine_.restore(row, stored(row)));
}

TEST_F(ColdLog, RowsAreLoadedColdAndExpire) {
  run({Op::kSet, {"mortal", kLong}, kRelativeTtl, 1000});
  run({Op::kSet, {"immortal", kLong}});
  save();
  Machine again(kTestPartition, {});
  auto rows = store_->rows(kTestPartition, machine_.generation());
  for (; rows->valid(); rows->next()) {
    ASSERT_TRUE(again.load_row(rows->key(), rows->value(), true));
  }
  EXPECT_TRUE(
      again.load_record(*Machine::decode(*store_->partition_record(kTestPartition).value())));
  EXPECT_EQ(again.cold(), 2U);
  EXPECT_EQ(again.digest(), machine_.digest());
  TestLog log(again);
  log.now = log_.now;
  log.pass(1001);
  EXPECT_EQ(log.run({Op::kExists, {"mortal", "immortal"}}), ":1");
  EXPECT_EQ(again.cold(), 1U);
}

TEST_F(ColdLog, ATrialLeavesNoTraceOfTheEntrysTimestamp) {
  std::string push = "RPUSH list";
  for (int i = 0; i < 200; ++i) {
    push += " " + kLong;
  }
  run(spec_from(push));
  run({Op::kExecWatched, {"", "", ""}});  // deletions are tracked
  run({Op::kOpenClient, {}, 0, 9});
  run({Op::kSet, {"cold", kLong}, kRelativeTtl, 10});
  run({Op::kSet, {"rewritten", kLong}, kRelativeTtl, 10});
  run(spec_from("COPY list large"));
  run({Op::kExpire, {"large"}, kRelativeTtl, 10});
  save();
  chill();
  auto warm = reload(*store_, {});
  const auto visible = [this] {
    return std::tuple(machine_.state_digest(), machine_.size(), machine_.log_time(),
                      machine_.expiring().rows(), machine_.expired(),
                      machine_.table().logical_bytes());
  };
  const auto before = visible();
  // LINDEX needs a chunk only if `cold` has expired.
  const Entry entry{Term(3), machine_.applied().next(), EntryType::kCommands, log_.now + 3'600'000,
                    share(run_of(kTestClient, log_.seq,
                                 {{Op::kSet, {"rewritten", "new"}},
                                  spec_from("RENAMENX list cold"),
                                  spec_from("LINDEX cold 100")}))};
  int trials = 0;
  for (bool waits = true; waits; ++trials) {
    std::vector<ColdRow> rows;
    machine_.try_out(
        entry, [](auto&&...) {}, rows);
    EXPECT_EQ(visible(), before);
    save();
    EXPECT_EQ(reload(*store_, {}).state_digest(), warm.state_digest());
    for (const auto& row : rows) {
      EXPECT_TRUE(machine_.restore(row, stored(row)));
    }
    waits = !rows.empty();
  }
  EXPECT_GT(trials, 1);
  TestLog beside(warm);
  warm.apply(entry, beside);
  machine_.apply(entry, log_);
  EXPECT_EQ(log_.reply.take(), "+OK :1 \"" + kLong + '"');
  EXPECT_EQ(machine_.state_digest(), warm.state_digest());
}

TEST_F(ColdLog, FlushLeavesNothingCold) {
  fill(10);
  save();
  chill();
  const auto asked = missing({Op::kGet, {"key1"}}).front();
  const auto value = stored(asked);
  run({Op::kFlush});
  EXPECT_EQ(machine_.cold(), 0U);
  EXPECT_TRUE(machine_.restore(asked, value));
  EXPECT_EQ(run({Op::kGet, {"key1"}}), "nil");
}

// Every command on a machine whose values come and go, beside the same on one that has them all.
TEST_F(ColdLog, NobodySeesWhereAValueLies) {
  Machine hot(kTestPartition, {});
  TestLog beside(hot);
  Prng prng(7);
  const auto draw_spec = [&prng] {
    const Bytes key = "key" + std::to_string(prng.below(8));
    const Bytes other = "key" + std::to_string(prng.below(8));
    const Bytes value(prng.below(200), static_cast<char>('0' + prng.below(10)));
    const Bytes number = std::to_string(prng.below(1000));
    const std::vector<Spec> specs = {
        {Op::kSet, {key, value}},
        {Op::kSet, {key, value}, kReturnOld},
        {Op::kSet, {key, value}, kKeepTtl},
        {Op::kSet, {key, value}, kRelativeTtl, 50},
        {Op::kSet, {key, number}},
        {Op::kMSet, {key, value, other, value}},
        {Op::kMSetNx, {key, value, other, value}},
        {Op::kSetNx, {key, value}},
        {Op::kDel, {key, other}},
        {Op::kAppend, {key, value}},
        {Op::kSetRange, {key, value}, 0, 20},
        {Op::kIncrBy, {key}, 0, 5},
        {Op::kIncrByFloat, {key, "1.5"}},
        {Op::kExpire, {key}, kRelativeTtl, 30},
        {Op::kPersist, {key}},
        {Op::kGetDel, {key}},
        {Op::kGetEx, {key}, kRelativeTtl, 40},
        {Op::kGetEx, {key}},
        {Op::kCas, {key, value, other}},
        {Op::kGet, {key}},
        {Op::kMGet, {key, other}},
        {Op::kExists, {key, other}},
        {Op::kStrLen, {key}},
        {Op::kGetRange, {key}, 0, 3, 50},
        {Op::kTtl, {key}, 0, 1},
        {Op::kSearch, {key}},
        {Op::kDbSize},
        {Op::kKeys, {"*"}},
        {Op::kDump, {}, 0, 0, 30},
    };
    return prng.chance(1, 500) ? Spec{Op::kFlush} : specs[prng.below(specs.size())];
  };
  std::size_t restored = 0;
  for (int i = 0; i < 20'000; ++i) {
    const auto spec = draw_spec();
    restored += missing(spec).size();
    ASSERT_EQ(run(spec), beside.run(spec)) << static_cast<int>(spec.op);
    ASSERT_EQ(machine_.digest(), hot.digest());
    if (prng.chance(1, 20)) {
      log_.pass(7);
      beside.pass(7);
    }
    if (prng.chance(1, 4)) {
      save();
    }
    if (machine_.dirty_bytes() == 0) {
      machine_.evict(prng.below(20));
    }
    while (machine_.free_some()) {
    }
  }
  EXPECT_GT(restored, 1000U);
  save();
  EXPECT_EQ(reload(*store_, {}).digest(), machine_.digest());
}

}  // namespace
}  // namespace kvorum::kv
