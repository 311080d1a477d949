// Scripts on rows: what stays of them, what they share, and where they find rows.
#include <gmock/gmock.h>

#include <cstring>

#include "base/ascii.h"
#include "base/sha1.h"
#include "kv/machine/test_log.h"
#include "model/calls.h"
#include "model/keys.h"

namespace kvorum::kv {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

// As node/ does it, of the words that these tests use.
Result<Command> translated(std::span<const ByteView> words) {
  Command command;
  command.args.assign(words.begin() + 1, words.end());
  constexpr std::pair<const char*, Op> kOps[] = {{"get", Op::kGet},
                                                 {"set", Op::kSet},
                                                 {"del", Op::kDel},
                                                 {"keys", Op::kKeys},
                                                 {"TIME", Op::kSay}};
  for (const auto& [name, op] : kOps) {
    command.op = words[0] == name ? op : command.op;
  }
  if (words[0] == "pexpire") {
    command.op = Op::kExpire;
    command.flags = kRelativeTtl;
    command.number = 1000;
    command.args.pop_back();
  }
  if (const auto* spec = cmd::find_command(words[0]); spec != nullptr && cmd::is_call(spec->op)) {
    command.op = spec->op;
    command.number = spec->preset_number;
  }
  return command;
}

// `rights` is the only command that may be said; empty: all.
Translate translate(ByteView rights, std::size_t) {
  return [rights = Bytes(rights)](std::span<const ByteView> words) {
    return rights.empty() || words[0] == rights ? translated(words) : fail(ErrorCode::kNoPerm);
  };
}

Spec eval(Bytes text, std::vector<Bytes> args = {}) {
  args.insert(args.begin(), {std::move(text), "0"});
  return {Op::kCall, std::move(args), 0, static_cast<std::int64_t>(Call::eval)};
}
Spec evalsha(ByteView text) {
  return {Op::kCall, {sha1_hex(text), "0"}, 0, static_cast<std::int64_t>(Call::evalsha)};
}

constexpr const char* kNoScript = "-NOSCRIPT No matching script. Please use EVAL.";

class ScriptLog : public ::testing::Test {
 protected:
  static Options options() {
    Options options;
    options.translate = translate;
    return options;
  }
  // Applies it with whatever it finds cold.
  std::string run_cold(const Spec& spec) {
    Entry entry{Term(3), machine_.applied().next(), EntryType::kCommands, log_.now,
                share(run_of(kTestClient, log_.seq, {spec}))};
    for (rounds_ = 0;; ++rounds_) {
      std::vector<ColdRow> rows(1);  // somebody else's
      machine_.try_out(entry, [](ClientId, std::uint64_t, bool, const Machine::Visit&) {}, rows);
      rows.erase(rows.begin());
      if (rows.empty()) {
        return log_.run(spec);
      }
      for (const auto& row : rows) {
        EXPECT_TRUE(machine_.restore(
            row,
            store_->find_rows(kTestPartition, machine_.generation(), {row.key}).value().front()));
      }
    }
  }

