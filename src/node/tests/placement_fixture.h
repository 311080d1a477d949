// For tests: a cluster whose keyspace `main` can be placed. Node n has the Cluster port 7000 + n.
#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "node/control/members/member_plan.h"
#include "node/control/members/replica_choice.h"
#include "node/features/backup/restorer.h"
#include "node/tests/test_client.h"
#include "raft/raft.h"

namespace kvorum::node {

// With four partitions, the keys b, c, d and a are in partitions 1, 2, 3 and 4.
class PlacementFixture : public testing::Test {
 protected:
  static constexpr std::uint32_t kPartitions = 4;
  static constexpr int kKeys = 40;

  void start(std::uint32_t count, const std::function<void(Options&)>& tune = {}) {
    cluster = std::make_unique<TestCluster>(count, 1, [=](Options& options) {
      options.main.partitions = kPartitions;
      options.databases = 2;
      options.vote_again_after = 1s;
      options.redis_cluster_port = static_cast<std::uint16_t>(7000 + options.self.value());
      for (std::uint32_t id = 1; id <= std::max(count, options.self.value()); ++id) {
        options.addresses[NodeId(id)] = {fmt::format("h{}", id), 1, 2};
      }
      if (tune) {
        tune(options);
      }
    });
    for (std::uint32_t id = 1; id <= count; ++id) {
      nodes.insert(id);
    }
    cluster->wait_leader();
    cluster->run_for(2s);
  }
  void restart_all() {
    for (const auto id : nodes) {
      cluster->crash(id);
    }
    for (const auto id : nodes) {
      cluster->start(id);
    }
    cluster->run_for(3s);
  }
  void place(int replicas = 3) {
    settle();
    ASSERT_EQ(cluster->ask(any(), fmt::format("KV.KEYSPACE ALTER main replicas={}", replicas)),
              "OK");
    settle();
  }
  void settle() {
    ASSERT_TRUE(cluster->run_until(
        [this] {
          for (const auto id : std::set(nodes)) {
            if (is_up(id) && cluster->node(id).out.removed) {
              cluster->crash(id);
              nodes.erase(id);
            }
          }
          return cluster->turns() % 16 == 0 && !is_changing(table());
        },
        60s))
        << encode(table()) << cluster->ask(any(), "KV.MEMBERS");
    cluster->run_for(500ms);
  }
  void join(std::uint32_t id) {
    const auto reply = cluster->ask(any(), fmt::format("KV.MEMBERS ADD h{} 1 2", id));
    ASSERT_NE(table().members.find(NodeId(id)), nullptr) << reply;
    cluster->admit(id, table().members);
    nodes.insert(id);
  }
  void remove(std::uint32_t id) {
    ASSERT_EQ(cluster->ask(any(), fmt::format("KV.MEMBERS REMOVE {} FORCE", id)), "OK");
    settle();
  }

  bool is_up(std::uint32_t id) { return cluster->node(id).node != nullptr; }
  std::uint32_t any() {
    return *std::ranges::find_if(nodes, [this](std::uint32_t id) { return is_up(id); });
  }
  KeyspaceTable table() {
    const auto stored = cluster->node(any()).node->machine(kMetaPartition)->get(kKeyspacesRowKey);
    return decode_keyspaces(stored.value_or(Bytes())).value_or(KeyspaceTable());
  }
  const raft::Raft* group(std::uint32_t at, std::uint32_t partition) {
    return is_up(at) ? cluster->node(at).node->group(PartitionId(partition)) : nullptr;
  }
  // The running nodes with a replica.
  std::vector<std::uint32_t> holders(std::uint32_t partition) {
    std::vector<std::uint32_t> found;
    std::ranges::copy_if(nodes, std::back_inserter(found),
                         [&](std::uint32_t at) { return group(at, partition) != nullptr; });
    return found;
  }
  std::uint32_t leader(std::uint32_t partition) {
    return group(holders(partition).front(), partition)->leader().value();
  }
  std::uint32_t outsider(std::uint32_t partition) {
    return *std::ranges::find_if(
        nodes, [&](std::uint32_t at) { return is_up(at) && group(at, partition) == nullptr; });
  }

