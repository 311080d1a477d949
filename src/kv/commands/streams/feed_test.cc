// Change feeds on a leader, which evaluates, and a follower, which only applies.
#include "kv/commands/streams/feed.h"

#include <gmock/gmock.h>

#include <map>
#include <set>

#include "base/fiber.h"
#include "base/prng.h"
#include "base/sanitized.h"
#include "kv/commands/streams/stream_wait.h"
#include "kv/machine/evaluation/supervisor.h"
#include "kv/machine/test_log.h"
#include "model/transaction.h"

namespace kvorum::kv::feed_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

class IdleSupervisor final : public Supervisor {
 public:
  bool fetch(const std::vector<ColdRow>&) override { return false; }
  void begin_command() override {}
  void set_script(const Command*) override {}
  std::optional<Error> script_interruption() const override { return std::nullopt; }
  bool is_batch_over() const override { return false; }
  void log(int, ByteView) override {}
};

// Of calls, commands with only keys and values, and SET NX.
Result<Command> translate(std::span<const ByteView> args) {
  const auto* const spec = cmd::find_command(args[0]);
  Command command{spec->op, 0, spec->preset_number, 0, {args.begin() + 1, args.end()}};
  if (command.op == Op::kSet && args.back() == "NX") {
    command.flags = kIfAbsent;
    command.args.pop_back();
  }
  return command;
}

Options options() {
  Options options;
  options.translate = [](ByteView, std::size_t) { return Translate(translate); };
  return options;
}

Spec current(Spec spec) {
  auto command = spec.command();
  mark_version6(command);
  mark_version7(command);
  spec.flags = static_cast<int>(command.flags);
  return spec;
}
Spec cmd_of(const std::string& line) { return current(spec_from(line)); }

Spec create(const std::string& options = "") {
  auto spec = spec_from("DEL CREATE changes " + options);
  const auto request = parse_feed_request(key_args(spec.command()));
  return {Op::kCreateFeed, spec.args, 0,
          static_cast<std::int64_t>(request.value().definition.max_bytes)};
}
Spec drop() { return {Op::kDropFeed, {"DROP", "changes"}}; }
Spec set_for(Bytes key, std::int64_t ms) {
  return {Op::kSet, {std::move(key), "v"}, kRelativeTtl, ms};
}
Spec eval(Bytes text) {
  return current({Op::kCall, {std::move(text), "0"}, 0, static_cast<std::int64_t>(Call::eval)});
}
Spec exec(const std::vector<Spec>& specs, Bytes conditions = {}) {
  Bytes commands;
  for (const auto& spec : specs) {
    commands += spec.encoded();
  }
  return {Op::kExec, {std::move(conditions), commands}, 0, std::ssize(specs)};
}
constexpr std::int64_t kOnceClient = 5;
Spec once(std::int64_t seq, const Spec& inner) {
  return {Op::kOnce, {inner.encoded(), "0"}, 0, kOnceClient, seq};
}

using Fields = std::map<Bytes, Bytes>;

class ChangeFeed : public ::testing::Test {
 protected:
  // One run, in as many entries as its evaluation needs.
  std::string write(const std::vector<Spec>& specs) {
    const auto run = share(run_of(kTestClient, seq_, specs));
    seq_ += specs.size();
    std::string replies;
    for (bool complete = false; !complete;) {
      IdleSupervisor supervisor;
      const auto result =
          leader_.evaluate({{run}, leader_.applied().next(), log_.now}, supervisor).at(0);
      complete = result.complete;
      const auto reply = log_.apply(result.payload);
      EXPECT_EQ(follower_log_.apply(result.payload), reply);
      replies += (replies.empty() ? "" : " ") + reply;
      expect_agreement();
    }
    return replies;
  }
  std::string run(const Spec& spec) { return is_write(spec.op) ? write({spec}) : log_.read(spec); }
  std::string run(const std::string& line) { return run(cmd_of(line)); }
  void pass(std::int64_t ms) {
    log_.pass(ms);
    follower_log_.pass(ms);
    expect_agreement();
  }
  void expect_agreement() {
    EXPECT_FALSE(leader_.take_digest_mismatch());
    EXPECT_FALSE(follower_.take_digest_mismatch());
    EXPECT_EQ(leader_.state_digest(), follower_.state_digest());
  }
  // The first entry of a new term.
  void begin_term(EntryType type, const Bytes& payload = {}) {
    const Entry entry{leader_.applied_term().next(), leader_.applied().next(), type, log_.now,
                      share(Bytes(payload))};
    leader_.apply(entry, log_);
    follower_.apply(entry, follower_log_);
    expect_agreement();
  }
  void restart_follower() {
    checkpoint(follower_, *store_);
    follower_ = reload(*store_, options());
    expect_agreement();
  }
  void set_many(int count) {
    for (int i = 0; i < count; ++i) {
      run(fmt::format("SET key{} value{}", i, i));
    }
  }

