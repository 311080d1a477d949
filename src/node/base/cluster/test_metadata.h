// For tests: the cluster module on a group 0 that the test writes to directly.
#pragma once

#include <map>
#include <memory>
#include <utility>

#include "kv/machine/test_log.h"
#include "model/cluster/meta.h"
#include "node/base/cluster/module.h"
#include "node/base/session/test_sessions.h"

namespace kvorum::node {

class FakeMetadataGroup final : public MetadataGroup {
 public:
  explicit FakeMetadataGroup(const Runtime& runtime) : runtime_(runtime) {
    restart(runtime.options().members);
  }

  void set(ByteView key, Bytes value) {
    log_.apply(kv::Spec{Op::kSet, {Bytes(key), std::move(value)}});
  }
  void commit_proposals() {
    outbox_.seal(kOldestVersion);
    std::vector<ConnId> missed;
    while (!outbox_.empty()) {
      log_.apply(*outbox_.runs().front().bytes);
      outbox_.applied(outbox_.runs().front().last_seq(), missed);
    }
  }
  void become_leader() {
    restart({runtime_.self()});
    raft_->stand(runtime_.now());
    raft::Output effects;
    raft_->drain(effects, runtime_.now());
    raft_->step(raft::Persisted{effects.ticket}, runtime_.now());
    ASSERT_EQ(raft_->role(), raft::Role::kLeader);
  }

  raft::Raft& raft() override { return *raft_; }
  raft::Raft& mutable_raft() override { return *raft_; }
  const kv::Machine& machine() const override { return machine_; }
  const LogClock& clock() const override { return clock_; }
  LogClock& mutable_clock() { return clock_; }
  Outbox& outbox() override { return outbox_; }
  void request_checkpoint() override {}
  Index durable_applied() const override { return machine_.applied(); }
  void set_trust(const raft::Trust& trust) override {
    const auto& [node, counts, disk] = trust;
    trusted[node] = counts;
  }

  std::map<NodeId, bool> trusted;

 private:
  void restart(const std::vector<NodeId>& voters) {
    raft::Options options;
    options.self = runtime_.self();
    raft::Restored restored;
    restored.first_index = Index(1);
    restored.config.voters = restored.base.config.voters = voters;
    raft_ = std::make_unique<raft::Raft>(options, std::move(restored), runtime_.now());
  }

  const Runtime& runtime_;
  std::unique_ptr<raft::Raft> raft_;
  kv::Machine machine_{kMetaPartition, {}};
  kv::TestLog log_{machine_};
  LogClock clock_;
  Outbox outbox_{runtime_.client_id()};
};

struct ClusterFixture : SessionFixture {
  ClusterFixture() { cluster.metadata.begin({}, options.members); }

  // The handshake of a node with an empty data directory.
  static PeerHello hello(std::uint32_t id, std::uint32_t program = kNewestVersion) {
    PeerHello peer;
    peer.node = NodeId(id);
    peer.incarnation = Incarnation(id);
    peer.program = program;
    peer.blank = true;
    return peer;
  }
  void peer_up(const PeerHello& peer) {
    cluster.membership.on_peer_up(peer, now().mono);
    cluster.bootstrap.on_peer_up(peer);
  }
  void commit() {
    meta.commit_proposals();
    cluster.metadata.refresh(meta.machine(), options.members);
    cluster.bootstrap.refresh();
    cluster.version.refresh();
  }
  // Registers all nodes and creates the keyspaces `main`, `fast` and `four`.
  void form(std::uint32_t version = kNewestVersion) {
    KeyspaceTable table;
    table.version = 1;
    table.add(options.main);
    table.add(*parse_keyspace("fast", {"leaderless"}, 3));
    table.add(*parse_keyspace("four", {"ordered", "partitions=4"}, 3));
    meta.set(kKeyspacesRowKey, encode(table));
    meta.set(kFormationRowKey, "1");
    meta.set(kVersionRowKey, std::to_string(version));
    for (const auto node : options.members) {
      meta.set(member_row_key(node), encode(Incarnation(node.value())));
    }
    commit();
  }
  const Keyspace& keyspace(ByteView name) const { return *cluster.metadata.keyspaces().find(name); }

  std::unique_ptr<store::Store> storage = store::open_mem();
  FakeMetadataGroup meta{runtime};
  ClusterModule cluster{{runtime, sessions, handlers, meta}};
};

}  // namespace kvorum::node
