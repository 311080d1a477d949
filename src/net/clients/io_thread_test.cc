// A real node behind I/O threads, with concurrent clients. The tsan preset runs these tests under
// ThreadSanitizer.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>

#include <csignal>
#include <functional>
#include <set>
#include <thread>
#include <vector>

#include "net/loop.h"
#include "net/test_node.h"
#include "net/test_secret.h"

namespace kvorum::net::io_thread_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

constexpr int kClients = 6;
constexpr std::size_t kIoThreads = 3;

// A key and a self-signed certificate for localhost, which is also its own CA.
void write_certificate(const std::string& path) {
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(EVP_EC_gen("P-256"), EVP_PKEY_free);
  const std::unique_ptr<X509, decltype(&X509_free)> certificate(X509_new(), X509_free);
  auto* const raw = certificate.get();
  constexpr long kDaySeconds = 86'400;
  X509_gmtime_adj(X509_getm_notBefore(raw), -kDaySeconds);
  X509_gmtime_adj(X509_getm_notAfter(raw), kDaySeconds);
  X509_NAME_add_entry_by_txt(X509_get_subject_name(raw), "CN", MBSTRING_ASC,
                             reinterpret_cast<const unsigned char*>("localhost"), -1, -1, 0);
  X509_set_issuer_name(raw, X509_get_subject_name(raw));
  X509_set_pubkey(raw, key.get());
  ASSERT_GT(X509_sign(raw, key.get(), EVP_sha256()), 0);
  const std::unique_ptr<BIO, decltype(&BIO_free)> file(BIO_new_file(path.c_str(), "w"), BIO_free);
  PEM_write_bio_X509(file.get(), raw);
  PEM_write_bio_PrivateKey(file.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr);
}

void run_concurrently(int count, const std::function<void(int)>& client) {
  std::vector<std::jthread> threads;
  threads.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) {
    threads.emplace_back(client, i);
  }
}

// Asks until the reply contains `part`.
bool wait_for_reply(TestClient& client, std::initializer_list<Bytes> args, ByteView part) {
  const auto deadline = std::chrono::steady_clock::now() + 30s;
  while (client.text(args).find(part) == Bytes::npos) {
    if (std::chrono::steady_clock::now() > deadline) {
      return false;
    }
  }
  return true;
}

struct Variant {
  std::size_t io_threads;
  bool tls;
};

class RealNode : public testing::TestWithParam<Variant> {
 protected:
  RealNode() {
    options_.io_threads = GetParam().io_threads;
    options_.requests.payload_bytes = std::size_t{64} << 20;
    if (GetParam().tls) {
      options_.tls.file = pem_.path();
      renew_certificate();
    }
  }

  void renew_certificate() {
    write_certificate(pem_.path());
    tls_ = *TlsClient::load(pem_.path(), "");
  }

  void start() {
    server_.emplace(options_, [&](node::Connections& connections, const store::Store& store) {
      node::Options options;
      options.cluster = options_.cluster;
      options.self = options_.self;
      options.incarnation = options_.incarnation;
      options.members = {options.self};
      options.init = true;
      options.request_timeout = 60s;
      return *node::Node::open(options, store, connections, Loop::now());
    });
    server_->start();
    admin_ = connect();
    ASSERT_TRUE(wait_for_reply(*admin_, {"SET", "ready", "1"}, "OK"));
  }

  std::unique_ptr<TestClient> connect(int receive_buffer = 0) {
    auto client = std::make_unique<TestClient>(server_->client_port(), receive_buffer);
    if (tls_ != nullptr) {
      client->start_tls(*tls_);
    }
    return client;
  }

  bool wait_for_clients(const char* field, int count) {
    return wait_for_reply(*admin_, {"INFO", "clients"}, fmt::format("\n{}:{}\r", field, count));
  }

  SecretFile pem_{""};
  ServerOptions options_ = test_options();
  std::unique_ptr<TlsClient> tls_;
  std::optional<TestServer> server_;
  std::unique_ptr<TestClient> admin_;
};

TEST_P(RealNode, ConcurrentPipelinesGetTheirOwnRepliesInOrder) {
  start();
  run_concurrently(kClients, [this](int number) {
    const auto client = connect();
    const auto key = std::to_string(number);
    std::int64_t count = 0;
    for (std::size_t round = 0; round < 20; ++round) {
      const auto value = key + Bytes(round % 7 == 6 ? 1'500'000 : round, 'v');
      Bytes pipeline = command({"SET", "value" + key, value});
      for (std::size_t i = 0; i < round; ++i) {
        pipeline += command({"INCR", key});
      }
      // NOLINTNEXTLINE(performance-inefficient-string-concatenation): a test value
      client->send(pipeline + command({"GET", "value" + key}));
      ASSERT_EQ(client->receive().text, "OK");
      for (std::size_t i = 0; i < round; ++i) {
        ASSERT_EQ(client->receive().integer, ++count);
      }
      ASSERT_TRUE(client->receive().text == value);
    }
  });
}

