#include "node/features/admission/workers.h"

#include <algorithm>
#include <chrono>

#include "base/ascii.h"
#include "base/mutant.h"
#include "kv/base/job_libraries.h"
#include "model/keys.h"
#include "model/keyspaces/partitions.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

constexpr std::chrono::milliseconds kRecentPop = std::chrono::hours(1);  // a job may run so long

bool any_partition(const Keyspace& keyspace, const auto& is_wanted) {
  for (const auto id : partitions_of(keyspace)) {
    if (is_wanted(id)) {
      return true;
    }
  }
  return false;
}

// A script counts if its only key is a sorted set, or if a lock hides the key's type.
bool may_remove_job(const Command& write, const Partition* replica) {
  if (const auto& spec = cmd::spec_of(write); !is_script(write)) {
    return spec.behavior.frees == cmd::Frees::kYes &&
           (spec.group == cmd::Group::kList || spec.group == cmd::Group::kZset);
  }
  if (replica == nullptr ||
      (!replica->is_locked() && replica->machine().table().sorted_sets_and_streams() == 0)) {
    return false;
  }
  std::size_t keys = 0;
  ByteView only_key;
  each_key(write, [&](ByteView key) { ++keys, only_key = key; });
  if (keys != 1 || replica->is_locked()) {
    return keys == 1;
  }
  const auto* const row = replica->machine().table().find(only_key);
  return row != nullptr && row->type() == kv::Type::kZset;
}

bool stores_retry(const CommandSpec& spec, Args args) {
  return (kv::is_push(spec) || spec.name == "zadd") && kv::is_retried_job(args.back());
}

bool is_known_absent(Partitions& partitions, const Keyspace& keyspace, ByteView key) {
  const auto* const replica = partitions.find(keyspace.partition_of(slot_of(key)));
  return replica != nullptr && replica->loader() == nullptr &&
         !replica->machine().seems_to_have(key);
}

}  // namespace

// Of a command or a transaction. The leader judges scripts by their effect.
struct Workers::Shape {
  void add(const CommandSpec& spec, Args args, bool takes_lock) {
    using enum cmd::Group;
    const auto growth = spec.behavior.growth;
    const bool is_record = spec.group == kHash || spec.group == kSet || spec.group == kZset;
    removes |= spec.behavior.frees == cmd::Frees::kYes && (is_record || spec.group == kList);
    if (spec.has(cmd::kDenyOom) && growth != cmd::Growth::kMove && !spec.has(cmd::kRunsScript)) {
      enqueues |= spec.group == kList || spec.name == "xadd";
      may_store_job |= spec.group == kList || spec.group == kZset;
      is_retry |= stores_retry(spec, args);
      declared = spec.name == "sadd" && bytes == 0 && kv::declares_queue(args[0]) ? args[0] : "";
      is_bookkeeping &= is_record || takes_lock || spec.group == kStream;
      is_size_known &= growth == cmd::Growth::kArguments || growth == cmd::Growth::kPairs;
      bytes += PendingWrites::most_stored_by(args);
    }
  }
  void add(const Command& write) {
    if (is_once(write.op)) {
      add(decoded(write.args[0]));
    } else if (is_transaction(write.op)) {
      each_command(write, [this](const Command& one) { return add(one), true; });
    } else {
      add(cmd::spec_of(write), {write.args.data(), write.args.size()},
          write.op == Op::kSet && write.has(kIfAbsent) && write.has(kRelativeTtl));
    }
  }
  kv::Writer writer() const {
    using enum kv::Writer;
    return enqueues && !removes ? kProducer : removes || is_bookkeeping ? kBookkeeper : kOther;
  }

  bool removes = false;
  bool enqueues = false;
  bool may_store_job = false;
  bool is_retry = false;
  ByteView declared = {};  // the key, if all that it adds is the declaration of a queue
  bool is_bookkeeping = true;
  bool is_size_known = true;
  std::uint64_t bytes = 0;
};

