#include "wire/send_queue.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <deque>

#include "base/prng.h"
#include "wire/peer.h"

namespace kvorum::wire::send_queue_test {
namespace {

using testing::ElementsAre;

struct SendQueueTest : testing::Test {
  // The frame's partition is its name.
  void add(Priority priority, std::uint64_t stream, std::uint32_t name, std::size_t bytes = 1) {
    const Forward forward{PartitionId(name), NodeId(1), NodeId(2), share(Bytes(bytes, 'x'))};
    queue.add({priority, stream}, [&](Bytes& out) { return encode_forward(forward, out); });
  }
  // Passes one piece to the parser. Returns false if none may leave.
  bool send_piece() {
    const auto piece = queue.take(now);
    if (!piece) {
      return false;
    }
    Bytes bytes;
    if (!piece->part.empty()) {
      encode_part_head(piece->part, piece->payload->size(), bytes);
    }
    bytes.append(piece->part).append(piece->frames);
    if (piece->is_marked) {
      encode_mark(bytes);
    }
    parser.feed(bytes);
    while (const auto frame = parser.next().value()) {
      arrived.push_back(std::get<Forward>(*frame).partition.value());
    }
    parser.keep();
    return true;
  }
  void answer_marks() {
    now += 1ms;
    for (auto marks = parser.take_marks(); marks > 0; --marks) {
      ASSERT_TRUE(queue.on_answer(false, now));
    }
  }
  void send_all() {
    while (send_piece()) {
      answer_marks();
    }
    EXPECT_EQ(queue.bytes(), 0U);
    EXPECT_FALSE(queue.state().has_bulk_backlog());
  }

