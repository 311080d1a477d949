// TTLs of hash fields: the commands, expiry by log time, checkpoints and cold data.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/machine/test_log.h"
#include "kv/storage/table.h"
#include "store/mem.h"

namespace kvorum::kv::hash_ttl_test {
namespace {

using ::testing::HasSubstr;

class HashTtl : public ::testing::Test, public KeyListener {
 protected:
  std::string run(Spec spec) {
    spec.flags |= cmd::is_call(spec.op) ? kVersion6 : 0;
    return log_.run(spec);
  }
  std::string run(const std::string& line) { return run(spec_from(line)); }

  // Fields f0, f1, ... with a TTL of `ms`.
  void fill(const std::string& key, std::size_t fields, int ms) {
    auto spec = spec_from(fmt::format("HSETEX {} PX {} FIELDS {}", key, ms, fields));
    for (std::size_t i = 0; i < fields; ++i) {
      spec.args.insert(spec.args.end(), {fmt::format("f{}", i), Bytes(40, 'v')});
    }
    ASSERT_EQ(run(spec), ":1");
  }

  // As a node does before it applies an empty entry. Returns the number of chunks that it fetched.
  std::size_t fetch_for_expiry(std::int64_t ms) {
    const Entry entry{Term(3), machine_.applied().next(), EntryType::kEmpty, log_.now + ms};
    for (std::size_t fetched = 0;;) {
      std::vector<ColdRow> missing;
      machine_.try_out(entry, [](const auto&...) {}, missing);
      if (missing.empty()) {
        return fetched;
      }
      for (const auto& row : missing) {
        const auto stored = store_->find_rows(kTestPartition, machine_.generation(), {row.key});
        EXPECT_TRUE(machine_.restore(row, stored.value().front()));
      }
      fetched += missing.size();
    }
  }

  void on_key_changed(ByteView) override {}
  void on_flush() override {}
  void on_event(const KeyEvent& event) override { events_ += fmt::format("{} ", event.name); }

