// The digest of the whole state, and the scan that checks it against the data.
#include <set>

#include "base/prng.h"
#include "kv/machine/test_log.h"
#include "model/calls.h"

namespace kvorum::kv::scrub_test {
namespace {

Spec call(Call name, std::vector<Bytes> args) {
  return {Op::kCall, std::move(args), kMayBeLarge, static_cast<std::int64_t>(name)};
}

// Exposes the memory that a reply borrows, so that a test can damage it.
class BitFlipper final : public ReplyWriter {
 public:
  void bulk(ByteView bytes) override { const_cast<char&>(bytes.back()) ^= 1; }
  void status(ByteView) override {}
  void integer(std::int64_t) override {}
  void nil() override {}
  void put_error(const Error&) override {}
  void array(std::size_t) override {}
  void map(std::size_t) override {}
};

class Scrub : public ::testing::Test {
 protected:
  void SetUp() override {
    for (int i = 0; i < 100; ++i) {
      const auto value = Bytes(100, 'v') + std::to_string(i);
      log_.apply({Op::kSet, {"key" + std::to_string(i), value}, kRelativeTtl, 600'000});
      log_.apply(call(Call::rpush, {"list", value}));
      log_.apply(call(Call::zadd, {"zset", std::to_string(i), value}));
    }
  }
  ScrubStep whole_pass() { return machine_.scrub(SIZE_MAX); }

  std::unique_ptr<store::Store> store_ = store::open_mem();
  Machine machine_{kTestPartition, {}};
  TestLog log_{machine_};
};

TEST(StateDigest, CoversStateOutsideTheKeysAndSurvivesAReload) {
  const Spec noop;
  const Spec track{Op::kExecWatched, {"", "", ""}};
  const Spec open{Op::kOpenClient, {}, 0, 5};
  const auto once = [](const Spec& inner) {
    return Spec{Op::kOnce, {inner.encoded(), "0"}, 0, 5, 1};
  };
  const auto library = [](const Bytes& result) {
    return Spec{
        Op::kLoadLibrary,
        {"#!lua name=l\nredis.register_function('f', function() return " + result + " end)"}};
  };
  const std::vector<std::vector<Spec>> histories = {
      {noop},
      {noop, noop},
      {open, noop},
      {track, {Op::kSet, {"a", "v"}}, {Op::kDel, {"a"}}},
      {track, {Op::kSet, {"b", "v"}}, {Op::kDel, {"b"}}},
      {open, once({Op::kDel, {"k"}})},
      {open, once({Op::kGetDel, {"k"}})},
      {{Op::kLoadScript, {"return 1"}}},
      {{Op::kLoadScript, {"return 2"}}},
      {library("1")},
      {library("2")},
  };
  std::set<std::uint64_t> digests;
  for (const auto& history : histories) {
    Machine machine(kTestPartition, {});
    TestLog log(machine);
    for (const auto& command : history) {
      machine.state_digest();  // fills the cached digests
      log.apply(command);
    }
    EXPECT_EQ(machine.digest(), 0U);
    EXPECT_TRUE(digests.insert(machine.state_digest()).second) << digests.size();
    EXPECT_FALSE(machine.scrub(SIZE_MAX).damaged);
    const auto store = store::open_mem();
    checkpoint(machine, *store);
    EXPECT_EQ(reload(*store, {}).state_digest(), machine.state_digest());
  }
}

TEST_F(Scrub, WritesDuringAPassAreNoDamage) {
  Prng prng(1);
  for (int passes = 0; passes < 50;) {
    const auto key = "key" + std::to_string(prng.below(200));
    const std::vector<Spec> writes = {{Op::kSet, {key, "v"}, kRelativeTtl, 50},
                                      {Op::kAppend, {key, "x"}},
                                      {Op::kDel, {key}},
                                      call(Call::lpush, {"list", Bytes(500, 'x')}),
                                      call(Call::zadd, {"zset", "1", key})};
    log_.apply(prng.chance(1, 500) ? Spec{Op::kFlush} : writes[prng.below(writes.size())]);
    log_.pass(1);
    const auto step = machine_.scrub(1000);
    ASSERT_FALSE(step.damaged);
    passes += step.finished ? 1 : 0;
  }
}

TEST_F(Scrub, FindsAFlippedBitInAString) {
  const auto digest = machine_.state_digest();
  EXPECT_FALSE(whole_pass().damaged);
  ASSERT_TRUE(machine_.corrupt("key7", true));
  EXPECT_EQ(machine_.state_digest(), digest);
  EXPECT_TRUE(whole_pass().damaged);
}

TEST_F(Scrub, FindsAFlippedBitInALargeCollection) {
  const Spec read{Op::kAsk, {"list", "70"}, 0, static_cast<std::int64_t>(Call::lindex)};
  BitFlipper flipper;
  machine_.read(read.command(), {}, flipper);
  EXPECT_TRUE(whole_pass().damaged);
}

TEST_F(Scrub, ChecksEveryColdValueAgainstTheDisk) {
  checkpoint(machine_, *store_);
  while (machine_.evict(1000)) {
  }
  const auto pass = whole_pass();
  EXPECT_FALSE(pass.damaged);
  EXPECT_GT(machine_.cold(), 120U);
  EXPECT_EQ(pass.cold.size(), machine_.cold());
  for (const auto& row : pass.cold) {
    auto stored = store_->find_rows(kTestPartition, machine_.generation(), {row.key})->front();
    EXPECT_TRUE(machine_.matches(row, stored));
    stored->back() ^= 1;
    EXPECT_FALSE(machine_.matches(row, stored));
    EXPECT_FALSE(machine_.matches(row, std::nullopt));
  }
}

}  // namespace
}  // namespace kvorum::kv::scrub_test
