// The order in which frames to another node leave.
#include "net/peers/peer_queue.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>

#include "base/prng.h"
#include "net/peers/shared_payloads.h"

namespace kvorum::net {
namespace {

void append_part(ByteView part, std::size_t payload_bytes, Bytes& out) {
  wire::encode_part_head(part, payload_bytes, out);
  out += part;
}

constexpr wire::Route kShortRoute{wire::Priority::kShort, 1};
constexpr wire::Route kLongRoute{wire::Priority::kLong, 1};

void add(PeerQueue& queue, wire::Route route, ByteView frame, SharedBytes payload = nullptr) {
  const auto append = [frame](Bytes& out) {
    out += frame;
    return true;
  };
  queue.add(route, append, std::move(payload));
}

Bytes forward_frame(Bytes runs) {
  Bytes frame;
  wire::encode_forward({PartitionId(1), NodeId(1), NodeId(2), share(std::move(runs))}, frame);
  return frame;
}

// Sends and answers marks until nothing waits; what came out at the other end.
Bytes send_all(PeerQueue& queue, const std::array<int, 2>& ends) {
  Bytes out;
  std::array<char, 65536> buffer;
  while (queue.unsent() > 0 &&
         queue.send(ends[0], nullptr, Instant()) != OutBuffer::Sent::kBroken) {
    while (queue.waiting().window().unanswered() > 0) {
      queue.waiting().on_answer(false, Instant());
    }
    for (ssize_t count = 1; count > 0;) {
      count = ::recv(ends[1], buffer.data(), buffer.size(), MSG_DONTWAIT);
      out.append(buffer.data(), static_cast<std::size_t>(std::max<ssize_t>(count, 0)));
    }
  }
  return out;
}

TEST(PeerQueue, UrgentFramesGoAheadOfThoseThatHaveNotBegun) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  SharedPayloads shared;
  PeerQueue queue(shared);
  add(queue, kShortRoute, "first ");
  add(queue, wire::kUrgentRoute, "second ");
  const Bytes longest(3'000'000, 'a'), next(1'000'000, 'b');
  add(queue, kShortRoute, longest);
  EXPECT_EQ(queue.send(ends[0], nullptr, Instant()), OutBuffer::Sent::kSome);
  add(queue, kShortRoute, next);
  add(queue, kShortRoute, "last");
  add(queue, wire::kUrgentRoute, "urgent");
  add(queue, wire::kUrgentRoute, " too");
  EXPECT_GT(queue.unsent(), next.size());
  EXPECT_TRUE(send_all(queue, ends) == "first second " + longest + "urgent too" + next + "last");
  EXPECT_EQ(queue.unsent(), 0u);
  ::close(ends[0]);
  ::close(ends[1]);
}

TEST(PeerQueue, HeartbeatPassesLongPayloadThatHasBegun) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  SharedPayloads shared;
  PeerQueue queue(shared);
  const auto payload = share(Bytes(5 * wire::kPartBytes, 'a') + "end");
  add(queue, kLongRoute, forward_frame(""), payload);
  add(queue, kShortRoute, forward_frame("next"));
  while (queue.sent_bytes() == 0) {
    queue.send(ends[0], nullptr, Instant());
  }
  raft::Message heartbeat;
  heartbeat.type = raft::MessageType::kHeartbeat;
  queue.add(wire::kUrgentRoute,
            [&](Bytes& out) { return wire::encode_message(PartitionId(2), heartbeat, out); });
  const auto stream = send_all(queue, ends);
  EXPECT_EQ(queue.unsent(), 0U);
  EXPECT_EQ(queue.sent_bytes(), stream.size());
  wire::FrameParser parser;
  parser.feed(stream);
  EXPECT_TRUE(std::holds_alternative<wire::PeerMessage>(parser.next().value().value()));
  EXPECT_TRUE(parser.has_parts());
  EXPECT_TRUE(*std::get<Forward>(parser.next().value().value()).runs == *payload);
  EXPECT_EQ(*std::get<Forward>(parser.next().value().value()).runs, "next");
  ::close(ends[0]);
  ::close(ends[1]);
}

TEST(PeerQueue, OneVeryLongPayloadIsNoBacklog) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  SharedPayloads shared;
  PeerQueue queue(shared);
  const auto payload = share(Bytes(kMaxEntryBytes + 1, 'a'));
  add(queue, kLongRoute, "frame", payload);
  EXPECT_EQ(queue.backlog(), 5U);
  add(queue, kLongRoute, "frame", payload);
  EXPECT_EQ(queue.backlog(), payload->size() + 10);
  send_all(queue, ends);
  EXPECT_EQ(queue.backlog(), 0U);
  ::close(ends[0]);
  ::close(ends[1]);
}

TEST(PeerQueue, LeaderlessRowsArriveInParts) {
  const dynamo::RowList rows{{"a", "first"}, {"b", "second"}};
  const auto arrive = [&rows](ByteView payload, const dynamo::RowList& in_frame) {
    dynamo::Message message;
    message.rows = in_frame;
    Bytes stream;
    append_part(payload.substr(0, 3), payload.size(), stream);
    append_part(payload.substr(3), payload.size(), stream);
    wire::encode_dynamo(message, stream);
    wire::FrameParser parser;
    parser.feed(stream);
    const auto frame = parser.next();
    EXPECT_TRUE(!frame || std::get<dynamo::Message>(frame->value()).rows == rows);
    return frame.has_value();
  };
  EXPECT_TRUE(arrive(rows.bytes(), {}));
  EXPECT_FALSE(arrive(rows.bytes(), rows));
  EXPECT_FALSE(arrive(rows.bytes() + "x", {}));
}

