#include "wire/stream_buffer.h"

#include <gtest/gtest.h>

#include <deque>

#include "base/prng.h"

namespace kvorum::wire::stream_buffer_test {
namespace {

constexpr std::size_t kMessageBytes = 200'000;

// Returns where the second byte of the message was received.
const void* receive_long_message(StreamBuffer& buffer) {
  buffer.expect(kMessageBytes);
  buffer.keep();
  const auto room = buffer.room();
  EXPECT_GE(room.size(), kMessageBytes);
  std::ranges::fill(room, 'v');
  buffer.feed({room.data(), kMessageBytes});
  EXPECT_EQ(static_cast<const void*>(buffer.rest().data() + 1), room.data());
  buffer.consume(kMessageBytes);
  return room.data();
}

TEST(StreamBuffer, LongMessagesShareABufferThatAShortOneDoesNotKeep) {
  StreamBuffer buffer;
  buffer.feed("v");
  const auto* const first = receive_long_message(buffer);
  EXPECT_EQ(receive_long_message(buffer), first);
  buffer.expect(100);
  buffer.keep();
  EXPECT_TRUE(buffer.room().empty());
  EXPECT_LE(buffer.capacity(), StreamBuffer::kKeptCapacity);
  EXPECT_EQ(buffer.rest(), "v");
}

TEST(StreamBuffer, MessagesSurviveAnyMixOfReads) {
  Prng prng(1);
  std::deque<std::size_t> sizes;
  Bytes stream;
  while (sizes.size() < 60) {
    sizes.push_back(1 + prng.below(prng.below(2) == 0 ? 100 : kMessageBytes));
    stream.resize(stream.size() + sizes.back());
  }
  std::ranges::generate(stream, [&] { return static_cast<char>(prng.next()); });
  StreamBuffer buffer;
  Bytes other(kMessageBytes, '\0');
  Bytes received;
  for (ByteView unread = stream; !unread.empty(); buffer.keep()) {
    const auto room = buffer.room();
    const auto into = room.empty() || prng.below(4) == 0 ? std::span<char>(other) : room;
    const auto count = unread.copy(into.data(), std::min(into.size(), 1 + prng.below(90'000)));
    unread.remove_prefix(count);
    buffer.feed({into.data(), count});
    for (; !sizes.empty() && buffer.rest().size() >= sizes.front(); sizes.pop_front()) {
      received += buffer.rest().substr(0, sizes.front());
      buffer.consume(sizes.front());
    }
    buffer.expect(sizes.empty() ? 0 : sizes.front());
  }
  EXPECT_TRUE(received == stream);
}

}  // namespace
}  // namespace kvorum::wire::stream_buffer_test
