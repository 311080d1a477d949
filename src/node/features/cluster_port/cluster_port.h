// The connections of the Cluster port: its own commands, its errors, and closing it while this
// node knows no leader.
#pragma once

#include <optional>

#include "node/base/cluster/module.h"
#include "node/base/session/pipeline.h"
#include "node/base/session/sessions.h"
#include "node/features/cluster_port/slot_map.h"

namespace kvorum::node {

class ClusterPort {
 public:
  static constexpr Duration kNoLeaderTimeout = 2s;
  struct Deps {
    Runtime& runtime;
    Sessions& sessions;
    Pipeline& pipeline;
    const Partitions& partitions;
    ClusterModule& cluster;
    const GroupDirectory& groups;
  };

  explicit ClusterPort(const Deps& deps);

  const SlotMap& slots() const { return slots_; }
  void observe(const Partition& partition) {
    if (is_enabled_) {
      slots_.observe(partition);
    }
  }
  void on_connect(Session& session);
  // For CLUSTER and ASKING, before their permission check. Null leaves it to the command table.
  Result<RequestPtr> make_request(const Session& session, Args args);
  // -MOVED, if another node owns the slot.
  Result<void> check_owner(const Session& session, Slot slot) const;
  static bool is_sent_to_every_master(Op op);
  // Where a command without keys runs. Moves the cursor of SCAN there. Empty if this node has no
  // such partition, or if the command runs where it does on other ports.
  Result<std::vector<PartitionId>> own_partitions(const Session& session, Command& command);
  // Whether this node can serve all of them without forwarding.
  bool has_replicas(const std::vector<PartitionId>& ids) const;
  // Whether a read after READONLY is forwarded if this node lacks the partition.
  bool may_forward(const Session& session, Op op, PartitionId id) const;
  RequestPtr make_empty_result(Op op, bool with_receipt) const;
  void tick();

 private:
  void close(Session& session);

  Deps deps_;
  SlotMap slots_;
  bool is_enabled_;
  std::optional<Instant> no_leader_since_;
  bool is_closed_ = false;
};

}  // namespace kvorum::node
