// A rewrite beside changes: both finishing and abandoning it must store the whole state.
#include "kv/storage/rewriter.h"

#include <gtest/gtest.h>

#include <array>

#include "base/prng.h"
#include "kv/machine/test_log.h"
#include "kv/storage/stored_row.h"

namespace kvorum::kv::rewriter_test {
namespace {

class Copies : public ::testing::Test {
 protected:
  static Options small_chunks() {
    Options options;
    options.chunk_bytes = 50;
    return options;
  }
  void set(const Bytes& key, const Bytes& value) { log_.apply(Spec{Op::kSet, {key, value}}); }
  void change(int count) {
    constexpr std::array kLines{
        "HSET h{0} field{1} value",   "HSET h{0} other{1} value", "HDEL h{0} field{1}",
        "RPUSH l{0} element{1}",      "RPUSH l{0} a b c d e f g", "LTRIM l{0} 3 -2",
        "ZADD z{0} {1} member{1}",    "ZADD z{0} 1 other{1}",     "ZREM z{0} member{1}",
        "XADD x{0} * field value{1}", "XTRIM x{0} MAXLEN 40",     "SADD s{0} member{1}"};
    constexpr std::array kRareLines{"RENAME h{0} h0", "COPY z{0} z1 REPLACE", "DEL l{0} z{0}"};
    for (int i = 0; i < count; ++i) {
      const auto key = fmt::format("{{{}}}{}", random_.below(20), random_.below(4));
      const auto choice = random_.below(100);
      if (choice < 20) {
        set(key, Bytes(random_.below(300), 'v'));
      } else if (choice < 30) {
        log_.apply(Spec{Op::kDel, {key}});
      } else {
        const auto* const line = choice < 99 ? kLines[random_.below(kLines.size())]
                                             : kRareLines[random_.below(kRareLines.size())];
        log_.apply(spec_from(fmt::format(fmt::runtime(line), random_.below(2), random_.below(60))));
      }
    }
  }
  void begin() {
    machine_.begin_rewrite();
    copy_ = Generation(machine_.generation().value() + 10);
    last_key_.clear();
  }
  bool copy_slice() {
    store::RowChanges slice;
    const bool is_done = machine_.rewriter()->copy(0, slice);
    const auto expect_order = [this](ByteView key, ByteView /*value*/ = {}) {
      EXPECT_LT(std::exchange(last_key_, Bytes(key)), key);
    };
    slice.each(expect_order, expect_order);
    largest_slice_ = std::max(largest_slice_, slice.bytes());
    const store::Batch batch{{store::ChangeRows{kTestPartition, copy_, std::move(slice)}}};
    EXPECT_TRUE(store_->write({&batch}));
    return is_done;
  }
  void expect_checkpoint_is_whole() {
    checkpoint(machine_, *store_);
    EXPECT_EQ(reload(*store_, small_chunks()).state_digest(), machine_.state_digest());
  }

