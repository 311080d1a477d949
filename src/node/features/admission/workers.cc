#include "node/features/admission/workers.h"

#include <algorithm>
#include <array>
#include <functional>

#include "base/address.h"
#include "base/checksum.h"
#include "base/mutant.h"
#include "kv/machine/evaluation/effects.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/keyspaces/partitions.h"
#include "model/transaction.h"
#include "node/features/admission/celery_retry.h"
#include "node/replication/ordered/partition.h"

namespace kvorum::node {
namespace {

// The part of a reserve from which a write is refused, in percent.
constexpr unsigned kEnqueueShare = 0;  // the limit itself, wherever the reserve begins
constexpr unsigned kClientShare = 20;
// Below the point at which workers resume, so that producers cannot prolong a pause.
constexpr unsigned kWorkerEnqueueShare = 40;
// A worker can start although others have taken their shares, and its start pauses nobody.
constexpr unsigned kRegistrationShare = kResumingReserve;
constexpr unsigned kWorkerShare = 80;
constexpr unsigned kPutBackShare = kWholeReserve;

// The rows are those of kv::JobShape::Kind, and the columns those of kv::Writer.
// clang-format off
constexpr std::array<std::array<unsigned, 4>, 3> kReserveShares{{
    // other        newcomer            worker               holder
    {kEnqueueShare, kEnqueueShare,      kWorkerEnqueueShare, kPutBackShare},  // an enqueue
    {kClientShare,  kRegistrationShare, kRegistrationShare,  kPutBackShare},  // a small ZADD
    {kClientShare,  kRegistrationShare, kWorkerShare,        kPutBackShare},  // another write
}};
// clang-format on

constexpr std::array<std::pair<unsigned, ByteView>, 5> kRefusedWrites{{
    {kPutBackShare, "all writes"},
    {kWorkerShare, "all writes except jobs that workers put back"},
    {kWorkerEnqueueShare, "all enqueues, and to clients that are not workers"},
    {kClientShare, "clients that are not workers"},
    {kEnqueueShare, "enqueues by clients that are not workers"},
}};

// What a client may write as a newcomer, and the least that a write counts.
constexpr std::uint64_t kNewcomerBytes = 8192;
constexpr std::uint64_t kNewcomerWriteBytes = 256;
constexpr Duration kWorkerRenewal = WorkerList::kLifetime / 2;

ClientKey client_key_of(const Session& session) {
  const auto* const user = session.login.user;
  return {session.keyspace, joined_checksum(user != nullptr ? ByteView(user->name) : ByteView(),
                                            split_host_port(session.address).host)};
}

PutBackCredit* put_back_credit_of(const Session& session) {
  auto* const credit = session.jobs.credit.get();
  return credit != nullptr && credit->client.first == session.keyspace ? credit : nullptr;
}

}  // namespace

// Of a write that has not run. Its scripts count for nothing, because the leader measures them.
struct Workers::Shape : kv::JobShape {
  static constexpr std::size_t kUnknownBytes = std::size_t{1} << 32;

  Shape(const Partitions& replicas, const Keyspace& in) : partitions(replicas), keyspace(in) {}