  TestClient client(std::uint32_t at) { return {*cluster, at, "0", Door::kCluster}; }
  // In the slot map. A master is its own.
  std::uint32_t listed_master(std::uint32_t at) {
    const std::string prefix = R"(["slave" "h)";
    const auto role = client(at).ask("ROLE");
    return role.starts_with(prefix)
               ? static_cast<std::uint32_t>(std::stoul(role.substr(prefix.size())))
               : at;
  }
  // Follows a redirect.
  std::string ask(const std::string& line) {
    const auto reply = client(any()).ask(line);
    return reply.starts_with("-MOVED")
               ? client(static_cast<std::uint32_t>(reply.back() - '0')).ask(line)
               : reply;
  }
  // Adds 1 to each key, which must then have this value.
  void increment_to(int value) {
    for (int i = 0; i < kKeys; ++i) {
      ASSERT_EQ(ask(fmt::format("INCR key{}", i)), std::to_string(value)) << i;
    }
  }
  void expect_replicas(std::size_t count) {
    for (std::uint32_t id = 1; id <= kPartitions; ++id) {
      EXPECT_EQ(holders(id).size(), count) << id;
      const auto& config = group(leader(id), id)->config();
      EXPECT_EQ(config.voters.size(), count);
      EXPECT_TRUE(config.learners.empty());
    }
  }

  static void in_three_zones(Options& options) {
    options.zone = fmt::format("z{}", (options.self.value() - 1) / 2 % 3);
  }
  std::string call(std::uint32_t at, const std::vector<std::string>& args, ConnId conn = {}) {
    conn = conn ? conn : cluster->connect(at, Door::kCluster);
    const auto& replies = cluster->replies(at, conn);
    const auto before = replies.size();
    cluster->send(at, conn, args);
    return cluster->run_until([&] { return replies.size() > before; }) ? replies.back()
                                                                       : "no reply";
  }
  Bytes download(std::uint32_t at) {
    const auto conn = cluster->connect(at);
    Bytes file;
    auto piece = call(at, {"KV.BACKUP", "START"}, conn);
    for (; piece.starts_with('"'); piece = call(at, {"KV.BACKUP", "NEXT"}, conn)) {
      file += piece.substr(1, piece.size() - 2);
    }
    EXPECT_EQ(piece, "nil");
    return file;
  }
  void restore(ByteView file) {
    std::vector<NodeId> members;
    std::map<NodeId, store::Store*> stores;
    for (const auto id : nodes) {
      cluster->wipe(id);
      stores[members.emplace_back(id)] = cluster->node(id).store.get();
    }
    Restorer restorer(members, stores);
    BackupDecoder decoder;
    decoder.feed(file);
    for (auto frame = decoder.next(); frame && *frame; frame = decoder.next()) {
      ASSERT_TRUE(restorer.add(**frame));
    }
    ASSERT_TRUE(decoder.finish() && restorer.finish());
    restart_all();
    settle();
  }

  std::vector<Survey> recovery_step(const std::vector<std::string>& args) {
    const auto reply = call(any(), args);
    std::vector<Survey> surveys;
    for (auto rest = ByteView(reply).substr(2, reply.size() - 4); !rest.empty();) {
      const auto end = std::min(rest.find("\" \""), rest.size());
      surveys.push_back(Survey::decode(rest.substr(0, end)).value());
      rest.remove_prefix(std::min(end + 3, rest.size()));
    }
    return surveys;
  }
  void lose(const std::vector<std::uint32_t>& lost) {
    for (const auto id : lost) {
      cluster->crash(id);
      nodes.erase(id);
    }
    cluster->run_for(2s);
  }
  RecoveryPlan recover_without(const std::vector<std::uint32_t>& lost, bool salvage = false) {
    lose(lost);
    const std::vector<NodeId> survivors(nodes.begin(), nodes.end());
    const std::vector<std::string> prepare{"KV.RECOVER", "PREPARE", "ab", join_nodes(survivors)};
    const auto choice = ReplicaChoice::of(recovery_step(prepare), salvage);
    EXPECT_FALSE(choice.is_blocked());
    recovery_step({"KV.RECOVER", "CHOOSE", "ab", choice.encode()});
    cluster->run_for(500ms);
    const auto surveys = recovery_step(prepare);
    EXPECT_TRUE(choice.is_prepared(surveys));
    auto plan = RecoveryPlan::of(surveys);
    EXPECT_EQ(RecoveryPlan::decode(plan.encode()), plan);
    EXPECT_THAT(call(any(), {"KV.RECOVER", "COMMIT", "ab", plan.encode()}),
                testing::StartsWith("["));
    cluster->run_for(3s);
    settle();
    return plan;
  }

  std::unique_ptr<TestCluster> cluster;
  std::set<std::uint32_t> nodes;
};

}  // namespace kvorum::node
