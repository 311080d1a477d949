#include <fmt/format.h>
#include <gtest/gtest.h>

#include "dynamo/core.h"
#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "node/base/memory_archive.h"
#include "node/control/members/member_plan.h"
#include "node/tests/test_cluster.h"
#include "raft/raft.h"
#include "rdb/file_reader.h"

namespace kvorum::node {
namespace {

struct NewMembersTest : testing::Test {
  explicit NewMembersTest(Duration fence_after = Options().fence_after)
      : cluster(3, 1, [this, fence_after](Options& options) {
          options.sync_interval = 20ms;
          options.sync_idle_interval = 200ms;
          options.hint_life = 200ms;
          options.fence_after = fence_after;
          options.write_archive = archive ? &*archive : nullptr;
        }) {}

  KeyspaceTable table(std::uint32_t at) {
    const auto row = cluster.node(at).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
    return decode_keyspaces(row.value_or(Bytes())).value_or(KeyspaceTable());
  }
  void settle(std::uint32_t at) {
    ASSERT_TRUE(cluster.run_until([&] { return !is_changing(table(at)); })) << encode(table(at));
    cluster.run_for(1s);
  }
  void join(std::uint32_t id, std::uint32_t via) {
    const auto reply = cluster.ask(via, fmt::format("KV.MEMBERS ADD host{} 1 2", id));
    ASSERT_NE(table(via).members.find(NodeId(id)), nullptr) << reply;
    cluster.admit(id, table(via).members);
  }
  void remove(std::uint32_t id, std::uint32_t via, const char* more = "") {
    ASSERT_EQ(cluster.ask(via, fmt::format("KV.MEMBERS REMOVE {} {}", id, more)), "OK");
    ASSERT_TRUE(cluster.run_until([&] {
      if (cluster.node(id).node != nullptr && cluster.node(id).out.removed) {
        cluster.crash(id);
      }
      return table(via).members.find(NodeId(id)) == nullptr;
    }));
  }
  // The replies to commands on one connection to the keyspace `fast`.
  std::vector<std::string> in_fast(std::uint32_t id, const std::vector<std::string>& lines) {
    const auto conn = cluster.connect(id);
    cluster.send(id, conn, {"SELECT", "fast"});
    for (const auto& line : lines) {
      cluster.send(id, conn, words(line));
    }
    EXPECT_TRUE(cluster.run_until([&] { return cluster.replies(id, conn).size() > lines.size(); }));
    return {cluster.replies(id, conn).begin() + 1, cluster.replies(id, conn).end()};
  }
  static std::vector<std::string> for_keys(const std::string& pattern) {
    std::vector<std::string> lines;
    lines.reserve(kKeys);
    for (int i = 0; i < kKeys; ++i) {
      lines.push_back(fmt::format(fmt::runtime(pattern), i));
    }
    return lines;
  }
  dynamo::Stats stats(std::uint32_t id) { return cluster.node(id).node->leaderless()->stats(); }

