// What the comparison with Redis cannot cover: log time, cold chunks, checkpoints and RESTORE.
#include "kv/storage/stream.h"

#include <gmock/gmock.h>

#include <sstream>

#include "kv/commands/streams/stream_wait.h"
#include "kv/machine/test_log.h"
#include "kv/storage/table.h"
#include "model/keys.h"
#include "rdb/payload.h"

namespace kvorum::kv::stream_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Spec spec_of(const std::string& line) {
  std::istringstream in(line);
  std::string name;
  in >> name;
  const auto& row = *cmd::find_command(name);
  return {
      row.op, {std::istream_iterator<Bytes>(in), {}}, kMayBeLarge | kVersion6, row.preset_number};
}

Spec version7(const std::string& line) {
  auto spec = spec_of(line);
  spec.flags |= kVersion7;
  return spec;
}

class StreamTest : public ::testing::Test {
 protected:
  // Fetches what the command needs, as a node does.
  std::string run(const Spec& spec) {
    for (auto cold = missing(spec); !cold.empty() && !HasFailure(); cold = missing(spec)) {
      ++rounds_;
      fetched_ += cold.size();
      for (const auto& chunk : cold) {
        const auto stored = store_->find_rows(kTestPartition, machine_.generation(), {chunk.key});
        EXPECT_TRUE(machine_.restore(chunk, stored.value().front()));
      }
    }
    return log_.run(spec);
  }
  std::string run(const std::string& line) { return run(spec_of(line)); }

  std::vector<ColdRow> missing(const Spec& spec) {
    std::vector<ColdRow> cold;
    if (is_write(spec.op)) {
      const Entry entry{Term(3), machine_.applied().next(), EntryType::kCommands, log_.now,
                        share(run_of(kTestClient, log_.seq, {spec}))};
      machine_.try_out(entry, [](ClientId, std::uint64_t, bool, const Machine::Visit&) {}, cold);
    } else {
      machine_.missing(spec.command(), cold);
    }
    return cold;
  }

  // The entries 1-0 to count-0, and the group g at the start.
  void fill(int count, const std::string& value = "v") {
    run("XGROUP CREATE s g 0 MKSTREAM");
    for (int i = 1; i <= count; ++i) {
      log_.apply(spec_of(fmt::format("XADD s {} f {}", i, value)));
    }
  }

  void evict_all() {
    checkpoint(machine_, *store_);
    while (machine_.evict(1000)) {
    }
    fetched_ = rounds_ = 0;
  }

  Bytes dump(const std::string& key) {
    const auto quoted = run("DUMP " + key);
    return quoted.substr(1, quoted.size() - 2);
  }
  static Spec restore(const Bytes& payload) {
    auto spec = spec_of("RESTORE copy 0 payload REPLACE");
    spec.args[2] = payload;
    return spec;
  }

  Options options_{.chunk_bytes = 128};
  std::unique_ptr<store::Store> store_ = store::open_mem();
  Machine machine_{kTestPartition, options_};
  TestLog log_{machine_};
  std::size_t fetched_ = 0;
  std::size_t rounds_ = 0;
};

TEST_F(StreamTest, GeneratedIdsFollowLogTimeAndNeverDecrease) {
  EXPECT_EQ(run("XADD s * f v"), R"("1000000-0")");
  EXPECT_EQ(run("XADD s * f v"), R"("1000000-1")");
  log_.pass(5);
  EXPECT_EQ(run("XADD s * f v"), R"("1000005-0")");
  run("XSETID s 2000000-18446744073709551615");
  EXPECT_EQ(run("XADD s * f v"), R"("2000001-0")");
}

