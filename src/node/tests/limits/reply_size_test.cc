// Replies that a node builds outside the log obey command_memory_bytes too.
#include <gmock/gmock.h>

#include "node/tests/test_client.h"

namespace kvorum::node::reply_size_test {
namespace {

using testing::HasSubstr;

TEST(ReplySize, IsLimitedForScriptsAndCommandsThatInspectANode) {
  TestCluster cluster(3, 1, [](Options& options) {
    options.kv.max_value_bytes = 4096;
    options.kv.command_memory_bytes = 16384;
  });
  cluster.wait_leader();
  cluster.run_for(1s);
  TestClient client(cluster, 1, "main");
  const std::string name(2000, 'n');
  std::string docs = "COMMAND DOCS";
  client.ask("XGROUP CREATE s g 0 MKSTREAM");
  for (int i = 0; i < 20; ++i) {
    client.packet({"RPUSH list " + name, "XADD s * f v", fmt::format("SET {}{} v", name, i)});
    docs += " set set set set set set set set set set";
  }
  client.ask("XREADGROUP GROUP g " + name + " STREAMS s >");
  for (const auto& line : std::vector<std::string>{
           "XPENDING s g - + 20", "EVAL return(#redis.call('XPENDING','s','g','-','+',20)) 0",
           "EVAL return(#redis.call('KEYS','*')) 0", "KV.SEARCH list", docs}) {
    const auto reply = client.ask(line);
    EXPECT_THAT(reply.substr(0, 500), HasSubstr("needs more than 16384 bytes"))
        << line.substr(0, 40);
    EXPECT_LT(reply.size(), 500U);
  }
}

TEST(ReplySize, ALongBitmapIsReadInSlicesAndInTheOrderOfItsConnection) {
  constexpr std::size_t kBytes = std::size_t{32} << 20;
  TestCluster cluster(1);
  cluster.wait_leader();
  cluster.run_for(2s);
  TestClient client(cluster, 1, "main");
  const auto set_last_bit = fmt::format("SETBIT b {} 1", 8 * kBytes - 1);
  const auto value = '"' + std::string(kBytes - 1, '\0') + "\1\"";
  EXPECT_TRUE(client.packet({set_last_bit, "GET b", "SET b short", "GET b"}) ==
              (std::vector<std::string>{"0", value, "OK", "\"short\""}));
  client.packet({"DEL b", set_last_bit});
  for (const auto* line : {"GET b", "KV.AT prefix GET b", "GETRANGE b 0 -1", "MGET b",
                           "KV.RECEIPT GET b", "GETSET b short"}) {
    const auto turns = cluster.turns();
    const auto reply = client.ask(line);
    EXPECT_TRUE(reply.substr(reply.starts_with('[') ? 1 : 0).starts_with(value)) << line;
    EXPECT_GT(cluster.turns() - turns, 32U) << line;
  }
}

TEST(ReplySize, TheReceiptOfALongBitmapHasItsVersion) {
  TestCluster cluster(1);
  cluster.wait_leader();
  cluster.run_for(2s);
  const auto version_of = [&cluster](const std::string& line) {
    const auto reply = cluster.ask(1, "KV.RECEIPT " + line);
    return words(reply.substr(reply.rfind("\"version\""))).at(1);
  };
  const auto written = version_of("SETBIT b 40000000 1");
  cluster.ask(1, "SET other 1");
  EXPECT_EQ(version_of("GET b"), written);
}

}  // namespace
}  // namespace kvorum::node::reply_size_test
