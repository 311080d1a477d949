#include "commands/command_table.h"

#include <gtest/gtest.h>

#include "node/tests/test_cluster.h"

namespace kvorum::node::command_table_test {
namespace {

TEST(CommandTable, EveryCommandGetsOneReply) {
  TestCluster cluster(1);
  cluster.wait_leader();
  cluster.run_for(2s);
  std::map<ByteView, ConnId> conns;
  for (const auto& spec : command_table()) {
    std::vector<std::string> args(std::abs(spec.arity), "1");
    args[0] = spec.name;
    cluster.send(1, conns[spec.name] = cluster.connect(1), args);
    cluster.run_for(1ms);
  }
  cluster.run_for(6s);
  for (const auto& [name, conn] : conns) {
    if (name != "monitor") {  // which also gets the later commands
      EXPECT_EQ(cluster.replies(1, conn).size(), 1U) << name;
    }
  }
}

TEST(CommandTable, ARuleMayStillNameARemovedCommand) {
  TestCluster cluster(1);
  cluster.wait_leader();
  cluster.run_for(2s);
  EXPECT_TRUE(cluster.ask(1, "KV.LISTING SCAN 0").starts_with("-ERR unknown command"));
  EXPECT_EQ(cluster.ask(1, "ACL SETUSER u on nopass +scan +kv.listing"), "OK");
  EXPECT_EQ(cluster.ask(1, "ACL DRYRUN u SCAN 0"), "OK");
}

}  // namespace
}  // namespace kvorum::node::command_table_test
