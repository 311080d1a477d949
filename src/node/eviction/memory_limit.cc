#include "node/eviction/memory_limit.h"

#include <fmt/format.h>

#include <iterator>

#include "base/mutant.h"
#include "model/meta.h"
#include "model/partitions.h"
#include "model/transaction.h"
#include "node/ordered/partition.h"

namespace kvorum::node {

namespace {

// A queue's worker moves the job that it takes. The shared limit refuses that, as Redis does.
bool adds_data(const MemoryPool& pool, const CommandSpec& spec) {
  return spec.has(cmd::kDenyOom) &&
         (pool.id() == kSharedPool || spec.behavior.growth != cmd::Growth::kMove);
}

// The leader decides on scripts.
bool adds_data(const MemoryPool& pool, ByteView commands) {
  return !each_command({.op = Op::kExec, .args = {"", commands}}, [&pool](const Command& one) {
    return is_script(one) || !adds_data(pool, cmd::spec_of(one));
  });
}

ByteView remedy_for(const MemoryPool& pool) {
  if (pool.policy().order == EvictionPolicy::Order::kNone) {
    return "delete keys";
  }
  return pool.policy().only_volatile && pool.total().candidates == 0
             ? "delete keys, give keys a TTL"
             : "retry when eviction has caught up";
}

}  // namespace

MemoryLimit::MemoryLimit(Runtime& runtime, const Metadata& metadata, const Partitions& partitions,
                         const GroupDirectory& groups)
    : runtime_(runtime),
      metadata_(metadata),
      partitions_(partitions),
      groups_(groups),
      shared_(std::make_shared<MemoryPool>(runtime, kSharedPool, PendingWrites())),
      pools_{{kSharedPool, shared_}} {}

void MemoryLimit::configure(std::uint64_t shared_bytes, const EvictionPolicy& shared_policy) {
  for (const auto& [id, pool] : pools_) {
    pool->set_bytes(0);
  }
  shared_->set_bytes(shared_bytes);
  shared_->set_policy(shared_policy);
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    if (!keyspace.maxmemory) {
      continue;
    }
    auto& pool = pools_[keyspace.first_partition];
    if (pool == nullptr) {
      pool = std::make_shared<MemoryPool>(runtime_, keyspace.first_partition,
                                          shared_->pending().sibling());
    }
    pool->set_bytes(KVORUM_MUTANT(kIgnoreKeyspaceLimit) ? 0 : *keyspace.maxmemory);
    pool->set_policy(keyspace.eviction);
  }
  is_on_ = std::ranges::any_of(pools_, [](const auto& item) { return item.second->bytes() != 0; });
  // This also empties the pools that are no longer used, and resumes their writes.
  measured_revision_.reset();
  refresh();
  std::erase_if(pools_, [](const auto& item) {
    return item.first != kSharedPool && item.second->by_partition().empty();
  });
}

const std::shared_ptr<MemoryPool>& MemoryLimit::find(PartitionId id) const {
  if (pools_.size() == 1) {
    return shared_;
  }
  const auto& pool = std::prev(pools_.upper_bound(id))->second;
  return pool->by_partition().contains(id) ? pool : shared_;
}

const std::shared_ptr<MemoryPool>& MemoryLimit::find(KeyspaceId id) const {
  const auto* const keyspace = metadata_.keyspaces().find(id);
  return keyspace != nullptr ? find(keyspace->first_partition) : shared_;
}

// Only the table's partitions count: a dropped or unknown one may not belong to the shared pool.
void MemoryLimit::measure_all() {
  std::map<PartitionId, MemoryPool::Usage> known;  // for the locked ones
  for (const auto& [id, pool] : pools_) {
    known.merge(pool->take_partitions());
  }
  const auto add = [&](const Keyspace& keyspace, MemoryPool& pool) {
    for (const auto id : partitions_of(keyspace)) {
      const auto* const replica = partitions_.find(id);
      pool.add_partition(id, replica != nullptr ? known[id] : MemoryPool::Usage(),
                         groups_.find(id));
      if (replica != nullptr) {
        pool.measure(*replica);
      }
    }
  };
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    if (const auto own = pools_.find(keyspace.first_partition);
        keyspace.maxmemory && own != pools_.end()) {
      add(keyspace, *own->second);
    }
    if (!keyspace.leaderless() && (!keyspace.maxmemory || KVORUM_MUTANT(kOwnLimitCountsAsShared))) {
      add(keyspace, *shared_);
    }
  }
}

void MemoryLimit::refresh() {
  if (const auto revision = partitions_.revision() + groups_.revision();
      std::exchange(measured_revision_, revision) != revision ||
      KVORUM_MUTANT(kOwnLimitCountsAsShared)) {
    measure_all();
  }
  for (const auto& [id, pool] : pools_) {
    pool->begin_refresh();
  }
  partitions_.ready().each([this](Partition& partition) {
    if (partition.id() != kMetaPartition) {
      auto& pool = *find(partition.id());
      pool.measure(partition);
      pool.note_writes(partition);
    }
  });
  is_reached_ = false;
  for (const auto& [id, pool] : pools_) {
    pool->end_refresh(partitions_);
    is_reached_ = is_reached_ || pool->is_reached();
  }
}