  static Stream stream(const Machine& machine) {
    return stream_at(machine.table(), "changes").value();
  }
  Bytes last_id() const { return format_stream_id(stream(leader_).header().last_id); }
  // The entries since the last call.
  std::vector<Fields> take_entries() {
    std::vector<Fields> entries;
    const auto feed = stream(leader_);
    feed.each(feed.entries_after(position_), [&](const StreamEntry& entry) {
      Reader reader(entry.fields);
      reader.varint();
      for (auto& fields = entries.emplace_back(); !reader.rest().empty();) {
        const Bytes name(reader.bytes());
        fields[name] = reader.bytes();
      }
      position_ = entry.id;
    });
    return entries;
  }
  // The same as "event key=value".
  std::vector<Bytes> take_events() {
    std::vector<Bytes> events;
    for (const auto& entry : take_entries()) {
      events.push_back(entry.at("event") + (entry.at("key").empty() ? "" : " " + entry.at("key")) +
                       (entry.contains("value") ? "=" + entry.at("value") : ""));
    }
    return events;
  }
  void start(const std::string& options = "") {
    ASSERT_EQ(run(create(options)), "+OK");
    ASSERT_THAT(take_events(), ElementsAre("start"));
  }
  // The next entry, 10 ms later.
  Entry entry_with_trial(std::vector<Spec> specs) const {
    specs.push_back(spec_from("SORT absent"));  // it finds its keys, so the entry is tried
    return {Term(3), leader_.applied().next(), EntryType::kCommands, log_.now + 10,
            share(run_of(kTestClient, seq_, specs))};
  }
  // Returns the digest of all keys at the end of the trial. The read follows each command.
  std::uint64_t try_out(const Entry& entry, const Spec& read = cmd_of("GET a")) {
    std::uint64_t digest = 0;
    std::vector<ColdRow> missing;
    const auto each_read = [&](ClientId, std::uint64_t, bool, const Machine::Visit& visit) {
      visit(read.command());
      digest = leader_.table().digest();
    };
    leader_.try_out(entry, each_read, missing);
    expect_agreement();
    return digest;
  }
  std::uint64_t feed_digest() const {
    return leader_.digest() - leader_.table().digest_without_feed();
  }

  std::unique_ptr<store::Store> store_ = store::open_mem();
  Machine leader_{kTestPartition, options()};
  Machine follower_{kTestPartition, options()};
  TestLog log_{leader_};
  TestLog follower_log_{follower_};
  std::uint64_t seq_ = 1;
  StreamId position_;
};

TEST(FeedRequest, IsParsedAndStored) {
  const auto parse = [](const std::string& options) {
    const auto spec = spec_from("DEL CREATE changes " + options);
    return parse_feed_request(key_args(spec.command()));
  };
  const auto request =
      parse("prefix a: PREFIX b: EVENTS Expired,del VALUES MAXBYTES 1mb PARTITION");
  ASSERT_TRUE(request);
  EXPECT_EQ(request->definition, (FeedDefinition{{"a:", "b:"}, 6, true, 1 << 20}));
  EXPECT_TRUE(request->is_per_partition);
  EXPECT_EQ(decode_feed(encode_feed(request->definition)), request->definition);
  for (const auto* bad : {"PREFIX", "EVENTS put,", "EVENTS set", "MAXBYTES 1023", "MAXBYTES 257mb",
                          "MAXBYTES much", "WHATEVER"}) {
    EXPECT_FALSE(parse(bad)) << bad;
  }
}