TEST_F(StreamTest, DeletionsFollowTheirPolicyOnColdData) {
  fill(600);
  run("XREADGROUP GROUP g a COUNT 500 STREAMS s >");
  run("XACK s g 2 3 400");
  for (const auto& [line, reply] : std::vector<std::pair<std::string, std::string>>{
           {"XDELEX s ACKED IDS 4 1 2 2 501", "[:2, :1, :-1, :2]"},
           {"XTRIM s MAXLEN 0 ACKED", ":2"},
           {"XACKDEL s g ACKED IDS 3 1 1 501", "[:1, :-1, :-1]"},
           {"XDELEX s IDS 1 4", "[:1]"},
           {"XTRIM s MINID 451 DELREF", ":445"},
           {"XLEN s", ":150"},
           {"XPENDING s g", R"([:51, "4-0", "500-0", [["a", "51"]]])"},
           {"XREAD STREAMS s +", R"([["s", [["600-0", ["f", "v"]]]]])"}}) {
    evict_all();
    EXPECT_EQ(run(version7(line)), reply) << line;
  }
}

TEST_F(StreamTest, ClaimTakesReleasedAndIdleEntriesBeforeNewOnes) {
  fill(4);
  run("XREADGROUP GROUP g a COUNT 2 STREAMS s >");
  log_.pass(50);
  run("XREADGROUP GROUP g a COUNT 1 STREAMS s >");
  EXPECT_EQ(run(version7("XNACK s g FAIL FORCE IDS 1 9")), ":0");
  EXPECT_THAT(run(version7("XNACK s g FAIL RETRYCOUNT 3 FORCE")), HasSubstr("expected IDS"));
  EXPECT_EQ(run(version7("XNACK s g SILENT IDS 2 2 9")), ":1");
  EXPECT_EQ(run("XPENDING s g 2 2 1"), R"([["2-0", "", :-1, :0]])");
  run(restore(dump("s")));
  EXPECT_EQ(run("XPENDING copy g"), R"([:3, "1-0", "3-0", [["", "1"], ["a", "2"]]])");
  evict_all();
  EXPECT_EQ(run(version7("XREADGROUP GROUP g b CLAIM 50 STREAMS s >")),
            R"([["s", [["2-0", ["f", "v"], :1000050, :0], ["1-0", ["f", "v"], :50, :1], )"
            R"(["4-0", ["f", "v"], :0, :0]]]])");
  EXPECT_EQ(run("XPENDING s g"), R"([:4, "1-0", "4-0", [["a", "1"], ["b", "3"]]])");
}

TEST_F(StreamTest, RepeatedMessagesAreAddedOnceWithinTheLimits) {
  const auto add = [this](const std::string& message) {
    evict_all();
    return run(version7("XADD s IDMP " + message + " * f v"));
  };
  EXPECT_EQ(add("p a"), R"("1000000-0")");
  EXPECT_EQ(add("q a"), R"("1000000-1")");
  EXPECT_EQ(add("p a"), R"("1000000-0")");
  EXPECT_EQ(run(version7("XCFGSET s IDMP-MAXSIZE 2 IDMP-DURATION 1")), "+OK");
  EXPECT_EQ(add("p a"), R"("1000000-2")");
  add("p b");
  add("p c");
  EXPECT_EQ(add("p b"), R"("1000000-3")");
  EXPECT_EQ(add("p a"), R"("1000000-5")");
  log_.pass(1001);
  EXPECT_EQ(add("p a"), R"("1001001-0")");
  EXPECT_EQ(run(version7("XADD s IDMPAUTO p * a 1 b 2")), R"("1001001-1")");
  EXPECT_EQ(run(version7("XADD s IDMPAUTO p * b 2 a 1")), R"("1001001-1")");
  EXPECT_EQ(run(version7("XADD s IDMPAUTO p * a 2 b 1")), R"("1001001-2")");
  EXPECT_THAT(run(version7("XADD s IDMPAUTO p 1001001-* a 2 b 1")), HasSubstr("auto-generated"));
}