// A lane reports what a forwarded script took, and ForwardedRequest passes on a push.
void Workers::on_write(Session& session, const Command& write, const Request& request) {
  if (kv::is_pop(cmd::spec_of(write))) {
    const auto now = deps_.runtime.now().mono;
    if (popped_at_.insert_or_assign(session.keyspace, now).second) {  // others may be dropped
      std::erase_if(popped_at_, [now](const auto& one) { return now - one.second >= kRecentPop; });
    }
  }
  const bool is_local = !request.is_forwarded() && request.partition;
  if (may_remove_job(write, is_local && is_script(write) ? deps_.partitions.find(*request.partition)
                                                         : nullptr)) {
    session.holds_job = true;
  } else if (session.holds_job && is_local && kv::has_push(write)) {
    session.holds_job = false;
  }
}

ReserveClaim Workers::claim(const Session& session, const Command& write,
                            const MemoryPool* pool) const {
  Shape shape;
  shape.add(write);
  return claim(session, shape, pool);
}

ReserveClaim Workers::claim(const Session& session, const CommandSpec& spec, Args args,
                            const MemoryPool& pool) const {
  const auto has_option = [args](ByteView name) {
    constexpr std::size_t kFirstSetOption = 3;
    return std::ranges::any_of(args.subspan(kFirstSetOption),
                               [name](ByteView word) { return same_word(word, name); });
  };
  Shape shape;
  if (!session.transaction.is_open()) {
    shape.add(spec, args.subspan(1),
              spec.name == "set" && has_option("NX") && (has_option("EX") || has_option("PX")));
  } else if (spec.handler == Handler::kExec) {
    shape.add({.op = Op::kExec, .args = {"", session.transaction.commands}});
  }
  return claim(session, shape, &pool);
}

// The end of a reserve is for a job that exists only in its connection's process: Sidekiq removes a
// due job and pushes it with another command, and stores the retry of a job that it has popped.
ReserveClaim Workers::claim(const Session& session, const Shape& shape,
                            const MemoryPool* pool) const {
  const auto* const keyspace = deps_.metadata.keyspaces().find(session.keyspace);
  if (keyspace == nullptr || keyspace->leaderless() || !shape.is_size_known ||
      KVORUM_MUTANT(kNoQueueReserve)) {
    return {};
  }
  unsigned percent = 0;
  if (pool == nullptr || has_reserve(*keyspace, *pool)) {
    percent = shape.is_retry || (session.holds_job && shape.may_store_job)
                  ? kWholeReserve
                  : allowance(*keyspace, shape.writer(), pool);
    // A declaration is usually a repeat. It cannot wait like a retry, as producers send it too.
    if (!shape.declared.empty()) {
      percent =
          (is_known_absent(deps_.partitions, *keyspace, shape.declared) ? 1 : 2) * kWholeReserve;
    }
  }
  // A worker registers itself, and moves due jobs, before its first pop. Other programs write in
  // the same way, so this part of the reserve is too small to pause anyone.
  if (percent == 0 && shape.writer() == kv::Writer::kBookkeeper &&
      (shape.removes || !shape.may_store_job) && (pool == nullptr || pool->has_room_for_keys()) &&
      may_hold_jobs(*keyspace, pool, false)) {
    percent = kStartingReserve;
  }
  return {percent, shape.bytes};
}

// A refusal would lose the job, so the retry waits, even if its client disconnects.
RequestPtr Workers::admit_retry(const Session& session, const CommandSpec& spec, Args inner,
                                Args args) {
  if (session.transaction.is_open() || !stores_retry(spec, inner)) {
    return nullptr;
  }
  const auto must_wait = [this, id = session.keyspace, key = Bytes(inner[1]),
                          bytes = PendingWrites::most_stored_by(inner.subspan(1))] {
    const auto* const keyspace = deps_.metadata.keyspaces().find(id);
    if (keyspace == nullptr || keyspace->leaderless()) {
      return false;
    }
    const auto partition = keyspace->partition_of(slot_of(key));
    return !has_room_in_reserves(partition, bytes) ||
           (deps_.keys.refusal_at(partition, kWholeReserve) &&
            (deps_.partitions.find(partition) == nullptr ||
             is_known_absent(deps_.partitions, *keyspace, key)));
  };
  auto gate = must_wait() ? retries_.hold(args, {}, must_wait) : nullptr;
  if (gate != nullptr) {
    gate->timeout = Request::kNoTimeout;
  }
  return gate;
}