TEST_F(ChangeFeed, IsCreatedOnAnUnusedKeyAndDropped) {
  EXPECT_EQ(run(Spec{Op::kFeedInfo}), "[]");
  EXPECT_EQ(run(drop()), "-ERR no such feed");
  run("SET changes x");
  EXPECT_THAT(run(create()), StartsWith("-BUSYKEY"));
  run("DEL changes");
  EXPECT_EQ(run(exec({create()})), "-ERR malformed command");
  start("PREFIX a EVENTS put,expired");
  EXPECT_THAT(run(create()), HasSubstr("already a feed"));
  EXPECT_THAT(run(Spec{Op::kFeedInfo}),
              StartsWith(R"([["key", "changes", "prefixes", ["a"], "events", ["put", "expired"], )"
                         R"("values", :0, "maxbytes", :16777216, "length", :1, )"));
  restart_follower();
  EXPECT_EQ(write({drop(), cmd_of("SET a 1")}), "+OK +OK");
  EXPECT_THAT(take_events(), ElementsAre("end"));
  restart_follower();
  EXPECT_EQ(follower_.feed(), nullptr);
  EXPECT_EQ(run("DEL changes"), ":1");
}

TEST_F(ChangeFeed, ReportsEachChangedKeyOnceInTheOrderOfKeys) {
  start("VALUES");
  run("MSET b 1 a 2 b 3");
  EXPECT_THAT(take_events(), ElementsAre("put a=2", "put b=3"));
  run(exec({cmd_of("SET brief 1"), cmd_of("DEL brief b absent"), cmd_of("SADD s x")}));
  EXPECT_THAT(take_events(), ElementsAre("del b", "put s"));
  run("RENAME a c");
  EXPECT_THAT(take_events(), ElementsAre("del a", "put c=2"));
  run(Spec{Op::kExpire, {"c"}, kRelativeTtl, 1000});
  EXPECT_EQ(take_entries().at(0).at("version"), std::to_string(leader_.version_of("c").packed));
  run(Spec{Op::kDel, {"c"}, kEvicts});
  run(Spec{Op::kSet, {"long", Bytes((16 << 10) + 1, 'v')}});
  run("XADD other * f v");
  run("XGROUP CREATE other g 0");  // keeps the version
  EXPECT_THAT(take_events(), ElementsAre("evicted c", "put long", "put other"));
}

TEST_F(ChangeFeed, FiltersByPrefixAndEvent) {
  start("PREFIX a: PREFIX ch EVENTS del,expired");
  write(
      {set_for("a:1", 10), set_for("b:1", 10), cmd_of("MSET a:2 v b:2 v"), cmd_of("DEL a:2 b:2")});
  pass(10);
  EXPECT_THAT(take_events(), ElementsAre("del a:2", "expired a:1"));
}

TEST_F(ChangeFeed, AnExpiredFieldIsAPutUnlessItWasTheLast) {
  run("HSET h f 1 g 2");
  run("HPEXPIRE h 10 FIELDS 1 f");
  run("HPEXPIRE h 20 FIELDS 1 g");
  start();
  pass(10);
  pass(10);
  EXPECT_THAT(take_events(), ElementsAre("put h", "expired h"));
}

TEST_F(ChangeFeed, NoOtherWriteChangesIt) {
  start("PREFIX nothing");
  const auto digest = feed_digest();
  int refusals = 0;
  for (const auto& spec : cmd::command_table()) {
    if (spec.op == Op::kNoop || !is_write(spec.op) ||
        spec.keys[0].kind == cmd::KeySpec::Kind::kNone) {
      continue;
    }
    const auto least = static_cast<std::size_t>(std::abs(spec.arity)) - 1;
    for (const auto* source : {"SET 1 1", "RPUSH 1 1", "SADD 1 1", "ZADD 1 1 1"}) {
      for (std::size_t at = 0; at <= least; ++at) {
        auto command = spec_from(Bytes(spec.name));
        command.args.assign(std::max(least, at + 1), "1");
        command.args[at] = "changes";
        const auto reply = write({cmd_of("DEL 1"), cmd_of(source), current(command)});
        refusals += reply.find("-REFUSED") != Bytes::npos ? 1 : 0;
        ASSERT_EQ(feed_digest(), digest) << spec.name << " " << at;
      }
    }
  }
  EXPECT_GT(refusals, 300);
  write({cmd_of("DEL list"), cmd_of("RPUSH list 1")});
  for (const auto* line : {"SORT list STORE changes", "XADD changes * f v", "COPY changes copy",
                           "XTRIM changes MAXLEN 0", "BITOP NOT changes absent"}) {
    EXPECT_THAT(run(line), StartsWith("-REFUSED")) << line;
    EXPECT_THAT(run(spec_from(line)), StartsWith("-REFUSED")) << "of an old node: " << line;
  }
  auto old_script = eval("return redis.call('del', 'changes')");
  old_script.flags = 0;
  EXPECT_THAT(run(old_script), HasSubstr("only XACK"));
  EXPECT_EQ(feed_digest(), digest);
}

