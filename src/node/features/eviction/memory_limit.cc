#include "node/features/eviction/memory_limit.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <iterator>

#include "base/mutant.h"
#include "kv/commands/opcodes.h"
#include "model/cluster/meta.h"
#include "model/keyspaces/partitions.h"
#include "model/transaction.h"
#include "node/base/version.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {

namespace {

// Redis also refuses to move an element, which is how some workers take a job.
bool adds_data(const CommandSpec& spec, bool counts_moves) {
  return spec.has(cmd::kDenyOom) && (counts_moves || spec.behavior.growth != cmd::Growth::kMove);
}

ByteView remedy_for(const MemoryPool& pool) {
  if (pool.policy().order == EvictionPolicy::Order::kNone) {
    return "delete keys";
  }
  return pool.policy().only_volatile && pool.total().candidates == 0
             ? "delete keys, give keys a TTL"
             : "retry when eviction has caught up";
}

bool may_write_in_script(const CommandSpec& spec) {
  return spec.has(cmd::kRunsScript) && !spec.has(cmd::kReadOnly);
}

// What the command's arguments put into one key. Zero if only running it would show that.
std::uint64_t bytes_for_one_key(const Command& command) {
  using enum cmd::Growth;
  if (!is_write(command.op) || is_once(command.op) || is_transaction(command.op)) {
    return 0;
  }
  const auto& spec = cmd::spec_of(command);
  const auto growth = spec.behavior.growth;
  if (!spec.has(cmd::kDenyOom) || spec.group == cmd::Group::kScript ||
      (growth != kArguments && growth != kPairs && growth != kPadded && growth != kRestore)) {
    return 0;
  }
  // The other commands can have arguments for several keys, or a value to compare with.
  const bool stores_all = spec.behavior.reach == cmd::Reach::kPerArgument && growth != kPairs;
  std::uint64_t bytes = 0;
  for (const auto argument : command.args) {
    bytes = stores_all ? bytes + argument.size() : std::max<std::uint64_t>(bytes, argument.size());
  }
  return kv::Table::kKeyOverhead + bytes;
}

bool has_writes_in_progress(const Session& session) {
  return std::ranges::any_of(session.queue, [](const Pending& earlier) {
    return !earlier.request->is_immediate() && earlier.request->access != Request::Access::kRead;
  });
}

// Until the children of a split have loaded their keys, each counts an equal share of its parent.
std::optional<MemoryPool::Usage> inherited_usage(
    const Keyspace& keyspace, PartitionId id,
    const std::map<PartitionId, MemoryPool::Usage>& known) {
  if (keyspace.former_layouts.empty()) {
    return std::nullopt;
  }
  const auto& layout = keyspace.former_layouts.back();
  const auto parent = known.find(ancestor_of(keyspace, id, layout));
  if (parent == known.end()) {
    return std::nullopt;
  }
  const auto children = keyspace.partitions / layout.partitions;
  const auto& usage = parent->second;
  return MemoryPool::Usage{usage.bytes / children, usage.keys / children,
                           usage.candidates / children};
}

}  // namespace

struct MemoryLimit::Write {
  // The leader decides on the scripts of a transaction.
  bool adds(bool counts_moves) const {
    if (!queued) {
      return adds_data(spec, counts_moves);
    }
    return !each_command({.op = Op::kExec, .args = {"", *queued}}, [=](const Command& one) {
      return is_script(one) || !adds_data(cmd::spec_of(one), counts_moves);
    });
  }

  const CommandSpec& spec;
  std::optional<ByteView> queued;  // the commands of the transaction, if this is its EXEC
  bool is_once;
  Instant arrived;
  const Claim& claim;
};

MemoryLimit::MemoryLimit(const SizeConfirmation::Deps& deps, const Metadata& metadata)
    : deps_(deps),
      metadata_(metadata),
      shared_(std::make_shared<MemoryPool>(deps, kSharedPool, PendingWrites())),
      pools_{{kSharedPool, shared_}} {}