  static constexpr int kKeys = 100;
  std::optional<MemoryArchive> archive;  // for the nodes that start after it is set
  TestCluster cluster;
};

struct MembersTest : NewMembersTest {
  MembersTest() { cluster.wait_leader(); }
};

TEST_F(MembersTest, TheOnlyNodeThatLinksTheOthersIsNotRemoved) {
  const auto hub = cluster.wait_leader();
  const auto other = hub % 3 + 1;
  cluster.run_for(2s);
  cluster.cut(other, other % 3 + 1);
  cluster.run_for(3s);
  const auto reply = cluster.ask(hub, fmt::format("KV.MEMBERS REMOVE {}", hub));
  EXPECT_NE(reply.find("broken links"), std::string::npos) << reply;
  EXPECT_EQ(cluster.ask(hub, fmt::format("KV.MEMBERS REMOVE {}", other)), "OK");
}

// It has the first entry, or not even that, and does not know the bootstrap id.
struct CrashedFounderTest : NewMembersTest, testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(WithAndWithoutAnEntry, CrashedFounderTest, testing::Bool());

TEST_P(CrashedFounderTest, ReturnsAfterTheMembersHaveChanged) {
  const auto group0 = [this](std::uint32_t id) {
    return cluster.node(id).node->group(kMetaPartition);
  };
  std::uint32_t first = 0;
  ASSERT_TRUE(cluster.run_until([&] {
    for (const std::uint32_t id : {1U, 2U, 3U}) {
      first = group0(id)->role() == raft::Role::kLeader ? id : first;
    }
    return first != 0;
  }));
  const auto victim = first % 3 + 1;
  if (GetParam()) {
    cluster.node(first).disk_held = cluster.node(victim % 3 + 1).disk_held = true;
    cluster.run_for(50ms);
    cluster.node(first).disk_held = cluster.node(victim % 3 + 1).disk_held = false;
  }
  ASSERT_FALSE(cluster.hello(NodeId(victim)).formation);
  cluster.crash(victim);
  cluster.run_for(2s);
  join(4, first);
  cluster.run_for(2s);
  cluster.start(victim);
  settle(first);
  EXPECT_EQ(cluster.ask(victim, "SET k v"), "OK");
}

TEST_F(MembersTest, APartitionThatReturnsToItsFormerOwnerKeepsWhatThatOneWrote) {
  in_fast(1, for_keys("KV.AT quorum SET k{0} {0}"));
  join(4, 1);
  settle(1);
  EXPECT_LT(stats(1).rows, kKeys);
  cluster.run_for(5s);  // the stable cut passes node 1's versions
  remove(4, 1);
  cluster.run_for(5s);
  for (const std::uint32_t id : {1, 2, 3}) {
    EXPECT_EQ(in_fast(id, for_keys("KV.AT one GET k{}")), for_keys("\"{}\""));
  }
  in_fast(1, for_keys("KV.AT all SET k{0} new{0}"));
  cluster.run_for(5s);
  EXPECT_EQ(in_fast(2, for_keys("KV.AT one GET k{}")), for_keys("\"new{}\""));
}

TEST_F(MembersTest, AnOldOwnerDeletesItsDataFromTheDisk) {
  in_fast(1, for_keys("KV.AT all SET k{0} {0}"));
  cluster.run_for(1s);
  join(4, 1);
  settle(1);
  const auto rows = stats(1).rows;
  cluster.crash(1);
  cluster.start(1);
  EXPECT_EQ(stats(1).rows, rows);
  EXPECT_EQ(rows + stats(2).rows + stats(3).rows + stats(4).rows, 3 * kKeys);
}

TEST_F(MembersTest, ASessionOutlivesTheNodeThatWroteForIt) {
  auto lines = for_keys("KV.AT session SET k{0} {0}");
  lines.emplace_back("KV.SESSION");
  const auto token = in_fast(1, lines).back();
  join(4, 2);
  settle(2);
  remove(1, 2);
  lines = for_keys("KV.AT session GET k{}");
  lines.insert(lines.begin(), "KV.SESSION " + token.substr(1, token.size() - 2));
  auto expected = for_keys("\"{}\"");
  expected.insert(expected.begin(), "OK");
  EXPECT_EQ(in_fast(4, lines), expected);
}

TEST_F(MembersTest, ASessionEndsIfItsWriteWasLostWithARemovedNode) {
  const auto resume_after = [this](const std::string& write) {
    const auto token = in_fast(3, {write, "KV.SESSION"}).back();
    return "KV.SESSION " + token.substr(1, token.size() - 2);
  };
  const auto replicated = resume_after("KV.AT session SET k old");
  cluster.run_for(1s);
  cluster.isolate(3);
  const auto lost = resume_after("KV.AT session SET k new");
  cluster.crash(3);
  cluster.run_for(3s);
  remove(3, 1, "FORCE");
  const auto expect_only_one_ends = [&](std::uint32_t at) {
    EXPECT_EQ(in_fast(at, {replicated, "KV.AT session GET k"}).back(), "\"old\"") << at;
    // The weak read must not make the session forget its write.
    const auto reply = in_fast(at, {lost, "KV.AT one GET k", "KV.AT session GET k"}).back();
    EXPECT_TRUE(reply.starts_with("-LOST")) << reply << " at " << at;
  };
  expect_only_one_ends(1);
  join(4, 1);
  settle(1);
  expect_only_one_ends(4);
  cluster.crash(2);
  cluster.start(2);
  cluster.run_for(3s);
  expect_only_one_ends(2);
}

// Node 3 makes a write that no other node receives.
struct LostWriteTest : NewMembersTest {
  static constexpr auto kFenceAfter = 5s;

