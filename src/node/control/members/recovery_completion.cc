#include "node/control/members/recovery_completion.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/codec.h"
#include "model/cluster/meta.h"
#include "node/base/cluster/metadata_group.h"
#include "node/base/version.h"
#include "node/control/members/member_plan.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// After this time, the other survivors store the member list in place of the coordinator.
constexpr Duration kCoordinatorTimeout = 10s;

constexpr ByteView kRecoveryRecord = "recovery";

}  // namespace

// The record is never deleted, because group 0 may restart from a checkpoint before the recovery.
Result<void> RecoveryCompletion::resume(const store::Store& store) {
  return store.record(kRecoveryRecord).and_then([this](const auto& record) -> Result<void> {
    if (!record) {
      return {};
    }
    Reader reader(*record);
    const Formation id(reader.fixed<std::uint64_t>());
    auto plan = RecoveryPlan::decode(reader.rest());
    if (!plan) {
      return fail(ErrorCode::kCorrupt, "the recovery record in the data directory is damaged");
    }
    if (id == deps_.cluster.bootstrap.formation()) {  // no later recovery has begun
      deps_.scripts.await_recovery(id);
      if (deps_.cluster.membership.list().recovery != id) {
        await_record(id, std::move(*plan));
      }
    }
    return {};
  });
}

void RecoveryCompletion::persist(store::Batch& batch) {
  if (auto record = std::exchange(unsaved_, std::nullopt)) {
    batch.operations.emplace_back(store::PutRecord{Bytes(kRecoveryRecord), std::move(*record)});
    batch.sync = true;
  }
}

void RecoveryCompletion::begin(Formation id, RecoveryPlan plan) {
  const auto self = deps_.runtime.self();
  const auto now = deps_.runtime.now();
  discarded_.clear();
  for (const auto& [group, heir] : plan.heirs) {
    if (heir == self && plan.holders.contains(group)) {
      open(group);
    }
    auto* partition = deps_.partitions.find(group);
    if (partition != nullptr && heir == self) {
      take_over(*partition, plan);
    } else if (partition != nullptr) {
      partition->mutable_raft().skip(plan.term.prev(), partition->log_now(now));
    }
  }
  put_fixed(unsaved_.emplace(), id.value());
  *unsaved_ += plan.encode();
  deps_.scripts.await_recovery(id);
  await_record(id, std::move(plan));
}

void RecoveryCompletion::await_record(Formation id, RecoveryPlan plan) {
  deps_.cluster.membership.await_recovery(id);
  const auto now = deps_.runtime.now().mono;
  const bool defers = plan.coordinator && plan.coordinator != deps_.runtime.self();
  pending_ = Pending{id, std::move(plan), defers ? now + kCoordinatorTimeout : now};
}

void RecoveryCompletion::tick() {
  auto& cluster = deps_.cluster;
  if (!discarded_.empty()) {
    return replace_discarded();
  }
  if (!pending_ || cluster.metadata.keyspaces().members.recovery == pending_->id) {
    return pending_.reset();
  }
  const auto& pending = *pending_;
  auto& meta = deps_.partitions;
  if (deps_.runtime.now().mono < pending.record_at || !meta.raft().leader() ||
      meta.has_proposals() || !cluster.bootstrap.is_done() ||
      meta.machine().applied_term() != meta.raft().term() ||
      meta.machine().applied() != cluster.metadata.seen()) {
    return;
  }
  if (pending.plan.coordinator == deps_.runtime.self()) {
    take_over_new_groups(pending.plan);
  }
  propose_disks(pending.plan);
  propose_members(pending);
}

void RecoveryCompletion::open(PartitionId id) const {
  const auto opened = deps_.lifecycle.open(id, *store::open_mem());
  CHECK(opened.has_value(), "{}", to_string(opened.error()));
}

void RecoveryCompletion::replace_discarded() {
  std::erase_if(discarded_,
                [this](PartitionId id) { return deps_.cluster.metadata.is_dropped(id); });
  for (const auto id : std::exchange(discarded_, {})) {
    open(id);
    if (auto& partition = *deps_.partitions.find(id); partition.raft().last_index()) {
      partition.set_residence(Residence::kNone);
      discarded_.insert(id);
    }
  }
}

void RecoveryCompletion::take_over(Partition& partition, const RecoveryPlan& plan) const {
  const auto self = deps_.runtime.self();
  raft::Config config{{self}, {}, plan.survivors, {{self, deps_.runtime.options().incarnation}}};
  if (const auto holders = plan.holders.find(partition.id()); holders != plan.holders.end()) {
    config.learners = holders->second;
    config.placement = plan.placement;
  }
  std::erase(config.learners, self);
  partition.mutable_raft().take_over(config, plan.term, partition.log_now(deps_.runtime.now()));
}

// No survivor has an entry of such a group, so any of them can be its heir.
void RecoveryCompletion::take_over_new_groups(const RecoveryPlan& plan) const {
  for (const auto& [id, partition] : deps_.partitions) {
    const auto* const keyspace = deps_.cluster.metadata.keyspace_of(id);
    const bool is_child = keyspace != nullptr && !keyspace->former_layouts.empty();
    if (id < plan.first_unopened || is_child || partition->raft().last_index()) {
      continue;
    }
    const auto& config = partition->raft().config();
    const auto able = std::ranges::count_if(config.voters, [&](NodeId node) {
      const auto running = deps_.cluster.membership.incarnation_of(node);
      return has_node(plan.survivors, node) &&
             (!running || running == deps_.cluster.metadata.voting_disk(config, node));
    });
    if (2 * able <= std::ssize(config.voters)) {
      take_over(*partition, plan);
    }
  }
}

// A survivor with a replaced disk cannot ask a majority of the old voters for its vote.
void RecoveryCompletion::propose_disks(const RecoveryPlan& plan) const {
  for (const auto node : plan.survivors) {
    const auto known = deps_.cluster.metadata.disk_of(node);
    const auto running = deps_.cluster.membership.incarnation_of(node);
    if (known && running && known != running) {
      const auto key = disk_row_key(node);
      const auto value = encode(running);
      deps_.partitions.propose({.op = Op::kSet, .args = {key, value}}, ConnId());
    }
  }
}

void RecoveryCompletion::propose_members(const Pending& pending) const {
  const auto& known = deps_.cluster.metadata.keyspaces();
  auto table = known;
  store_founders(table, deps_.cluster.membership);
  adopt_newer_list(table.members, deps_.cluster.membership.list());
  keep_survivors(table.members, pending.plan.survivors, deps_.observer.view());
  table.members.recovery = pending.id;
  for (auto& keyspace : table.keyspaces) {
    recover_placement(keyspace, pending.plan);
    if (keyspace.split && keyspace.split->is_running()) {
      keyspace.split->cancel("the cluster was recovered from a lost majority");
    }
  }
  const auto id = fmt::format("{:016x}", pending.id.value());
  deps_.partitions.propose({.op = Op::kSet, .args = {kFormationRowKey, id}}, ConnId());
  TableUpdate update(known, table);
  // The node that offered a switch may be lost by now, with the only log that had it.
  auto row = deps_.partitions.machine().get(kKeyspacesRowKey).value_or(Bytes());
  if (lacks_switch(decode_keyspaces(row).value_or(KeyspaceTable()), known)) {
    update.expected = std::move(row);
  }
  deps_.partitions.propose(update.command(), ConnId());
}

}  // namespace kvorum::node