// Descriptors are reused all the time, so a late event must not reach their next connection.
TEST_P(RealNode, DisconnectsAtAnyPointLeaveNothingBehind) {
  start();
  admin_->call({"SET", "large", Bytes(2'000'000, 'v')});
  const std::vector<Bytes> last_words = {"",
                                         "*2\r\n$3\r\nGET",
                                         command({"GET", "large"}),
                                         command({"BLPOP", "list", "0"}),
                                         command({"SUBSCRIBE", "news"}),
                                         command({"INCR", "n"}),
                                         command({"QUIT"}),
                                         "*x\r\n"};
  run_concurrently(kClients, [&](int number) {
    for (std::size_t i = 0; i < 3 * last_words.size(); ++i) {
      const auto client = connect();
      const auto text = fmt::format("{} {}", number, i);
      ASSERT_EQ(client->text({"ECHO", text}), text);
      client->send(last_words[i % last_words.size()]);
    }
  });
  EXPECT_TRUE(wait_for_clients("connected_clients", 1));
  EXPECT_TRUE(wait_for_clients("blocked_clients", 0));
}

// Unread replies make the client's close a reset. The input is longer than a narrow window.
TEST_P(RealNode, WholeCommandsRunInOrderAfterTheirSenderHasClosed) {
  start();
  admin_->call({"SET", "large", Bytes(2'000'000, 'v')});
  for (const auto& first : {Bytes(), command({"GET", "large"})}) {
    admin_->call({"DEL", "text"});
    Bytes requests = first;
    Bytes expected;
    for (int i = 0; i < 1500; ++i) {
      requests += fmt::format("APPEND text {}\r\n", i);
      expected += std::to_string(i);
    }
    auto client = connect();
    client->call({"PING"});
    client->send(requests + "APPEND text incomplete");
    client.reset();
    ASSERT_TRUE(wait_for_clients("connected_clients", 1));
    EXPECT_TRUE(admin_->text({"GET", "text"}) == expected);
  }
}

TEST_P(RealNode, ABlockingCommandEndsThePipelineOfAClosedConnection) {
  start();
  auto client = connect();
  client->call({"PING"});
  Bytes requests;
  for (int i = 0; i < 300; ++i) {
    requests += "INCR n\r\n";
  }
  client->send(requests + "BLPOP jobs 0\r\n" + requests);
  client.reset();
  ASSERT_TRUE(wait_for_clients("connected_clients", 1));
  EXPECT_EQ(admin_->text({"GET", "n"}), "300");
}

TEST_P(RealNode, NothingRunsBehindAQuitThatHasWaited) {
  start();
  const auto client = connect();
  client->send("INCR n\r\nQUIT\r\nINCR n\r\n");
  EXPECT_EQ(client->read_to_end(), ":1\r\n+OK\r\n");
  EXPECT_EQ(admin_->call({"INCR", "n"}).integer, 2);
}

TEST_P(RealNode, ClientKillEndsThePipelineOfAClosedConnection) {
  start();
  auto client = connect();
  const auto id = std::to_string(client->call({"CLIENT", "ID"}).integer);
  Bytes requests = "INCR n\r\n";
  for (int i = 0; i < 1500; ++i) {
    requests += "EVAL 'for i=1,2e5 do end' 0\r\nINCR n\r\n";
  }
  client->send(requests);
  client.reset();
  ASSERT_TRUE(wait_for_reply(
      *admin_, {"EVAL", "return tostring(redis.call('INCRBY', 'n', 0) > 9)", "0"}, "true"));
  EXPECT_EQ(admin_->call({"CLIENT", "KILL", "ID", id}).integer, 1);
  ASSERT_TRUE(wait_for_clients("connected_clients", 1));
  EXPECT_LT(admin_->call({"INCRBY", "n", "0"}).integer, 1500);
}

TEST_P(RealNode, SubscribersGetEveryMessageInOrder) {
  constexpr int kMessages = 200;
  start();
  std::vector<std::unique_ptr<TestClient>> subscribers;
  for (int i = 0; i < kClients; ++i) {
    subscribers.emplace_back(connect())->call({"SUBSCRIBE", "news"});
  }
  const auto message = [](int i) { return std::to_string(i) + Bytes(i % 20 * 2000, 'm'); };
  run_concurrently(kClients + 1, [&](int number) {
    for (int i = 0; i < kMessages; ++i) {
      if (number == kClients) {
        admin_->call({"PUBLISH", "news", message(i)});
      } else {
        ASSERT_TRUE(subscribers[number]->receive().elements.at(2).text == message(i));
      }
    }
  });
}