TEST_F(ChangeFeed, TransactionsScriptsAndOnceMayOnlyAcknowledge) {
  start();
  run(Spec{Op::kOpenClient, {}, 0, kOnceClient});
  run("XGROUP CREATE changes g $");
  run("MSET a 1 b 2 c 3");
  const auto read = cmd_of("XREADGROUP GROUP g me STREAMS changes >");
  EXPECT_THAT(run(exec({cmd_of("SET x 1"), read})), StartsWith("-EXECABORT"));
  EXPECT_THAT(run(exec({eval("return 1"), cmd_of("XLEN changes")})), StartsWith("-EXECABORT"));
  EXPECT_THAT(run(once(1, read)), StartsWith("-REFUSED"));
  EXPECT_THAT(run(once(3, Spec{Op::kFeedInfo})), StartsWith("-REFUSED"));
  EXPECT_THAT(run(eval("return redis.call('xlen', 'changes')")), HasSubstr("only XACK"));
  EXPECT_EQ(run("EXISTS x"), ":0");
  // The script's reply depends on a delivery of entries that its batch has not appended.
  EXPECT_THAT(write({cmd_of("SET d 4"), read,
                     eval("return redis.call('xack', 'changes', 'g', '1000000-4')")}),
              ::testing::EndsWith(" :1"));
  EXPECT_EQ(run(exec({cmd_of("XACK changes g 1000000-1"), cmd_of("SET x 1")})), "[:1, +OK]");
  EXPECT_EQ(run(once(2, cmd_of("XACK changes g 1000000-2"))), ":1");
  EXPECT_EQ(write({cmd_of("XACK changes g 1000000-3"),
                   eval("return redis.call('xack', 'changes', 'g', '1000000-3')")}),
            ":1 :0");
}

TEST_F(ChangeFeed, NoOtherKeyDependsOnIt) {
  start();
  run("SET lock you");
  EXPECT_THAT(
      write({cmd_of("DEL lock changes"), eval("return redis.call('set', 'lock', 'me', 'NX')")}),
      ::testing::AllOf(StartsWith("-REFUSED"), ::testing::EndsWith(" nil")));
  EXPECT_EQ(run("GET lock"), "\"you\"");
  Bytes watch;
  put_condition("changes", leader_.version_of("changes"), watch);
  EXPECT_EQ(write({exec({cmd_of("DEL lock")}, watch), exec({eval("return 1")}, watch)}), "nil nil");
  run("XGROUP CREATE changes g $");
  run("XGROUP CREATE other g $ MKSTREAM");
  EXPECT_THAT(run("XREADGROUP GROUP g me STREAMS other changes > >"), StartsWith("-REFUSED"));
  auto claim = cmd_of("XAUTOCLAIM changes g me 0 0");
  EXPECT_THAT(run(claim), StartsWith("["));
  claim.flags |= kWriteOnly;
  EXPECT_THAT(run(claim), StartsWith("-NOPERM"));
}

TEST_F(ChangeFeed, ScriptsBatchedBehindWritesAndExpiriesKeepTheirDigests) {
  start("VALUES");
  run(set_for("t", 10));
  follower_log_.now = log_.now = log_.now + 10;
  const auto copy = eval("redis.call('set', 'b', redis.call('get', 'a')) return 1");
  EXPECT_EQ(write({cmd_of("SET a 1"), copy, cmd_of("SET a 2"), copy}), "+OK :1 +OK :1");
  EXPECT_THAT(take_events(),
              ElementsAre("put t=v", "expired t", "put a=1", "put b=1", "put a=2", "put b=2"));
}

TEST_F(ChangeFeed, FailedScriptsAndRetriesAddNothing) {
  run(Spec{Op::kOpenClient, {}, 0, kOnceClient});
  const auto early = once(1, cmd_of("DEL changes"));
  EXPECT_EQ(run(early), ":0");
  start();
  EXPECT_EQ(run(early), ":0");
  auto failing = eval("redis.call('set', 'a', '1') error('no')");
  EXPECT_THAT(run(failing), StartsWith("-"));
  failing.flags = 0;  // every replica runs it, and undoes it
  EXPECT_THAT(run(failing), StartsWith("-"));
  EXPECT_THAT(take_events(), IsEmpty());
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(run(once(2, cmd_of("APPEND a x"))), ":1");
    EXPECT_EQ(run(once(3, eval("return redis.call('append', 'b', 'x')"))), ":1");
  }
  EXPECT_THAT(take_events(), ElementsAre("put a", "put b"));
}