  std::unique_ptr<store::Store> store_ = store::open_mem();
  Machine machine_{kTestPartition, {}};
  TestLog log_{machine_};
  std::string events_;
};

TEST_F(HashTtl, AFieldExpiresAtItsDeadlineAndTheKeyWithItsLastField) {
  run("HSET h a 1 b 2");
  EXPECT_EQ(run("HPEXPIRE h 1500 FIELDS 2 a x"), "[:1, :-2]");
  EXPECT_EQ(run("HTTL h FIELDS 3 a b x"), "[:2, :-1, :-2]");
  EXPECT_EQ(run("HPEXPIRETIME h FIELDS 1 a"), "[:1001500]");
  EXPECT_EQ(machine_.next_deadline(), WallMs(1'001'500));
  run("HEXPIRE h 2 FIELDS 1 b");
  machine_.set_listener(this);
  log_.pass(1499);
  EXPECT_EQ(run("HLEN h"), ":2");
  const auto version = machine_.version_of("h");
  log_.pass(1);
  EXPECT_EQ(run("HGETALL h"), R"(["b", "2"])");
  EXPECT_GT(machine_.version_of("h").packed, version.packed);
  log_.pass(500);
  EXPECT_EQ(events_, "hexpired hexpired del ");
  EXPECT_EQ(machine_.size(), 0U);
  EXPECT_EQ(machine_.digest(), 0U);
  EXPECT_EQ(machine_.table().logical_bytes(), 0U);
  EXPECT_FALSE(machine_.next_deadline());
}

TEST_F(HashTtl, ConditionsTreatAFieldWithoutTtlAsExpiringLast) {
  run("HSET h a 1 b 2");
  run("HEXPIRE h 10 FIELDS 1 a");
  EXPECT_EQ(run("HEXPIRE h 20 XX FIELDS 2 a b"), "[:1, :0]");
  EXPECT_EQ(run("HEXPIRE h 30 GT FIELDS 2 a b"), "[:1, :0]");
  EXPECT_EQ(run("HEXPIRE h 30 FIELDS 2 a b LT"), "[:0, :1]");
  EXPECT_EQ(run("HPERSIST h FIELDS 3 b b x"), "[:1, :-1, :-2]");
  EXPECT_EQ(run("HEXPIRE h 0 NX FIELDS 2 a b"), "[:0, :2]");
  EXPECT_EQ(run("HKEYS h"), R"(["a"])");
}

TEST_F(HashTtl, OverwritingOrDeletingAFieldRemovesItsTtlAndIncrementingKeepsIt) {
  run("HSETEX h EX 9 FIELDS 5 a 1 b 1 c 1 d 1 e 1");
  run("HSET h a 2");
  run("HINCRBY h b 1");
  run("HDEL h c");
  run("HSETNX h c 1");
  run("HSETEX h KEEPTTL FIELDS 1 d 2");
  run("HSETEX h FIELDS 1 e 2");
  EXPECT_EQ(run("HTTL h FIELDS 5 a b c d e"), "[:-1, :9, :-1, :9, :-1]");
  EXPECT_EQ(run("HSETEX h FNX FIELDS 2 x 1 a 1"), ":0");
  EXPECT_EQ(run("HSETEX h FXX FIELDS 2 a 1 x 1"), ":0");
  EXPECT_EQ(run("HGETEX h PERSIST FIELDS 2 b x"), R"(["2", nil])");
  EXPECT_EQ(run("HGETDEL h FIELDS 2 d d"), R"(["2", nil])");
  EXPECT_FALSE(machine_.next_deadline());
}

TEST_F(HashTtl, BadArgumentsChangeNothing) {
  run("HSET h a 1");
  const auto digest = machine_.digest();
  for (const auto* line :
       {"HEXPIRE h -1 FIELDS 1 a", "HEXPIRE h 1 FIELDS 2 a", "HEXPIRE h 1 NX XX FIELDS 1 a",
        "HEXPIRE h 9223372036854775807 FIELDS 1 a", "HPEXPIREAT h 281474976710656 FIELDS 1 a",
        "HSETEX h EX 1 KEEPTTL FIELDS 1 a 2", "HSETEX h FIELDS 1 a 2 b", "HGETDEL h FIELDS 2 a",
        "HGETEX h FIELDS 1 a EX", "HGETEX h FIELDS 9223372036854775807 a"}) {
    EXPECT_THAT(run(line), HasSubstr("-ERR ")) << line;
  }
  EXPECT_EQ(machine_.digest(), digest);
}

TEST_F(HashTtl, TtlsSurviveCopyRenameDumpAndARestart) {
  fill("h", 500, 1000);
  run("HPEXPIRE h 5000 FIELDS 1 f7");
  run("HPERSIST h FIELDS 1 f8");
  checkpoint(machine_, *store_);
  run("COPY h copied");
  auto restore = spec_from("RESTORE restored 0");
  const auto quoted = run("DUMP h");
  restore.args.push_back(quoted.substr(1, quoted.size() - 2));
  EXPECT_EQ(run(restore), "+OK");
  run("RENAME h renamed");
  run("HPEXPIRE renamed 1000 FIELDS 1 f400");
  checkpoint(machine_, *store_);

  auto restarted = reload(*store_, {});
  EXPECT_EQ(restarted.digest(), machine_.digest());
  TestLog log(restarted);
  log.pass(1000);
  for (const std::string key : {"copied", "restored", "renamed"}) {
    EXPECT_EQ(log.run(spec_from("HLEN " + key)), ":2");
    EXPECT_EQ(log.run(spec_from("HPTTL " + key + " FIELDS 2 f7 f8")), "[:4000, :-1]");
  }
}

TEST_F(HashTtl, AnEntryExpiresALimitedNumberOfFields) {
  fill("a", kMaxFieldsExpiredPerEntry - 1, 10);
  fill("b", 3, 20);
  log_.pass(20);
  EXPECT_EQ(run("HLEN a") + run("HLEN b"), ":0:2");
  EXPECT_EQ(machine_.next_deadline(), log_.now);
  log_.pass(0);
  EXPECT_EQ(machine_.size(), 0U);
}

TEST_F(HashTtl, WritesDoNotActOnFieldsThatWaitForTheirRemoval) {
  fill("backlog", 5 * kMaxFieldsExpiredPerEntry, 100);
  run("HSETEX h PX 101 FIELDS 4 lock 1 count 5 lease 1 other 1");
  log_.pass(101);
  EXPECT_EQ(run("HSETNX h lock 2"), ":1");
  EXPECT_EQ(run("HINCRBY h count 1"), ":1");
  EXPECT_EQ(run("HEXPIRE h 100 FIELDS 1 lease"), "[:-2]");
  EXPECT_EQ(run("HEXISTS h other"), ":1");
  log_.pass(0);
  log_.pass(0);
  EXPECT_EQ(run("HMGET h lock count lease other"), R"(["2", "1", nil, nil])");
}

TEST_F(HashTtl, ExpiryFetchesOnlyTheColdChunksThatItChanges) {
  fill("h", 3000, 9000);
  run("HPEXPIRE h 10 FIELDS 2 f5 f2000");
  checkpoint(machine_, *store_);
  while (machine_.evict(1'000'000)) {
  }
  const auto cold = machine_.cold();
  ASSERT_GT(cold, 200U);
  EXPECT_EQ(fetch_for_expiry(9), 0U);
  EXPECT_GT(fetch_for_expiry(10), 0U);
  log_.pass(10);
  EXPECT_EQ(run("HLEN h"), ":2998");
  EXPECT_GE(machine_.cold(), cold - 5);
  fetch_for_expiry(9000);
  log_.pass(9000);
  EXPECT_EQ(machine_.size(), 0U);
}

}  // namespace
}  // namespace kvorum::kv::hash_ttl_test
