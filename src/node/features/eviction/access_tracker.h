// Records the use of keys under an LRU or LFU policy. Every node sees all writes in the log, and
// sends the hashes of the keys that its clients read to the others, so any node can evict.
#pragma once

#include <map>
#include <vector>

#include "kv/base/options.h"
#include "model/cluster/peer_command.h"
#include "node/base/cluster/module.h"
#include "node/base/runtime.h"
#include "node/base/session/session.h"
#include "node/features/eviction/access_table.h"
#include "node/features/eviction/memory_limit.h"
#include "node/replication/ordered/key_events.h"

namespace kvorum::node {

struct KeysReadReport {
  static constexpr PeerOp kOp = PeerOp::kKeysRead;
  PoolId pool;
  std::vector<std::uint64_t> hashes;

  static void each_field(auto& self, auto& field) {
    field.command_header(self.pool);
    field.arguments([&] { field.fixed_rest(self.hashes); });
  }
};

class AccessTracker final : public KeyObserver, public kv::ScriptReadObserver {
 public:
  AccessTracker(Runtime& runtime, ClusterModule& cluster, const MemoryLimit& limit)
      : runtime_(runtime), cluster_(cluster), limit_(limit) {}

  // Must follow MemoryLimit::configure().
  void configure();
  bool is_on() const { return !tracked_.empty(); }
  // The policy of the partition's pool must track access.
  AccessTable::Access find(PartitionId partition, ByteView key) const;
  // Records what the command reads. OBJECT IDLETIME and FREQ get their reply attached instead.
  void on_command(PartitionId partition, Command& command, bool is_use);
  // Whether the session's command counts as a use of the keys that it reads.
  static bool touches(const Session& session, const CommandSpec& spec) {
    return !spec.has(cmd::kNoTouch) && (!session.client.no_touch || spec.name == "touch");
  }

  void on_message(const Query& query, const KeysReadReport& report);
  void drain();

  // Of both observers.
  bool observes(PartitionId partition) const override;
  // kv::ScriptReadObserver
  void on_read(PartitionId partition, ByteView key) override;
  // KeyObserver
  void before_write(PartitionId partition, const Command& command, const kv::Table&) override;

 private:
  // Each pool has its own, so that a busy cache cannot displace the entries of another.
  struct Tracked {
    AccessTable table;
    std::vector<std::uint64_t> unsent = {};  // hashes
    Instant send_at = {};
  };

  std::uint64_t access_hash(PartitionId partition, ByteView key) const;
  Tracked* tracked_pool(PoolId id);
  void record_read(Tracked& tracked, PartitionId partition, ByteView key);

  Runtime& runtime_;
  ClusterModule& cluster_;
  const MemoryLimit& limit_;
  std::map<PoolId, Tracked> tracked_;
  // Of the keyspaces that were split. Their keys keep their hashes, and so their history.
  std::map<PartitionId, PartitionId> ancestors_;
};

}  // namespace kvorum::node