TEST_F(ChangeFeed, ReplayingItReproducesTheStrings) {
  start("VALUES");
  Prng random(1);
  const auto key = [&random] { return fmt::format("k{}", random.next() % 20); };
  for (int i = 0; i < 300; ++i) {
    const std::vector<Spec> choices{
        cmd_of(fmt::format("MSET {} {} {} x", key(), i, key())),
        cmd_of("APPEND " + key() + " y"),
        cmd_of("DEL " + key()),
        cmd_of(fmt::format("RENAME {} {}", key(), key())),
        set_for(key(), 5),
        exec({cmd_of("DEL " + key()), cmd_of("SETNX " + key() + " z")}),
        eval(fmt::format("return redis.call('copy', '{}', '{}', 'REPLACE')", key(), key()))};
    write({choices[random.next() % choices.size()], choices[random.next() % choices.size()]});
    pass(1);
  }
  Fields replayed;
  for (const auto& entry : take_entries()) {
    if (entry.at("event") == "put") {
      replayed[entry.at("key")] = entry.at("value");
    } else {
      EXPECT_EQ(replayed.erase(entry.at("key")), 1U);
    }
  }
  Fields stored;
  for (int i = 0; i < 20; ++i) {
    if (const auto value = leader_.get(fmt::format("k{}", i))) {
      stored[fmt::format("k{}", i)] = *value;
    }
  }
  EXPECT_THAT(stored, Not(IsEmpty()));
  EXPECT_EQ(replayed, stored);
}

TEST_F(ChangeFeed, ARestartedReplicaAppendsExpiriesInTheSameOrder) {
  start("EVENTS expired");
  for (int i = 0; i < 200; ++i) {
    run(set_for(fmt::format("key{}", i), 100));
  }
  restart_follower();
  pass(100);
  const auto events = take_events();
  EXPECT_EQ(events.size(), 200U);
  EXPECT_TRUE(std::ranges::is_sorted(events));
}

TEST_F(ChangeFeed, TrimsAlikeOnAllReplicasAndKeepsTheNewestEntry) {
  constexpr std::size_t kLimit = 200 << 10;
  start("VALUES MAXBYTES 200kb");
  std::size_t smallest = kLimit;
  for (int i = 0; i < 1000; ++i) {
    run(Spec{Op::kSet, {"k", Bytes(static_cast<std::size_t>(i), 'v')}});
    if (i % 97 == 0) {
      restart_follower();
    }
    const auto feed = stream(leader_);
    ASSERT_LE(feed.entry_bytes(), kLimit);
    smallest = feed.header().entries_added > feed.size() ? std::min(smallest, feed.entry_bytes())
                                                         : smallest;
  }
  EXPECT_LE(smallest, kLimit - (64 << 10));
  EXPECT_GT(smallest, kLimit - (66 << 10));
  run(Spec{Op::kSet, {Bytes(kLimit, 'k'), "v"}});
  EXPECT_EQ(stream(leader_).size(), 1U);
  EXPECT_EQ(stream(leader_).header().max_deleted_id, kMinStreamId) << "before cluster version 21";
}

TEST_F(ChangeFeed, AReaderThatHasMissedEntriesGetsAGap) {
  start("MAXBYTES 1kb");
  const auto first = last_id();
  run("XGROUP CREATE changes zero 0");
  run("XGROUP CREATE changes g $");
  EXPECT_THAT(run("XREADGROUP GROUP zero me STREAMS changes >"), HasSubstr("start"));
  run("XGROUP SETID changes zero 0");
  EXPECT_EQ(run("XREAD STREAMS changes " + first), "nil");
  set_many(100);
  for (const auto& line : std::vector<Bytes>{"XREAD STREAMS changes " + first,
                                             "XREADGROUP GROUP g me STREAMS changes >",
                                             "XREADGROUP GROUP zero me STREAMS changes >"}) {
    EXPECT_THAT(run(line), StartsWith("-GAP")) << line;
  }
  for (const auto* line : {"XREAD STREAMS changes 0", "XREAD STREAMS changes +",
                           "XREADGROUP GROUP zero me STREAMS changes 0"}) {
    EXPECT_THAT(run(line), StartsWith("[[\"changes\", [[")) << line;
  }
  run("XGROUP SETID changes g $");
  run("SET next 1");
  EXPECT_THAT(run("XREADGROUP GROUP g me STREAMS changes >"), HasSubstr("next"));
  auto ahead = cmd_of("XREAD STREAMS changes 2000000-1");
  EXPECT_EQ(run(ahead), "nil");  // as on a replica that lags
  ahead.flags |= kConfirmed;
  EXPECT_THAT(run(ahead), StartsWith("-GAP"));
  run(drop());
  EXPECT_THAT(run("XREAD STREAMS changes " + first), HasSubstr("end"));
}