void MemoryLimit::configure(std::uint64_t shared_bytes, const EvictionPolicy& shared_policy) {
  for (const auto& [id, pool] : pools_) {
    pool->set_bytes(0);
  }
  shared_->set_bytes(shared_bytes);
  shared_->set_policy(shared_policy);
  by_first_partition_ = {{kSharedPool, shared_}};
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    if (!keyspace.maxmemory) {
      continue;
    }
    auto& pool = pools_[keyspace.original_partition()];
    if (pool == nullptr) {
      pool = std::make_shared<MemoryPool>(deps_, keyspace.original_partition(),
                                          shared_->pending().sibling());
    }
    pool->set_bytes(KVORUM_MUTANT(kIgnoreKeyspaceLimit) ? 0 : *keyspace.maxmemory);
    pool->set_policy(keyspace.eviction);
    by_first_partition_[keyspace.first_partition] = pool;
  }
  is_on_ = std::ranges::any_of(pools_, [](const auto& item) { return item.second->bytes() != 0; });
  oversized_bytes_ = UINT64_MAX;
  for (const auto& [id, pool] : pools_) {
    oversized_bytes_ = std::min(oversized_bytes_, pool->oversized_bytes());
  }
  // This also empties the pools that are no longer used, and resumes their writes.
  measured_revision_.reset();
  drain();
  std::erase_if(pools_, [](const auto& item) {
    return item.first != kSharedPool && item.second->by_partition().empty();
  });
}

const std::shared_ptr<MemoryPool>& MemoryLimit::find(PartitionId id) const {
  if (pools_.size() == 1) {
    return shared_;
  }
  const auto& pool = std::prev(by_first_partition_.upper_bound(id))->second;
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
      const auto* const replica = deps_.partitions.find(id);
      const auto last = replica != nullptr ? known[id] : MemoryPool::Usage();
      pool.add_partition(id, inherited_usage(keyspace, id, known).value_or(last),
                         deps_.groups.find(id));
      if (replica != nullptr) {
        pool.measure(*replica);
      }
    }
  };
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    if (const auto own = pools_.find(keyspace.original_partition());
        keyspace.maxmemory && own != pools_.end()) {
      add(keyspace, *own->second);
    }
    if (!keyspace.leaderless() && (!keyspace.maxmemory || KVORUM_MUTANT(kOwnLimitCountsAsShared))) {
      add(keyspace, *shared_);
    }
  }
}

void MemoryLimit::refresh() {
  if (const auto revision = deps_.partitions.revision() + deps_.groups.revision();
      std::exchange(measured_revision_, revision) != revision ||
      KVORUM_MUTANT(kOwnLimitCountsAsShared)) {
    measure_all();
  }
  for (const auto& [id, pool] : pools_) {
    pool->begin_refresh();
  }
  deps_.partitions.ready().each([this](Partition& partition) {
    if (partition.id() != kMetaPartition) {
      auto& pool = *find(partition.id());
      pool.measure(partition);
      pool.note_writes(partition);
    }
  });
  is_reached_ = is_exhausted_ = false;
  for (const auto& [id, pool] : pools_) {
    pool->end_refresh(deps_.partitions);
    is_reached_ = is_reached_ || pool->is_reached();
    is_exhausted_ = is_exhausted_ || pool->is_exhausted();
  }
}

void MemoryLimit::drain() {
  refresh();
  for (const auto& [id, pool] : pools_) {
    pool->confirmation().drain();
  }
}