TEST_F(StreamTest, IdleTimesFollowLogTime) {
  fill(2);
  run("XREADGROUP GROUP g a COUNT 1 STREAMS s >");
  log_.pass(70);
  run("XREADGROUP GROUP g a STREAMS s >");
  log_.pass(30);
  EXPECT_EQ(run("XPENDING s g IDLE 31 - + 9"), R"([["1-0", "a", :100, :1]])");
  EXPECT_EQ(run("XCLAIM s g b 101 1 2"), "[]");
  EXPECT_EQ(run("XREADGROUP GROUP g a STREAMS s >"), "nil");
  log_.pass(1);
  EXPECT_EQ(run("XINFO CONSUMERS s g"),
            R"([["name", "a", "pending", :2, "idle", :1, "inactive", :31], )"
            R"(["name", "b", "pending", :0, "idle", :1, "inactive", :-1]])");
  EXPECT_EQ(run("XAUTOCLAIM s g b 101 - JUSTID"), R"(["0-0", ["1-0"], []])");
  run("XCLAIM s g b 0 2 IDLE 500");
  EXPECT_EQ(run("XPENDING s g - + 9 b"), R"([["1-0", "b", :0, :1], ["2-0", "b", :500, :2]])");
}

TEST_F(StreamTest, ApproximateTrimmingRemovesWholeBatches) {
  fill(650);
  EXPECT_EQ(run("XTRIM s MAXLEN ~ 551"), ":0");
  EXPECT_EQ(run("XTRIM s MAXLEN ~ 0 LIMIT 150"), ":100");
  EXPECT_EQ(run("XTRIM s MINID ~ 350"), ":200");
  run("XADD s MAXLEN ~ 251 * f v");
  EXPECT_EQ(run("XLEN s"), ":251");
  EXPECT_EQ(run("XTRIM s MAXLEN ~ 0"), ":251");
}

TEST_F(StreamTest, ApproximateTrimmingFinishesABatchThatAnExactOneBegan) {
  fill(400);
  EXPECT_EQ(run("XTRIM s MAXLEN 355"), ":45");
  EXPECT_EQ(run("XTRIM s MAXLEN ~ 290"), ":0") << "before version 7";
  EXPECT_EQ(run(version7("XTRIM s MAXLEN ~ 301")), ":0");
  EXPECT_EQ(run(version7("XTRIM s MAXLEN ~ 290")), ":55");
  EXPECT_EQ(run(version7("XTRIM s MAXLEN ~ 200")), ":100");
}

TEST_F(StreamTest, RestoreEstimatesTheEntriesReadInAStreamFromRedis6) {
  // No entries, the last ID 5-0, and the group g at 5-0 without pending entries or consumers.
  Bytes payload{15, 0, 0, 5, 0, 1, 1, 'g', 5, 0, 0, 0};
  rdb::seal_payload(payload);
  auto spec = restore(payload);
  ASSERT_EQ(run(spec), "+OK");
  EXPECT_THAT(run("XINFO GROUPS copy"), HasSubstr(R"("entries-read", nil)"));
  spec.flags |= kVersion7;
  ASSERT_EQ(run(spec), "+OK");
  EXPECT_THAT(run("XINFO GROUPS copy"), HasSubstr(R"("entries-read", :0)"));
}

TEST_F(StreamTest, ApproximateTrimmingKeepsNoSurplusOfLargeEntries) {
  fill(12, Bytes(5000, 'x'));
  EXPECT_EQ(run("XTRIM s MAXLEN ~ 10"), ":2");
}

TEST_F(StreamTest, OnlyChangesToEntriesAbortAWatcher) {
  fill(2);
  const auto version = machine_.version_of("s");
  const auto digest = machine_.digest();
  run("XREADGROUP GROUP g a STREAMS s >");
  run("XDEL s 9");
  EXPECT_EQ(machine_.version_of("s"), version);
  EXPECT_NE(machine_.digest(), digest);
  run("XDEL s 1");
  EXPECT_NE(machine_.version_of("s"), version);
}