TEST_F(ChangeFeed, AFlushRestartsIt) {
  start();
  run("XGROUP CREATE changes g $");
  restart_follower();
  const auto before = last_id();
  run("FLUSHDB");
  EXPECT_THAT(take_events(), ElementsAre("start"));
  EXPECT_THAT(run("XREAD STREAMS changes " + before), StartsWith("-GAP"));
  EXPECT_EQ(stream(leader_).group_count(), 0U);
  restart_follower();
  run(exec({cmd_of("SET a 1"), cmd_of("FLUSHDB"), cmd_of("SET b 1")}));
  EXPECT_THAT(take_events(), ElementsAre("start", "put b"));
  EXPECT_EQ(run(eval("redis.call('flushdb') redis.call('rpush', 'l', '1') "
                     "redis.pcall('set', 'changes', '1') "
                     "redis.pcall('sort', 'l', 'STORE', 'changes') "
                     "return redis.call('dbsize')")),
            ":2");
  EXPECT_THAT(take_events(), ElementsAre("start", "put l"));
  restart_follower();
}

TEST_F(ChangeFeed, ARecoveryGivesReadersAGapAndGroupsAStartEntry) {
  start();
  run("XGROUP CREATE changes g $");
  run("SET a 1");
  const auto read = "XREAD STREAMS changes " + last_id();
  log_.apply("members", EntryType::kConfig);
  follower_log_.apply("members", EntryType::kConfig);
  begin_term(EntryType::kEmpty);
  EXPECT_EQ(log_.read(cmd_of(read)), "nil") << "a membership change or an election loses nothing";
  begin_term(EntryType::kConfig, "members");
  EXPECT_THAT(run(read), StartsWith("-GAP"));
  const auto after = "XREAD STREAMS changes " + last_id();
  restart_follower();
  pass(10);
  run("SET b 1");
  EXPECT_THAT(take_events(), ElementsAre("put a", "start", "put b"));
  EXPECT_THAT(run(after), HasSubstr("\"b\""));
  for (const auto* expected : {"\"a\"", "start", "\"b\""}) {
    EXPECT_THAT(run("XREADGROUP GROUP g me COUNT 1 STREAMS changes >"), HasSubstr(expected));
  }
}

// The log time stands still, as it does while the clock is behind it.
TEST_F(ChangeFeed, ARecoveryRepeatsNoLostId) {
  start();
  checkpoint(follower_, *store_);
  const auto saved_seq = seq_;
  std::set<Bytes> ids;
  for (const auto* heir : {"", "one", "another"}) {
    leader_ = reload(*store_, options());
    follower_ = reload(*store_, options());
    seq_ = saved_seq;
    if (*heir != '\0') {
      begin_term(EntryType::kConfig, heir);
    }
    for (int i = 0; i < 3; ++i) {
      EXPECT_EQ(run("SET a 1"), "+OK");
      EXPECT_TRUE(ids.insert(last_id()).second) << last_id();
    }
  }
}

TEST_F(ChangeFeed, TheFirstEntryAfterARestoreBeginsAnEpoch) {
  start();
  run(set_for("t", 10));
  const auto read = "XREAD STREAMS changes " + last_id();
  follower_.mark_restored();
  EXPECT_NE(leader_.state_digest(), follower_.state_digest());
  leader_.mark_restored();
  restart_follower();
  pass(10);
  restart_follower();
  pass(10);
  EXPECT_THAT(take_events(), ElementsAre("put t", "start", "expired t"));
  EXPECT_THAT(run(read), StartsWith("-GAP"));
}