  std::unique_ptr<store::Store> store_ = store::open_mem();
  Machine machine_{kTestPartition, options()};
  TestLog log_{machine_};
  int rounds_ = 0;
};

TEST_F(ScriptLog, ANamelessLibraryOnDiskIsDropped) {
  store::RowChanges changes;
  changes.put(ByteView("f"), ByteView("return 1"));
  store::Batch batch;
  batch.operations.push_back(
      store::ChangeRows{kTestPartition, machine_.generation(), std::move(changes)});
  ASSERT_TRUE(store_->write({&batch}));
  checkpoint(machine_, *store_);
  machine_ = reload(*store_, options());
  EXPECT_EQ(log_.run({Op::kLibraries}), "[]");
  checkpoint(machine_, *store_);
  EXPECT_FALSE(store_->find_rows(kTestPartition, machine_.generation(), {"f"}).value().front());
}

TEST_F(ScriptLog, KeysCostsTheSameAfterARestart) {
  log_.run(eval("for i = 1, 2000 do redis.call('set', i, ('v'):rep(100)) end"));
  const auto steps = [this] {
    const auto before = machine_.script_steps();
    EXPECT_EQ(log_.run(eval("return redis.call('keys', 'none')")), "[]");
    return machine_.script_steps() - before;
  };
  const auto before_restart = steps();
  checkpoint(machine_, *store_);
  machine_ = reload(*store_, options());
  EXPECT_EQ(steps(), before_restart);
  // As in version 0.2.0 after a restart, so that its logs replay alike.
  constexpr std::size_t kSlotGroupBytes = 4096;
  const auto added_since = Machine(kTestPartition, {}).memory_bytes() + kSlotGroupBytes;
  EXPECT_EQ(before_restart, 60 + (machine_.memory_bytes() - added_since) / 32);
}

TEST_F(ScriptLog, LeaveNothingWhenTheyFail) {
  log_.run({Op::kSet, {"a", "1"}});
  log_.run({Op::kExpire, {"a"}, kRelativeTtl, 5000});
  log_.run({Op::kCall, {"h", "f", "v"}, 0, static_cast<std::int64_t>(Call::hset)});
  const auto digest = machine_.digest();
  EXPECT_THAT(log_.run(eval("redis.call('set', 'a', 'x') redis.call('del', 'h') "
                            "redis.call('set', 'new', 'x') redis.call('pexpire', 'a', 1) "
                            "redis.call('set', 'a', 'y') while true do end")),
              HasSubstr("nothing of it was done"));
  EXPECT_EQ(machine_.digest(), digest);
  EXPECT_EQ(machine_.size(), 2U);
  EXPECT_EQ(log_.run({Op::kTtl, {"a"}, 0, 1}), ":5000");
  EXPECT_THAT(log_.run(eval("redis.call('set', 'a', 'x') error('late')")), HasSubstr("late"));
  EXPECT_EQ(machine_.digest(), digest);
  // What it answers is up to the script.
  EXPECT_EQ(log_.run(eval("redis.call('set', 'a', 'x') return redis.error_reply('MY word')")),
            "-MY word");
  EXPECT_EQ(log_.run({Op::kGet, {"a"}}), "\"x\"");
}

TEST_F(ScriptLog, AreKnownToAllThatComeLater) {
  EXPECT_EQ(log_.run(evalsha("return 1")), kNoScript);
  EXPECT_EQ(log_.run(eval("return 1")), ":1");
  EXPECT_EQ(log_.run(evalsha("return 1")), ":1");
  EXPECT_EQ(log_.run({Op::kLoadScript, {"return 2"}}), '"' + sha1_hex("return 2") + '"');
  EXPECT_THAT(log_.run({Op::kLoadScript, {"return ("}}), StartsWith("-ERR Error compiling"));
  const auto known = [](TestLog& log) {
    return log.run({Op::kKnowsScripts, {sha1_hex("return 1"), upper(sha1_hex("return 2")), "x"}});
  };
  EXPECT_EQ(known(log_), "[:1, :1, :0]");
  log_.run({Op::kFlush});
  checkpoint(machine_, *store_);
  auto again = reload(*store_, options());
  TestLog log(again);
  EXPECT_EQ(known(log), "[:1, :1, :0]");
  log_.run({Op::kForgetScripts});
  EXPECT_EQ(known(log_), "[:0, :0, :0]");
  checkpoint(machine_, *store_);
  again = reload(*store_, options());
  EXPECT_EQ(known(log), "[:0, :0, :0]");
}

TEST_F(ScriptLog, TheOldestTextsGoWhenThereAreTooMany) {
  for (int i = 0; i < 1100; ++i) {
    log_.run(eval("return " + std::to_string(i)));
  }
  EXPECT_EQ(log_.run(evalsha("return 0")), kNoScript);
  EXPECT_EQ(log_.run(evalsha("return 1099")), ":1099");
}

TEST_F(ScriptLog, TimeRisesWithEachAndTheDiskKnows) {
  const auto* const text = "local t = redis.call('TIME') return t[1] * 1000000 + t[2]";
  const auto first = log_.run(eval(text));
  EXPECT_EQ(first, ":1000000000");
  EXPECT_EQ(log_.run(eval(text)), ":1000000001");
  EXPECT_EQ(log_.run(eval("return redis.call('TIME')[2] - redis.call('TIME')[2]")), ":0");
  checkpoint(machine_, *store_);
  auto again = reload(*store_, options());
  TestLog log(again);
  log.seq = log_.seq;
  EXPECT_EQ(log.run(eval(text)), ":1000000003");
}

TEST_F(ScriptLog, FindNoKeyOfAnotherPartition) {
  Keyspace keyspace;
  keyspace.partitions = 4;
  const auto in = [&](PartitionId partition) {
    for (int i = 0;; ++i) {
      if (auto key = "k" + std::to_string(i); keyspace.partition_of(slot_of(key)) == partition) {
        return key;
      }
    }
  };
  auto script = eval("return redis.pcall('set', ARGV[1], 'v')", {in(PartitionId(1))});
  script.number2 = reach_of(keyspace, 5);
  EXPECT_EQ(log_.run(script), "+OK");
  script.args.back() = in(PartitionId(2));
  EXPECT_THAT(log_.run(script), StartsWith("-CROSSSLOT"));
  EXPECT_EQ(machine_.size(), 1U);
}

TEST_F(ScriptLog, WaitForRowsThatOnlyTheyKnowOf) {
  const Bytes big(100, 'x');
  for (const auto* key : {"a", "b", "c", "last"}) {
    log_.run({Op::kSet, {key, big + key}});
  }
  log_.run({Op::kSet, {"next", big + "a"}});
  log_.run({Op::kExpire, {"c"}, kRelativeTtl, 10});
  checkpoint(machine_, *store_);
  while (machine_.evict(1000)) {
  }
  ASSERT_EQ(machine_.cold(), 5U);
  const auto digest = machine_.digest();
  // Each one names the next: `next` leads to `a`, and a blind write needs what it undoes.
  const auto script = eval(
      "local a = redis.call('get', 'next'):sub(101) redis.call('set', 'made', a) "
      "local b = redis.call('get', a) redis.call('set', 'last', 'new') "
      "return b:sub(101) .. redis.call('get', 'made')");
  EXPECT_EQ(run_cold(script), "\"aa\"");
  EXPECT_EQ(rounds_, 3);
  EXPECT_NE(machine_.digest(), digest);
  EXPECT_EQ(machine_.cold(), 2U);
  log_.now = log_.now + 20;
  EXPECT_EQ(run_cold(eval("return redis.call('get', 'c') or 'gone'")), "\"gone\"");
  EXPECT_EQ(rounds_, 0);
}

TEST_F(ScriptLog, RunOnceForANumberedCommand) {
  log_.run({Op::kOpenClient, {}, 0, 9});
  const auto script = eval("return redis.call('hincrby', 'h', 'n', 1)").encoded();
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(log_.run({Op::kOnce, {script, "1"}, 0, 9, 1}), ":1");
  }
  EXPECT_EQ(log_.run({Op::kOnce, {script, "1"}, 0, 9, 2}), ":2");
}