  void add_command(const CommandSpec& spec, Args args, bool is_in_transaction) {
    using enum cmd::QueueUse;
    const auto growth = spec.behavior.growth;
    if (spec.has(cmd::kRunsScript)) {
      has_script = has_script || spec.has(cmd::kWrite);
      return;
    }
    if (!spec.has(cmd::kDenyOom) || growth == cmd::Growth::kMove || args.empty()) {
      return add(spec, 0, is_in_transaction);
    }
    const auto most = PendingWrites::most_stored_by(args);
    const auto use = spec.queue_use;
    add(spec, use == kSchedule ? stored_bytes(args[0]) + most : 0, is_in_transaction);
    bytes += most;
    is_size_known = is_size_known && spec.script_id != 0 &&
                    (growth == cmd::Growth::kArguments || growth == cmd::Growth::kPairs);
    pushes = pushes || use == kPush;
    job_bytes +=
        use == kPush || use == kSchedule ? PendingWrites::element_bytes(args.subspan(1)) : 0;
    if (!is_in_transaction && spec.script_id != 0) {  // what scripts can call can be evaluated
      key = args[0];
      message = pushes ? args.back() : ByteView();
    }
  }
  void add_write(const Command& write, bool is_in_transaction = false) {
    if (is_once(write.op)) {
      add_write(decoded(write.args[0]));
    } else if (is_transaction(write.op)) {
      each_command(write, [this](const Command& one) { return add_write(one, true), true; });
    } else {
      add_command(cmd::spec_of(write), {write.args.data(), write.args.size()}, is_in_transaction);
    }
  }
  std::size_t stored_bytes(ByteView name) const {
    const auto* const replica = partitions.find(keyspace.partition_of(slot_of(name)));
    if (replica == nullptr || replica->loader() != nullptr) {
      return kUnknownBytes;
    }
    const auto& table = replica->machine().table();
    const auto* const row = table.find(name);
    return row == nullptr ? 0 : replica->is_locked() ? kUnknownBytes : table.logical_bytes(*row);
  }
  bool may_be_put_back() const { return job_bytes > 0 && !has_script; }
  std::uint64_t& part_of(PutBackCredit& credit) const {
    return pushes ? credit.pushes : credit.schedules;
  }
  bool is_put_back(const Session& session) const {
    auto* const credit = put_back_credit_of(session);
    return credit != nullptr && may_be_put_back() && bytes <= part_of(*credit) &&
           !KVORUM_MUTANT(kNoPutBackCredit);
  }

  const Partitions& partitions;
  const Keyspace& keyspace;
  std::uint64_t bytes = 0;      // the most that it adds, if is_size_known
  std::uint64_t job_bytes = 0;  // of the elements of its pushes and ZADDs
  bool is_size_known = true;
  bool pushes = false;
  std::optional<ByteView> key;  // of a single command that adds data
  ByteView message;             // the last element, if that is a push
};

Workers::Workers(const Deps& deps)
    : deps_(deps), list_({deps.runtime, deps.cluster, deps.partitions, deps.maxmemory}) {
  deps.sessions.on_taken(std::bind_front(&Workers::on_taken, this));
}

void Workers::tick() {
  const auto now = deps_.runtime.now().mono;
  if (now >= renew_at_) {
    renew_at_ = now + kWorkerRenewal;
    newcomer_bytes_.clear();
    for (auto* const session : deps_.sessions.select(
             [](const Session& one) { return one.jobs.has_popped && is_blocked(one); })) {
      on_taken(*session, {.has_popped = true});
    }
  }
  list_.tick(deps_.maxmemory.is_on() || deps_.keys.is_reached());
  if (!is_full()) {
    return newcomer_bytes_.clear();
  }
  for (const auto& keyspace : deps_.cluster.metadata.keyspaces().keyspaces) {
    if (!keyspace.leaderless() && list_.has_workers(keyspace.id)) {
      for (const auto id : partitions_of(keyspace)) {
        check_pause(id);
      }
    }
  }
}

const Keyspace* Workers::ordered_keyspace(const Session& session) const {
  const auto* const keyspace = deps_.cluster.keyspaces.of(session);
  return keyspace != nullptr && !keyspace->leaderless() ? keyspace : nullptr;
}

bool Workers::has_reserve(const Keyspace& keyspace, const MemoryPool* pool) const {
  return !keyspace.leaderless() && (pool == nullptr || pool->has_room_for_keys()) &&
         (list_.has_workers(keyspace.id) || list_.may_hold_queue(keyspace)) &&
         !KVORUM_MUTANT(kNoQueueReserve);
}

bool Workers::has_used(PartitionId id, unsigned percent, std::uint64_t bytes) const {
  if ((deps_.disk.has_used(percent) && deps_.partitions.find(id) != nullptr) ||
      deps_.keys.has_used(id, percent)) {
    return true;
  }
  const auto* const pool = deps_.maxmemory.is_exhausted() ? &deps_.maxmemory.pool_of(id) : nullptr;
  return pool != nullptr && pool->has_room_for_keys() &&
         pool->is_exhausted_at(id, pool->usage_of(id).bytes + bytes, percent);
}

bool Workers::has_used(const Keyspace& keyspace, unsigned percent, std::uint64_t bytes) const {
  for (const auto id : partitions_of(keyspace)) {
    if (has_used(id, percent, bytes)) {
      return true;
    }
  }
  return false;
}

bool Workers::check_pause(PartitionId id) {
  if (is_full() && has_used(id, kPausingReserve) && !KVORUM_MUTANT(kWorkersNeverPause)) {
    paused_.insert(id);
  }
  return paused_.contains(id);
}

// A node can see a write before the mark that it has raised. That is no reason to stay paused.
void Workers::resume() {
  const auto percent = list_.take_adopted_mark() || KVORUM_MUTANT(kWorkersResumeEarly)
                           ? kPausingReserve
                           : kResumingReserve;
  std::erase_if(paused_, [&](PartitionId id) { return !has_used(id, percent); });
}

bool Workers::is_paused(const Keyspace& keyspace) const {
  const auto first = paused_.lower_bound(keyspace.first_partition);
  return first != paused_.end() && keyspace.has(*first);
}

std::size_t Workers::paused_keyspaces() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      deps_.cluster.metadata.keyspaces().keyspaces,
      [this](const Keyspace& one) { return is_paused(one) && list_.has_workers(one.id); }));
}