// Of the disk and of maxmemory, where there are any.
bool Workers::has_room_in_reserves(PartitionId id, std::uint64_t bytes) const {
  const auto& pool = deps_.maxmemory.pool_of(id);
  return (deps_.partitions.find(id) == nullptr ||
          (!deps_.disk.has_used(kWholeReserve) && deps_.disk.has_room(bytes))) &&
         (!pool.is_exhausted() || pool.fits({kWholeReserve, bytes}) || !pool.has_room_for_keys() ||
          !has_reserve(*deps_.metadata.keyspace_of(id), pool));
}

// A worker uses several connections.
unsigned Workers::allowance(const Keyspace& keyspace, kv::Writer writer,
                            const MemoryPool* pool) const {
  using enum kv::Writer;
  const bool is_worker = writer == kConsumer || (writer != kProducer && has_recent_pop(keyspace)) ||
                         (writer == kBookkeeper && may_hold_jobs(keyspace, pool, true));
  return writer == kFinisher ? kWholeReserve : is_worker ? kBookkeepingReserve : 0;
}

bool Workers::may_hold_jobs(const Keyspace& keyspace, const MemoryPool* pool,
                            bool only_lists) const {
  return any_partition(keyspace, [&](PartitionId id) {
    const auto* const replica = deps_.partitions.find(id);
    if (replica == nullptr) {
      return pool != nullptr && pool->by_partition().size() > 1;
    }
    const auto& table = replica->machine().table();
    return table.lists() > 0 || (!only_lists && table.sorted_sets_and_streams() > 0);
  });
}

bool Workers::has_recent_pop(const Keyspace& keyspace) const {
  const auto now = deps_.runtime.now().mono;
  const auto own = popped_at_.find(keyspace.id);
  return (own != popped_at_.end() && now - own->second < kRecentPop) ||
         any_partition(keyspace, [&](PartitionId id) {
           auto* const replica = deps_.partitions.find(id);
           const auto at = replica != nullptr ? replica->machine().table().popped_at() : WallMs();
           return at != WallMs() &&
                  replica->clock().at(now).value() - at.value() < kRecentPop.count();
         });
}

bool Workers::has_reserve(const Keyspace& keyspace, const MemoryPool& pool) const {
  return pool.id() != kSharedPool || (pool.has_room_for_keys() && has_recent_pop(keyspace));
}

std::optional<Error> Workers::script_refusal(PartitionId id, const kv::ScriptEffect& effect) const {
  const auto* const keyspace = deps_.metadata.keyspace_of(id);
  if (keyspace == nullptr || keyspace->leaderless()) {
    return effect.adds_keys ? deps_.keys.refusal_at(id, 0) : std::nullopt;
  }
  auto refusal = effect.takes_job ? pause_of(id) : std::nullopt;
  const auto percent = allowance(*keyspace, effect.writer, nullptr);
  if (!refusal && effect.adds_keys && !KVORUM_MUTANT(kScriptIgnoresKeyLimit)) {
    refusal = deps_.keys.refusal_at(id, percent);
  }
  if (!refusal && effect.adds_data && effect.bytes && !KVORUM_MUTANT(kScriptIgnoresCeiling)) {
    refusal = deps_.maxmemory.refusal_at(id, *effect.bytes, percent);
  }
  return !refusal && effect.adds_data && deps_.disk.has_used(percent) ? deps_.disk.refusal()
                                                                      : refusal;
}

std::optional<Error> Workers::pause_of(PartitionId id) const {
  if (KVORUM_MUTANT(kWorkersNeverPause)) {
    return std::nullopt;
  }
  if (deps_.disk.has_used(kPausingReserve)) {
    return deps_.disk.refusal();
  }
  auto refusal = deps_.keys.refusal_at(id, kPausingReserve);
  if (!refusal && deps_.maxmemory.is_reached()) {
    const auto& pool = deps_.maxmemory.pool_of(id);
    if (pool.has_room_for_keys()) {
      refusal = deps_.maxmemory.refusal_at(id, pool.usage_of(id).bytes, kPausingReserve);
    }
  }
  return refusal;
}

std::size_t Workers::paused_keyspaces() const {
  const auto is_paused = [this](PartitionId id) { return pause_of(id).has_value(); };
  return static_cast<std::size_t>(
      std::ranges::count_if(deps_.metadata.keyspaces().keyspaces, [&](const Keyspace& keyspace) {
        return !keyspace.leaderless() && any_partition(keyspace, is_paused) &&
               has_recent_pop(keyspace);
      }));
}

}  // namespace kvorum::node
