// What a node takes while its disk is short of space.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "node/tests/test_client.h"

namespace kvorum::node {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class Space : public ::testing::Test {
 protected:
  void tell(std::uint32_t id, bool low, std::uint64_t room) {
    cluster_.node(id).node->step(DiskSpace{{low, room}}, cluster_.now());
  }
  std::string ask(const std::string& line) { return cluster_.ask(leader_, line); }

  TestCluster cluster_{3};
  std::uint32_t leader_ = cluster_.wait_leader();
};

TEST_F(Space, WhatFreesSomeIsTakenAndReadsGoOn) {
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) {
    ASSERT_EQ(ask(fmt::format("SET {} 1", key)), "OK");
  }
  tell(leader_, true, 1'000'000);
  EXPECT_THAT(ask("SET a 2"), StartsWith("-DISKFULL"));
  EXPECT_THAT(ask("APPEND a 2"), StartsWith("-DISKFULL"));
  EXPECT_THAT(ask("GETEX a PERSIST"), StartsWith("-DISKFULL"));
  EXPECT_EQ(ask("GET a"), "\"1\"");
  EXPECT_EQ(ask("DEL a"), "1");
  EXPECT_EQ(ask("UNLINK b"), "1");
  EXPECT_EQ(ask("GETDEL c"), "\"1\"");
  EXPECT_EQ(ask("EXPIRE d 1"), "1");
  EXPECT_EQ(ask("GETEX e EX 1"), "\"1\"");
  const auto client = ask("KV.ONCE OPEN");
  EXPECT_THAT(client, StartsWith("-DISKFULL"));
  EXPECT_EQ(ask("FLUSHDB"), "OK");
  EXPECT_EQ(ask("DBSIZE"), "0");
  EXPECT_THAT(ask("KV.STATUS"), HasSubstr("disk:full"));
  tell(leader_, false, UINT64_MAX);
  EXPECT_EQ(ask("SET a 2"), "OK");
}

TEST_F(Space, OfTransactionsThoseThatOnlyFreeSomeAreTaken) {
  ASSERT_EQ(ask("SET a 1"), "OK");
  tell(leader_, true, 1'000'000);
  const auto conn = cluster_.connect(leader_);
  const auto send = [&](const std::string& line) { cluster_.send(leader_, conn, words(line)); };
  for (const char* line :
       {"MULTI", "GET a", "SET a 2", "EXEC", "MULTI", "GET a", "DEL a", "EXEC"}) {
    send(line);
  }
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.replies(leader_, conn).size() == 8; }));
  EXPECT_THAT(cluster_.replies(leader_, conn)[3], StartsWith("-DISKFULL"));
  EXPECT_EQ(cluster_.replies(leader_, conn)[7], "[\"1\" 1]");
}

TEST_F(Space, AFullLeaderHandsOverSoThatOtherNodesRunScripts) {
  const std::uint32_t full = leader_ % 3 + 1;
  const std::uint32_t spare = full % 3 + 1;
  const auto fill = [this](std::uint32_t id) {
    cluster_.node(id).node->step(DiskSpace{{true, 1'000'000, 1000, 1000}}, cluster_.now());
  };
  fill(full);
  cluster_.run_for(10s);
  fill(leader_);
  cluster_.run_for(2s);
  EXPECT_EQ(cluster_.leader(), spare);
  EXPECT_EQ(cluster_.ask(spare, "EVAL return(redis.call('INCR',KEYS[1])) 1 n"), "1");

  fill(spare);
  cluster_.run_for(20s);
  EXPECT_EQ(cluster_.leader(), spare) << "no other node has space";
}

TEST_F(Space, AFollowerWithoutRoomVotesAndCatchesUpLater) {
  const std::uint32_t full = leader_ % 3 + 1;
  const std::uint32_t other = full % 3 + 1;
  tell(full, true, 100);
  ASSERT_EQ(ask("SET a " + std::string(1000, 'v')), "OK");
  EXPECT_EQ(cluster_.ask(full, "KV.AT sequential DBSIZE"), "0");
  cluster_.crash(leader_);
  EXPECT_EQ(cluster_.wait_leader(), other) << "with the full one's vote";
  tell(full, false, UINT64_MAX);
  EXPECT_TRUE(
      cluster_.run_until([&] { return cluster_.ask(full, "KV.AT sequential DBSIZE") == "1"; }));
}

}  // namespace
}  // namespace kvorum::node
