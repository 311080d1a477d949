// What users may take of a node, and that others notice nothing of it.
#include <gmock/gmock.h>

#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

using testing::Each;
using testing::HasSubstr;
using testing::StartsWith;

class ConnectionQuotas : public testing::Test {
 protected:
  ConnectionQuotas() : admin_((cluster_.wait_leader(), cluster_), 1, "main") {}

  void give(const std::string& rules) {
    ASSERT_TRUE(cluster_.run_until([&] { return admin_.ask("ACL SETUSER bob " + rules) == "OK"; }));
  }
  std::string refused() {
    const auto info = admin_.ask("INFO stats");
    const auto from = info.find("rejected_connections:");
    return info.substr(from, info.find('\r', from) - from);
  }

  TestCluster cluster_{3};
  TestClient admin_;
};

TEST_F(ConnectionQuotas, BoundConnectionsOfAUser) {
  give("on >pw ~* +@all max-connections=2");
  TestClient one(cluster_, 1), two(cluster_, 1), three(cluster_, 1), other(cluster_, 2);
  EXPECT_EQ(one.ask("AUTH bob pw"), "OK");
  EXPECT_EQ(one.ask("AUTH bob pw"), "OK");  // that is no further one
  EXPECT_EQ(two.ask("AUTH bob pw"), "OK");
  EXPECT_EQ(three.ask("AUTH bob pw"),
            "-BUSY user 'bob' has reached its limit of 2 connections to this node");
  EXPECT_EQ(three.ask("ACL WHOAMI"), "\"default\"");
  EXPECT_EQ(refused(), "rejected_connections:1");
  EXPECT_EQ(other.ask("AUTH bob pw"), "OK");  // of another node
  cluster_.node(1).node->disconnect(one.conn());
  EXPECT_EQ(three.ask("AUTH bob pw"), "OK");
}

TEST_F(ConnectionQuotas, BoundConnectionsThatNeedNoLogin) {
  give("on >pw ~* +@all");
  EXPECT_EQ(admin_.ask("AUTH bob pw"), "OK");
  EXPECT_EQ(admin_.ask("ACL SETUSER default max-connections=1"), "OK");
  const auto first = cluster_.connect(1), second = cluster_.connect(1);
  const auto ask = [&](ConnId conn, const std::string& line) {
    const auto before = cluster_.replies(1, conn).size();
    cluster_.send(1, conn, words(line));
    cluster_.run_until([&] { return cluster_.replies(1, conn).size() > before; });
    return cluster_.replies(1, conn).back();
  };
  EXPECT_EQ(ask(first, "PING"), "PONG");
  EXPECT_EQ(ask(second, "PING"),
            "-BUSY user 'default' has reached its limit of 1 connections to this node");
  EXPECT_TRUE(cluster_.node(1).connections->closed.contains(second));
  const auto third = cluster_.connect(1);
  EXPECT_EQ(ask(third, "AUTH bob pw"), "OK");
  EXPECT_EQ(ask(third, "PING"), "PONG");
  EXPECT_EQ(refused(), "rejected_connections:2");
}

TEST_F(ConnectionQuotas, BoundCommandsOfASecond) {
  give("on >pw ~* +@all max-commands=3");
  TestClient bob(cluster_, 1, "main"), also(cluster_, 1, "main");
  EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
  EXPECT_EQ(also.ask("AUTH bob pw"), "OK");
  EXPECT_THAT(bob.packet({"SET a 1", "SET a 2"}), Each("OK"));
  EXPECT_EQ(also.ask("SET a 3"), "OK");
  EXPECT_EQ(also.ask("SET a 4"),
            "-BUSY user 'bob' is limited to 3 commands per second on this node");
  EXPECT_EQ(admin_.ask("GET a"), "\"3\"");
  cluster_.run_for(1s);
  // No transaction is done in part.
  EXPECT_THAT(bob.packet({"PING", "PING", "PING", "MULTI", "SET a 5", "EXEC"}).back(),
              StartsWith("-EXECABORT"));
  cluster_.run_for(1s);
  EXPECT_THAT(bob.packet({"MULTI", "SET a 5", "SET a 6", "SET a 7", "EXEC"}).back(),
              StartsWith("-EXECABORT"));
  cluster_.run_for(1s);
  EXPECT_EQ(bob.ask("GET a"), "\"3\"");
  EXPECT_EQ(admin_.ask("ACL SETUSER bob max-commands=0"), "OK");
  EXPECT_THAT(bob.packet({"SET a 1", "SET a 1", "SET a 1", "SET a 1", "SET a 1"}), Each("OK"));
}

TEST_F(ConnectionQuotas, BoundRepliesThatWaitForTheirReaders) {
  give("on >pw ~* +@all max-unread=1000");
  TestClient bob(cluster_, 1, "main");
  EXPECT_EQ(bob.ask("AUTH bob pw"), "OK");
  cluster_.node(1).connections->unread_bytes = 1001;
  cluster_.run_for(1s);
  EXPECT_THAT(bob.ask("GET a"), HasSubstr("has 1001 bytes of unread replies; the limit is 1000"));
  EXPECT_EQ(admin_.ask("GET a"), "nil");
  cluster_.node(1).connections->unread_bytes = 0;
  cluster_.run_for(1s);
  EXPECT_EQ(bob.ask("GET a"), "nil");
}

TEST(AddressLimits, BoundWhatAllOfOneAddressTake) {
  TestCluster cluster(1, 1, [](Options& options) {
    options.address_limits = {.connections = 2, .commands = 3, .unread = 0};
  });
  cluster.start(1);
  cluster.run_for(1s);  // until it has bootstrapped and knows the users
  auto& node = *cluster.node(1).node;
  const auto ask = [&](ConnId conn, const std::string& line) {
    const auto before = cluster.replies(1, conn).size();
    cluster.send(1, conn, words(line));
    cluster.run_until([&] { return cluster.replies(1, conn).size() > before; });
    return cluster.replies(1, conn).back();
  };
  const auto one = cluster.connect(1);
  EXPECT_TRUE(node.may_connect("test:1"));
  const auto two = cluster.connect(1);
  EXPECT_FALSE(node.may_connect("test:2"));
  EXPECT_TRUE(node.may_connect("other:2"));
  EXPECT_EQ(ask(one, "PING"), "PONG");
  EXPECT_EQ(ask(two, "PING"), "PONG");
  EXPECT_THAT(ask(one, "AUTH bob wrong"), StartsWith("-WRONGPASS"));
  EXPECT_EQ(ask(two, "PING"),
            "-BUSY address 'test' is limited to 3 commands per second on this node");
  cluster.run_for(1s);
  EXPECT_EQ(ask(two, "PING"), "PONG");
  node.disconnect(one);
  EXPECT_TRUE(node.may_connect("test:2"));
}

}  // namespace
}  // namespace kvorum::node