  Machine machine_{kTestPartition, small_chunks()};
  TestLog log_{machine_};
  std::unique_ptr<store::Store> store_ = store::open_mem();
  Prng random_{1};
  Generation copy_;
  Bytes last_key_;
  std::size_t largest_slice_ = 0;
};

TEST_F(Copies, TheNextCheckpointCompletesTheCopy) {
  log_.apply(Spec{Op::kExecWatched, {"", "", ""}});
  change(1000);
  ASSERT_TRUE(machine_.tracks_deletions() && machine_.table().has_large());
  for (int round = 0; round < 12; ++round) {
    SCOPED_TRACE(round);
    checkpoint(machine_, *store_);
    change(round % 2 * 100);
    const auto old = machine_.generation();
    for (begin(); !copy_slice();) {
      change(round % 3);
    }
    ASSERT_TRUE(machine_.rewriter()->is_intact());
    machine_.finish_rewrite(copy_);
    expect_checkpoint_is_whole();
    EXPECT_FALSE(store_->rows(kTestPartition, old)->valid());
  }
}

TEST_F(Copies, AfterOneIsAbandonedTheOldGenerationGetsAllChanges) {
  change(500);
  for (int slices = 0; slices < 400; slices += 13) {
    SCOPED_TRACE(slices);
    change(100);
    begin();
    for (int slice = 0; slice < slices && !copy_slice(); ++slice) {
      change(slice % 2);
    }
    machine_.cancel_rewrite();
    expect_checkpoint_is_whole();
  }
}

TEST_F(Copies, TheCheckpointOmitsWhatWasCopied) {
  for (int i = 0; i < 100; ++i) {
    set(fmt::format("key{}", i), "value");
  }
  for (begin(); !copy_slice();) {
  }
  EXPECT_EQ(machine_.table().copied_bytes(), machine_.dirty_bytes());
  set("key7", "another value");
  machine_.finish_rewrite(copy_);
  store::Batch batch;
  machine_.take_dirty({}, batch);
  std::vector<Bytes> keys;
  const auto note = [&keys](ByteView key, ByteView /*value*/ = {}) {
    if (Machine::is_client_key(key)) {
      keys.emplace_back(key.substr(kRowKeyHead));
    }
  };
  for (const auto& operation : batch.operations) {
    if (const auto* const rows = std::get_if<store::ChangeRows>(&operation)) {
      rows->changes.each(note, note);
    }
  }
  EXPECT_EQ(keys, std::vector<Bytes>{"key7"});
}

TEST_F(Copies, AnAbandonedCheckpointHasTheDropButNoRecords) {
  change(100);
  for (begin(); !copy_slice();) {
  }
  change(100);
  machine_.finish_rewrite(copy_);
  machine_.begin_checkpoint({});
  store::Batch batch;
  machine_.abandon_checkpoint(batch);
  ASSERT_EQ(batch.operations.size(), 2U);
  EXPECT_EQ(std::get<store::DropGeneration>(batch.operations.front()).replaced_by, copy_);
}

TEST_F(Copies, ASlotWithLongValuesTakesSeveralSlices) {
  const Bytes value(400'000, 'v');
  for (int i = 0; i < 12; ++i) {
    set(fmt::format("{{tag}}{}", i), value);
  }
  begin();
  for (int slice = 0; !copy_slice(); ++slice) {
    set(fmt::format("{{tag}}{}", slice), "short");
    set("{tag}9", std::to_string(slice));
    set(fmt::format("{{tag}}8-{}", slice), "new");
    log_.apply(Spec{Op::kDel, {"{tag}7"}});
  }
  EXPECT_LT(largest_slice_, 4 * value.size());
  ASSERT_TRUE(machine_.rewriter()->is_intact());
  machine_.finish_rewrite(copy_);
  expect_checkpoint_is_whole();
}

TEST_F(Copies, DamageInMemoryIsNoticed) {
  set("key", "value");
  ASSERT_TRUE(machine_.corrupt("key", true));
  for (begin(); !copy_slice();) {
  }
  EXPECT_FALSE(machine_.rewriter()->is_intact());
}

TEST_F(Copies, AFlushEndsOne) {
  change(100);
  begin();
  copy_slice();
  log_.apply(Spec{Op::kFlush, {}});
  EXPECT_EQ(machine_.rewriter(), nullptr);
  expect_checkpoint_is_whole();
}

TEST_F(Copies, ASlotMayHaveOnlySoManyKeysAsCanBeSortedAtOnce) {
  for (std::size_t i = 0; i < Rewriter::kMaxSlotKeys; ++i) {
    set(fmt::format("{{tag}}{}", i), "");
  }
  set("other", "");
  EXPECT_TRUE(Rewriter::can_sort(machine_.table()));
  set("{tag}", "");
  EXPECT_FALSE(Rewriter::can_sort(machine_.table()));
}

}  // namespace
}  // namespace kvorum::kv::rewriter_test