// The old cluster may have run on, and have given a reader an ID that is later than the restore.
TEST_F(ChangeFeed, AnIdWithSequenceZeroIsLostAfterARestoreOfVersion20) {
  start();
  leader_.mark_restored();
  follower_.mark_restored();
  pass(10);
  const auto begun = stream(leader_).header().last_id;
  EXPECT_EQ(begun.seq % 1'000'000'000, 0U) << "as 0.8.0 numbers it";
  pass(10);
  run("SET a 1");
  const auto read = "XREAD STREAMS changes " + std::to_string(begun.ms + 5);
  EXPECT_THAT(run(read), HasSubstr("\"a\""));
  EXPECT_THAT(run(read + "-0"), StartsWith("-GAP"));
}

TEST_F(ChangeFeed, EncodesEntriesOfAnyLength) {
  start("VALUES");
  for (const std::size_t size : {0, 70, 127, 128, 460, 512, 16'383, 16'384}) {
    const Bytes key(size, 'k');
    const Bytes value(size, 'v');
    run(Spec{Op::kSet, {key, value}});
    EXPECT_THAT(take_entries(),
                ElementsAre(Fields{{"event", "put"},
                                   {"key", key},
                                   {"value", value},
                                   {"version", std::to_string(leader_.version_of(key).packed)}}));
    restart_follower();
  }
}

TEST_F(ChangeFeed, LimitsItsGroups) {
  start("MAXBYTES 1kb");
  run("XGROUP CREATE changes g $");
  std::string reply;
  for (int i = 0; i < 100 && !reply.starts_with('-'); ++i) {
    run("SET a 1");
    reply = run("XREADGROUP GROUP g me STREAMS changes >");
    restart_follower();
    ASSERT_EQ(stream(follower_).group_bytes(), stream(leader_).group_bytes());
  }
  EXPECT_THAT(reply, StartsWith("-OOM"));
  for (const auto& line : std::vector<Bytes>{
           "XGROUP CREATE changes h $", "XGROUP CREATECONSUMER changes g you",
           "XREADGROUP GROUP g you STREAMS changes 0", "XAUTOCLAIM changes g you 0 0",
           "XCLAIM changes g me 0 " + last_id() + " FORCE",
           "XNACK changes g FAIL IDS 1 " + last_id() + " FORCE"}) {
    EXPECT_THAT(run(line), StartsWith("-OOM")) << line;
  }
  EXPECT_THAT(run("XREADGROUP GROUP g me STREAMS changes 0"), StartsWith("["));
  EXPECT_EQ(run("XACK changes g 1000000-1 1000000-2 1000000-3"), ":3");
  EXPECT_THAT(run("XREADGROUP GROUP g me STREAMS changes >"), StartsWith("["));
}

TEST_F(ChangeFeed, StaysInMemoryWhileOtherDataBecomesCold) {
  start("VALUES");
  const Bytes value(500, 'v');
  for (int i = 0; i < 100; ++i) {
    write({cmd_of(fmt::format("SET key{} {}", i, value)), cmd_of("XADD other * f " + value)});
  }
  const auto cold_chunks = [this](ByteView key) {
    return follower_.table().large(*follower_.table().find(key))->cold();
  };
  const auto expect_only_the_feed_in_memory = [&] {
    EXPECT_GT(cold_chunks("other"), 0U);
    EXPECT_EQ(cold_chunks("changes"), 0U);
    EXPECT_GT(follower_.key_bytes(), stream(follower_).entry_bytes());
    run("DEL key0 key1");
    run("SET key0 1");
  };
  checkpoint(follower_, *store_);
  while (follower_.evict(1000)) {
  }
  expect_only_the_feed_in_memory();

  // As a snapshot is loaded when there is no memory to spare.
  checkpoint(follower_, *store_);
  const auto record = Machine::decode(*store_->partition_record(kTestPartition).value()).value();
  follower_ = Machine(kTestPartition, options());
  for (auto rows = store_->rows(kTestPartition, record.generation); rows->valid(); rows->next()) {
    ASSERT_TRUE(follower_.load_row(rows->key(), rows->value(), true));
  }
  ASSERT_TRUE(follower_.load_record(record));
  expect_only_the_feed_in_memory();
}

TEST_F(ChangeFeed, ACheckpointInProgressKeepsItsEarlierState) {
  start();
  set_many(100);
  const auto digest = follower_.state_digest();
  follower_.begin_checkpoint({});
  write({cmd_of("SET later 1"), drop()});
  store::Batch batch;
  ASSERT_TRUE(follower_.continue_checkpoint(INT64_MAX, batch));
  ASSERT_TRUE(store_->write({&batch}));
  const auto stored = reload(*store_, options());
  EXPECT_NE(stored.feed(), nullptr);
  EXPECT_EQ(stored.state_digest(), digest);
  restart_follower();
}

TEST_F(ChangeFeed, ARecordWithoutItsStreamDoesNotLoad) {
  ASSERT_TRUE(leader_.load_row(Feed::kStoreKey, Feed{"changes", {}, 1}.encode()));
  EXPECT_NE(leader_.state_digest(), follower_.state_digest());
  EXPECT_FALSE(leader_.load_record({}));
  EXPECT_FALSE(follower_.load_row(Feed::kStoreKey, "short"));
}

TEST_F(ChangeFeed, ATrialLeavesNoTrace) {
  try_out(entry_with_trial({create(), cmd_of("SET a 1")}));
  start();
  run(set_for("t", 10));
  try_out(entry_with_trial({cmd_of("SET t 1")}));
  try_out(entry_with_trial({cmd_of("SET t 1"), drop(), cmd_of("DEL changes"), create("VALUES")}));
  pass(10);
  EXPECT_THAT(take_events(), ElementsAre("put t", "expired t"));
}

TEST_F(ChangeFeed, ATrialSeesTheStreamThatDropLeaves) {
  start("VALUES");
  run(set_for("t", 10));
  const auto entry = entry_with_trial({cmd_of("SET a 1"), drop()});
  const auto tried = try_out(entry);
  leader_.apply(entry, log_);
  EXPECT_EQ(leader_.digest(), tried);
  EXPECT_THAT(take_events(), ElementsAre("put t=v", "expired t", "put a=1", "end"));
}

TEST_F(ChangeFeed, APipelinedReadInATrialSeesItsNewEntries) {
  start();
  const auto entry = entry_with_trial({cmd_of("SET a 1")});
  const auto tried = try_out(entry, cmd_of("XREAD STREAMS changes other 0 0"));
  leader_.apply(entry, log_);
  EXPECT_EQ(leader_.digest(), tried);
}

TEST_F(ChangeFeed, ItsListenerHearsOfEntriesThatNoCommandAppends) {
  struct Listener : KeyListener {
    void on_key_changed(ByteView key) override { keys.emplace_back(key); }
    void on_flush() override {}
    std::vector<Bytes> keys;
  } listener;
  start();
  run(set_for("t", 10));
  follower_.set_listener(&listener);
  pass(10);
  EXPECT_THAT(std::exchange(listener.keys, {}), ElementsAre("t", "changes"));
  begin_term(EntryType::kConfig, "members");  // a recovery wakes blocked readers
  follower_.set_listener(nullptr);
  EXPECT_THAT(listener.keys, ElementsAre("changes"));
}

// In slices of 100 microseconds.
int slices_of_expiry(int keys, bool has_feed) {
  constexpr int kKeysPerEntry = 10'000;
  Machine machine(kTestPartition, {});
  TestLog log(machine);
  for (int first = 0; first < keys; first += kKeysPerEntry) {
    std::vector<Spec> specs;
    for (int i = first; i < first + kKeysPerEntry; ++i) {
      specs.push_back(set_for(std::to_string(i), 10));
    }
    log.apply(run_of(kTestClient, log.seq, specs));
    log.seq += specs.size();
  }
  if (has_feed) {
    log.apply(create());
  }
  Fiber fiber;
  int slices = 1;
  const std::function<void()> expire = [&log] { log.pass(10); };
  for (bool done = fiber.start(expire, 100'000); !done; done = fiber.resume()) {
    ++slices;
  }
  if (has_feed) {
    const auto feed = stream_at(machine.table(), "changes").value();
    EXPECT_EQ(feed.header().entries_added, static_cast<std::uint64_t>(keys) + 1);
    EXPECT_LE(feed.entry_bytes(), kDefaultFeedBytes);
  }
  return slices;
}

// With sorting and appending, each key must take 2.5 times the slices of its expiry alone.
TEST(FeedExpiry, SortingAndAppendingManyKeysYields) {
  constexpr int kKeys = kSanitized ? 50'000 : 1'000'000;
  EXPECT_GT(slices_of_expiry(kKeys, true), kKeys / 4'000 * slices_of_expiry(10'000, false));
}

}  // namespace
}  // namespace kvorum::kv::feed_test
