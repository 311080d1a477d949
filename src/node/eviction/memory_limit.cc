#include "node/eviction/memory_limit.h"

#include "kv/storage/table.h"
#include "model/meta.h"
#include "model/transaction.h"
#include "node/ordered/partition.h"
#include "node/ordered/write.h"

namespace kvorum::node {

namespace {

// The leader decides on scripts.
bool adds_data(ByteView commands) {
  return !each_command({.op = Op::kExec, .args = {"", commands}}, [](const Command& one) {
    return is_script(one) || !cmd::spec_of(one).has(cmd::kDenyOom);
  });
}

}  // namespace

std::size_t MemoryLimit::candidates(std::size_t keys, std::size_t expiring) const {
  return policy_.order == EvictionPolicy::Order::kNone ? 0
         : policy_.only_volatile                       ? expiring
                                                       : keys;
}

void MemoryLimit::measure_all() {
  std::erase_if(by_partition_,
                [this](const auto& item) { return partitions_.find(item.first) == nullptr; });
  for (const auto& [id, group] : groups_.all()) {
    if (!KVORUM_MUTANT(kLocalSizesOnly)) {
      by_partition_[id] = {group.bytes, group.keys, candidates(group.keys, group.expiring_keys)};
    }
  }
  total_ = {};
  for (const auto& [id, usage] : by_partition_) {
    total_.bytes += usage.bytes;
    total_.keys += usage.keys;
    total_.candidates += usage.candidates;
  }
  for (const auto& [id, partition] : partitions_) {
    measure(*partition);
  }
  largest_.reset();
}

void MemoryLimit::measure(const Partition& partition) {
  if (partition.id() == kMetaPartition ||
      (!partition.is_resident() && partition.raft().role() != raft::Role::kLeader)) {
    return;
  }
  auto& usage = by_partition_[partition.id()];
  if (partition.is_locked()) {
    return;
  }
  const auto& table = partition.machine().table();

  const auto before = std::exchange(usage, {table.logical_bytes(), table.size(),
                                            candidates(table.size(), table.deadlines().size())});
  total_.bytes += usage.bytes - before.bytes;
  total_.keys += usage.keys - before.keys;
  total_.candidates += usage.candidates - before.candidates;
  if (usage.bytes != before.bytes) {
    largest_.reset();
  }
}

PartitionId MemoryLimit::largest() const {
  if (!largest_) {
    largest_ = std::ranges::max_element(by_partition_, {}, [](const auto& item) {
                 return item.second.bytes;
               })->first;
  }
  return *largest_;
}

void MemoryLimit::refresh() {
  if (const auto revision = partitions_.revision() + groups_.revision();
      std::exchange(measured_revision_, revision) != revision) {
    measure_all();
  }
  outbox_bytes_ = 0;
  is_writing_ = false;
  partitions_.ready().each([this](Partition& partition) {
    measure(partition);
    if (partition.id() != kMetaPartition) {
      outbox_bytes_ += partition.outbox().bytes();
      is_writing_ = is_writing_ || !partition.outbox().empty() || partition.is_locked();
    }
  });
  pending_.on_measured(partitions_);
  gate_.wake_if_open();
}

std::uint64_t MemoryLimit::bytes_of(PartitionId id) const {
  const auto found = by_partition_.find(id);
  return found != by_partition_.end() ? found->second.bytes : 0;
}

bool MemoryLimit::is_exhausted_at(PartitionId id, std::uint64_t partition_bytes) const {
  const bool evicts_any_key =
      policy_.order != EvictionPolicy::Order::kNone && !policy_.only_volatile;
  return bytes_ != 0 && total_.bytes - bytes_of(id) + partition_bytes >= full_at() &&
         total_.candidates == 0 && !evicts_any_key;
}

void MemoryLimit::on_dispatched(const Command& command, Request& request) {
  if (bytes_ != 0 && request.kind == Request::Kind::kOrderedWrite && request.partition) {
    const auto id = *request.partition;
    request.pending_write =
        pending_.add(command, static_cast<OrderedWrite&>(request).target(), bytes_of(id));
    is_writing_ = true;
  }
}

// The leader decides on a script when it sees the script's first write.
Result<bool> MemoryLimit::admits(const Session& session, const CommandSpec& spec,
                                 std::optional<ByteView> queued) const {
  const bool may_write_in_script = spec.has(cmd::kRunsScript) && !spec.has(cmd::kReadOnly);
  const bool adds = queued ? adds_data(*queued) : spec.has(cmd::kDenyOom);
  if (may_write_in_script ? is_exhausted() : !adds) {
    return true;
  }
  if (is_exhausted()) {
    return queued ? fail(ErrorCode::kExecAbort, "Transaction discarded because of: {}",
                         to_string(Error{ErrorCode::kOom, {}}))
                  : fail(ErrorCode::kOom);
  }
  return session.queue.empty() && !must_wait();
}

Result<bool> MemoryLimit::admits(const Session& lane, const Command& command) const {
  if (is_once(command.op)) {
    return admits(lane, decoded(command.args[0]));
  }
  return admits(lane, cmd::spec_of(command),
                is_transaction(command.op) ? std::optional(command.args[1]) : std::nullopt);
}

Result<RequestPtr> MemoryLimit::admit(const Session& session, const CommandSpec& spec, Args args) {
  const auto& transaction = session.transaction;
  const bool executes =
      spec.handler == Handler::kExec && transaction.state == Transaction::State::kOpen;
  return admits(session, spec,
                executes ? std::optional<ByteView>(transaction.commands) : std::nullopt)
      .map([&](bool proceeds) { return proceeds ? nullptr : gate_.hold(args); });
}

}  // namespace kvorum::node