  SendQueue queue;
  FrameParser parser;
  Instant now{1s};
  std::vector<std::uint64_t> arrived;
};

TEST_F(SendQueueTest, FramesLeaveByPriorityAndThoseOfOneStreamInOrder) {
  add(Priority::kBulk, 1, 1);
  add(Priority::kShort, 1, 2);
  add(Priority::kLong, 2, 3);
  add(Priority::kShort, 3, 4);
  add(Priority::kUrgent, 1, 5);
  send_all();
  EXPECT_THAT(arrived, ElementsAre(5, 4, 3, 1, 2));
}

TEST_F(SendQueueTest, ShortFramesPassBetweenPiecesAndAClosedWindow) {
  add(Priority::kLong, 1, 1, 5'000'000);
  add(Priority::kLong, 2, 2, 1'000'000);
  while (send_piece()) {
  }
  EXPECT_LT(parser.part_bytes(), 200'000U);
  EXPECT_TRUE(queue.state().has_backlog);
  add(Priority::kShort, 3, 3);
  ASSERT_TRUE(send_piece());
  answer_marks();
  send_all();
  EXPECT_THAT(arrived, ElementsAre(3, 1, 2));
}

TEST_F(SendQueueTest, AModeratelyLongFrameDoesNotWaitForThePayloadInProgress) {
  add(Priority::kBulk, 1, 1, 5'000'000);
  ASSERT_TRUE(send_piece());
  EXPECT_FALSE(queue.is_delivering(now)) << "nobody waits for bulk data";
  add(Priority::kLong, 2, 2, 100'000);
  ASSERT_TRUE(send_piece());
  EXPECT_THAT(arrived, ElementsAre(2));
  EXPECT_TRUE(queue.is_delivering(now));
  EXPECT_FALSE(queue.is_delivering(now + 1s)) << "the receiver may be frozen";
  answer_marks();
  EXPECT_FALSE(queue.is_delivering(now));
  send_all();
}

TEST_F(SendQueueTest, OtherTrafficDoesNotStarveBulkData) {
  for (const auto priority : {Priority::kShort, Priority::kLong}) {
    SetUp();
    parser.reset();
    arrived.clear();
    add(Priority::kBulk, 1, 1, 100'000);
    for (int i = 0; i < 1000 && std::ranges::count(arrived, 1U) == 0; ++i) {
      add(priority, 2, 2, priority == Priority::kShort ? 60'000 : 200'000);
      ASSERT_TRUE(send_piece());
      answer_marks();
    }
    EXPECT_EQ(std::ranges::count(arrived, 1U), 1);
    EXPECT_EQ(arrived.front(), 2U);
  }
}

TEST_F(SendQueueTest, ANewConnectionHasNoBacklog) {
  add(Priority::kBulk, 1, 1);
  const auto before = queue.state();
  EXPECT_TRUE(before.has_bulk_backlog());
  EXPECT_FALSE(before.has_backlog);
  queue.reset();
  EXPECT_EQ(queue.state().bulk_sent, before.bulk_queued);
}

TEST(Wrapper, NeedsACompletePayloadThatIsAPlainFrame) {
  Bytes mark, wrapper;
  encode_mark(mark);
  encode_wrapper(wrapper);
  for (const auto& payload : {Bytes(), Bytes("short"), Bytes(100, 'x'), mark, wrapper}) {
    Bytes stream;
    if (!payload.empty()) {
      encode_part_head(payload, payload.size(), stream);
    }
    stream += payload + wrapper;
    FrameParser parser;
    parser.feed(stream);
    EXPECT_FALSE(parser.next());
  }
}

// A sender that always has data, on a link with unlimited buffers.
struct ModelLink {
  // Returns the share of the link that was used, and leaves the sorted waits.
  double run(std::int64_t bytes_per_second, Duration round_trip, Duration length) {
    waits.clear();
    Duration used{};
    for (const auto end = now + length; now < end;) {
      for (window.expire(now); window.is_open();) {
        const auto bytes = std::min(window.piece_bytes(), kPartBytes);
        const auto takes = Duration(1s) * static_cast<std::int64_t>(bytes) / bytes_per_second;
        window.on_sent(bytes, now);
        waits.push_back(std::max(busy_until - now, Duration()));
        busy_until = now + waits.back() + takes;
        used += takes;
        const int losses = most_losses(bytes);
        retransmits += losses > 0 ? 1 : 0;
        answers.push_back(busy_until + round_trip * (1 + losses));
      }
      now = std::max(now, answers.front());
      answers.pop_front();
      window.set_retransmits(retransmits, now);
      window.on_answer(now);
    }
    std::ranges::sort(waits);
    return static_cast<double>(used.count()) / static_cast<double>(length.count());
  }

  // Of any one segment of a piece.
  int most_losses(std::size_t bytes) {
    int most = 0;
    for (std::size_t sent = 0; loss_per_mille > 0 && sent < bytes; sent += 1448) {
      for (int losses = 1; prng.chance(loss_per_mille, 1000); ++losses) {
        most = std::max(most, losses);
      }
    }
    return most;
  }
  void pause(Duration length) {
    for (; !answers.empty(); answers.pop_front()) {
      now = std::max(now, answers.front());
      window.on_answer(now);
    }
    now += length;
  }

  std::uint64_t loss_per_mille = 0;
  Prng prng{1};
  std::uint32_t retransmits = 0;
  DeliveryWindow window;
  Instant now{1s};
  Instant busy_until;
  std::deque<Instant> answers;
  std::vector<Duration> waits;
};

TEST(DeliveryWindowTest, FillsALinkAndAddsLittleQueueing) {
  for (const std::int64_t rate : {1'250'000, 12'500'000, 125'000'000}) {
    for (const Duration round_trip : {1ms, 150ms}) {
      ModelLink link;
      EXPECT_GT(link.run(rate, round_trip, 30s), 0.85) << rate << ", " << round_trip / 1ms;
      EXPECT_LT(link.waits[link.waits.size() / 2], 70ms) << rate << ", " << round_trip / 1ms;
      EXPECT_LT(link.waits.back(), 160ms) << rate << ", " << round_trip / 1ms;
    }
  }
}

TEST(DeliveryWindowTest, FollowsALinkThatChanges) {
  ModelLink link;
  link.run(12'500'000, 1ms, 5s);
  link.run(1'250'000, 1ms, 2s);
  link.run(1'250'000, 1ms, 2s);
  EXPECT_LT(link.waits.back(), 100ms);
  link.run(12'500'000, 150ms, 3s);
  EXPECT_GT(link.run(12'500'000, 150ms, 2s), 0.85);
}

TEST(DeliveryWindowTest, FillsALinkThatLosesPackets) {
  for (const std::int64_t rate : {1'250'000, 12'500'000}) {
    for (const std::uint64_t loss : {1U, 5U, 20U}) {
      ModelLink link;
      link.loss_per_mille = loss;
      EXPECT_GT(link.run(rate, 180ms, 30s), 0.8) << rate << ", " << loss;
      link.loss_per_mille = 0;
      link.run(rate, 180ms, 5s);
      link.run(rate, 180ms, 2s);
      EXPECT_LT(link.waits.back(), 100ms) << "the queue is short again once the losses end";
    }
  }
}

TEST(DeliveryWindowTest, DoesNotFloodALinkThatSlowedDownDuringAPause) {
  ModelLink link;
  link.run(125'000'000, 1ms, 2s);
  link.pause(1s);
  link.run(1'250'000, 1ms, 2s);
  EXPECT_LT(link.waits.back(), 160ms);
}

TEST(DeliveryWindowTest, KeepsTheRateOfALongLinkThroughAShortPause) {
  ModelLink link;
  link.run(12'500'000, 150ms, 3s);
  link.pause(2s);
  EXPECT_GT(link.run(12'500'000, 150ms, 500ms), 0.95);
}

}  // namespace
}  // namespace kvorum::wire::send_queue_test