TEST(SharedPayloads, EqualOnesShareTheirMemoryWhileInUse) {
  SharedPayloads payloads;
  auto first = payloads.intern("one");
  EXPECT_EQ(payloads.intern("one"), first);
  EXPECT_EQ(*payloads.intern("two"), "two");
  EXPECT_EQ(first.use_count(), 1);
  first.reset();
  EXPECT_EQ(*payloads.intern("one"), "one");
}

Bytes expected_part_head(ByteView part, std::size_t payload_bytes) {
  Bytes head;
  wire::encode_part_head(part, payload_bytes, head);
  return head;
}

// A head has the checksum of its part, so it shows whether it was encoded before a change.
TEST(SharedPayloads, PartHeadsAreEncodedOnceAndLimited) {
  SharedPayloads payloads;
  const auto payload = std::make_shared<Bytes>(SharedPayloads::kMaxPartHeads + 1, 'a');
  const auto head = [&](std::size_t from, std::size_t size) {
    return Bytes(payloads.part_head(payload, ByteView(*payload).substr(from, size)));
  };
  const auto first = expected_part_head("aa", payload->size());
  EXPECT_EQ(head(0, 2), first);
  payload->front() = 'b';
  EXPECT_EQ(head(0, 1), expected_part_head("b", payload->size()));
  for (std::size_t from = 2; from < SharedPayloads::kMaxPartHeads; ++from) {
    EXPECT_EQ(head(from, 1), expected_part_head("a", payload->size()));
  }
  EXPECT_EQ(head(0, 2), first);
  EXPECT_EQ(payload.use_count(), 1);
  head(1, 1);
  EXPECT_EQ(head(0, 2), expected_part_head("ba", payload->size()));
}

TEST(SharedPayloads, NewPayloadAtTheSameAddressGetsItsOwnHead) {
  SharedPayloads payloads;
  Bytes memory(100, 'a');
  for (const char first : {'b', 'c'}) {
    memory.front() = first;
    const SharedBytes payload(&memory, [](const Bytes* /*unowned*/) {});
    EXPECT_EQ(payloads.part_head(payload, *payload), expected_part_head(memory, memory.size()));
  }
}

TEST(PeerQueue, LinksShareTheHeadsOfParts) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  SharedPayloads shared;
  const auto payload = std::make_shared<Bytes>(Bytes(2 * wire::kPartBytes, 'a') + "end");
  const auto send = [&] {
    PeerQueue queue(shared);
    add(queue, kLongRoute, forward_frame(""), payload);
    return send_all(queue, ends);
  };
  auto stream = send();
  wire::FrameParser parser;
  parser.feed(stream);
  EXPECT_TRUE(*std::get<Forward>(parser.next().value().value()).runs == *payload);
  payload->back() = stream.at(stream.rfind("end") + 2) = 'x';
  EXPECT_TRUE(send() == stream) << "the second link has computed a new checksum";
  ::close(ends[0]);
  ::close(ends[1]);
}

TEST(PeerQueue, PartsThatDoNotFitEndTheStream) {
  const auto fails = [](std::size_t first_total, std::size_t second_total) {
    Bytes stream;
    append_part("abc", first_total, stream);
    append_part("def", second_total, stream);
    wire::encode_hello({}, stream);
    wire::FrameParser parser(1000);
    parser.feed(stream);
    return !parser.next();
  };
  EXPECT_FALSE(fails(7, 7));
  EXPECT_TRUE(fails(5, 5));
  EXPECT_TRUE(fails(7, 8));
  EXPECT_TRUE(fails(1001, 1001));
  EXPECT_TRUE(fails(6, 6)) << "a handshake cannot own a payload";
}

TEST(PeerQueue, PayloadsSurviveShortWrites) {
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  const int buffer_bytes = 5000;
  ASSERT_EQ(::setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof buffer_bytes), 0);
  SharedPayloads shared;
  PeerQueue queue(shared);
  Prng prng(1);
  std::vector<Bytes> payloads(20);
  bool in_parts = false;
  for (auto& payload : payloads) {
    in_parts = !in_parts;
    payload.resize(1 + prng.below(in_parts ? 2 * wire::kPartBytes : 20'000));
    std::ranges::generate(payload, [&] { return static_cast<char>(prng.next()); });
    in_parts ? add(queue, kLongRoute, forward_frame(""), share(payload))
             : add(queue, kShortRoute, forward_frame(payload));
    queue.send(ends[0], nullptr, Instant());
  }
  const auto stream = send_all(queue, ends);
  EXPECT_EQ(queue.unsent(), 0U);
  wire::FrameParser parser;
  parser.feed(stream);
  for (const auto& payload : payloads) {
    EXPECT_TRUE(*std::get<Forward>(parser.next().value().value()).runs == payload);
  }
  ::close(ends[0]);
  ::close(ends[1]);
}

}  // namespace
}  // namespace kvorum::net