TEST_F(ScriptLog, ThoseThatOnlyReadWriteNothing) {
  log_.run({Op::kSet, {"a", "1"}});
  auto script = eval("return {redis.call('get', 'a'), redis.pcall('set', 'a', '2')}");
  script.op = Op::kAsk;
  script.number = static_cast<std::int64_t>(Call::eval_ro);
  EXPECT_EQ(log_.run(script),
            "[\"1\", -ERR Write commands are not allowed from read-only scripts.]");
}

TEST_F(ScriptLog, DoWhatTheirCallerMay) {
  auto script = eval("return {redis.pcall('set', 'a', ARGV[1]), redis.pcall('get', 'a'), #ARGV}",
                     {"1", "set"});
  EXPECT_EQ(log_.run(script), "[+OK, \"1\", :2]");
  script.flags = kOfUser;
  EXPECT_EQ(log_.run(script), "[+OK, -NOPERM this user may not do that, :1]");
  script.args[1] = "2";
  EXPECT_THAT(log_.run(script), HasSubstr("can't be greater than number of args"));
  script.args.resize(2);
  EXPECT_EQ(log_.run(script), "-ERR malformed command");
  script = eval("return redis.call('get', 'a')", {"get"});
  script.op = Op::kAsk;
  script.number = static_cast<std::int64_t>(Call::eval_ro);
  script.flags = kOfUser;
  EXPECT_EQ(log_.run(script), "\"1\"");
}

}  // namespace
}  // namespace kvorum::kv
