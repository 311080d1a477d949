#include "model/cluster/peer_codec.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <vector>

#include "model/cluster/peer_command.h"
#include "model/command.h"

namespace kvorum::peer_codec_test {

using std::string_literals::operator""s;

struct Sample {
  NodeId node;
  bool flag = false;
  std::uint16_t port = 0;
  std::optional<Duration> time = {};
  std::map<PartitionId, Bytes> names = {};
  std::set<NodeId> members = {};
  std::optional<std::uint64_t> added_later = {};

  static void each_field(auto& self, auto& field) {
    field(self.node, self.flag);
    field.fixed(self.port);
    field(self.time, self.names, [&] { field.rest(self.members); });
    field.require(self.port != 0);
    field.tail(self.added_later);
  }
  friend bool operator==(const Sample&, const Sample&) = default;
};

struct SampleCommand {
  static constexpr PeerOp kOp = PeerOp::kTell;
  std::int64_t offset = 0;
  Formation id;
  ByteView text;
  std::vector<std::uint16_t> ports;

  static void each_field(auto& self, auto& field) {
    field.command_header(self.offset, self.id);
    field.arguments(self.text, [&] { field.fixed_rest(self.ports); });
  }
};

Sample sample() {
  return {NodeId(300), true, 0x0102, Duration(5), {{PartitionId(7), "ab"}}, {NodeId(1), NodeId(2)}};
}
constexpr ByteView kSampleBytes = "\xac\x02\1\2\1\1\5\1\7\2ab\2\1\2";

TEST(PeerCodec, TheTypeOfAFieldDeterminesItsFormat) {
  EXPECT_EQ(encode_message(sample()), kSampleBytes);
  EXPECT_EQ(decode_message<Sample>(kSampleBytes), sample());
}

TEST(PeerCodec, ATailIsOptional) {
  auto longer = sample();
  longer.added_later = 9;
  EXPECT_EQ(encode_message(longer), Bytes(kSampleBytes) + "\x09");
  EXPECT_EQ(decode_message<Sample>(encode_message(longer)), longer);
}

TEST(PeerCodec, MalformedInputIsRejected) {
  for (std::size_t size = 0; size < kSampleBytes.size(); ++size) {
    EXPECT_FALSE(decode_message<Sample>(kSampleBytes.substr(0, size))) << size;
  }
  EXPECT_TRUE(decode_message<Sample>("\1\0\1\0\0\0\0"s));
  EXPECT_FALSE(decode_message<Sample>("\1\0\1\0\0\0\0\1\1"s)) << "a byte too many";
  EXPECT_FALSE(decode_message<Sample>("\1\0\0\0\0\0\0"s)) << "the port is required";
  EXPECT_FALSE(decode_message<Sample>("\x80\x80\x80\x80\x10\0\1\0\0\0\0"s)) << "an id of 33 bits";
  EXPECT_FALSE(decode_message<Sample>("\1\0\1\0\0\xff\xff\xff\xff\xff\xff\x7f"s)) << "a huge count";
  EXPECT_FALSE(decode_message<Sample>("\1\0\1\0\0\0\1\x80\1"s)) << "a varint beyond its group";
}

TEST(PeerCodec, DurationsAreClamped) {
  auto message = sample();
  message.time = Duration::max();
  EXPECT_EQ(decode_message<Sample>(encode_message(message)).value().time, kMaxEncodedDuration);
  message.time = -1ms;
  EXPECT_EQ(decode_message<Sample>(encode_message(message)).value().time, Duration());
}

TEST(PeerCodec, TheCommandLayoutIsThatOfACommand) {
  Bytes expected;
  encode(Command{static_cast<Op>(PeerOp::kTell), 0, -300, INT64_MIN, {"hi", "\1\2"}}, expected);
  const SampleCommand message{-300, Formation(std::uint64_t{1} << 63), "hi", {0x0201}};
  EXPECT_EQ(encode_message(message), expected);

  const auto decoded = decode_message<SampleCommand>(expected).value();
  EXPECT_EQ(decoded.offset, message.offset);
  EXPECT_EQ(decoded.id, message.id);
  EXPECT_EQ(decoded.text, message.text);
  EXPECT_EQ(decoded.ports, message.ports);
  EXPECT_TRUE(decode_message<LeadMessage>(encode_message(LeadMessage{})));
  EXPECT_FALSE(decode_message<LeadMessage>(encode_message(ReportRequest{})));
}

}  // namespace kvorum::peer_codec_test