TEST_F(StreamTest, CommandsOnAColdStreamFetchAFewChunks) {
  fill(2000);
  run("XREADGROUP GROUP g a COUNT 1500 STREAMS s >");
  const std::pair<const char*, const char*> cases[] = {
      {"XADD s 2001 f v", R"("2001-0")"},
      {"XRANGE s 700 + COUNT 1", R"([["700-0", ["f", "v"]]])"},
      {"XREVRANGE s (700-0 - COUNT 1", R"([["699-0", ["f", "v"]]])"},
      {"XREADGROUP GROUP g a COUNT 1 STREAMS s >", R"([["s", [["1501-0", ["f", "v"]]]]])"},
      {"XACK s g 800", ":1"},
      {"XDEL s 900", ":1"},
      {"XAUTOCLAIM s g b 0 900 COUNT 2 JUSTID", R"(["902-0", ["901-0"], ["900-0"]])"},
      {"XPENDING s g", R"([:1499, "1-0", "1501-0", [["a", "1498"], ["b", "1"]]])"},
      {"XTRIM s MAXLEN 5", ":1995"},
      {"XGROUP DESTROY s g", ":1"}};
  for (const auto& [line, reply] : cases) {
    evict_all();
    ASSERT_GT(machine_.cold(), 100U);
    EXPECT_EQ(run(line), reply);
    EXPECT_LE(fetched_, 20U) << line;
  }
}

TEST_F(StreamTest, ClaimFetchesOnlyTheColdEntriesThatItTakes) {
  fill(300, std::string(200, 'v'));
  run("XREADGROUP GROUP g a STREAMS s >");
  evict_all();
  run("XPENDING s g - + 300");
  fetched_ = 0;
  EXPECT_THAT(run(version7("XREADGROUP GROUP g b COUNT 1 CLAIM 0 STREAMS s >")),
              HasSubstr(R"("1-0")"));
  EXPECT_LE(fetched_, 50U);
}

TEST_F(StreamTest, LongScansFetchTheirChunksInAFewRounds) {
  fill(500);
  for (const auto* line :
       {"XREVRANGE s + -", "XREADGROUP GROUP g a STREAMS s >", "XREADGROUP GROUP g a STREAMS s 0",
        "XAUTOCLAIM s g b 0 - COUNT 500", "DUMP s", "XGROUP DELCONSUMER s g b"}) {
    evict_all();
    run(line);
    EXPECT_GT(fetched_, 20U) << line;
    EXPECT_LE(rounds_, 6U) << line;
  }
}

TEST_F(StreamTest, ADeliveryTakesOverWhatIsPendingAndAddsTheRest) {
  fill(3000);
  run("XGROUP SETID s g 1500");
  run("XREADGROUP GROUP g a COUNT 2 STREAMS s >");
  run("XGROUP SETID s g 0");
  run("XREADGROUP GROUP g b STREAMS s >");
  EXPECT_EQ(run("XPENDING s g"), R"([:3000, "1-0", "3000-0", [["b", "3000"]]])");
  EXPECT_EQ(run("XACK s g 1 1024 1025 1501 3000"), ":5");
  EXPECT_EQ(run("XGROUP DELCONSUMER s g b"), ":2995");
}

TEST_F(StreamTest, GroupsAndTheLastIdStayInMemory) {
  fill(100);
  for (int i = 0; i < 50; ++i) {
    run(fmt::format("XGROUP CREATE s group{} $", i));
  }
  evict_all();
  EXPECT_EQ(run("XREADGROUP GROUP group30 a STREAMS s >"), "nil");
  EXPECT_EQ(run("XREAD STREAMS s 100"), "nil");
  EXPECT_EQ(fetched_, 0U);
}

TEST_F(StreamTest, NoStoredRecordGrowsWithTheStream) {
  fill(2000);
  checkpoint(machine_, *store_);
  for (auto rows = store_->rows(kTestPartition, machine_.generation()); rows->valid();
       rows->next()) {
    EXPECT_LE(rows->value().size(), options_.chunk_bytes + 1);
  }
  run("XADD s MAXLEN 2000 * f v");
  EXPECT_LE(machine_.dirty_bytes(), 4 * options_.chunk_bytes);
}

