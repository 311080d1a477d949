#include "net/clients/client_output.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "base/prng.h"

namespace kvorum::net::client_output_test {
namespace {

// Takes at most `room` bytes.
struct Sink final : Transport {
  Received receive(std::span<char>) override { return {}; }
  std::optional<std::size_t> send(ByteView bytes) override {
    bytes = bytes.substr(0, room);
    room -= bytes.size();
    received += bytes;
    return bytes.size();
  }
  void end() override {}
  void close() override {}
  bool in_handshake() const override { return false; }

  std::size_t room = 0;
  Bytes received;
};

TEST(ClientOutput, SendsRepliesAndSharedMessagesInOrder) {
  node::ClientMemory memory;
  ClientOutput output;
  Sink sink;
  Bytes expected;
  Prng prng(1);
  for (int i = 0; i < 2000; ++i) {
    const auto text = "+" + std::to_string(i) + Bytes(prng.below(i % 50 == 0 ? 90'000 : 3000), 'x');
    expected += text;
    if (prng.below(2) == 0) {
      output.bytes() += text;
    } else {
      Broadcast(memory, text, 2).append_to(output, false);
    }
    if (prng.below(8) == 0) {
      sink.room = prng.below(40'000);
      const bool is_all = output.send(sink) == OutBuffer::Sent::kAll;
      ASSERT_EQ(is_all, sink.received.size() == expected.size());
    }
    ASSERT_EQ(output.unsent(), expected.size() - sink.received.size());
  }
  sink.room = SIZE_MAX;
  EXPECT_EQ(output.send(sink), OutBuffer::Sent::kAll);
  EXPECT_TRUE(sink.received == expected);
  EXPECT_EQ(output.shared_bytes(), 0U);
  EXPECT_EQ(memory.used(), 0U);
}

TEST(ClientOutput, AMessageIsStoredOncePerProtocolVersion) {
  constexpr std::size_t kMessageBytes = 100'000;
  node::ClientMemory memory;
  std::vector<ClientOutput> outputs(100);
  {
    Broadcast message(memory, "*" + Bytes(kMessageBytes, 'x'), outputs.size());
    for (std::size_t i = 0; i < outputs.size(); ++i) {
      message.append_to(outputs[i], i % 2 == 1);
      EXPECT_LT(outputs[i].memory_bytes(), 200U);
    }
  }
  EXPECT_EQ(memory.used() / kMessageBytes, 2U);
  Sink sink;
  for (std::size_t i = 0; i < 2; ++i) {
    sink.room = 1;
    outputs[i].send(sink);
  }
  EXPECT_EQ(sink.received, "*>");
  std::ranges::for_each(outputs, &ClientOutput::clear);
  EXPECT_EQ(memory.used(), 0U);
}

TEST(ClientOutput, KeepsOnlyTheUnsentRestOfAValue) {
  const ByteView all = "head value end";
  for (std::size_t room = 0; room <= all.size(); ++room) {
    ClientOutput output;
    Sink sink;
    sink.room = room;
    output.bytes() += "head ";
    EXPECT_EQ(output.send_with(sink, "value", " end"), room);
    EXPECT_EQ(output.unsent(), all.size() - room);
    sink.room = SIZE_MAX;
    output.send(sink);
    EXPECT_EQ(sink.received, all);
  }
}

TEST(ClientOutput, AValueDoesNotOvertakeASharedMessage) {
  node::ClientMemory memory;
  ClientOutput output;
  Sink sink;
  sink.room = SIZE_MAX;
  const Bytes message(2000, 'm');
  Broadcast(memory, message, 2).append_to(output, false);
  output.send_with(sink, "value", " end");
  output.send(sink);
  EXPECT_EQ(sink.received, message + "value end");
}

}  // namespace
}  // namespace kvorum::net::client_output_test
