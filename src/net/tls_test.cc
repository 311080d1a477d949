// TLS on a pair of sockets: who is told that there is more.
#include "net/tls.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>

#include "base/bytes.h"
#include "net/peer_secret.h"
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

}  // namespace
}  // namespace kvorum::net