TEST_P(RealNode, BlockedClientsGetEachElementOnceAndThoseThatLeftGetNone) {
  constexpr int kEach = 30;
  start();
  auto gone = connect();
  gone->send(command({"BLPOP", "jobs", "0"}));
  ASSERT_TRUE(wait_for_clients("blocked_clients", 1));
  gone.reset();
  ASSERT_TRUE(wait_for_clients("blocked_clients", 0));
  std::vector<std::set<Bytes>> taken(kClients);
  run_concurrently(2 * kClients, [&](int number) {
    const auto client = connect();
    for (int i = 0; i < kEach; ++i) {
      if (number < kClients) {
        taken[number].insert(client->call({"BLPOP", "jobs", "0"}).elements.at(1).text);
      } else {
        client->call({"RPUSH", "jobs", fmt::format("{} {}", number, i)});
      }
    }
  });
  std::set<Bytes> all;
  for (auto& some : taken) {
    all.merge(some);
  }
  EXPECT_EQ(all.size(), std::size_t{kClients} * kEach);
}

TEST_P(RealNode, ClientListShowsUnreadRepliesAndClientKillClosesTheConnection) {
  start();
  admin_->call({"SET", "large", Bytes(10'000'000, 'v')});
  const auto slow = connect(4096);
  const auto id = std::to_string(slow->call({"CLIENT", "ID"}).integer);
  slow->send(command({"GET", "large"}));
  EXPECT_TRUE(wait_for_reply(*admin_, {"CLIENT", "LIST", "ID", id}, "events=rw"));
  EXPECT_THAT(admin_->text({"CLIENT", "LIST", "ID", id}),
              HasSubstr(fmt::format("laddr=127.0.0.1:{} ", server_->client_port())));
  EXPECT_EQ(admin_->call({"CLIENT", "KILL", "ID", id}).integer, 1);
  EXPECT_TRUE(wait_for_clients("connected_clients", 1));
}

TEST_P(RealNode, ALargeRequestIsRefusedBeforeAuthenticationAndServedAfterIt) {
  start();
  ASSERT_EQ(admin_->text({"ACL", "SETUSER", "default", ">secret"}), "OK");
  const auto client = connect();
  const Bytes large(2'000'000, 'v');
  client->send(command({"RESTORE", "key", "0", large}) + command({"AUTH", "wrong"}) +
               command({"SET", "key", large}) + command({"AUTH", "secret"}) +
               command({"SET", "key", large}) + command({"STRLEN", "key"}));
  for (const auto* expected : {"NOAUTH", "WRONGPASS", "NOAUTH", "OK", "OK"}) {
    EXPECT_THAT(client->receive().text, StartsWith(expected));
  }
  EXPECT_EQ(client->receive().integer, 2'000'000);
}

class RealNodeWithTls : public RealNode {};

TEST_P(RealNodeWithTls, PlainTextIsRefusedAndNotExecuted) {
  start();
  TestClient plain(server_->client_port());
  plain.send(command({"SET", "ready", "2"}));
  EXPECT_THAT(plain.read_to_end(), StartsWith("-ERR this port requires TLS"));
  EXPECT_EQ(admin_->text({"GET", "ready"}), "1");
}

TEST_P(RealNodeWithTls, AFailedHandshakeIsLogged) {
  LogCapture log;
  start();
  TestClient confused(server_->client_port());
  confused.send(kTlsHandshake + Bytes(100, 'x'));
  EXPECT_NE(log.wait_for("is refused: TLS: "), "");
  EXPECT_TRUE(wait_for_clients("connected_clients", 1));
  server_.reset();  // before the log
}

TEST_P(RealNodeWithTls, AReloadedCertificateAppliesToNewConnectionsOnly) {
  LogCapture log;
  options_.handle_signals = true;
  start();
  renew_certificate();
  std::raise(SIGHUP);
  ASSERT_NE(log.wait_for("are reloaded"), "");
  run_concurrently(kClients, [this](int) { EXPECT_EQ(connect()->text({"PING"}), "PONG"); });
  EXPECT_EQ(admin_->text({"PING"}), "PONG");
  server_.reset();  // before the log
}

std::string name_of(const testing::TestParamInfo<Variant>& info) {
  return fmt::format("{}Threads{}", info.param.io_threads, info.param.tls ? "Tls" : "");
}

INSTANTIATE_TEST_SUITE_P(, RealNode,
                         testing::Values(Variant{0, false}, Variant{kIoThreads, false},
                                         Variant{kIoThreads, true}),
                         name_of);
INSTANTIATE_TEST_SUITE_P(, RealNodeWithTls,
                         testing::Values(Variant{0, true}, Variant{kIoThreads, true}), name_of);

}  // namespace
}  // namespace kvorum::net::io_thread_test
