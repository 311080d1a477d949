// The client memory of a real node: what is charged, and what happens at the limit.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <malloc.h>

#include <functional>
#include <thread>
#include <vector>

#include "base/parse.h"
#include "base/sanitized.h"
#include "net/loop.h"
#include "net/test_node.h"

namespace kvorum::net::client_memory_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

constexpr std::size_t kMiB = std::size_t{1} << 20;

std::size_t allocated_bytes() {
  const auto heap = mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

bool wait_until(const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + 60s;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) {
      return false;
    }
  }
  return true;
}

// A command with `count` distinct arguments, and perhaps one more.
Bytes with_names(const Bytes& name, const Bytes& prefix, int count, const Bytes& last = {}) {
  std::vector<Bytes> args = {name};
  for (int i = 0; i < count; ++i) {
    args.push_back(prefix + std::to_string(i));
  }
  if (!last.empty()) {
    args.push_back(last);
  }
  Bytes request;
  wire::append_request(std::vector<ByteView>(args.begin(), args.end()), request);
  return request;
}

Bytes repeated(const Bytes& request, int count) {
  Bytes all;
  for (int i = 0; i < count; ++i) {
    all += request;
  }
  return all;
}

void skip_replies(TestClient& client, int count) {
  for (int i = 0; i < count; ++i) {
    ASSERT_NE(client.receive().type, wire::Reply::Type::kError);
  }
}

Bytes incomplete_set(std::size_t value_bytes, std::size_t sent_bytes) {
  return fmt::format("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n${}\r\n", value_bytes) + Bytes(sent_bytes, 'v');
}

class ClientMemory : public IoThreadsTest {
 protected:
  void start(std::size_t limit_bytes, Duration timeout = 60s) {
    auto options = server_options();
    options.client_memory_bytes = limit_bytes;
    options.output_patience = timeout;
    server_.emplace(options, [&](node::Connections& connections, const store::Store& store) {
      node::Options node_options;
      node_options.cluster = options.cluster;
      node_options.self = options.self;
      node_options.incarnation = options.incarnation;
      node_options.members = {options.self};
      node_options.request_timeout = 60s;
      node_options.checkpoint_interval = 3600s;
      return *node::Node::open(node_options, store, connections, Loop::now());
    });
    server_->start();
    admin_ = connect();
    ASSERT_TRUE(wait_until([&] { return admin_->call({"PUBLISH", "a", "b"}).text.empty(); }));
    ASSERT_TRUE(wait_until([&] { return admin_->text({"SET", "ready", "1"}) == "OK"; }));
  }

  std::unique_ptr<TestClient> connect(int receive_buffer = 0) {
    return std::make_unique<TestClient>(server_->client_port(), receive_buffer);
  }

  std::size_t info(const Bytes& field) {
    const auto text = admin_->text({"INFO", "clients", "memory", "stats"});
    const auto from = text.find("\n" + field + ":") + field.size() + 2;
    return parse_number<std::size_t>(text.substr(from, text.find('\r', from) - from)).value();
  }

  // `fill` makes the node hold several megabytes of that kind for a client.
  void expect_charged(const Bytes& kind, const std::function<void(TestClient&)>& fill) {
    SCOPED_TRACE(kind);
    const auto idle = info("mem_clients_normal");
    const auto heap = allocated_bytes();
    auto client = connect(4096);
    fill(*client);
    std::size_t charged = 0;
    std::size_t allocated = 0;
    EXPECT_TRUE(wait_until([&] {
      charged = info("mem_clients_" + kind);
      allocated = std::max(allocated_bytes(), heap) - heap;
      return charged > 4 * kMiB &&
             (kSanitized || (2 * charged < 3 * allocated && 2 * allocated < 3 * charged));
    })) << charged
        << " bytes are charged, and " << allocated << " allocated";
    client.reset();
    // The connection that asks keeps a buffer for its replies.
    EXPECT_TRUE(wait_until([&] {
      return info("connected_clients") == 1 && info("mem_clients_normal") < idle + 20'000;
    }));
  }

  std::optional<TestServer> server_;
  std::unique_ptr<TestClient> admin_;
};
INSTANTIATE_TEST_SUITE_P(IoThreads, ClientMemory, io_thread_counts(),
                         testing::PrintToStringParamName());