ByteView Workers::refused_writes(const Keyspace& keyspace) const {
  constexpr unsigned kNearly = 5;  // a write that would reach its share is refused too
  if (is_full() && has_reserve(keyspace) && has_used(keyspace, 0)) {
    for (const auto& [share, writes] : kRefusedWrites) {
      if (has_used(keyspace, share - std::min(share, kNearly))) {
        return writes;
      }
    }
  }
  return {};
}

kv::Writer Workers::client_writer(const Session& session, const Shape& shape) const {
  using enum kv::Writer;
  if (shape.has_script ? session.jobs.has_popped && put_back_credit_of(session) != nullptr
                       : shape.is_put_back(session)) {
    return kHolder;
  }
  if (!is_full() && !list_.has_workers(session.keyspace)) {
    return kOther;
  }
  const auto client = client_key_of(session);
  if (list_.contains(client)) {
    return kWorker;
  }
  const auto written = newcomer_bytes_.find(client);
  const bool is_new =
      newcomer_bytes_.size() < WorkerList::kMaxWorkers &&
      (written != newcomer_bytes_.end() ? written->second : 0) + shape.bytes < kNewcomerBytes;
  return is_new && !KVORUM_MUTANT(kNoNewcomers) ? kNewcomer : kOther;
}

kv::Writer Workers::writer_of(const Session& session, const Shape& shape) const {
  using enum kv::Writer;
  const auto writer =
      session.hosted != nullptr ? session.jobs.writer : client_writer(session, shape);
  if (writer == kHolder) {  // an origin of cluster version 21 says so of any write
    return shape.has_script || shape.may_be_put_back() ? kHolder : kWorker;
  }
  if ((writer == kWorker || !is_shared()) && is_full() && is_celery_retry(shape.message)) {
    return kHolder;
  }
  return shape.pops ? kWorker : writer;
}

unsigned Workers::share_of(const kv::JobShape& shape, kv::Writer writer) const {
  using enum kv::Writer;
  const auto kind = shape.kind();
  // Before nodes share their workers, any client may be one.
  if (writer == kHolder ? shape.has_script : !is_shared() && kind != kv::JobShape::Kind::kEnqueue) {
    writer = kWorker;
  }
  return kReserveShares.at(std::to_underlying(kind)).at(std::to_underlying(writer));
}

ReserveClaim Workers::claim(const Session& session, const Command& write,
                            const MemoryPool* pool) const {
  const auto* const keyspace = ordered_keyspace(session);
  if (keyspace == nullptr) {
    return {};
  }
  Shape shape(deps_.partitions, *keyspace);
  shape.add_write(write);
  return claim(session, shape, pool);
}

ReserveClaim Workers::claim(const Session& session, const CommandSpec& spec, Args args,
                            const MemoryPool& pool) const {
  if (session.transaction.is_open()) {
    const auto queued =
        spec.handler == Handler::kExec ? ByteView(session.transaction.commands) : "";
    return claim(session, Command{.op = Op::kExec, .args = {"", queued}}, &pool);
  }
  Shape shape(deps_.partitions, *ordered_keyspace(session));
  shape.add_command(spec, args.subspan(1), false);
  return claim(session, shape, &pool);
}

