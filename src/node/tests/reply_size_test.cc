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

}  // namespace
}  // namespace kvorum::node::reply_size_test