void MemoryLimit::refresh_all() {
  for (const auto& [id, partition] : deps_.partitions) {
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
  return keyspace != nullptr && pool.bytes() != 0 &&
         deps_.partitions.any([&](const Partition& one) {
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

Result<void> MemoryLimit::check_size(const Keyspace& keyspace, const Command& write) const {
  const auto& pool = pool_of(keyspace.first_partition);
  const auto is_oversized = [&pool](const Command& one) {
    return bytes_for_one_key(one) >= pool.oversized_bytes();
  };
  if (keyspace.leaderless() || !kv::any_command(write, is_oversized)) {
    return {};
  }
  const Error error{
      ErrorCode::kOom,
      fmt::format("{} The value is too large for keyspace '{}': it would evict the other keys to "
                  "meet the limit of {} bytes ({})",
                  default_text(ErrorCode::kOom), keyspace.name, pool.bytes(), pool.policy().name)};
  return std::unexpected(is_transaction(write.op) ? discarded_because_of(error) : error);
}

std::optional<Error> MemoryLimit::refusal_at(PartitionId id, std::uint64_t partition_bytes,
                                             unsigned percent) const {
  const auto* const owner = pool_of(id).is_exhausted_at(id, partition_bytes, percent)
                                ? metadata_.keyspace_of(id)
                                : nullptr;
  return owner != nullptr ? std::optional(refusal(owner->id)) : std::nullopt;
}

Error MemoryLimit::refusal(KeyspaceId id, const Write& write) const {
  auto error = refusal(id);
  return write.queued ? discarded_because_of(error) : error;
}

MemoryLimit::Decision MemoryLimit::decide(const Session& session, const Write& write) {
  auto& pool = *find(session.keyspace);
  const auto& spec = write.spec;
  if (KVORUM_MUTANT(kRefuseAllKeyspaces) && adds_data(spec, true) && !pool.is_exhausted() &&
      is_exhausted_) {
    return Decision::kRefuse;
  }
  if (!pool.is_reached()) {
    return Decision::kProceed;
  }
  const auto decision = decide_at_limit(pool, session, write);
  const bool may_delete =
      write.queued.has_value() ||
      (!session.transaction.is_open() && (spec.has(cmd::kWrite) || may_write_in_script(spec)));
  if (decision == Decision::kProceed && may_delete) {
    pool.confirmation().forget(session.id);
  }
  return decision;
}

// The leader decides on a script while it evaluates it.
MemoryLimit::Decision MemoryLimit::decide_at_limit(MemoryPool& pool, const Session& session,
                                                   const Write& write) const {
  const bool is_shared = pool.id() == kSharedPool;
  if (may_write_in_script(write.spec) ? pool.is_exhausted() : !write.adds(is_shared)) {
    return Decision::kProceed;
  }
  if (!pool.is_exhausted()) {
    return session.queue.empty() && !pool.must_wait() ? Decision::kProceed : Decision::kAwaitRoom;
  }
  if (is_decided_by_host(pool, session, write)) {
    return Decision::kProceed;
  }
  const auto claim = write.claim();
  const bool is_checked_by_exec = !write.queued && session.transaction.is_open();
  if ((!is_shared || claim.has_reserve) && (is_checked_by_exec || !write.adds(false))) {
    return Decision::kProceed;
  }
  const bool fits = pool.fits(claim);
  const bool is_confirmed =
      pool.confirmation().covers(session.id, write.arrived) || KVORUM_MUTANT(kRefuseByStaleSize);
  if (leader_checks_growth(pool, claim.has_reserve) &&
      (write.queued || write.is_once || claim.is_for_leader)) {
    // The leader sees all deletions only in its own partition.
    return fits || is_confirmed || pool.by_partition().size() == 1 ? Decision::kProceed
                                                                   : Decision::kAwaitSize;
  }
  if (fits && !write.is_once) {  // a host cannot log the refusal of KV.ONCE
    return Decision::kProceed;
  }
  return is_confirmed ? Decision::kRefuse : Decision::kAwaitSize;
}

// The host's ReadIndex round also sees a deletion that a follower has acknowledged before its
// leader applied it. The leader's report does not.
bool MemoryLimit::is_decided_by_host(const MemoryPool& pool, const Session& session,
                                     const Write& write) const {
  const auto& partitions = pool.by_partition();
  const bool is_forwarded = write.queued.has_value() || (!session.transaction.is_open() &&
                                                         write.spec.handler == Handler::kData &&
                                                         write.spec.group != cmd::Group::kScript);
  return is_forwarded && !write.is_once && partitions.size() == 1 &&
         deps_.partitions.find(partitions.begin()->first) == nullptr;
}

Result<bool> MemoryLimit::admit(const Session& lane, const Command& command, Instant arrived,
                                const Claim& claim) {
  const bool is_numbered = is_once(command.op);
  const auto unwrapped = is_numbered ? decoded(command.args[0]) : Command();
  const auto& inner = is_numbered ? unwrapped : command;
  const Write write{cmd::spec_of(inner),
                    is_transaction(inner.op) ? std::optional(inner.args[1]) : std::nullopt,
                    is_numbered, arrived, claim};
  const auto decision = decide(lane, write);
  if (decision == Decision::kRefuse) {
    return std::unexpected(refusal(lane.keyspace, write));
  }
  if (decision == Decision::kAwaitSize && !has_writes_in_progress(lane)) {
    find(lane.keyspace)->confirmation().request(lane.id);
  }
  return decision == Decision::kProceed;
}

Result<RequestPtr> MemoryLimit::admit(const Session& session, const CommandSpec& spec,
                                      const Invocation& call, Instant arrived, const Claim& claim) {
  const auto& transaction = session.transaction;
  const bool executes =
      spec.handler == Handler::kExec && transaction.state == Transaction::State::kOpen;
  const Write write{spec, executes ? std::optional<ByteView>(transaction.commands) : std::nullopt,
                    call.is_once_write(), arrived, claim};
  const auto decision = decide(session, write);
  if (decision == Decision::kProceed) {
    return nullptr;
  }
  if (decision == Decision::kRefuse) {
    return std::unexpected(refusal(session.keyspace, write));
  }
  const auto& pool = find(session.keyspace);
  // The copy of `pool` keeps the gate alive if the limit is removed meanwhile.
  const auto on_timeout = [this, pool, id = session.keyspace] { return refusal(id); };
  return decision == Decision::kAwaitRoom
             ? pool->gate().hold(call.args(), on_timeout)
             : pool->confirmation().hold(session.id, call.args(), arrived, on_timeout);
}

}  // namespace kvorum::node