TEST_F(StreamTest, ARestartKeepsEverythingEvenOfAnEmptyStream) {
  fill(100);
  for (const auto* line : {"XREADGROUP GROUP g b COUNT 50 STREAMS s >", "XAUTOCLAIM s g a 0 20",
                           "XDEL s 100 40", "XGROUP DESTROY s g", "XTRIM s MAXLEN 0"}) {
    run(line);
    checkpoint(machine_, *store_);
    auto restarted = reload(*store_, options_);
    const auto info = spec_of("XINFO STREAM s FULL COUNT 0");
    EXPECT_EQ(TestLog(restarted).read(info), run(info));
    EXPECT_EQ(restarted.digest(), machine_.digest());
    EXPECT_FALSE(restarted.scrub(SIZE_MAX).damaged);
  }
}

TEST_F(StreamTest, RestoreNeedsVersion6AndKeepsGroups) {
  fill(30);
  run("XREADGROUP GROUP g a COUNT 20 STREAMS s >");
  run("XDEL s 5 30");
  auto old = restore(dump("s"));
  old.flags = kMayBeLarge;
  EXPECT_EQ(run(old), "-ERR DUMP payload version or checksum are wrong");
  EXPECT_EQ(run(restore(dump("s"))), "+OK");
  EXPECT_EQ(run("XINFO STREAM copy FULL COUNT 0"), run("XINFO STREAM s FULL COUNT 0"));
}

TEST_F(StreamTest, RestoreRejectsADamagedPayloadOrBuildsAValidStream) {
  fill(3);
  run("XREADGROUP GROUP g a STREAMS s >");
  const auto intact = dump("s");
  const auto body = intact.substr(0, intact.size() - sizeof(std::uint16_t) - sizeof(std::uint64_t));
  std::size_t rejected = 0;
  for (std::size_t at = 1; at < body.size(); ++at) {
    for (const char byte : {'\0', '\2', '\xff'}) {
      auto payload = body;
      payload[at] = byte;
      rdb::seal_payload(payload);
      if (run(restore(payload)) != "+OK") {
        ++rejected;
        continue;
      }
      EXPECT_THAT(run("XINFO STREAM copy FULL"), HasSubstr(R"("pel-count", :3)"));
      EXPECT_EQ(run(restore(dump("copy"))), "+OK");
    }
  }
  EXPECT_GT(rejected, body.size());
}

TEST(StreamWaitTest, TheParserAndTheKeySpecAgree) {
  const auto spec = spec_of("XREADGROUP NOACK GROUP streams streams BLOCK 7 STREAMS a b > 0");
  const auto read = parse_stream_read(spec.command()).value();
  EXPECT_EQ(read.block_ms, 7);
  EXPECT_EQ(spec.args[read.first_key], "a");
  EXPECT_EQ(spec.args[read.first_id], ">");
  std::vector<ByteView> keys;
  each_key(spec.command(), [&](ByteView key) { keys.push_back(key); });
  EXPECT_THAT(keys, ElementsAre("a", "b"));
}

TEST(StreamWaitTest, DeletedEntriesWakeNobody) {
  Table table(128);
  auto large = table.make_large(Elements(Type::kStream, {}));
  StreamEditor stream(large);
  stream.append({{1, 0}, {}});
  stream.append({{2, 0}, {}});
  stream.erase(StreamId{2, 0});
  for (auto group : {ConsumerGroup{"behind"}, ConsumerGroup{"done", 0, {1, 0}}}) {
    stream.save(group);
  }
  table.put(table.look("s"), large, Version{1}, std::nullopt);
  EXPECT_EQ(format_stream_id(last_stream_id(table, "s")), "2-0");
  EXPECT_TRUE(has_entries_after(table, "s", {0, 9}));
  EXPECT_FALSE(has_entries_after(table, "s", {1, 0}));
  EXPECT_EQ(group_state(table, "s", "behind"), GroupState::kHasUndelivered);
  EXPECT_EQ(group_state(table, "s", "done"), GroupState::kCaughtUp);
  EXPECT_EQ(group_state(table, "s", "other"), GroupState::kGone);
}

}  // namespace
}  // namespace kvorum::kv::stream_test