void MemoryLimit::refresh_all() {
  for (const auto& [id, partition] : partitions_) {
    find(id)->measure(*partition);
  }
  refresh();
}

MemoryPool::Usage MemoryLimit::total() const {
  MemoryPool::Usage sum;
  for (const auto& [id, pool] : pools_) {
    sum += pool->total();
  }
  return sum;
}

MemoryPool::Usage MemoryLimit::usage_of(const Keyspace& keyspace) const {
  const auto& pool = pool_of(keyspace.first_partition);
  MemoryPool::Usage sum;
  for (const auto id : partitions_of(keyspace)) {
    sum += pool.usage_of(id);
  }
  return sum;
}

bool MemoryLimit::can_evict(KeyspaceId id) const {
  const auto* const keyspace = metadata_.keyspaces().find(id);
  const auto& pool = pool_of(id);
  return keyspace != nullptr && pool.bytes() != 0 && partitions_.any([&](const Partition& one) {
    return keyspace->has(one.id()) && pool.usage_of(one.id()).candidates > 0;
  });
}

void MemoryLimit::count_write(const Command& command, Request& request) {
  if (request.kind == Request::Kind::kOrderedWrite && request.partition) {
    auto& pool = *find(*request.partition);
    pool.on_dispatched(command, request);
    is_reached_ = is_reached_ || pool.is_reached();
  }
}

// Clients recognize the error by the text of Redis, so that comes first.
Error MemoryLimit::refusal(KeyspaceId id) const {
  const auto* const keyspace = metadata_.keyspaces().find(id);
  const auto& pool = pool_of(id);
  if (keyspace == nullptr || pool.bytes() == 0) {
    return {ErrorCode::kOom, {}};
  }
  const bool is_own = pool.id() != kSharedPool;
  return {ErrorCode::kOom,
          fmt::format(
              "{} Keyspace '{}' is at {} limit of {} bytes ({}); {}, or raise the limit with {}",
              default_text(ErrorCode::kOom), keyspace->name, is_own ? "its own" : "the shared",
              pool.bytes(), pool.policy().name, remedy_for(pool),
              is_own ? fmt::format("KV.KEYSPACE ALTER {} maxmemory=SIZE", keyspace->name)
                     : "CONFIG SET maxmemory SIZE")};
}

// Scripts that were written for the shared limit may compare the whole text with that of Redis.
std::optional<Error> MemoryLimit::script_refusal(PartitionId id, std::uint64_t partition_bytes,
                                                 unsigned percent) const {
  const auto& pool = pool_of(id);
  if (!pool.is_exhausted_at(id, partition_bytes, percent)) {
    return std::nullopt;
  }
  const auto* const owner = pool.id() == kSharedPool ? nullptr : metadata_.keyspace_of(id);
  return owner != nullptr ? refusal(owner->id) : Error{ErrorCode::kOom, {}};
}

// The leader decides on a script when it sees the script's first write.
Result<bool> MemoryLimit::admits(const Session& session, const CommandSpec& spec,
                                 std::optional<ByteView> queued) const {
  const auto& pool = pool_of(session.keyspace);
  const bool is_exhausted =
      pool.is_exhausted() ||
      (KVORUM_MUTANT(kRefuseAllKeyspaces) &&
       std::ranges::any_of(pools_, [](const auto& item) { return item.second->is_exhausted(); }));
  if (!is_exhausted && !pool.is_reached()) {
    return true;
  }
  const bool may_write_in_script = spec.has(cmd::kRunsScript) && !spec.has(cmd::kReadOnly);
  const bool adds = queued ? adds_data(pool, *queued) : adds_data(pool, spec);
  if (may_write_in_script ? is_exhausted : !adds) {
    return true;
  }
  if (is_exhausted) {
    auto error = refusal(session.keyspace);
    return queued ? fail(ErrorCode::kExecAbort, "Transaction discarded because of: {}",
                         to_string(error))
                  : tl::unexpected(std::move(error));
  }
  return session.queue.empty() && !pool.must_wait();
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
  const auto hold = [&] {
    const auto& pool = find(session.keyspace);
    // The copy of `pool` keeps the gate alive if the limit is removed meanwhile.
    return pool->gate().hold(args, [this, pool, id = session.keyspace] { return refusal(id); });
  };
  return admits(session, spec,
                executes ? std::optional<ByteView>(transaction.commands) : std::nullopt)
      .map([&](bool proceeds) { return proceeds ? nullptr : hold(); });
}

}  // namespace kvorum::node
