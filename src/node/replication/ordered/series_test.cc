#include "node/replication/ordered/series.h"

#include <gmock/gmock.h>

#include <vector>

namespace kvorum::node::series_test {
namespace {

using Status = SeriesWriter::Status;

// The leader of a group of one node, whose disk writes only when it is told to.
class Series : public testing::Test {
 protected:
  Series() {
    raft_.stand(now_);
    commit();
    commit();
    committed_.clear();
  }

  static raft::Restored alone() {
    raft::Restored restored;
    restored.config.voters = restored.base.config.voters = {NodeId(1)};
    return restored;
  }
  SeriesWriter writer(const Bytes& payload) {
    return {share(payload), 4, raft_.last_index().next(), WallMs(2000), NodeId()};
  }
  Status write(SeriesWriter& series) { return series.write(raft_, {now_.mono, WallMs(3000)}); }
  void commit() {
    for (int pass = 0; pass < 2; ++pass) {
      raft::Output out;
      raft_.drain(out, now_);
      committed_.insert(committed_.end(), out.apply.begin(), out.apply.end());
      if (out.ticket != 0) {
        raft_.step(raft::Persisted{out.ticket}, now_);
      }
    }
  }

  Now now_{Instant(1s), WallMs(1000)};
  raft::Raft raft_{{.self = NodeId(1)}, alone(), now_};
  std::deque<Entry> committed_;
  const Bytes twelve_parts_ = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHI";
};

TEST_F(Series, IsWrittenAFewPartsAtATimeAndJoinedWithItsLastPart) {
  auto series = writer(twelve_parts_);
  const auto before = raft_.last_index();
  EXPECT_EQ(write(series), Status::kWaiting);
  EXPECT_EQ(raft_.last_index(), before + SeriesWriter::kMaxUncommittedParts);
  EXPECT_FALSE(series.has_work(raft_));
  commit();
  EXPECT_TRUE(is_series_open(committed_));
  EXPECT_EQ(write(series), Status::kDone);
  commit();
  ASSERT_EQ(committed_.size(), 12U);
  ASSERT_FALSE(is_series_open(committed_));
  join_series(committed_);
  EXPECT_EQ(committed_.front().type, EntryType::kCommands);
  EXPECT_EQ(committed_.front().index, before.next());
  EXPECT_EQ(committed_.front().stamp, WallMs(2000));
  EXPECT_EQ(*committed_.front().payload, twelve_parts_);
  for (committed_.pop_front(); !committed_.empty(); committed_.pop_front()) {
    EXPECT_TRUE(is_inside_series(committed_));
    EXPECT_EQ(*committed_.front().payload, "");
  }
}

TEST_F(Series, AnotherEntryDiscardsItEvenIfPartsFollowUpToItsLastIndex) {
  auto series = writer(twelve_parts_);
  write(series);
  ASSERT_TRUE(raft_.propose(EntryType::kEmpty, share({}), NodeId(), now_));
  EXPECT_EQ(write(series), Status::kInterrupted);
  commit();
  EXPECT_FALSE(is_series_open(committed_));
  auto next = writer("three parts!");
  EXPECT_EQ(write(next), Status::kDone);
  commit();
  ASSERT_EQ(committed_.size(), 12U);
  join_series(committed_);
  EXPECT_EQ(committed_.front().type, EntryType::kPart);
  committed_.erase(committed_.begin(), committed_.begin() + 9);
  EXPECT_FALSE(is_inside_series(committed_));
  join_series(committed_);
  EXPECT_EQ(*committed_.front().payload, "three parts!");
}

TEST_F(Series, AMalformedPartIsNeitherOpenNorJoined) {
  committed_.push_back({Term(1), Index(2), EntryType::kPart, WallMs(), share("short")});
  EXPECT_FALSE(is_series_open(committed_));
  join_series(committed_);
  EXPECT_EQ(committed_.front().type, EntryType::kPart);
}

}  // namespace
}  // namespace kvorum::node::series_test
