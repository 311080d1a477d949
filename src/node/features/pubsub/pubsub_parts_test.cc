#include <gmock/gmock.h>

#include "node/base/session/test_sessions.h"
#include "node/features/pubsub/batch_stream.h"
#include "node/features/pubsub/tracking_table.h"
#include "node/features/pubsub/upcoming_subscriptions.h"

namespace kvorum::node::pubsub_parts_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

std::vector<std::uint64_t> sent_by(BatchSender& sender) {
  std::vector<std::uint64_t> sent;
  sender.drain([&](std::uint64_t seq, ByteView) { sent.push_back(seq); });
  return sent;
}

class SharedStart : public SessionFixture {
 protected:
  std::shared_ptr<UpcomingSubscription> subscribe(Session& subscriber) {
    const ByteView name = "news";
    return upcoming_.add(subscriber, TopicKind::kChannel, Args(&name, 1), partitions_, runtime);
  }

 private:
  Partitions partitions_;
  UpcomingSubscriptions upcoming_{[](TopicKind, ByteView, bool) {},
                                  [](ConnId, TopicKind, ByteView) { return false; }};
};

TEST_F(SharedStart, OneServesTheSubscriptionsOfAConnectionInOneIteration) {
  const auto first = subscribe(session);
  const auto second = subscribe(session);
  EXPECT_EQ(first->start, second->start);
  runtime.drain(out);
  const auto later = subscribe(session);
  EXPECT_NE(later->start, second->start);
  EXPECT_NE(subscribe(open_session())->start, later->start);
}

TEST(BatchSender, KeepsToItsWindowResendsAndGivesUp) {
  BatchSender sender;
  sender.open(1).records.resize(BatchSender::kWindowBytes);
  sender.open(2).records = "second";
  EXPECT_THAT(sent_by(sender), ElementsAre(1));
  EXPECT_THAT(sent_by(sender), IsEmpty());
  sender.on_acknowledged(1);
  EXPECT_THAT(sent_by(sender), ElementsAre(2));
  for (int tick = 1; tick < BatchSender::kTimeoutTicks; ++tick) {
    EXPECT_TRUE(sender.tick());
    EXPECT_EQ(sent_by(sender).size(), tick % BatchSender::kResendTicks == 0 ? 1U : 0U);
  }
  EXPECT_FALSE(sender.tick());
}

TEST(BatchReceiver, PassesOnEachBatchOnceAndInOrder) {
  BatchReceiver receiver;
  Bytes seen;
  for (const int seq : {2, 1, 2, 1, 4, 3}) {
    receiver.add(seq, std::to_string(seq));
    receiver.consume([&](ByteView records) {
      seen += records;
      return ByteView();
    });
  }
  EXPECT_EQ(seen, "1234");
}

TEST(TrackingTable, NamesTheOldestKeyBeyondItsLimit) {
  TrackingTable table;
  const Bytes first(TrackingTable::kMaxBytes / 2, 'a');
  table.add(first, ConnId(1));
  table.add(first, ConnId(1));
  EXPECT_FALSE(table.is_over_limit());
  table.add(Bytes(first.size(), 'b'), ConnId(2));
  ASSERT_TRUE(table.is_over_limit());
  EXPECT_THAT(table.take(table.oldest()), ElementsAre(ConnId(1)));
  EXPECT_FALSE(table.is_over_limit());
}

}  // namespace
}  // namespace kvorum::node::pubsub_parts_test
