#include "wire/heartbeats.h"

#include <gtest/gtest.h>

#include <array>

#include "wire/peer.h"

namespace kvorum::wire::heartbeats_test {
namespace {

raft::Message heartbeat(std::uint64_t number) {
  raft::Message message;
  message.type =
      number % 2 == 0 ? raft::MessageType::kHeartbeat : raft::MessageType::kHeartbeatReply;
  message.from = NodeId(1);
  message.to = NodeId(2);
  message.term = Term(number + 1);
  message.commit = Index(number * 1000);
  message.round = number << 40;
  message.wall = WallMs(1'700'000'000'000);
  message.log_time = WallMs(1'600'000'000'000 + static_cast<std::int64_t>(number));
  return message;
}

Bytes as_single_frame(PartitionId partition, const raft::Message& message) {
  Bytes frame;
  EXPECT_TRUE(encode_message(partition, message, frame));
  return frame;
}

TEST(HeartbeatBatch, ArrivesAsItsMessagesInOrder) {
  HeartbeatBatch batch;
  Bytes singly;
  for (std::uint32_t i = 0; i < 300; ++i) {
    ASSERT_TRUE(batch.add(PartitionId(UINT32_MAX - i), heartbeat(i)));
    singly += as_single_frame(PartitionId(UINT32_MAX - i), heartbeat(i));
  }
  Bytes stream;
  batch.encode(stream);
  EXPECT_LT(stream.size(), singly.size() / 2);
  const auto following = as_single_frame(PartitionId(7), heartbeat(7));
  stream += following;
  FrameParser parser;
  parser.feed(stream);
  Bytes received;
  for (auto frame = parser.next(); frame && *frame; frame = parser.next()) {
    const auto& [partition, message] = std::get<PeerMessage>(**frame);
    received += as_single_frame(partition, message);
  }
  EXPECT_EQ(received, singly + following);
}

TEST(HeartbeatBatch, CarriesTheSendTimesOfLeases) {
  const std::array times{Instant(), Instant(5s)};
  HeartbeatBatch batch;
  for (const auto time : times) {
    auto message = heartbeat(1);
    message.sent_at = time;
    ASSERT_TRUE(batch.add(PartitionId(1), message));
  }
  Bytes stream;
  batch.encode(stream);
  FrameParser parser;
  parser.feed(stream);
  for (const auto time : times) {
    const auto frame = parser.next();
    ASSERT_TRUE(frame && *frame);
    EXPECT_EQ(std::get<PeerMessage>(**frame).message.sent_at, time);
  }
}

TEST(HeartbeatBatch, RefusesWhatItWouldNotCarryWhole) {
  HeartbeatBatch batch;
  ASSERT_TRUE(batch.add(PartitionId(1), heartbeat(1)));
  const auto accepts = [&batch](auto change) {
    auto message = heartbeat(1);
    change(message);
    return batch.add(PartitionId(2), message);
  };
  EXPECT_FALSE(accepts([](auto& message) { message.type = raft::MessageType::kAppendReply; }));
  EXPECT_FALSE(accepts([](auto& message) { message.reject = true; }));
  EXPECT_FALSE(accepts([](auto& message) { message.hint_index = Index(3); }));
  EXPECT_FALSE(accepts([](auto& message) { message.to = NodeId(3); }));
  EXPECT_FALSE(accepts([](auto& message) { message.wall = WallMs(5); }));
  std::size_t held = 1;
  while (held <= HeartbeatBatch::kMaxMessages && accepts([](auto&) {})) {
    ++held;
  }
  EXPECT_EQ(held, HeartbeatBatch::kMaxMessages);
}

TEST(HeartbeatBatch, DeliversNothingOfAMalformedFrame) {
  const Bytes beat(12, '\1');  // four varints and the log time
  HeartbeatBatch batch;
  const auto decodes = [&batch](ByteView body) {
    const bool decoded = batch.decode(NodeId(1), NodeId(2), WallMs(), false, body).has_value();
    EXPECT_EQ(batch.empty(), !decoded);
    return decoded;
  };
  EXPECT_TRUE(decodes(beat + beat));
  EXPECT_FALSE(decodes(""));
  EXPECT_FALSE(decodes(beat + beat.substr(1)));
  EXPECT_FALSE(decodes("\xff\xff\xff\xff\x7f" + beat.substr(1)));  // no partition has that number
  EXPECT_FALSE(decodes(Bytes(beat.size() * (HeartbeatBatch::kMaxMessages + 1), '\1')));
}

}  // namespace
}  // namespace kvorum::wire::heartbeats_test
