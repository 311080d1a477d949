// What must go on while clients run long scripts back to back. Times are simulated.
#include <gmock/gmock.h>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "node/tests/test_cluster.h"
#include "raft/raft.h"

namespace kvorum::node::long_scripts_test {
namespace {

using testing::HasSubstr;

constexpr PartitionId kData{1};

class LongScripts : public testing::Test {
 protected:
  explicit LongScripts(Duration script_time = 737ms)
      : cluster_(3, 1, [script_time](Options& options) {
          options.databases = 2;
          options.faults = true;
          options.work_slice = std::chrono::microseconds(2);
          options.script_timeout = script_time;
          options.request_timeout = 30s;
          options.checkpoint_interval = 50ms;
        }) {
    cluster_.wait_leader();
    cluster_.run_for(2s);
    leader_ = cluster_.wait_leader();
    follower_ = leader_ % 3 + 1;
  }

  // Two clients, so that a script is always waiting. Each runs until the time limit.
  void start_clients(std::uint32_t node, const std::string& keyspace = "0",
                     const std::string& command = "EVAL", const std::string& key = "key") {
    for (int i = 0; i < 2; ++i) {
      const auto conn = cluster_.connect(node);
      cluster_.send(node, conn, {"SELECT", keyspace});
      clients_.push_back({node, conn, {command, "while true do end", "1", key}});
    }
    const auto until = cluster_.now().mono + 100ms;
    run_until([&] { return cluster_.now().mono >= until; });
  }

  bool run_until(const std::function<bool()>& condition, Duration limit = 30s) {
    return cluster_.run_until(
        [&] {
          for (auto& client : clients_) {
            if (const auto& replies = cluster_.replies(client.node, client.conn);
                replies.size() == client.sent) {
              EXPECT_THAT(replies.back(), HasSubstr(client.sent == 1 ? "OK" : "script_timeout_ms"));
              finished_ += client.sent++ > 1 ? 1 : 0;
              cluster_.send(client.node, client.conn, client.request);
            }
          }
          return condition();
        },
        limit);
  }

  // How many scripts end before the condition holds.
  int scripts_until(const std::function<bool()>& condition) {
    const int before = finished_;
    EXPECT_TRUE(run_until(condition));
    return finished_ - before;
  }

  std::string ask(std::uint32_t node, const std::string& line) {
    const auto conn = cluster_.connect(node);
    cluster_.send(node, conn, words(line));
    const auto& replies = cluster_.replies(node, conn);
    return run_until([&] { return !replies.empty(); }) ? replies[0] : "no reply";
  }

  const raft::Raft& group(std::uint32_t node, PartitionId id = kData) {
    return *cluster_.node(node).node->group(id);
  }
  bool is_voter(std::uint32_t node) {
    return std::ranges::count(group(leader_).config().voters, NodeId(node)) > 0;
  }
  bool logged(std::uint32_t node, ByteView text) {
    return cluster_.node(node).notes.find(text) != std::string::npos;
  }
  KeyspaceTable keyspaces() {
    return *decode_keyspaces(
        *cluster_.node(leader_).node->machine(kMetaPartition)->get(kKeyspacesRowKey));
  }

  struct Client {
    std::uint32_t node;
    ConnId conn;
    std::vector<std::string> request;
    std::size_t sent = 1;
  };

