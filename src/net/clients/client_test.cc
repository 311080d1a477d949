// What a client meets: order, halves, limits, ends.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <memory>
#include <thread>
#include <vector>

#include "base/fiber.h"
#include "base/parse.h"
#include "net/test_node.h"

namespace kvorum::net {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class Client : public IoThreadsTest {};
class Shutdown : public IoThreadsTest {};
INSTANTIATE_TEST_SUITE_P(IoThreads, Client, io_thread_counts(), testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(IoThreads, Shutdown, io_thread_counts(),
                         testing::PrintToStringParamName());

std::size_t number(const Bytes& text) { return parse_number<std::size_t>(text).value_or(0); }

TEST_P(Client, PipelinedRequestsAreAnsweredInOrder) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  client.send(command({"ECHO", "a"}) + command({"PING"}) + "ECHO 'b c'\r\n" +
              command({"ECHO", ""}));
  EXPECT_EQ(client.receive().text, "a");
  EXPECT_EQ(client.receive().text, "PONG");
  EXPECT_EQ(client.receive().text, "b c");
  EXPECT_EQ(client.receive().text, "");
}

TEST_P(Client, TheNodeKnowsWhetherMoreInputFollowsARequest) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  client.send(command({"MORE"}) + "MORE\r\n" + command({"MORE"}));
  for (const auto* const expected : {"1", "1", "0"}) {
    EXPECT_EQ(client.receive().text, expected);
  }
}

TEST(EventLoop, AReplyCausesNoFurtherIteration) {
  TestServer server(test_options());
  server.start();
  TestClient client(server.client_port());
  const auto turns = [&client] {
    client.send(command({"TURNS"}));
    return number(client.receive().text);
  };
  const auto first = turns();
  for (std::size_t i = 1; i <= 20; ++i) {
    ASSERT_EQ(turns(), first + i);
  }
}

TEST_P(Client, PushMessagesAndOmittedRepliesDoNotStallAPipeline) {
  constexpr int kRequests = 3000;  // more than may be open at a time
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  client.send(command({"PUSH", "in RESP2"}) + command({"HELLO", "3"}));
  EXPECT_EQ(client.receive().type, wire::Reply::Type::kArray);
  EXPECT_EQ(client.receive().type, wire::Reply::Type::kMap);
  Bytes silent;
  Bytes pushing;
  for (int i = 0; i < kRequests; ++i) {
    silent += command({"PUSH"});
    pushing += command({"PUSH", "a", "b"});
  }
  client.send(silent + pushing + command({"ECHO", "last"}));
  for (int i = 0; i < 2 * kRequests; ++i) {
    ASSERT_EQ(client.receive().type, wire::Reply::Type::kPush) << i;
  }
  EXPECT_EQ(client.receive().text, "last");
}

TEST_P(Client, ARequestMayComeByteByByte) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  for (const char c : command({"ECHO", "slow"}) + command({"PING"})) {
    client.send({&c, 1});
  }
  EXPECT_EQ(client.receive().text, "slow");
  EXPECT_EQ(client.receive().text, "PONG");
}

TEST_P(Client, LargeValuesPassBothWays) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  Bytes value(5'000'000, 'v');
  value[4'999'999] = 'w';
  EXPECT_EQ(client.text({"ECHO", value}), value);
  EXPECT_EQ(client.text({"PING"}), "PONG");
}

TEST_P(Client, TenThousandPipelinedRequestsAreAllAnsweredAndDoNotStarveOthers) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  constexpr int kCount = 10'000;
  Bytes all;
  for (int i = 0; i < kCount; ++i) {
    all += command({"ECHO", std::to_string(i)});
  }
  std::thread sender([&] { client.send(all); });
  for (int i = 0; i < kCount; ++i) {
    ASSERT_EQ(client.receive().text, std::to_string(i));
  }
  sender.join();
  const auto most = number(client.text({"MOST"}));
  EXPECT_GT(most, 1u);
  EXPECT_LE(most, 2048u);
}

TEST_P(Client, RequestsWithManyKeysAreSpreadOverIterations) {
  constexpr int kCount = 100;
  constexpr std::size_t kKeys = 100;
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  Bytes request = "MSET";
  for (std::size_t i = 0; i < kKeys; ++i) {
    request += " k v";
  }
  Bytes all;
  for (int i = 0; i < kCount; ++i) {
    all += request + "\r\n";
  }
  client.send(all);
  for (int i = 0; i < kCount; ++i) {
    ASSERT_EQ(client.receive().type, wire::Reply::Type::kStatus);
  }
  EXPECT_LE(number(client.text({"MOST"})) * kKeys, 2200U);  // at most two budgets of 11 requests
}

