// Strong reads of keys and fields whose expiry is not in the log yet.
#include <gmock/gmock.h>

#include <cstdint>
#include <string>
#include <vector>

#include "kv/storage/field_ttls.h"
#include "node/tests/test_client.h"

namespace kvorum::node::strong_expiry_test {
namespace {

void hold_disks(TestCluster& cluster, bool held) {
  for (std::uint32_t id = 1; id <= 3; ++id) {
    cluster.node(id).disk_held = held;
  }
}

TEST(StrongExpiry, AReadWaitsForTheEntryThatExpiresItsKey) {
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  for (const auto at : {leader, leader % 3 + 1}) {
    TestClient client(cluster, at, "main");
    TestClient other(cluster, at, "main");
    ASSERT_EQ(client.ask("SET stays v EX 1000"), "OK");
    for (const auto& [read, expected] : {std::pair{"GET k", "nil"},
                                         {"KV.AT lease GET k", "nil"},
                                         {"KV.AT bounded:20ms GET k", "nil"},
                                         {"MGET stays k", "[\"v\" nil]"},
                                         {"HGET h f", "nil"},
                                         {"KEYS k", "[]"},
                                         {"DBSIZE", "1"}}) {
      ASSERT_EQ(client.ask("SET k v PX 100"), "OK");
      ASSERT_EQ(client.ask("HSETEX h PX 100 FIELDS 1 f v"), "1");
      hold_disks(cluster, true);
      cluster.run_for(150ms);
      const auto before = client.count();
      client.send(read);
      EXPECT_EQ(other.ask("GET stays"), "\"v\"") << "other keys do not wait";
      EXPECT_EQ(other.ask("KV.AT sequential GET k"), "\"v\"") << "nor do weaker levels";
      cluster.run_for(20ms);
      hold_disks(cluster, false);
      ASSERT_TRUE(cluster.run_until([&] { return client.count() > before; }));
      EXPECT_EQ(client.last(), expected) << read << " at node " << at;
    }
  }
}

TEST(StrongExpiry, NoCommandRunsWhileMoreFieldsAreDueThanAnEntryRemoves) {
  constexpr auto kFields = 2 * kv::kMaxFieldsExpiredPerEntry + 1;
  auto fill = fmt::format("HSETEX h PX 1000 FIELDS {}", kFields);
  for (std::size_t i = 0; i < kFields; ++i) {
    fill += fmt::format(" f{} v", i);
  }
  TestCluster cluster(3);
  const auto leader = cluster.wait_leader();
  const std::pair<std::vector<std::string>, std::string> cases[] = {
      {{"SET k v", "HLEN h"}, "0"},
      {{"EVAL return(redis.call('HLEN','h')) 0"}, "0"},
      {{"MULTI", "SET k v", "HLEN h", "EXISTS h", "EXEC"}, "[OK 0 0]"},
      {{"SET h v NX"}, "OK"}};
  auto at = leader;
  for (const auto& [commands, expected] : cases) {
    TestClient client(cluster, at, "main");
    ASSERT_EQ(client.ask(fill), "1");
    cluster.run_for(900ms);
    hold_disks(cluster, true);
    cluster.run_for(150ms);
    const auto replies = client.count() + commands.size();
    for (const auto& command : commands) {
      client.send(command);
    }
    cluster.run_for(20ms);
    hold_disks(cluster, false);
    ASSERT_TRUE(cluster.run_until([&] { return client.count() == replies; }));
    EXPECT_EQ(client.last(), expected) << commands.back() << " at node " << at;
    at = at % 3 + 1;
  }
}

}  // namespace
}  // namespace kvorum::node::strong_expiry_test
