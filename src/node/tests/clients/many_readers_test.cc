// Blocked readers that wake together are answered over several iterations of the event loop.
#include <gmock/gmock.h>

#include "node/features/blocking/reader_slices.h"
#include "node/tests/feed_fixture.h"

namespace kvorum::node::many_readers_test {

using testing::HasSubstr;

class ManyReaders : public FeedFixture {
 protected:
  // How many replies of this size one iteration writes.
  static std::size_t slice_of(std::int64_t bytes) {
    const auto cost = ReaderSlices::kReplyNs + ReaderSlices::kReplyByteNs * bytes;
    return static_cast<std::size_t>(1 + ReaderSlices::kSliceNs / cost);
  }

  void SetUp() override { start_single(1); }
  void block(std::size_t count, const std::string& line, bool is_watch = false) {
    for (std::size_t i = 0; i < count; ++i) {
      readers.push_back(cluster->connect(1));
      if (is_watch) {
        cluster->node(1).connections->prefixes[readers.back()] = "";
      }
      cluster->send(1, readers.back(), words(line));
    }
    cluster->run_for(200ms);
    ASSERT_EQ(answered(), 0U);
  }
  std::size_t answered() {
    return static_cast<std::size_t>(std::ranges::count_if(
        readers, [this](ConnId conn) { return !cluster->replies(1, conn).empty(); }));
  }
  // Runs until all have their replies.
  std::size_t most_per_iteration() {
    std::size_t most = 0;
    auto before = answered();
    EXPECT_TRUE(cluster->run_until([&] {
      const auto now = answered();
      most = std::max(most, now - std::exchange(before, now));
      return now == readers.size();
    }));
    return most;
  }
  void expect_all_have(const std::string& text) {
    for (const auto conn : readers) {
      ASSERT_THAT(cluster->replies(1, conn), testing::ElementsAre(HasSubstr(text)));
    }
  }

  std::vector<ConnId> readers;
};

TEST_F(ManyReaders, LongRepliesLeaveInSlicesAndOtherClientsGoFirst) {
  constexpr std::int64_t kBytes = 100'000;
  block(200, "XREAD BLOCK 0 STREAMS s $");
  auto writer = plain(1);
  ASSERT_EQ(writer.ask("XADD s 1-1 f " + std::string(kBytes, 'v')), R"("1-1")");
  ASSERT_EQ(writer.ask("DEL s"), "1");
  EXPECT_LT(answered(), readers.size() / 2);
  EXPECT_LE(most_per_iteration(), slice_of(kBytes));
  expect_all_have("1-1");
}

TEST_F(ManyReaders, WatchesAreAnsweredInSlices) {
  constexpr std::int64_t kBytes = 10'000;
  expect_ok("KV.FEED CREATE changes VALUES");
  block(500, "XREAD BLOCK 0 COUNT 100 STREAMS changes " + last_id(), true);
  plain(1).send("SET k " + std::string(kBytes, 'v'));
  EXPECT_LE(most_per_iteration(), 2 * slice_of(kBytes)) << "a read can end an iteration later";
  expect_all_have(R"("put" "key" "k")");
}

TEST_F(ManyReaders, TimeoutsAreAnsweredInSlices) {
  block(500, "XREAD BLOCK 1000 STREAMS s $");
  EXPECT_LE(most_per_iteration(), slice_of(0));
  expect_all_have("nil");
}

TEST_F(ManyReaders, AFewReadersAreAnsweredTogether) {
  block(50, "XREAD BLOCK 0 STREAMS s $");
  plain(1).send("XADD s 1-1 f v");
  EXPECT_EQ(most_per_iteration(), 50U);
}

}  // namespace kvorum::node::many_readers_test