TEST_P(Client, APipelineOfExpensiveRequestsTakesOneSliceOfEachIteration) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  constexpr int kCount = 20;
  Bytes all;
  for (int i = 0; i < kCount; ++i) {
    all += command({"WORK", std::to_string(Fiber::kSliceNs)});
  }
  client.send(all);
  for (int i = 0; i < kCount; ++i) {
    ASSERT_EQ(client.receive().text, "PONG");
  }
  // Input that arrives before an iteration begins has a budget of its own.
  EXPECT_LE(number(client.text({"MOST"})), 2U);
}

TEST_P(Client, WritesWithShortRepliesDoNotCountAgainstTheFirstWindow) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  Bytes all;
  for (int i = 0; i < 40; ++i) {
    all += command({"SET", "k", "v"});
  }
  client.send(all);
  for (int i = 0; i < 40; ++i) {
    client.receive();
  }
  EXPECT_EQ(number(client.text({"MOST"})), 40U);
}

TEST_P(Client, AClientThatOnlyStoppedSendingGetsItsReplies) {
  TestServer server(server_options());
  server.start();
  TestClient other(server.client_port());
  {
    TestClient client(server.client_port());
    client.send(command({"ECHO", "a"}) + command({"PING"}) + "*2\r\n$4\r\nEC");
    client.shutdown_write();
    EXPECT_EQ(client.read_to_end(), "$1\r\na\r\n+PONG\r\n");
  }
  TestClient client(server.client_port());
  client.send(command({"HOLD"}) + command({"ECHO", "late"}));
  client.shutdown_write();
  EXPECT_EQ(client.receive().text, "OK");
  EXPECT_EQ(other.text({"RELEASE"}), "OK");
  EXPECT_EQ(client.read_to_end(), "$4\r\nlate\r\n");
  EXPECT_EQ(ask_until(other, {"CONNECTIONS"}, "1"), "1");
}

TEST_P(Client, QuitEndsTheConnectionAndWhatFollowsIsIgnored) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  client.send(command({"ECHO", "a"}) + command({"QUIT"}) + command({"ECHO", "b"}));
  EXPECT_EQ(client.read_to_end(), "$1\r\na\r\n+OK\r\n");
}

// The sizes are around what the socket buffers hold, so the last part waits in an I/O thread.
TEST_P(Client, TheConnectionEndsOnlyAfterItsLastReply) {
  TestServer server(server_options());
  server.start();
  for (std::size_t size = 500'000; size < 6'000'000; size += 900'000) {
    const auto request = command({"BIG", std::to_string(size)});
    TestClient quitting(server.client_port(), 4096);
    quitting.send(request + command({"QUIT"}));
    TestClient half_closing(server.client_port(), 4096);
    half_closing.send(request);
    half_closing.shutdown_write();
    EXPECT_EQ(quitting.receive().text.size(), size);
    EXPECT_EQ(half_closing.receive().text.size(), size);
  }
}

