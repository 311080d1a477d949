#include "node/replication/ordered/reads/read.h"

#include <algorithm>
#include <boost/container/static_vector.hpp>
#include <chrono>
#include <utility>

#include "base/mutant.h"
#include "kv/commands/execute.h"
#include "kv/commands/lookups.h"
#include "kv/commands/scripts.h"
#include "kv/machine/evaluation/effects.h"
#include "kv/machine/evaluation/redirect.h"
#include "kv/storage/table.h"
#include "model/calls.h"
#include "model/cluster/meta.h"
#include "model/entry.h"
#include "model/keyspaces/partitions.h"
#include "model/levels/level.h"
#include "model/range_command.h"
#include "node/base/session/transaction.h"
#include "node/replication/ordered/write.h"

namespace kvorum::node {
namespace {

// How old the state may be that a read is answered from, by this node's clock, which may run a
// fifth too slow; 0: no older than the read.
Duration bound_of(const Level& met) {
  return met.kind == LevelKind::kBounded ? Duration(std::chrono::milliseconds(met.bound_ms)) / 5 * 4
                                         : Duration();
}

constexpr std::size_t kMaxShortReplyBytes = std::size_t{4} << 20;

kv::ReadContext read_context_of(const Partition& partition, const Runtime& runtime) {
  return {partition.clock().at(runtime.now().mono), runtime.options().kv.lookups};
}

bool lags_behind(const Partition& partition, const Session& session) {
  return partition.machine().applied() < session.lower_bound(partition.id());
}

// It spares the reads of all other partitions a second lookup of their keys.
bool may_have_long_strings(const Partition& partition) {
  return partition.machine().table().may_have_sparse_string() && !partition.is_locked();
}

bool returns_long_string(const Partition& partition, const Command& command) {
  return (command.op == Op::kGet || command.op == Op::kGetRange || command.op == Op::kMGet) &&
         !partition.machine().table().strings_fit(command.args.size(), kMaxShortReplyBytes) &&
         partition.machine().value_bytes(command) > kMaxShortReplyBytes;
}

bool needs_fiber(const Partition& partition, const Command& command) {
  return kv::may_take_long(command) ||
         (command.op == Op::kMGet && command.args.size() > 1 &&
          (partition.is_locked() || returns_long_string(partition, command)));
}

// Most reads that can be long turn out to be short, which saves the cost of a task.
bool is_short_range(const Partition& partition, const Command& command) {
  return command.op == Op::kAsk && !partition.is_locked() &&
         kv::is_short_read(command, partition.machine().table());
}

// MGET returns only strings, and its reply is built as a whole.
bool are_short_strings(const Partition& partition, const std::vector<Bytes>& keys) {
  constexpr std::size_t kMaxBytes = std::size_t{1} << 20;
  const auto& table = partition.machine().table();
  std::size_t bytes = 0;
  return !partition.is_locked() && std::ranges::all_of(keys, [&](const Bytes& key) {
    const auto* const row = table.find(key);
    return row != nullptr && row->type() == kv::Type::kString &&
           (bytes += table.value_bytes(*row)) <= kMaxBytes;
  });
}

}  // namespace

bool OrderedRead::reply_at_once(Session& session, const Command& command) {
  const bool waits = !session.queue.empty() || names_many(command) || !waits_for_nothing(session) ||
                     (needs_fiber(target_, command) && !is_short_range(target_, command)) ||
                     (may_have_long_strings(target_) && returns_long_string(target_, command)) ||
                     !fetch_values(session, command) || !has_memory(session, command) ||
                     (target_.has_deadlines() && sees_expired(command));
  if (waits && !(KVORUM_MUTANT(kOverrunOrder) && !is_watch() && !target_.is_locked())) {
    return false;
  }
  if (SavedKey::can_hold(command)) {
    reply_get(session, kv::KeyRef(command.args[0]));
  } else {
    reply(session, command);
  }
  return true;
}

Command OrderedRead::command() const {
  if (!key_.has_value()) {
    return decoded(saved_command);
  }
  Command get;
  get.op = Op::kGet;
  get.args.push_back(key_.get(saved_command).key);
  return get;
}

void OrderedRead::prepare(Session& session, const Command& command) {
  if (command.op == Op::kGet) {
    const kv::KeyRef key(command.args[0]);
    if (session.started == 1) {  // the others are prefetched just before their replies
      target_.expect_read(key);
    }
    if (SavedKey::can_hold(command)) {
      key_.set(key);
    }
  } else if (is_script(command)) {
    target_.expect_read(kv::KeyRef(kv::likely_key(command)));
  }
  if (!key_.is_inline() && saved_command.empty()) {
    encode(command, saved_command);
  }
  if (key_.has_value()) {
    target_.cold().prefetch(command);
  } else if (is_walk(command.op)) {
    walk_.reset(new Scan{Walk(command, scope_.ids(), true), {}, {}, {}});
  } else if (command.op == Op::kRange) {
    range_ = std::make_unique<RangeRead>(command, scope_.ids());
  } else if (names_many(command)) {
    const auto kept = decoded(saved_command);
    walk_.reset(new Scan{Walk(kept, {terms_.partition}), {}, {}, {}});
  } else if (!everywhere() && !is_watch()) {
    target_.cold().prefetch(command);
    const bool ranges = session.up_to_write == 0 && is_short_range(target_, command);
    short_at_ = ranges ? target_.machine().applied() : Index();
    task_ = !ranges && needs_fiber(target_, command)
                ? target_.worker().make_read(command, session.id)
                : nullptr;
  }
}

Result<void> OrderedRead::start(Session& session, const Command& command) {
  started_at_ = target_.machine().last_version();
  prepare(session, command);
  // A linearizable read is not served by a write that was sent before it came, nor a bounded one by
  // a write that is older than its bound: the write's node may learn of its commit when others have
  // long overwritten what the read looks for.
  const auto& met = terms_.met;
  const auto bound = bound_of(met);
  const bool fresh = bound > Duration() || is_linearizable(met);
  for (auto i = std::min(session.up_to_write, session.started - 1); i > 0; --i) {
    const auto& ahead = session.queue[i - 1];
    if (const auto* write = ahead.as<OrderedWrite>()) {
      behind_write_ = !fresh || deps_.runtime.now().mono - ahead.arrived < bound ||
                      KVORUM_MUTANT(kReadBehindSent) || !write->is_sent();
      break;
    }
  }
  if (behind_write_ || met.kind == LevelKind::kPrefix) {
    return {};
  }
  if (everywhere()) {
    for (auto* const one : scope_.all()) {
      barriers_.push_back(rounds_of(*one).request(session.id, deps_.runtime.now().mono,
                                                  lags_behind(*one, session) ? Duration() : bound));
    }
    return {};
  }
  auto& target = target_;
  const bool here = !session.seen_index || session.seen_partition == target.id();
  if (met.kind != LevelKind::kLinearizable && here) {
    at_least_ = session.lower_bound(target.id());
    if (target.machine().applied() < at_least_) {
      target.read_index().wait_applied(at_least_, session.id);
    }
    if (met.kind == LevelKind::kSequential) {
      return {};
    }
  }
  // Linearizable or bounded; or sequential in another partition than the session's, where only a
  // confirmed index keeps its order (Lev-Ari et al., Modular composition of coordination services,
  // USENIX ATC 2016). A new round also covers all that the session has seen there.
  barrier_ = rounds_of(target).request(session.id, deps_.runtime.now().mono,
                                       !here && lags_behind(target, session) ? Duration() : bound);
  return {};
}

void OrderedRead::restart_rounds(Session& session) {
  session.saw_newer_in.reset();
  for (std::size_t i = 0; i < session.started; ++i) {
    if (auto* read = session.queue[i].as<OrderedRead>(); read != nullptr && read->barrier_ != 0) {
      read->started_at_ = read->target_.machine().last_version();
      read->barrier_ = read->rounds_of(read->target_).request(session.id, deps_.runtime.now().mono);
    }
  }
}

bool OrderedRead::ready(Session& session) {
  restart_outdated_rounds(session);
  if (!is_new_enough() || !await_expiry(session)) {
    return leave_queue();
  }
  if (short_at_ && short_at_ != target_.machine().applied()) {
    if (const auto range = command(); !is_short_range(target_, range)) {
      task_ = target_.worker().make_read(range, session.id);
      short_at_ = Index();
    }
  }
  if (deps_.sessions.memory().is_half_full() && !has_memory(session, command())) {
    return leave_queue();
  }
  if (needs_task(session)) {
    return continue_task(session);
  }
  if (range_ != nullptr) {
    return deps_.keyspace_reader.ranges().read(*range_, session.id);
  }
  if (walk_ != nullptr) {
    return continue_scan(session.id) && stream(session);
  }
  return target_.machine().cold() == 0 ? await_unlocked(session) : fetch_with_pipeline(session);
}

// In a long pipeline, the values that came when the reads started may have been evicted again.
bool OrderedRead::fetch_with_pipeline(const Session& session) {
  constexpr std::size_t kReads = 64;
  if (fetch_values(session, command())) {
    return true;
  }
  auto pending = session.queue.begin();
  for (auto left = std::min(session.started, kReads); left > 0; --left, ++pending) {
    const auto* const read = pending->as<OrderedRead>();
    if (read != nullptr && read != this && read->key_.has_value() && &read->target_ == &target_) {
      target_.cold().prefetch(read->command());
    }
  }
  return false;
}

bool OrderedRead::needs_task(const Session& session) {
  if (task_ == nullptr && walk_ == nullptr && may_have_long_strings(target_)) [[unlikely]] {
    if (const auto read = command(); returns_long_string(target_, read)) {
      task_ = target_.worker().make_read(read, session.id);
    }
  }
  return task_ != nullptr;
}

bool OrderedRead::await_unlocked(const Session& session) {
  if (!everywhere()) {
    return !target_.is_locked() || KVORUM_MUTANT(kReadUncommitted) ||
           target_.worker().await_unlocked(session.id);
  }
  return std::ranges::all_of(
      scope_.all(), [&](Partition* one) { return one->worker().await_unlocked(session.id); });
}

bool OrderedRead::has_memory(const Session& session, const Command& command) const {
  if (!deps_.sessions.memory().is_half_full()) {
    return true;
  }
  const auto bytes = reply_bytes(command);
  return bytes <= ClientMemory::kMinSmallBytes / 2 || deps_.sessions.has_memory(session, bytes);
}

std::size_t OrderedRead::reply_bytes(const Command& command) const {
  const bool has_begun = task_ != nullptr && task_->state != ReadTask::State::kWaiting;
  return has_begun || walk_ != nullptr || everywhere() || command.op == Op::kScan ||
                 target_.is_locked()
             ? 0
             : target_.machine().value_bytes(command);
}

bool OrderedRead::leave_queue() {
  if (task_ != nullptr) {
    task_->leave_queue();
  }
  return false;
}

bool OrderedRead::continue_task(Session& session) {
  if (!task_->is_done() && !target_.machine().scripts().is_current() &&
      kv::uses_catalog(command())) {
    deps_.partitions.wake_after_apply(kMetaPartition, session.id);
    return leave_queue();
  }
  if (!deps_.sessions.has_room(session)) {
    return leave_queue();
  }
  if (!target_.worker().try_read(task_, target_.clock().at(deps_.runtime.now().mono))) {
    return false;
  }
  redirect = may_redirect ? kv::redirect_in(task_->result.reply) : std::nullopt;
  if (redirect) {
    return false;
  }
  const bool done = stream_task(session, true);
  if (!done) {
    deps_.runtime.yield(session.id);
  }
  return done;
}

bool OrderedRead::stream_task(Session& session, bool is_paced) {
  if (task_->unsent.remaining_bytes() <= kReplyPartBytes) {
    return true;
  }
  auto& reply = deps_.sessions.reply(session);
  if (!task_->is_streaming() && terms_.with_receipt) {
    Receipt receipt;
    describe(task_->result.found, task_->index, receipt);
    receipt.node = deps_.runtime.self();
    reply.receipt_ahead(receipt);
    reply.array(2);
  }
  auto& unsent = task_->unsent;
  is_paced ? unsent.write_part(kReplyPartBytes, reply)
           : unsent.write_elements(kReplyPartBytes, reply);
  return unsent.remaining_bytes() == 0;
}

void OrderedRead::on_write_cancelled(const Session& session) {
  behind_write_ = false;
  barrier_ = rounds_of(target_).request(session.id, deps_.runtime.now().mono);
}

const Partition* OrderedRead::quarantined() const {
  for (const auto* const one : scope_.all()) {
    if (one->integrity().quarantined()) {
      return one;
    }
  }
  return target_.integrity().quarantined() ? &target_ : nullptr;
}

bool OrderedRead::is_new_enough() const {
  if (quarantined() != nullptr && !is_streaming()) {
    return false;
  }
  if (behind_write_) {
    return true;  // that write has been answered, else it would still be ahead
  }
  if (!everywhere()) {
    auto& target = target_;
    return rounds_of(target).confirmed() >= barrier_ && target.machine().applied() >= at_least_;
  }
  return std::equal(barriers_.begin(), barriers_.end(), scope_.all().begin(),
                    [this](std::uint64_t barrier, Partition* one) {
                      return rounds_of(*one).confirmed() >= barrier;
                    });
}

bool OrderedRead::waits_for_nothing(const Session& session) {
  const auto& met = terms_.met;
  if (everywhere() || met.kind == LevelKind::kLinearizable || is_watch()) {
    return false;
  }
  auto& target = target_;
  const bool lags = lags_behind(target, session);
  if (accepts_lease()) {
    // The host reads the clock after the request's bytes, so a pause cannot prolong the lease.
    return !lags && target.can_read_by_lease(deps_.runtime.now().mono);
  }
  if (met.kind == LevelKind::kPrefix) {
    return true;
  }
  if (const auto bound = bound_of(met); bound > Duration()) {
    return !lags && target.read_index().is_within(bound, deps_.runtime.now().mono);
  }
  return KVORUM_MUTANT(kStaleSequential) ||
         (!lags && (!session.seen_index || session.seen_partition == target.id()));
}

bool OrderedRead::fetch_values(const Session& session, const Command& command) {
  // Of those over all partitions KV.DUMP alone shows values, and is refused.
  return await_unlocked(session) && (target_.machine().cold() == 0 || everywhere() ||
                                     target_.cold().fetch_values(command, session.id));
}

bool OrderedRead::continue_scan(ConnId conn) {
  auto& walking = *walk_;
  auto& walk = walking.walk;
  std::size_t seen = 0;
  while (!walk.done() && !deps_.memory.is_too_long(walk.bytes())) {
    auto& target = everywhere() ? scope_.at(walk.partition()) : target_;
    const auto& machine = target.machine();
    if (seen >= static_cast<std::size_t>(kv::kScanRows)) {
      deps_.runtime.yield(conn);
      return false;
    }
    if (!target.worker().await_unlocked(conn)) {
      return false;
    }
    if (walking.held != target.id()) {
      walking.held = target.id();
      walking.hold = target.applier().hold();
      walking.index = machine.applied();
    } else if (walking.index != machine.applied()) {  // a snapshot has taken the rows' place
      walking.held = PartitionId();
      walk.restart();
      continue;
    }
    const auto read = walk.next();
    if ((read.op == Op::kMGet || read.op == Op::kDump) &&
        machine.exceeds(read, deps_.runtime.options().kv.command_memory_bytes - walk.bytes())) {
      walk.overflow();
      break;
    }
    if (!target.cold().fetch_values(read, conn)) {
      return false;
    }
    machine.read(read, read_context_of(target, deps_.runtime), walk);
    seen += share_of(machine.size());
  }
  walking.hold.reset();
  return true;
}

bool OrderedRead::stream(Session& session) {
  auto& walking = *walk_;
  if ((!walking.streaming && deps_.memory.is_too_long(walking.walk.bytes())) ||
      !deps_.sessions.has_room(session)) {
    return true;
  }
  auto& reply = deps_.sessions.reply(session);
  if (!std::exchange(walking.streaming, true) && terms_.with_receipt) {
    reply.array(2);
  }
  if (!walking.walk.tell(reply)) {
    deps_.runtime.yield(session.id);
    return false;
  }
  return true;
}

void OrderedRead::reply(Session& session) {
  if (key_.has_value() && task_ == nullptr) {
    if (!prefetched_ && session.started > 1 && !target_.is_locked()) {
      prefetch_pipeline(session);
    }
    reply_get(session, key_.get(saved_command));
  } else {
    reply(session, command());
  }
}

void OrderedRead::prefetch_pipeline(const Session& session) const {
  constexpr std::size_t kKeys = 16;
  boost::container::static_vector<kv::KeyRef, kKeys> keys;
  auto pending = session.queue.begin();
  for (auto left = std::min(session.started, kKeys); left > 0; --left, ++pending) {
    auto* const read = pending->as<OrderedRead>();
    if (read != nullptr && read->key_.has_value() && &read->target_ == &target_) {
      read->prefetched_ = true;
      keys.push_back(read->key_.get(read->saved_command));
    }
  }
  target_.machine().prefetch({keys.data(), keys.size()});
}

void OrderedRead::reply_get(Session& session, const kv::KeyRef& key) {
  auto& reply = deps_.sessions.reply(session);
  if (terms_.with_receipt) {
    reply.array(2);
  }
  const auto found = target_.machine().get(key, reply);
  hit = found.version != Version();
  finish(session, Op::kGet, found, target_.machine().applied());
}

void OrderedRead::reply(Session& session, const Command& command) {
  auto& target = target_;
  auto& reply = deps_.sessions.reply(session);
  // It has not begun if the write behind the read comes first.
  auto* const walk = walk_ != nullptr && walk_->held ? walk_.get() : nullptr;
  const bool streaming = is_streaming();
  if (terms_.with_receipt && !streaming) {
    reply.array(2);
  }
  const auto keyspace = [&]() -> const Keyspace& { return *deps_.keyspaces.of(session); };
  kv::RowRead found;
  if (command.op == Op::kWatch) {
    deps_.watches.watch(session, scope_, command, reply);
  } else if (task_ != nullptr) {
    task_->unsent.write_rest(reply);
    found = task_->result.found;
    deps_.authorizer.log_script_denials(session, task_->result.denials);
  } else if (walk != nullptr) {
    const bool too_long = !streaming && deps_.memory.is_too_long(walk->walk.bytes());
    too_long ? reply.error(MemoryBudget::too_long()) : walk->walk.reply(reply);
  } else if (range_ != nullptr && range_->unread.empty()) {
    reply_page(range_->page, reply);
  } else if (everywhere()) {
    deps_.keyspace_reader.read_all(scope_.all(), command, reply);
  } else if (command.op == Op::kScan && keyspace().partitions > 1) {
    deps_.keyspace_reader.scan(keyspace(), target, command, reply);
  } else {
    found = target.machine().read(command, read_context_of(target, deps_.runtime), reply);
  }
  finish(session, command.op, found,
         task_ != nullptr                   ? task_->index
         : walk != nullptr && !everywhere() ? walk->index
                                            : target.machine().applied());
}

inline Path OrderedRead::path() const {
  if (barrier_ == 0 && barriers_.empty()) {
    return behind_write_ ? Path::kLog : accepts_lease() ? Path::kLease : Path::kLocal;
  }
  if (!accepts_lease()) {
    return Path::kReadIndex;
  }
  const auto is_leased = [](Partition* one) { return one->lease_index().is_confirmed_by_lease(); };
  if (!everywhere()) {
    return is_leased(&target_) ? Path::kLease : Path::kReadIndex;
  }
  return std::ranges::any_of(scope_.all(), is_leased) ? Path::kLease : Path::kReadIndex;
}

[[gnu::always_inline]] inline void OrderedRead::describe(const kv::RowRead& found, Index index,
                                                         Receipt& receipt) const {
  begin_receipt(receipt);
  receipt.path = path();
  if (receipt.path == Path::kLocal && bound_of(terms_.met) > Duration()) {
    receipt.age_ms = std::chrono::ceil<std::chrono::milliseconds>(
                         deps_.runtime.now().mono - target_.read_index().confirmed_as_of())
                         .count();
  }
  receipt.index = index;
  receipt.version = found.version;
  receipt.tag = found.tag;
  receipt.term = target_.machine().applied_term();
  receipt.replicas = 1;
  receipt.durable = deps_.runtime.options().durable;
}

void OrderedRead::finish(Session& session, Op op, const kv::RowRead& found, Index index) {
  auto& target = target_;
  const bool looks_inside = op == Op::kDump || op == Op::kDigest;
  const bool keeps_receipt = looks_inside && session.hosted == nullptr;  // else the origin does
  const auto unused = keeps_receipt ? std::make_unique<Receipt>() : nullptr;
  auto& receipt = keeps_receipt ? *unused : session.receipt;
  describe(found, index, receipt);
  if (receipt.path == Path::kLocal && !looks_inside) {
    target.note_local_read();
  }
  if (op == Op::kOnceReply) {  // it stands for a write up to this index
    session.writes.add_committed(terms_.partition, index, target.raft().config().voters.size());
  }
  // A prefix read may be older than what the session saw before it: it takes no place from that.
  if (terms_.met.kind != LevelKind::kPrefix) {
    session.see(terms_.partition, receipt.index);
  } else {
    session.raise_bound(terms_.partition, receipt.index);
  }
  if (everywhere()) [[unlikely]] {
    for (const auto* const one : scope_.all()) {
      session.raise_bound(one->id(), one->machine().applied());
    }
    receipt.suits_mget = range_ != nullptr && terms_.with_receipt && session.login.may_do_all &&
                         scope_.all().size() == 1 && are_short_strings(target, range_->page.keys);
  }
  if (session.started > 1 && !session.started_in &&
      (found.version != Version() ? found.version : target.machine().last_version()) >
          started_at_) {
    session.saw_newer_in = partition;
  }
  if (terms_.with_receipt) {
    deps_.sessions.reply_receipt(receipt, deps_.sessions.reply(session));
  }
}

}  // namespace kvorum::node