TEST_P(ClientMemory, FollowsTheAllocatorForBuffers) {
  start(0);
  const Bytes large(12 * kMiB, 'v');
  expect_charged("input", [&](auto& client) { client.send(incomplete_set(12 * kMiB, 2 * kMiB)); });
  expect_charged("input", [&](auto& client) {
    client.send(repeated(command({"ECHO", Bytes(100'000, 'v')}), 400));
  });
  expect_charged("output", [&](auto& client) { client.send(command({"ECHO", large})); });
  expect_charged("names", [&](auto& client) { client.call({"CLIENT", "SETNAME", large}); });
  expect_charged("requests", [&](auto& client) {
    client.send(command({"BLPOP", "none", "0"}) + command({"SET", "k", large}));
  });
  expect_charged("transactions", [&](auto& client) {
    client.send(command({"MULTI"}) + repeated(command({"SET", "k", Bytes(100'000, 'v')}), 120));
    skip_replies(client, 121);
  });
}

TEST_P(ClientMemory, FollowsTheAllocatorForTables) {
  start(0);
  const Bytes prefix(2000, 'p');
  const auto subscribe = [](const Bytes& name, const Bytes& text, int count) {
    return [=](TestClient& client) {
      client.send(with_names(name, text, count));
      skip_replies(client, count);
    };
  };
  expect_charged("subscriptions", subscribe("SUBSCRIBE", prefix, 3000));
  expect_charged("subscriptions", subscribe("PSUBSCRIBE", "user:*:", 50'000));
  expect_charged("subscriptions", subscribe("PSUBSCRIBE", Bytes(1000, '?'), 400));
  expect_charged("transactions", [&](auto& client) {
    client.send(with_names("WATCH", prefix + prefix, 3000));
    skip_replies(client, 1);
  });
  expect_charged("tracking", [&](auto& client) {
    client.call({"CLIENT", "TRACKING", "ON"});
    client.send(with_names("EXISTS", prefix + prefix, 3000));
    skip_replies(client, 1);
  });
  expect_charged("requests",
                 [&](auto& client) { client.send(with_names("BLPOP", "list:", 30'000, "0")); });
}

TEST_P(ClientMemory, AMessageForManySubscribersIsStoredOnce) {
  start(32 * kMiB);
  std::vector<std::unique_ptr<TestClient>> subscribers(40);
  for (auto& subscriber : subscribers) {
    subscriber = connect();
    subscriber->call({"SUBSCRIBE", "news"});
  }
  const Bytes message(10 * kMiB, 'm');
  EXPECT_EQ(admin_->call({"PUBLISH", "news", message}).integer, 40);
  EXPECT_LT(info("mem_clients_output"), 16 * kMiB);
  for (const auto& subscriber : subscribers) {
    ASSERT_TRUE(subscriber->receive().elements.at(2).text == message);
  }
  EXPECT_EQ(info("evicted_clients"), 0U);
}

TEST_P(ClientMemory, ClientsThatReadAndWriteOnlyWaitEvenForValuesAboveTheLimit) {
  start(4 * kMiB);
  std::vector<std::jthread> clients;
  clients.reserve(8);
  for (std::size_t i = 1; i <= 8; ++i) {
    clients.emplace_back([this, i] {
      const auto client = connect();
      const Bytes value(i * 700'000, 'v');
      const auto key = std::to_string(i);
      EXPECT_EQ(client->text({"MSET", "other", value, key, value}), "OK");
      client->send(repeated(command({"GET", key}), 3));
      for (int reply = 0; reply < 3; ++reply) {
        EXPECT_EQ(client->receive().text.size(), value.size());
      }
    });
  }
  clients.clear();
  EXPECT_EQ(info("evicted_clients"), 0U);
}

TEST_P(ClientMemory, ARequestThatWaitsTooLongIsRefusedAndAbortsItsTransaction) {
  start(4 * kMiB, 1s);
  const auto holder = connect();
  holder->send(incomplete_set(16 * kMiB, 1000));
  ASSERT_TRUE(wait_until([&] { return info("mem_clients_input") > 16 * kMiB; }));
  const auto client = connect();
  std::jthread progress([&](const std::stop_token& stop) {
    while (!stop.stop_requested()) {
      holder->send("v");
      admin_->call({"PING"});
    }
  });
  client->send(command({"MULTI"}) + command({"SET", "a", "1"}) +
               command({"SET", "b", Bytes(8 * kMiB, 'v')}) + command({"EXEC"}));
  for (const auto* expected : {"OK", "QUEUED", "OOM client memory", "EXECABORT"}) {
    EXPECT_THAT(client->receive().text, StartsWith(expected));
  }
  progress = {};
  EXPECT_EQ(info("client_memory_refusals"), 1U);
  EXPECT_EQ(holder->read_to_end(), "");  // it has stopped sending
  EXPECT_EQ(info("evicted_clients"), 1U);
}

TEST_P(ClientMemory, TheLargestConsumerIsDisconnectedUnlessItAskedToBeLast) {
  LogCapture log;
  start(0);
  const auto named = [this](std::size_t bytes) {
    auto client = connect();
    EXPECT_EQ(client->text({"CLIENT", "SETNAME", Bytes(bytes, 'n')}), "OK");
    return client;
  };
  const auto kept = named(4'000'000);
  const auto largest = named(3'000'000);
  const auto smaller = named(1'000'000);
  EXPECT_EQ(kept->text({"CLIENT", "NO-EVICT", "ON"}), "OK");
  EXPECT_EQ(admin_->text({"CONFIG", "SET", "maxmemory-clients", "7mb"}), "OK");
  EXPECT_EQ(largest->read_to_end(), "");
  EXPECT_THAT(log.wait_for("is disconnected"), HasSubstr("maxmemory-clients is 7340032"));
  EXPECT_EQ(kept->text({"PING"}), "PONG");
  EXPECT_EQ(smaller->text({"PING"}), "PONG");
  EXPECT_EQ(info("evicted_clients"), 1U);
}

TEST_P(ClientMemory, AClientWithoutALoginCannotLeaveManyRepliesUnread) {
  start(0, 1s);
  ASSERT_EQ(admin_->text({"ACL", "SETUSER", "default", ">secret"}), "OK");
  ASSERT_EQ(admin_->text({"AUTH", "secret"}), "OK");
  const auto client = connect(4096);
  // The error quotes the option. The node discards the rest once the pipeline is too long.
  client->send(repeated(command({"HELLO", "2", Bytes(10'000, 'x')}), 3000));
  EXPECT_LT(info("mem_clients_normal"), 200'000U);
}

}  // namespace
}  // namespace kvorum::net::client_memory_test
