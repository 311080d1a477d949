// The ordered partitions that are open on this node, group 0 included.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

#include "kv/machine/machine.h"
#include "model/cluster/meta.h"
#include "model/cluster/query.h"
#include "node/base/cluster/log_clock.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/outbox.h"
#include "node/base/output.h"
#include "node/base/resources/memory_budget.h"
#include "node/replication/ordered/partition_lists.h"
#include "raft/raft.h"

namespace kvorum::node {

class Partition;

class Partitions final : public MetadataGroup, public MemoryUser {
 public:
  Partitions();
  ~Partitions() override;

  void add(std::unique_ptr<Partition> partition);
  void remove(PartitionId id);

  // Null if this node has no replica. GroupDirectory knows the leaders of all partitions.
  Partition* find(PartitionId id) const {
    return last_found_ != nullptr && last_id_ == id ? last_found_ : look_up(id);
  }
  Partition& group0() const { return *group0_; }
  auto begin() const { return all_.begin(); }
  auto end() const { return all_.end(); }
  std::size_t size() const { return all_.size(); }
  template <class Test>
  bool any(Test test) const {
    return std::any_of(begin(), end(), [&](const auto& entry) { return test(*entry.second); });
  }
  void wake_after_apply(PartitionId id, ConnId conn) const;

  // The latest Progress::recent() of those of these partitions that are open.
  template <class Ids>
  std::optional<Instant> recent_progress(const Ids& ids) const {
    std::optional<Instant> latest;
    for (const auto id : ids) {
      latest = std::max(latest, recent_progress_of(id));
    }
    return latest;
  }
  // Handles an PeerOp::kProgress. Returns false if the query is malformed.
  bool on_progress(const Query& query) const;

  PartitionLists& lists() { return lists_; }
  const ReadyList<Partition>& ready() const { return lists_.ready; }
  // For an event that concerns all partitions.
  void wake_all() const;
  // Takes the idle partitions off the ready list.
  void end_iteration();
  // Changes whenever a partition is opened or closed.
  std::uint64_t revision() const { return revision_; }

  // Size of this node's writes that are not applied yet, without a very long first run.
  std::size_t outbox_bytes() const;
  // Whether group 0 was repaired since the last call.
  bool take_metadata_repair();

  // MetadataGroup
  const raft::Raft& raft() override;
  raft::Raft& mutable_raft() override;
  const kv::Machine& machine() const override;
  const LogClock& clock() const override;
  Outbox& outbox() override;
  void request_checkpoint() override;
  Index durable_applied() const override;
  void set_trust(const raft::Trust& trust) override;

  // MemoryUser
  std::size_t memory_bytes() const override;
  std::size_t key_bytes() const override;
  std::size_t partitions() const override { return size(); }
  void fetch(WorkMemory& memory, Output& out) override;
  bool evict(std::size_t keys) override;

 private:
  Partition* look_up(PartitionId id) const;
  std::optional<Instant> recent_progress_of(PartitionId id) const;

  PartitionLists lists_;
  std::map<PartitionId, std::unique_ptr<Partition>> all_;
  mutable Partition* last_found_ = nullptr;  // consecutive requests tend to share their partition
  mutable PartitionId last_id_;
  std::uint64_t revision_ = 0;
  Partition* group0_ = nullptr;
  std::uint64_t metadata_repairs_ = 0;
};

}  // namespace kvorum::node
