// TLS on a pair of sockets: who is told that there is more.
#include "net/tls/tls.h"

#include <gtest/gtest.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string>

#include "base/bytes.h"
#include "net/peers/peer_secret.h"
#include "net/test_secret.h"

namespace kvorum::net {
namespace {

class TlsPair : public testing::Test {
 protected:
  void SetUp() override {
    TlsOptions options;
    const SecretFile secret(Bytes(kShortestSecret, 's'));
    options.peer_secret = secret.path();
    auto loaded = Tls::load(options);
    ASSERT_TRUE(loaded) << loaded.error().detail;
    tls_ = std::move(*loaded);
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets_.data()), 0);
    client_ = tls_->to_peer(sockets_[0]);
    server_ = tls_->for_peer(sockets_[1]);
    using Greeting = TlsStream::Greeting;
    for (auto one = Greeting::kReads, two = one;
         one != Greeting::kDone || two != Greeting::kDone;) {
      one = client_->greet();
      two = server_->greet();
      ASSERT_NE(one, Greeting::kFailed) << client_->why();
      ASSERT_NE(two, Greeting::kFailed) << server_->why();
    }
  }
  void TearDown() override {
    ::close(sockets_[0]);
    ::close(sockets_[1]);
  }

  void send(ByteView text) {
    ASSERT_EQ(client_->send(text.data(), text.size()), static_cast<ssize_t>(text.size()));
  }
  Bytes receive(std::size_t size) {
    Bytes into(size, '\0');
    const auto count = server_->receive(into.data(), size);
    return count < 0 ? "nothing" : into.substr(0, static_cast<std::size_t>(count));
  }

  std::unique_ptr<Tls> tls_;
  std::array<int, 2> sockets_{};
  std::unique_ptr<TlsStream> client_;
  std::unique_ptr<TlsStream> server_;
};

TEST_F(TlsPair, ReadsARecordAndKnowsThatNothingIsLeft) {
  send("abc");
  EXPECT_EQ(receive(100), "abc");
  EXPECT_FALSE(server_->may_have_more());
}

// The event that told of it is over by the time that what came before is read.
TEST_F(TlsPair, KnowsThatMoreMayHaveComeWhileTheRestOfARecordWaited) {
  send("abcd");
  EXPECT_EQ(receive(2), "ab");
  EXPECT_TRUE(server_->may_have_more());
  send("ef");
  EXPECT_EQ(receive(2), "cd");
  EXPECT_TRUE(server_->may_have_more());
  EXPECT_EQ(receive(2), "ef");
  EXPECT_FALSE(server_->may_have_more() && receive(2) != "nothing");
}

TEST_F(TlsPair, SendsOneKeyUpdateWhenTheKeyReachesItsLimit) {
  constexpr int kKeyUpdateBytes = 27;  // record header 5, message 5, content type 1, tag 16
  const Bytes text(1000, 'x');
  const auto bytes_on_the_wire = [&] {
    send(text);
    int bytes = 0;
    EXPECT_EQ(::ioctl(sockets_[1], FIONREAD, &bytes), 0);
    EXPECT_EQ(receive(text.size()), text);
    return bytes;
  };
  client_->set_bytes_per_key(2 * text.size());
  const int record = bytes_on_the_wire();
  for (int key = 0; key < 3; ++key) {
    EXPECT_EQ(bytes_on_the_wire(), record);
    EXPECT_EQ(bytes_on_the_wire(), record + kKeyUpdateBytes);
  }
}

TEST_F(TlsPair, BothSidesUpdateTheirKeysWhileTheirWritesAreBlocked) {
  Bytes text;
  for (int i = 0; text.size() < (std::size_t{4} << 20); ++i) {
    text += std::to_string(i);
  }
  const std::array streams{client_.get(), server_.get()};
  std::array<std::size_t, 2> sent{};
  std::array<Bytes, 2> received;
  Bytes buffer(5000, '\0');  // less than a record, so keys also change while one is partly read
  for (int round = 0; received[0].size() + received[1].size() < 2 * text.size(); ++round) {
    ASSERT_LT(round, 100'000);
    for (std::size_t side = 0; side < 2; ++side) {
      auto& stream = *streams[side];
      stream.set_bytes_per_key(1);
      const auto wrote = stream.send(text.data() + sent[side], text.size() - sent[side]);
      ASSERT_TRUE(wrote >= 0 || errno == EAGAIN) << stream.why();
      sent[side] += static_cast<std::size_t>(std::max<ssize_t>(wrote, 0));
      ASSERT_TRUE(stream.is_greeted());
      const auto got = stream.receive(buffer.data(), buffer.size());
      ASSERT_TRUE(got > 0 || errno == EAGAIN) << stream.why();
      received[side].append(buffer, 0, static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
    }
  }
  EXPECT_TRUE(received[0] == text && received[1] == text);
}

}  // namespace
}  // namespace kvorum::net
