// How entries become commands: runs, go-back-N, log time, versions, damage.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>

#include "base/prng.h"
#include "kv/commands/execute.h"
#include "kv/commands/opcodes.h"
#include "kv/machine/test_log.h"
#include "kv/storage/packed.h"

namespace kvorum::kv::apply_test {
namespace {

using ::testing::ElementsAre;

constexpr ClientId kA{1};
constexpr ClientId kB{2};

Spec set(Bytes key, Bytes value) { return {Op::kSet, {std::move(key), std::move(value)}}; }
Spec get(Bytes key) { return {Op::kGet, {std::move(key)}}; }
Spec incr(Bytes key) { return {Op::kIncrBy, {std::move(key)}, 0, 1}; }

class ApplyTest : public ::testing::Test {
 protected:
  Machine machine_{kTestPartition, Options{}};
  TestLog log_{machine_};
};

TEST_F(ApplyTest, MovesIndexTermAndLogTimeWithEveryEntry) {
  log_.apply({}, EntryType::kEmpty);
  log_.apply("some configuration", EntryType::kConfig);
  EXPECT_EQ(machine_.applied(), Index(2));
  EXPECT_EQ(machine_.applied_term(), Term(3));
  EXPECT_EQ(machine_.log_time(), log_.now);
  EXPECT_EQ(machine_.size(), 0U);
}

TEST_F(ApplyTest, LogTimeNeverGoesBack) {
  log_.apply({}, EntryType::kEmpty);
  const auto before = machine_.log_time();
  log_.now = log_.now + -500;
  log_.apply({}, EntryType::kEmpty);
  EXPECT_EQ(machine_.log_time(), before);
}

TEST_F(ApplyTest, VersionsCountTheCommandsOfAnEntryAcrossItsRuns) {
  EXPECT_EQ(log_.apply(run_of(kA, 1, {set("a", "1"), set("b", "2")}) +
                       run_of(kB, 1, {set("c", "3"), set("a", "4")})),
            "+OK +OK +OK +OK");
  EXPECT_EQ(log_.read({Op::kSearch, {"b"}}),
            "[[\"2\", :" + std::to_string(LogPosition::at(Index(1), 1).packed) + ", :-1]]");
  EXPECT_EQ(log_.read({Op::kSearch, {"a"}}),
            "[[\"4\", :" + std::to_string(LogPosition::at(Index(1), 3).packed) + ", :-1]]");
  EXPECT_EQ(log_.last_position, LogPosition::at(Index(1), 3));
  EXPECT_THAT(log_.order, ElementsAre("1/1", "1/2", "2/1", "2/2"));
}

TEST_F(ApplyTest, SkipsWhatARunRepeats) {
  log_.apply(run_of(kA, 1, {incr("n"), incr("n")}));
  log_.order.clear();
  EXPECT_EQ(log_.apply(run_of(kA, 1, {incr("n"), incr("n")})), "");
  EXPECT_EQ(log_.apply(run_of(kA, 2, {incr("n"), incr("n")})), ":3");
  EXPECT_THAT(log_.order, ElementsAre("1/3"));
  EXPECT_EQ(log_.read(get("n")), "\"3\"");
}

TEST_F(ApplyTest, RefusesARunBehindAGap) {
  EXPECT_EQ(log_.apply(run_of(kA, 2, {incr("n")})), "");
  log_.apply(run_of(kA, 1, {incr("n")}));
  EXPECT_EQ(log_.apply(run_of(kA, 3, {incr("n")})), "");
  EXPECT_THAT(log_.order, ElementsAre("refused 1 expects 1", "1/1", "refused 1 expects 2"));
  EXPECT_EQ(log_.read(get("n")), "\"1\"");
}

TEST_F(ApplyTest, AClientsNumbersAreItsOwn) {
  log_.apply(run_of(kA, 1, {incr("n")}) + run_of(kB, 1, {incr("n")}) + run_of(kA, 2, {incr("n")}));
  EXPECT_EQ(log_.read(get("n")), "\"3\"");
}

TEST_F(ApplyTest, ARunWithDamageDoesNothingAndTheNextOneIsApplied) {
  auto bad = run_of(kA, 1, {incr("n"), incr("n")});
  bad.back() = '\x7f';  // a key longer than the rest
  bad[bad.size() - 2] = '\x7f';
  log_.apply(bad + run_of(kB, 1, {incr("n")}));
  EXPECT_THAT(log_.order, ElementsAre("refused 1 expects 1", "2/1"));
  EXPECT_EQ(log_.read(get("n")), "\"1\"");
}

TEST_F(ApplyTest, ARunWhoseCountIsWrongDoesNothing) {
  auto run = run_of(kA, 1, {incr("n"), incr("n")});
  run[16] = 1;
  log_.apply(run);
  run[16] = 3;
  log_.apply(run);
  EXPECT_THAT(log_.order, ElementsAre("refused 1 expects 1", "refused 1 expects 1"));
  EXPECT_EQ(machine_.size(), 0U);
}

TEST_F(ApplyTest, AnEntryHasNoMoreCommandsThanVersionsHavePositions) {
  const std::vector<Spec> most(65535, Spec{Op::kNoop});
  log_.apply(run_of(kA, 1, most) + run_of(kB, 1, {incr("n"), incr("n")}) +
             run_of(kB, 1, {incr("m")}));
  EXPECT_EQ(log_.last_position, LogPosition::at(Index(1), 65535));
  EXPECT_EQ(log_.read(get("n")), "nil");
  EXPECT_EQ(log_.read(get("m")), "\"1\"");
}

TEST_F(ApplyTest, ACommandThatIsNotWellFormedIsAnsweredAndCounted) {
  EXPECT_EQ(log_.apply({Op::kSet, {"only a key"}}), "-ERR malformed command");
  EXPECT_EQ(log_.apply({Op::kMSet, {"a", "1", "b"}}), "-ERR malformed command");
  EXPECT_EQ(log_.read({Op::kSet, {"a", "1"}}), "-ERR malformed command");
  EXPECT_EQ(log_.read({Op::kMGet, {}}), "-ERR malformed command");
  EXPECT_EQ(log_.apply(set("a", "1")), "+OK");
}

TEST_F(ApplyTest, AnUnknownOpcodeOrVersionStopsTheProcess) {
  const Spec unknown{static_cast<Op>(63), {"a"}};
  const Spec transaction{Op::kExec, {"", unknown.encoded()}, 0, 1};
  const Spec once{Op::kOnce, {transaction.encoded(), "1"}, 0, 1, 1};
  const Spec call{Op::kCall, {"a"}, 0, 255};
  for (const auto& spec : {unknown, Spec{static_cast<Op>(200)}, transaction, once, call}) {
    EXPECT_DEATH(log_.apply(spec), "entry 1 of partition 1 has an unknown opcode");
  }
  Bytes newer;
  encode(RunHead{kA, 1, 0, 0, kNewestVersion + 1}, newer);
  EXPECT_DEATH(log_.apply(newer), "needs cluster version");
}

TEST_F(ApplyTest, AnUnknownFlagOrCallNumberIsNotTakenForAKnownOne) {
  const Spec hset = spec_from("hset h f v");
  EXPECT_TRUE(is_supported(hset.command()));
  Spec flagged = hset;
  flagged.flags |= kFirstUnknownFlag;
  EXPECT_FALSE(is_supported(flagged.command()));
  EXPECT_FALSE(is_supported(Spec{Op::kExec, {"", flagged.encoded()}, 0, 1}.command()));
  for (const std::int64_t offset : {256, 1024, 65536, -1024}) {
    Spec write = hset;
    write.number += offset;
    EXPECT_FALSE(is_supported(write.command())) << offset;
    Spec read = spec_from("hlen h");
    read.number += offset;
    EXPECT_EQ(log_.read(read), "-ERR malformed command") << offset;
  }
}

TEST_F(ApplyTest, AnEffectStoresOnlyATypeThatCanBePacked) {
  Packed value(Type::kList);
  value.append("x");
  const auto type_after_storing = [&](std::int64_t type) {
    const Spec store{Op::kStore, {"k", value.bytes()}, 0, type};
    log_.apply({Op::kEffects, {"", store.encoded(), "", ""}});
    return log_.read({Op::kType, {"k"}});
  };
  const auto list = static_cast<std::int64_t>(Type::kList);
  for (const auto type : std::vector<std::int64_t>{0, 5, 6, 7, 63, 255, -1, 256 + list}) {
    EXPECT_EQ(type_after_storing(type), "+none") << type;
  }
  EXPECT_EQ(type_after_storing(list), "+list");
}

bool needs_newer_program(ByteView payload) {
  Reader reader(payload);
  Command command;
  bool newer = false;
  while (const auto head = decode_run_head(reader)) {
    newer = newer || head->version > kNewestVersion;
    for (Reader body(reader.take(head->bytes)); decode(body, command);) {
      newer = newer || !is_supported(command);
    }
  }
  return newer;
}

// With any other bytes, two machines agree and none of them falls over.
TEST_F(ApplyTest, AnyBytesAreApplied) {
  Machine other(kTestPartition, {});
  TestLog other_log(other);
  Prng prng(11);
  std::uint64_t next = 1;
  for (int i = 0; i < 20'000; ++i) {
    Bytes payload;
    if (prng.chance(1, 4)) {
      for (auto n = prng.below(80); n > 0; --n) {
        payload.push_back(static_cast<char>(prng.next()));
      }
    } else {
      // A run whose head is right, around a command with random fields, then damaged in one place.
      Spec spec{static_cast<Op>(prng.below(20)), {}, static_cast<int>(prng.below(1024))};
      spec.number = prng.chance(1, 2) ? static_cast<std::int64_t>(prng.below(100))
                                      : static_cast<std::int64_t>(prng.next());
      spec.number2 = static_cast<std::int64_t>(prng.next());
      for (auto n = prng.below(4); n > 0; --n) {
        spec.args.push_back(Bytes(prng.below(3), static_cast<char>('0' + prng.below(4))));
      }
      if (spec.op == Op::kSetRange && spec.number > (1 << 20)) {
        spec.number = INT64_MAX;  // refused by its offset; a legal one would fill the memory
      }
      payload = run_of(kA, next, {spec});
      if (prng.chance(1, 3)) {
        payload[prng.below(payload.size())] = static_cast<char>(prng.next());
      }
    }
    if (needs_newer_program(payload)) {
      continue;
    }
    log_.now = other_log.now = log_.now + static_cast<std::int64_t>(prng.below(50));
    EXPECT_EQ(log_.apply(payload), other_log.apply(payload));
    ASSERT_EQ(machine_.digest(), other.digest());
    log_.order.clear();
    other_log.order.clear();
    // Asks where the machine is by a run that it must refuse.
    log_.apply(run_of(kA, std::uint64_t{1} << 60, {Spec{}}));
    other_log.apply(run_of(kA, std::uint64_t{1} << 60, {Spec{}}));
    ASSERT_EQ(log_.order.size(), 1U);
    next = std::stoull(log_.order[0].substr(log_.order[0].rfind(' ') + 1));
    log_.order.clear();
  }
  EXPECT_GT(machine_.applied(), Index(20'000));
}

TEST(MachineTest, TwoMachinesWithOneLogAgree) {
  Machine a(kTestPartition, {});
  Machine b(kTestPartition, {});
  TestLog log_a(a);
  TestLog log_b(b);
  log_a.apply(set("k", "v"));
  EXPECT_NE(a.digest(), b.digest());
  log_b.apply(set("k", "v"));
  EXPECT_EQ(a.digest(), b.digest());
  // The order of rows does not count, their versions do.
  log_a.apply(set("x", "1"));
  log_b.apply(set("y", "1"));
  EXPECT_NE(a.digest(), b.digest());
}

TEST(WellFormed, OnlyCommandsOfVersion7MayWrapMoreThanAValue) {
  const auto untouched = std::make_unique_for_overwrite<char[]>(Row::kMaxBytes);
  const ByteView bytes(untouched.get(), Row::kMaxBytes);
  for (auto command : {Command{.op = Op::kExec, .args = {"", bytes}},
                       Command{.op = Op::kEffects, .args = {"", bytes, bytes, ""}},
                       Command{.op = Op::kOnce, .args = {bytes, "1"}},
                       Command{.op = Op::kStore, .args = {"k", bytes}}}) {
    EXPECT_FALSE(well_formed(command));
    command.flags = kVersion7;
    EXPECT_TRUE(well_formed(command));
  }
  EXPECT_FALSE(well_formed({.op = Op::kSet, .flags = kVersion7, .args = {"k", bytes}}));
}

}  // namespace
}  // namespace kvorum::kv::apply_test