TEST_P(Client, NonsenseIsAnsweredInItsPlaceAndEndsOnlyThatConnection) {
  TestServer server(server_options());
  server.start();
  TestClient other(server.client_port());
  EXPECT_EQ(other.text({"PING"}), "PONG");
  TestClient client(server.client_port());
  // More than the server reads behind the error: the reply must arrive all the same.
  client.send(command({"ECHO", "a"}) + "*x\r\n" + Bytes(300'000, 'z'));
  EXPECT_EQ(client.read_to_end(), "$1\r\na\r\n-ERR Protocol error: invalid multibulk length\r\n");
  EXPECT_EQ(other.text({"PING"}), "PONG");
}

TEST_P(Client, AMegabyteWithoutALineEndIsRefused) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  client.send(Bytes(std::size_t{1} << 20, 'a'));
  EXPECT_EQ(client.read_to_end(), "-ERR Protocol error: too big inline request\r\n");
}

TEST_P(Client, ATooLongValueIsRefusedAndTheConnectionGoesOn) {
  auto options = server_options();
  options.requests.bulk_bytes = 1000;
  TestServer server(options);
  server.start();
  TestClient client(server.client_port());
  client.send(command({"ECHO", "a"}) + command({"ECHO", Bytes(500'000, 'v')}) +
              command({"ECHO", "b"}));
  EXPECT_EQ(client.receive().text, "a");
  EXPECT_THAT(client.receive().text, HasSubstr("exceeds maximum allowed size"));
  EXPECT_EQ(client.receive().text, "b");
}

TEST_P(Client, HalfACommandAndACloseLeaveNothingBehind) {
  TestServer server(server_options());
  server.start();
  TestClient other(server.client_port());
  {
    TestClient client(server.client_port());
    EXPECT_EQ(client.text({"PING"}), "PONG");
    client.send("*3\r\n$3\r\nSET\r\n$100\r\nhalf");
  }
  EXPECT_EQ(ask_until(other, {"CONNECTIONS"}, "1"), "1");
}

TEST_P(Client, TheProtocolVersionHoldsFromTheNextReplyOn) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  client.send(command({"QUIT"}));
  EXPECT_EQ(client.read_to_end(), "+OK\r\n");
  TestClient third(server.client_port());
  EXPECT_EQ(third.call({"HELLO", "3"}).type, wire::Reply::Type::kMap);
}

TEST_P(Client, OneThatDoesNotReadIsNotServed) {
  TestServer server(server_options());
  server.start();
  TestClient other(server.client_port());
  TestClient client(server.client_port());
  constexpr int kCount = 60;
  Bytes all;
  for (int i = 0; i < kCount; ++i) {
    all += command({"BIG", "1000000"});
  }
  client.send(all);
  std::size_t seen = 0;
  for (int i = 0; i < 200; ++i) {
    seen = number(other.text({"REQUESTS"}));
  }
  EXPECT_LT(seen, 200u + kCount);  // all 60 MB cannot be in the system's buffers
  for (int i = 0; i < kCount; ++i) {
    ASSERT_EQ(client.receive().text.size(), 1'000'000u);
  }
}

// More than the socket buffers of both directions hold.
constexpr std::size_t kLongPipeline = 3000;

Bytes echoed(std::size_t position) { return std::to_string(position) + Bytes(20'000, 'v'); }

Bytes long_pipeline() {
  Bytes all;
  for (std::size_t i = 0; i < kLongPipeline; ++i) {
    all += command({"ECHO", echoed(i)});
  }
  return all;
}

void expect_all_echoes(TestClient& client) {
  for (std::size_t i = 0; i < kLongPipeline; ++i) {
    ASSERT_TRUE(client.receive().text == echoed(i)) << i;
  }
}

TEST_P(Client, MayWriteAWholePipelineAndHalfCloseBeforeItReads) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  client.send(long_pipeline() + "*1\r\n$900000\r\n" + Bytes(800'000, 'x'));
  client.shutdown_write();
  expect_all_echoes(client);
  EXPECT_EQ(client.read_to_end(), "");
}

TEST_P(Client, InputAfterQuitDoesNotBlockIt) {
  TestServer server(server_options());
  server.start();
  TestClient client(server.client_port());
  client.send(command({"BIG", "10000000"}) + command({"QUIT"}) + long_pipeline());
  EXPECT_EQ(client.receive().text.size(), 10'000'000U);
  EXPECT_EQ(client.receive().text, "OK");
}

TEST_P(Client, APipelineOverTheLimitEndsInAnErrorAfterTheRepliesOfWhatRan) {
  auto options = server_options();
  options.max_pipeline_bytes = 100'000;
  options.output_patience = 0s;
  TestServer server(options);
  server.start();
  TestClient client(server.client_port());
  client.send(long_pipeline());
  std::size_t answered = 0;
  auto reply = client.receive();
  for (; reply.text == echoed(answered); reply = client.receive()) {
    ++answered;
  }
  EXPECT_THAT(reply.text, StartsWith("ERR pipeline too long: max_pipeline_bytes allows 100000 "));
  EXPECT_EQ(client.read_to_end(), "");
  EXPECT_EQ(number(TestClient(server.client_port()).text({"REQUESTS"})), answered + 1);
}

TEST_P(Client, OneThatReadsMaySendMoreThanThePipelineLimit) {
  auto options = server_options();
  options.max_pipeline_bytes = 1;
  TestServer server(options);
  server.start();
  TestClient client(server.client_port());
  const std::jthread writer([&client] { client.send(long_pipeline()); });
  expect_all_echoes(client);
}

// The test node executes whatever it gets, so NOAUTH shows that the request did not reach it.
TEST_P(Client, ALargeRequestOfAnUnauthenticatedOneIsDroppedAsItArrives) {
  auto options = server_options();
  options.requests.payload_bytes = 50'000'000;
  TestServer server(options);
  server.start();
  TestClient client(server.client_port());
  const Bytes payload(20'000'000, 'v');
  EXPECT_EQ(client.text({"RESTORE", "key", "0", payload}), "PONG");
  EXPECT_EQ(client.text({"LOGOUT"}), "OK");
  EXPECT_THAT(client.text({"RESTORE", "key", "0", payload}), StartsWith("NOAUTH"));
  Bytes many_arguments = "*200000\r\n";
  for (int i = 0; i < 200'000; ++i) {
    many_arguments += "$1\r\nx\r\n";
  }
  client.send(many_arguments);
  EXPECT_THAT(client.receive().text, StartsWith("NOAUTH"));
  EXPECT_EQ(client.text({"ECHO", Bytes(60'000, 'v')}).size(), 60'000U);
}

TEST_P(Client, AnUnauthenticatedOneMayNotUseThePipelineLimit) {
  auto options = server_options();
  options.output_patience = 0s;
  TestServer server(options);
  server.start();
  TestClient client(server.client_port());
  EXPECT_EQ(client.text({"LOGOUT"}), "OK");
  client.send(long_pipeline());
  EXPECT_THAT(client.read_to_end(), HasSubstr("ERR pipeline too long"));
}

TEST_P(Client, OneThatNeverReadsIsCutOff) {
  LogCapture log;
  auto options = server_options();
  options.output_limit_bytes = 1'000'000;
  options.output_patience = 10ms;
  TestServer server(options);
  server.start();
  TestClient other(server.client_port());
  TestClient client(server.client_port(), 4096);
  client.send(command({"BIG", "30000000"}));
  EXPECT_THAT(log.wait_for("is disconnected"), HasSubstr("bytes of replies unread"));
  EXPECT_LT(client.read_to_end().size(), 30'000'000u);
  EXPECT_EQ(ask_until(other, {"CONNECTIONS"}, "1"), "1");
}

TEST_P(Client, FurtherRepliesOverTheBoundCutOffAtOnce) {
  LogCapture log;
  auto options = server_options();
  options.output_limit_bytes = 1'000'000;
  TestServer server(options);
  server.start();
  TestClient client(server.client_port(), 4096);
  client.send(command({"BIG", "20000000"}) + command({"BIG", "20000000"}) + command({"BIG", "9"}));
  EXPECT_NE(log.wait_for("is disconnected"), "");
}

TEST_P(Client, ShortRepliesBehindOneOverTheBoundArrive) {
  auto options = server_options();
  options.output_limit_bytes = 1'000'000;
  TestServer server(options);
  server.start();
  TestClient client(server.client_port());
  client.send(command({"BIG", "20000000"}) + command({"BIG", "9"}) + command({"BIG", "7"}));
  EXPECT_EQ(client.receive().text.size(), 20'000'000u);
  EXPECT_EQ(client.receive().text.size(), 9u);
  EXPECT_EQ(client.receive().text.size(), 7u);
}

TEST_P(Client, OneThatAsksForMuchAtOnceGetsIt) {
  auto options = server_options();
  options.output_limit_bytes = 10'000'000;
  TestServer server(options);
  server.start();
  TestClient client(server.client_port());
  constexpr int kCount = 80;
  Bytes all;
  for (int i = 0; i < 100; ++i) {  // so many short ones that many may be open
    all += command({"ECHO", "x"});
  }
  client.send(all);
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(client.receive().text, "x");
  }
  all.clear();
  for (int i = 0; i < kCount; ++i) {
    all += command({"FIT", "1000000"});
  }
  client.send(all);
  for (int i = 0; i < kCount; ++i) {
    ASSERT_EQ(client.receive().text.size(), 1'000'000u) << i;
  }
}

TEST_P(Client, PausedClientsWaitAndLoseNothing) {
  TestServer server(server_options());
  server.start();
  TestClient other(server.client_port());
  TestClient client(server.client_port());
  EXPECT_EQ(other.text({"PING"}), "PONG");
  for (int i = 0; i < 3; ++i) {
    client.send(command({"PAUSE"}));
    EXPECT_EQ(client.receive().text, "OK");
    client.send(command({"ECHO", "a"}));
    other.send(command({"ECHO", "b"}));
    EXPECT_EQ(client.receive().text, "a");
    EXPECT_EQ(other.receive().text, "b");
  }
}

TEST_P(Client, ManyConnections) {
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
  const auto count = std::min<std::size_t>(2000, limit.rlim_max / 4);
  TestServer server(server_options());
  server.start();
  std::vector<std::unique_ptr<TestClient>> clients;
  for (std::size_t i = 0; i < count; ++i) {
    clients.push_back(std::make_unique<TestClient>(server.client_port()));
    clients.back()->send(command({"ECHO", std::to_string(i)}));
  }
  for (std::size_t i = 0; i < count; ++i) {
    ASSERT_EQ(clients[i]->receive().text, std::to_string(i));
  }
  EXPECT_EQ(clients[0]->text({"CONNECTIONS"}), std::to_string(count));
  clients.resize(1);
  EXPECT_EQ(ask_until(*clients[0], {"CONNECTIONS"}, "1"), "1");
}

TEST_P(Client, OneTooManyIsTurnedAway) {
  auto options = server_options();
  options.max_clients = 2;
  TestServer server(options);
  server.start();
  TestClient first(server.client_port());
  auto second = std::make_unique<TestClient>(server.client_port());
  EXPECT_EQ(first.text({"PING"}) + second->text({"PING"}), "PONGPONG");
  EXPECT_EQ(TestClient(server.client_port()).read_to_end(),
            "-ERR max number of clients reached\r\n");
  second.reset();
  EXPECT_EQ(ask_until(first, {"CONNECTIONS"}, "1"), "1");
  EXPECT_EQ(TestClient(server.client_port()).text({"PING"}), "PONG");
}

TEST(Server, DiskAndTimerAreInputsOfTheNode) {
  TestServer server(test_options());
  server.start();
  TestClient client(server.client_port());
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(client.text({"DISK"}), "WRITTEN");
  }
  EXPECT_EQ(client.text({"LATER"}), "LATER");
  EXPECT_EQ(client.text({"LATER"}), "LATER");
}

TEST(Server, ATakenPortIsNamed) {
  TestServer server(test_options());
  auto options = test_options();
  options.clients.port = server.client_port();
  const auto second = Server::open(options);
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ErrorCode::kConfig);
  EXPECT_EQ(second.error().detail, fmt::format("port {} is in use", server.client_port()));
  options.clients.port = 0;
  options.peer_listener.port = server.peer_port();
  const auto third = Server::open(options);
  ASSERT_FALSE(third);
  EXPECT_EQ(third.error().detail, fmt::format("port {} is in use", server.peer_port()));
}

TEST(Server, AnAddressThatIsNotOursIsRefused) {
  auto options = test_options();
  options.clients.host = "192.0.2.1";
  const auto opened = Server::open(options);
  ASSERT_FALSE(opened);
  EXPECT_THAT(opened.error().detail, StartsWith("cannot listen on 192.0.2.1:0: "));
}

TEST_P(Shutdown, AFatalErrorAcknowledgesNothingMore) {
  LogCapture log;
  auto server = std::make_unique<TestServer>(server_options());
  server->start();
  TestClient client(server->client_port());
  client.send(command({"ECHO", "unsure"}) + command({"FATAL"}) + command({"BIG", "100000"}));
  EXPECT_EQ(server->join(), 1);
  EXPECT_NE(log.wait_for("the disk broke"), "");
  server.reset();
  EXPECT_EQ(client.read_to_end(), "");
}

TEST_P(Shutdown, StoppingWaitsUntilOpenAnswersAreSent) {
  auto options = server_options();
  options.shutdown_patience = 20s;
  auto server = std::make_unique<TestServer>(options);
  server->start();
  TestClient client(server->client_port());
  // Longer than the system's buffers, so it is still on its way when the stop comes.
  client.send(command({"PING"}) + command({"BIG", "20000000"}));
  EXPECT_EQ(client.receive().text, "PONG");
  server->server().stop();
  std::thread stopping([&server] {
    server->join();
    server.reset();
  });
  EXPECT_EQ(client.receive().text.size(), 20'000'000u);
  EXPECT_EQ(client.read_to_end(), "");
  stopping.join();
}

TEST_P(Shutdown, PatienceEnds) {
  LogCapture log;
  auto options = server_options();
  options.shutdown_patience = 20ms;
  TestServer server(options);
  server.start();
  TestClient client(server.client_port());
  EXPECT_EQ(client.text({"HOLD"}), "OK");
  client.send(command({"ECHO", "never"}));
  server.server().stop();
  EXPECT_EQ(server.join(), 0);
  EXPECT_NE(log.wait_for("shutting down"), "");
}

}  // namespace
}  // namespace kvorum::net