  LostWriteTest() : NewMembersTest(kFenceAfter) {
    cluster.wait_leader();
    replicated = resume_after(for_keys("KV.AT session SET k{} old"));
    cluster.run_for(1s);
    cluster.isolate(3);
    lost = resume_after(for_keys("KV.AT session SET k{} new"));
  }

  std::string resume_after(std::vector<std::string> lines) {
    lines.emplace_back("KV.SESSION");
    const auto token = in_fast(3, lines).back();
    return "KV.SESSION " + token.substr(1, token.size() - 2);
  }
  void expect_only_one_ends(std::uint32_t at) {
    for (const auto& key : for_keys("k{}")) {
      const auto read = "KV.AT session GET " + key;
      ASSERT_EQ(in_fast(at, {replicated, read}).back(), "\"old\"") << key;
      // The weak read must not make the session forget its write.
      const auto reply = in_fast(at, {lost, "KV.AT one GET " + key, read}).back();
      ASSERT_TRUE(reply.starts_with("-LOST")) << reply << " for " << key;
    }
  }

  std::string replicated;
  std::string lost;
};

TEST_F(LostWriteTest, EndsItsSessionAlsoAfterTheNodeHasReturnedAndLeft) {
  cluster.wipe(3);
  cluster.heal();
  cluster.start(3, false);
  cluster.run_for(5s);
  join(4, 1);
  settle(1);
  expect_only_one_ends(4);
  remove(3, 1);
  expect_only_one_ends(4);
}

TEST_F(LostWriteTest, EndsItsSessionAlsoAfterAMoveAwayFromTheFencedNode) {
  cluster.crash(3);
  ASSERT_TRUE(cluster.run_until(
      [&] { return cluster.ask(1, "KV.STATUS").find("fenced:yes") != std::string::npos; }));
  join(4, 1);
  settle(1);
  ASSERT_FALSE(table(1).find(ByteView("fast"))->placement.former.empty());
  expect_only_one_ends(4);
  cluster.heal();
  cluster.start(3, false);
  cluster.run_for(5s);
  expect_only_one_ends(3);
}

TEST_F(LostWriteTest, IsSavedAlsoAfterAMoveAwayFromTheFencedNodeAndARestart) {
  cluster.run_for(2s);
  cluster.crash(3);
  ASSERT_TRUE(
      cluster.run_until([&] { return cluster.ask(1, "KV.STATUS").contains("fenced:yes"); }));
  join(4, 1);
  settle(1);
  archive.emplace().is_full = true;
  cluster.heal();
  cluster.start(3, false);
  cluster.run_for(5s);
  ASSERT_EQ(table(3).version, table(1).version);
  cluster.crash(3);
  archive->is_full = false;
  cluster.start(3, false);
  ASSERT_TRUE(cluster.run_until([&] { return !archive->complete.empty(); }));
  int saved = 0;
  const auto count = [&saved](const rdb::Key& key) {
    saved += key.value.bytes.contains("new") ? 1 : 0;
    return Result<void>();
  };
  ASSERT_TRUE(rdb::check_file(archive->complete.begin()->second, {}, {.on_key = count}));
  EXPECT_EQ(saved, kKeys);
  cluster.run_for(5s);
  EXPECT_LT(stats(3).rows, kKeys) << "it has adopted the new placement";
  EXPECT_EQ(in_fast(3, {"KV.AT all GET k0"}).back(), "\"old\"");
}

TEST_F(MembersTest, DumpAndDigestAreLocalIfTheNodeHasAllPartitions) {
  in_fast(1, for_keys("KV.AT all SET k{0} {0}"));
  const auto before = in_fast(3, {"KV.DUMP", "KV.DIGEST"});
  cluster.isolate(3);
  in_fast(1, {"SET later 1"});
  EXPECT_EQ(in_fast(3, {"KV.DUMP", "KV.DIGEST"}), before);
  EXPECT_EQ(in_fast(3, {"KV.AT all KV.DUMP", "KV.AT all KV.DIGEST"}), before);
}

TEST_F(MembersTest, DumpAndDigestCoverThePartitionsOfOtherNodes) {
  in_fast(1, for_keys("KV.AT all SET k{0} {0}"));
  const auto whole = in_fast(1, {"KV.DUMP", "KV.DIGEST"});
  join(4, 1);
  settle(1);
  for (const std::uint32_t id : {1U, 2U, 3U, 4U}) {
    ASSERT_LT(stats(id).rows, kKeys);
    EXPECT_EQ(in_fast(id, {"KV.DUMP", "KV.DIGEST"}), whole) << id;
    EXPECT_LT(in_fast(id, {"KV.AT eventual KV.DUMP"}).front().size(), whole.front().size()) << id;
  }
}

TEST_F(MembersTest, TombstonesOfALostNodeAreDropped) {
  in_fast(3, for_keys("KV.AT all SET k{0} {0}"));
  in_fast(3, for_keys("KV.AT all DEL k{}"));
  cluster.crash(3);
  remove(3, 1, "FORCE");
  EXPECT_TRUE(cluster.run_until([&] { return stats(1).tombstones + stats(2).tombstones == 0; }));
  EXPECT_EQ(stats(1).tombstones_dropped, kKeys);
}

TEST_F(MembersTest, AVoterThatMissedAJoinVotesForTheNewNode) {
  cluster.deaf = {{NodeId(3), PartitionId(1)}};
  join(4, 1);
  settle(1);
  remove(1, 2);
  EXPECT_EQ(cluster.ask(4, "SET k v"), "OK");
  cluster.crash(2);
  cluster.deaf.clear();
  ASSERT_EQ(cluster.node(3).node->group(PartitionId(1))->config().voters, split_nodes("1,2,3"));
  EXPECT_EQ(cluster.ask(3, "GET k"), "\"v\"");
}

TEST_F(MembersTest, AKeyspaceCreatedLaterHasTheNewVoters) {
  join(4, 1);
  settle(1);
  remove(2, 1);
  ASSERT_EQ(cluster.ask(4, "KV.KEYSPACE CREATE later ordered"), "OK");
  const auto partition = table(4).find(ByteView("later"))->first_partition;
  for (const std::uint32_t id : {1, 3, 4}) {
    EXPECT_EQ(cluster.node(id).node->group(partition)->config().voters, split_nodes("1,3,4"));
  }
}

TEST_F(MembersTest, StatusNamesTheNodeThatAMoveWaitsFor) {
  cluster.run_for(1s);
  cluster.crash(3);
  join(4, 1);
  cluster.run_for(2s);
  const auto status = cluster.ask(2, "KV.STATUS");
  EXPECT_NE(status.find("rebalancing:fast phase:copy done:0 total:45 waiting-for:3"), Bytes::npos)
      << status;
}

}  // namespace
}  // namespace kvorum::node
