// A checkpoint that is encoded in slices is the state at which it began. The twin test does the
// same with random commands.
#include <gtest/gtest.h>

#include "kv/machine/test_log.h"

namespace kvorum::kv::checkpoint_encoder_test {
namespace {

class SlicedCheckpoint : public ::testing::TestWithParam<const char*> {
 protected:
  static Options small_chunks() {
    Options options;
    options.chunk_bytes = 50;
    return options;
  }
  void run(const std::string& line) {
    const auto reply = log_.apply(spec_from(line));
    ASSERT_EQ(reply.find("ERR"), std::string::npos) << line << ": " << reply;
  }
  void fill(int from, int to) {
    for (int i = from; i < to; ++i) {
      log_.apply(Spec{Op::kSet, {fmt::format("key{}", i), "value"}});
      run(fmt::format("HSET hash field{} value", i));
      run(fmt::format("RPUSH list element{}", i));
    }
  }
  std::uint64_t stored_digest() { return reload(*store_, small_chunks()).state_digest(); }

  Machine machine_{kTestPartition, small_chunks()};
  TestLog log_{machine_};
  std::unique_ptr<store::Store> store_ = store::open_mem();
};

TEST_P(SlicedCheckpoint, IsTheStateAtItsBeginning) {
  for (const int slices_before : {0, 60, 120}) {
    SCOPED_TRACE(slices_before);
    log_.apply(Spec{Op::kFlush, {}});
    fill(0, 100);
    checkpoint(machine_, *store_);
    fill(50, 200);
    log_.apply(Spec{Op::kDel, {"key1"}});
    const auto expected = machine_.state_digest();
    store::Batch batch;
    machine_.begin_checkpoint({});
    for (int slice = 0; slice < slices_before; ++slice) {
      ASSERT_FALSE(machine_.continue_checkpoint(0, batch));
    }
    run(GetParam());
    ASSERT_TRUE(machine_.continue_checkpoint(INT64_MAX, batch));
    ASSERT_TRUE(store_->write({&batch}));
    EXPECT_EQ(stored_digest(), expected);
    checkpoint(machine_, *store_);
    EXPECT_EQ(stored_digest(), machine_.state_digest());
  }
}

INSTANTIATE_TEST_SUITE_P(Commands, SlicedCheckpoint,
                         ::testing::Values("SET key150 other", "SET key1 again", "SET new value",
                                           "DEL key150", "DEL hash", "HSET hash field150 other",
                                           "LTRIM list 100 120", "RENAME hash moved",
                                           "RENAME hash list", "COPY list copied", "FLUSHDB"));

}  // namespace
}  // namespace kvorum::kv::checkpoint_encoder_test