  TestCluster cluster_;
  std::uint32_t leader_ = 0;
  std::uint32_t follower_ = 0;
  std::vector<Client> clients_;
  int finished_ = 0;
};

TEST_F(LongScripts, ANewNodeBecomesAVoter) {
  start_clients(leader_);
  ask(leader_, "KV.MEMBERS ADD host4 1 2");
  cluster_.admit(4, keyspaces().members);
  EXPECT_LE(scripts_until([&] { return is_voter(4); }), 4);
}

TEST_F(LongScripts, ANodeThatLostItsDiskVotesAgain) {
  cluster_.wipe(follower_);
  cluster_.start(follower_);
  const auto votes_in = [&](PartitionId id) {
    return group(leader_, id).config().disk(NodeId(follower_)) ==
           cluster_.node(follower_).incarnation;
  };
  start_clients(leader_);
  ASSERT_TRUE(run_until([&] { return votes_in(kMetaPartition); }, 60s));
  EXPECT_LE(scripts_until([&] { return votes_in(kData); }), 3);
}

TEST_F(LongScripts, ALeaderThatIsRemovedTransfersLeadership) {
  start_clients(follower_);
  ASSERT_EQ(ask(follower_, fmt::format("KV.MEMBERS REMOVE {}", leader_)), "OK");
  EXPECT_LE(scripts_until([&] { return group(leader_).role() != raft::Role::kLeader; }), 2);
}

TEST_F(LongScripts, LeadersAreBalanced) {
  ASSERT_EQ(ask(1, "KV.KEYSPACE CREATE wide ordered partitions=2"), "OK");
  cluster_.run_for(8s);
  const auto first = keyspaces().keyspaces.back().first_partition;
  const PartitionId ids[] = {first, first.next()};
  const auto led_by = [&](std::uint32_t node) {
    return std::ranges::count_if(
        ids, [&](PartitionId id) { return group(node, id).role() == raft::Role::kLeader; });
  };
  // A requested transfer would turn balancing off.
  for (const auto id : ids) {
    auto& leader = const_cast<raft::Raft&>(group(group(1, id).leader().value(), id));
    leader.transfer(NodeId(1), cluster_.now());
  }
  ASSERT_TRUE(run_until([&] { return led_by(1) == 2; }));
  cluster_.run_for(4s);
  start_clients(1, "wide", "EVAL", "a");
  start_clients(1, "wide", "EVAL", "b");
  EXPECT_TRUE(run_until([&] { return led_by(1) == 1; }, 4s));
}

TEST_F(LongScripts, KeysExpireAndCheckpointsAreWritten) {
  ASSERT_EQ(ask(leader_, "SET brief 1 PX 300"), "OK");
  start_clients(leader_);
  const auto& machine = *cluster_.node(follower_).node->machine(kData);
  EXPECT_LE(scripts_until([&] { return machine.size() == 0; }), 2);
  const auto expired_at = machine.applied();
  EXPECT_LE(scripts_until([&] {
              const auto record = cluster_.node(leader_).store->partition_record(kData);
              return kv::Machine::decode(**record)->applied >= expired_at;
            }),
            2);
}

TEST_F(LongScripts, ADamagedReplicaIsFoundAndRepairedByTheLeader) {
  for (int i = 0; i < 40; ++i) {  // 16 chunks
    ASSERT_EQ(ask(leader_, fmt::format("SET big{} {}", i, Bytes(100000, 'x'))), "OK");
  }
  // A damaged replica first asks the intact one with the lowest id.
  ASSERT_EQ(ask(1, "KV.LEAD"), "OK");
  cluster_.run_for(4s);
  ASSERT_EQ(ask(2, "KV.FAULT CORRUPT 1 big0"), "OK");
  start_clients(1);
  EXPECT_LE(scripts_until([&] { return logged(2, "it is quarantined"); }), 8);
  EXPECT_LE(scripts_until([&] { return logged(2, "replica is repaired"); }), 6);
}

// Longer than a backup waits for its markers or its checkpoints.
class LongestScripts : public LongScripts {
 protected:
  LongestScripts() : LongScripts(3900ms) {}
};

TEST_F(LongestScripts, ABackupSucceedsAndInterruptedScriptsRunAgain) {
  start_clients(leader_);
  cluster_.run_for(1850ms);  // so that the two partitions are never idle at about the same time
  start_clients(leader_, "1");
  EXPECT_THAT(ask(follower_, "KV.BACKUP START").substr(0, 100), testing::StartsWith("\""));
  EXPECT_TRUE(run_until([&, before = finished_] { return finished_ >= before + 2; }));
}

TEST_F(LongestScripts, BackupsInQuickSuccessionLetAScriptFinish) {
  start_clients(leader_);
  for (int backups = 0; backups < 5 && finished_ == 0; ++backups) {
    const auto conn = cluster_.connect(follower_);
    cluster_.send(follower_, conn, words("KV.BACKUP START"));
    const auto& replies = cluster_.replies(follower_, conn);
    ASSERT_TRUE(run_until([&] { return !replies.empty(); }));
    EXPECT_THAT(replies[0].substr(0, 100), testing::StartsWith("\""));
    cluster_.node(follower_).node->disconnect(conn);
  }
  EXPECT_GT(finished_, 0);
}

TEST_F(LongestScripts, ABackupSucceedsOnANodeThatRunsReadOnlyScripts) {
  start_clients(follower_, "0", "EVAL_RO");
  EXPECT_THAT(ask(follower_, "KV.BACKUP START").substr(0, 100), testing::StartsWith("\""));
  EXPECT_TRUE(run_until([&, before = finished_] { return finished_ >= before + 2; }));
}

}  // namespace
}  // namespace kvorum::node::long_scripts_test