ReserveClaim Workers::claim(const Session& session, const Shape& shape,
                            const MemoryPool* pool) const {
  const bool may_use_reserve = has_reserve(shape.keyspace, pool);
  unsigned share = 0;
  if (may_use_reserve) {
    // A script may add nothing, or pop. Only its leader finds that out.
    share = share_of(shape, shape.has_script ? kv::Writer::kWorker : writer_of(session, shape));
  }
  // An update of an existing key may add nothing.
  const bool is_for_leader = pool != nullptr && shape.key && is_shared() &&
                             (pool->total().bytes < pool->full_at(share) ||
                              (!shape.pushes && shape.stored_bytes(*shape.key) > 0));
  return {shape.is_size_known ? share : 0, shape.bytes, may_use_reserve, is_for_leader};
}

void Workers::identify(const Session& session, Command& write, Request& request) const {
  const bool may_be_worker = session.hosted != nullptr ? session.jobs.writer != kv::Writer::kOther
                                                       : session.jobs.credit != nullptr ||
                                                             list_.has_workers(session.keyspace);
  const auto* const keyspace = may_be_worker || is_full() ? ordered_keyspace(session) : nullptr;
  if (keyspace == nullptr) {
    return;
  }
  Shape shape(deps_.partitions, *keyspace);
  shape.add_write(write);
  request.sent_by = writer_of(session, shape);
  if (request.kind != Request::Kind::kOrderedWrite || !request.partition) {
    return;
  }
  const auto& pool = deps_.maxmemory.pool_of(*request.partition);
  if (shape.bytes > 0 && pool.is_exhausted() &&
      MemoryLimit::leader_checks_growth(pool, has_reserve(*keyspace, &pool))) {
    if (is_transaction(write.op) || is_once(write.op)) {
      write.flags |= kLimitsGrowth;
      if (!is_shared() && pool.total().bytes < pool.full_at(claim(session, shape, &pool).percent)) {
        write.flags |= kUsesReserve;
      }
    } else if (shape.key && is_shared()) {
      write.flags |= kChecksGrowth;
    }
  }
  if (is_shared() && (shape.has_script || limits_growth(write))) {
    kv::set_writer(write, request.sent_by);
  }
}

void Workers::count_write(Session& session, const Command& write, kv::Writer writer) {
  const auto* const keyspace = session.lane == nullptr ? ordered_keyspace(session) : nullptr;
  if (keyspace == nullptr) {
    return;
  }
  // Already now, because a pop may wait, and a pipeline may continue with a push.
  if (const auto& spec = cmd::spec_of(write); kv::takes_job(spec)) {
    return on_taken(session, {.has_popped = spec.queue_use == cmd::QueueUse::kPop});
  }
  if (writer == kv::Writer::kWorker) {
    return;
  }
  Shape shape(deps_.partitions, *keyspace);
  shape.add_write(write);
  if (writer != kv::Writer::kHolder) {
    if ((shape.bytes > 0 || shape.has_script) && shape.kind() != kv::JobShape::Kind::kEnqueue &&
        newcomer_bytes_.size() < WorkerList::kMaxWorkers && has_used(*keyspace, 0)) {
      newcomer_bytes_[client_key_of(session)] += std::max(shape.bytes, kNewcomerWriteBytes);
    }
  } else if (shape.is_put_back(session) && has_used(*keyspace, kWorkerEnqueueShare, shape.bytes)) {
    auto& credit = *session.jobs.credit;
    shape.part_of(credit) -= shape.bytes;
    if (const auto& pool = deps_.maxmemory.pool_of(keyspace->id); pool.is_exhausted()) {
      deps_.maxmemory.mark_of(pool).raise(shape.job_bytes -
                                          std::min(shape.job_bytes, credit.last_job_bytes));
    }
  }
}

