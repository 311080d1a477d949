#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kv/base/kept_reply.h"
#include "model/cluster/peer_command.h"
#include "node/base/cluster/metadata_change.h"
#include "node/replication/query/test_query.h"

namespace kvorum::node::query_server_test {
namespace {

using testing::ElementsAre;

struct QueryServerTest : QueryFixture {
  void ask(const Keyspace& target, const Command& command) {
    Bytes encoded;
    encode(command, encoded);
    query.server.on_query(
        {NodeId(2), options.self, 1, target.id, {target.first_partition}, encoded});
  }
  std::vector<Answer> answers() {
    cluster.queries.drain(out);
    return std::exchange(out.answers, {});
  }
};

TEST_F(QueryServerTest, RefusesWritesAndUnknownKeyspaces) {
  auto target = keyspace("fast");
  ask(target, {.op = Op::kSet, .args = {"k", "v"}});
  EXPECT_EQ(answers().at(0).refused, ErrorCode::kRefused);
  target.id = KeyspaceId(99);
  ask(target, {.op = Op::kKeys, .args = {"*"}});
  EXPECT_EQ(answers().at(0).refused, ErrorCode::kLoading);
}

TEST_F(QueryServerTest, AnswersScanInLaterStep) {
  ask(keyspace("fast"), {.op = Op::kDbSize, .args = {}});
  EXPECT_TRUE(answers().empty());
  query.server.continue_scans();
  const auto answer = answers().at(0);
  EXPECT_EQ(answer.to, NodeId(2));
  kv::replay(answer.reply, sessions.reply(session));
  EXPECT_THAT(replies(), ElementsAre("0"));
}

TEST_F(QueryServerTest, HoldsQueryUntilCatalogCatchesUp) {
  query.server.on_query(
      {NodeId(2), NodeId(1), 1, KeyspaceId(), {}, encode_message(HearRequest{2})});
  query.server.retry_held();
  EXPECT_TRUE(answers().empty());
  auto table = cluster.metadata.keyspaces();
  table.version = 2;
  meta.set(kKeyspacesRowKey, encode(table));
  commit();
  query.server.retry_held();
  EXPECT_FALSE(answers().at(0).refused);
}

}  // namespace
}  // namespace kvorum::node::query_server_test