void Workers::on_taken(Session& session, const kv::Taken& taken) {
  auto& jobs = session.jobs;
  const auto now = deps_.runtime.now().mono;
  if (put_back_credit_of(session) == nullptr || now - jobs.noted_at >= 1s ||
      (taken.has_popped && !jobs.has_popped)) {
    const auto client = client_key_of(session);
    if (jobs.credit == nullptr || jobs.credit->client != client) {
      if (!credits_.contains(client)) {
        std::erase_if(credits_, [](const auto& one) { return one.second.expired(); });
      }
      jobs = {};
      jobs.credit = credits_[client].lock();
      if (jobs.credit == nullptr) {
        credits_[client] = jobs.credit = std::make_shared<PutBackCredit>(PutBackCredit{client});
      }
    }
    if (taken.has_popped) {
      list_.note_pop(client);
    }
    // Otherwise removals could keep a worker's pops from being noted.
    jobs.noted_at = taken.has_popped || !jobs.has_popped ? now : jobs.noted_at;
    jobs.has_popped = jobs.has_popped || taken.has_popped;
  }
  if (taken.has_removed) {
    auto& credit = *jobs.credit;
    const auto gain = 2 * std::uint64_t{taken.bytes} + PutBackCredit::kSlackBytes;
    for (auto* const part : {&credit.pushes, &credit.schedules}) {
      *part += *part < PutBackCredit::kMaxJobs * gain ? gain : 0;
    }
    credit.last_job_bytes = taken.bytes;
  }
}

kv::LimitState Workers::limit_state(PartitionId id, std::uint64_t partition_bytes) const {
  const auto& pool = deps_.maxmemory.pool_of(id);
  const bool is_at_maxmemory = pool.is_exhausted_at(id, partition_bytes, 0);
  const auto* const keyspace =
      is_at_maxmemory || is_full() ? deps_.cluster.metadata.keyspace_of(id) : nullptr;
  if (keyspace == nullptr) {
    return {};
  }
  return {
      true, has_reserve(*keyspace),
      is_at_maxmemory && !MemoryLimit::leader_checks_growth(pool, has_reserve(*keyspace, &pool))};
}

std::optional<Error> Workers::growth_refusal(PartitionId id, const kv::WriteEffect& effect) {
  const auto* const keyspace = deps_.cluster.metadata.keyspace_of(id);
  if (keyspace == nullptr) {
    return std::nullopt;
  }
  const auto& shape = effect.shape;
  const bool hands_out_job = shape.has_script && shape.pops;
  const auto writer = hands_out_job ? kv::Writer::kHolder : effect.writer;
  const bool adds_data = effect.bytes > effect.bytes_before;
  const auto refusal_from = [&](unsigned share) {
    return deps_.disk.has_used(share)
               ? deps_.disk.refusal()
               : deps_.keys.refusal_at(id, share).value_or(deps_.maxmemory.refusal(keyspace->id));
  };
  if (hands_out_job && adds_data && check_pause(id)) {
    return refusal_from(kResumingReserve);
  }
  // The job would then exist only at the worker, which may find no room to put it back.
  const bool is_by_worker = writer >= kv::Writer::kWorker || !is_shared();
  if (effect.returns_element && is_by_worker && has_used(id, kWorkerShare)) {
    return refusal_from(kWorkerShare);
  }
  const auto percent = effect.limits.has_reserve ? share_of(shape, writer) : 0;
  if (effect.adds_keys && deps_.keys.has_used(id, percent) &&
      !KVORUM_MUTANT(kScriptIgnoresKeyLimit)) {
    return deps_.keys.refusal_at(id, percent);
  }
  if (!adds_data) {
    return std::nullopt;
  }
  if (deps_.disk.has_used(percent)) {
    return deps_.disk.refusal();
  }
  // Libraries that use scripts keep their finished jobs, so a pause would never end.
  const bool raises_mark =
      shape.has_script && writer == kv::Writer::kHolder && percent == kWorkerShare;
  return maxmemory_refusal(id, effect, percent, raises_mark);
}

// A write that begins below the limit runs whatever its size.
std::optional<Error> Workers::maxmemory_refusal(PartitionId id, const kv::WriteEffect& effect,
                                                unsigned percent, bool raises_mark) {
  const auto& pool = deps_.maxmemory.pool_of(id);
  if (effect.ignores_maxmemory || !pool.is_exhausted_at(id, effect.bytes_before, 0) ||
      (effect.shape.has_script && KVORUM_MUTANT(kScriptIgnoresCeiling))) {
    return std::nullopt;
  }
  auto& mark = deps_.maxmemory.mark_of(pool);
  const auto rise = raises_mark ? std::min(effect.bytes - effect.bytes_before, mark.room()) : 0;
  auto refusal = deps_.maxmemory.refusal_at(id, effect.bytes - rise, percent);
  if (!refusal) {
    mark.raise(rise);
  }
  return refusal;
}

}  // namespace kvorum::node
