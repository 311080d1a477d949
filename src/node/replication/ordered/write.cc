#include "node/replication/ordered/write.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "commands/arguments.h"
#include "kv/commands/execute.h"
#include "kv/commands/opcodes.h"
#include "kv/storage/table.h"
#include "model/calls.h"
#include "model/keys.h"
#include "model/keyspaces/partitions.h"
#include "node/base/cluster/keyspace_change.h"
#include "node/base/options.h"
#include "node/replication/ordered/reads/read.h"

namespace kvorum::node {
namespace {

// From this size, the outbox takes over the buffer of a saved command.
constexpr std::size_t kAdoptedBytes = std::size_t{1} << 20;

// Only a string's size is exact. Any other estimate is an upper limit, such as a whole sorted set
// for one member, so it must not get a request refused or a client disconnected.
std::size_t advance_charge(const ClientMemory& memory, Op op, std::size_t estimate) {
  if (op == Op::kSet || op == Op::kGetDel || op == Op::kGetEx) {
    return estimate;
  }
  const auto half = memory.limit() / 2;
  return std::min(estimate, half - std::min(memory.used(), half));
}

void owe_reply(Session& session, Pending& pending, Op op, std::size_t bytes) {
  session.owed += bytes - std::exchange(pending.owed, bytes);
  // In advance, because one log entry may produce the replies of many clients.
  pending.charge.add(advance_charge(session.account->memory(), op, bytes));
}

// Whether it may return or store a long value. It looks up no key, so the partition may be locked.
bool may_use_long_value(const kv::Table& table, const Command& write) {
  return kv::any_command(write, [&table](const Command& one) {
    if (!may_return_data(one) && !stores_other_keys(one)) {
      return false;
    }
    bool is_long = one.op == Op::kKeys || one.op == Op::kScan || one.op == Op::kRange;
    each_key(one, [&](ByteView key) { is_long = is_long || table.may_be_long(key); });
    return is_long;
  });
}

std::size_t write_reply_bytes(const kv::Machine& machine, const Command& write) {
  if (!is_once(write.op)) [[likely]] {
    return machine.value_bytes(write);
  }
  Reader reader(write.args[0]);
  Command inner;
  return decode(reader, inner) && kv::well_formed(inner) ? machine.value_bytes(inner) : 0;
}

std::size_t read_reply_bytes(Partition& partition, const OrderedRead& read) {
  const auto command = read.command();
  return partition.machine().value_bytes(command) +
         partition.reply_turns().growth().bytes_for(command);
}

bool has_nothing_to_flush(const Partition& partition) {
  return partition.serves() && !partition.is_locked() && !partition.has_writes() &&
         partition.machine().size() == 0 && partition.machine().feed() == nullptr;
}

// The reads directly behind the first request have relied on it for their ReadIndex round.
void restart_reads_behind(const Session& session) {
  for (std::size_t i = 1; i < session.started; ++i) {
    if (session.queue[i].is_passive()) {
      continue;
    }
    auto* read = session.queue[i].as<OrderedRead>();
    if (read == nullptr) {
      break;
    }
    read->on_write_cancelled(session);
  }
}

}  // namespace

bool OrderedWrite::may_follow(Session& session, const Request&) {
  if (!partition || partition != session.started_in) {
    return false;
  }
  if (!target_.worker().await_unlocked(session.id)) {
    return false;
  }
  const bool follows_write = session.up_to_write == session.started;
  const auto owed = follows_write ? session.owed : count_reads_ahead(session);
  return owed == 0 || (owed <= kOwedBytes && deps_.sessions.has_room(session));
}

Result<void> OrderedWrite::start(Session& session, const Command& command) {
  if (!partition) {
    if (scope_ == Scope::kAllDatabases) {
      if (auto listed = list_databases(session); !listed) {
        return listed;
      }
      if (saved_command.empty()) {
        encode(command, saved_command);
      }
    }
    for (auto* const target : targets()) {
      submit(*target, command, session.id);
    }
    return {};
  }
  const auto& machine = target_.machine();
  auto& turns = target_.reply_turns();
  if (target_.is_locked() || late_check_ != nullptr) {  // its keys cannot be measured yet
    if (late_check_ != nullptr ||
        (turns.is_large(machine.table().logical_bytes()) &&
         may_use_long_value(machine.table(), command)) ||
        turns.is_large(turns.growth().add(command, nullptr))) {
      start_large(session, command);
      return {};
    }
  } else {
    gained_bytes_ = turns.growth().add(command, &machine.table());
    if (const auto bytes = write_reply_bytes(machine, command); bytes + gained_bytes_ > 0) {
      if (turns.is_large(bytes + gained_bytes_) && kv::any_command(command, may_return_data)) {
        reply_bytes_ = bytes;
        start_large(session, command);
        return {};
      }
      owe_reply(session, session.queue[session.started - 1], command.op, bytes);
    }
  }
  submit(target_, command, session.id);
  return {};
}

void OrderedWrite::start_large(Session& session, const Command& command) {
  auto& pending = session.queue[session.started - 1];
  if (late_check_ == nullptr && take_turn(session, command)) {
    owe_reply(session, pending, command.op, *reply_bytes_);
    return submit(target_, command, session.id);
  }
  if (session.started > 1) {  // it would not hear of its turn
    turn_.reset();
    reply_bytes_.reset();
  }
  is_deferred_ = true;
  pending.owed = kOwedBytes + 1;
  session.owed += pending.owed;
  if (saved_command.empty()) {
    encode(command, saved_command);
  }
}

void OrderedWrite::resume(Session& session) {
  if (!target_.serves()) {  // it times out without effect
    return turn_.reset();
  }
  const auto command = decoded(saved_command);
  const bool was_measured = reply_bytes_.has_value();
  if (passes_late_check(session, command) && take_turn(session, command)) {
    if (was_measured) {  // its record may have expired while it waited
      target_.reply_turns().growth().add(
          command, target_.is_locked() ? nullptr : &target_.machine().table());
    }
    is_deferred_ = false;
    owe_reply(session, session.queue.front(), command.op, *reply_bytes_);
    submit(target_, command, session.id);
  }
}

bool OrderedWrite::passes_late_check(const Session& session, const Command& command) {
  if (late_check_ == nullptr) {
    return true;
  }
  if (late_check_->refusal || !target_.worker().await_unlocked(session.id)) {
    return false;
  }
  if (auto passed = late_check_->check(command); !passed) {
    late_check_->refusal = std::move(passed.error());
    return false;
  }
  late_check_.reset();
  return true;
}

void OrderedWrite::reply(Session& session) {
  CHECK(late_check_ != nullptr && late_check_->refusal, "a write replies before it is applied");
  restart_reads_behind(session);
  session.receipt = receipt();
  session.receipt.outcome = outcome_of(late_check_->refusal->code);
  deps_.sessions.reply(session).error(*late_check_->refusal);
}

bool OrderedWrite::take_turn(const Session& session, const Command& command) {
  auto& turns = target_.reply_turns();
  if (!reply_bytes_) {
    if (!target_.worker().await_unlocked(session.id)) {
      return false;
    }
    reply_bytes_ = write_reply_bytes(target_.machine(), command);
    gained_bytes_ = turns.growth().add(command, &target_.machine().table());
  }
  const auto bytes = *reply_bytes_ + gained_bytes_;
  if (!turns.is_large(bytes)) {
    return true;
  }
  if (turns.expects_large() && !deps_.sessions.has_memory(session, *reply_bytes_)) {
    ReplyTurns::pause(turn_);
    return false;
  }
  return turns.admit(turn_, bytes, session.id);
}

Error OrderedWrite::refusal() const {
  if (ReplyTurns::waits(turn_)) {
    return ReplyTurns::refusal();
  }
  if (is_deferred_ && reply_bytes_ && target_.serves()) {
    return deps_.sessions.memory().refuse();
  }
  return target_.is_locked() && target_.raft().leader()
             ? Error{ErrorCode::kNoLeader,
                     "the database is busy with a long command; nothing was done"}
             : deps_.groups.no_leader(target_.id());
}

void OrderedWrite::submit(Partition& target, const Command& command, ConnId conn) {
  target.cold().prefetch(command);
  auto& outbox = target.outbox();
  seals_ = outbox.seals();
  if (saved_command.size() >= kAdoptedBytes && saved_command.size() > outbox.open_bytes() &&
      partition && !may_redirect) {
    outbox.adopt(std::exchange(saved_command, {}), conn);  // `command` points into it
  } else {
    outbox.push(command, conn);
  }
  ++outstanding_;
}

std::optional<Error> OrderedWrite::cancel(Session& session) {
  const auto partitions = targets();
  const auto applying = partition ? target_.progress_of(session.id) : std::nullopt;
  std::optional<Instant> recent;
  for (const auto* const target : partitions) {
    recent = std::max(recent, target->progress().recent());
  }
  if (is_deferred_) {
    recent = std::max(recent, target_.worker().progress_ahead(ReplyTurns::waits(turn_),
                                                              reply_bytes_.has_value()));
  }
  if (const auto progress = applying ? applying : recent) {
    session.stalled = *progress;
    return std::nullopt;
  }
  bool never_sent = flushed_ == nullptr
                        ? outstanding_ == partitions.size()
                        : outstanding_ == partitions.size() + flushed_->rounds.size() &&
                              flushed_->logged.size() == partitions.size();
  for (auto* const target : partitions) {
    never_sent = target->outbox().abandon(session.id) && never_sent;
  }
  restart_reads_behind(session);
  if (!never_sent && !is_deferred_ && !KVORUM_MUTANT(kUnknownAsFailure)) {
    return Error{ErrorCode::kUnknown, {}};
  }
  return refusal();
}

std::optional<Error> OrderedWrite::on_keyspace_dropped(Session& session, bool started) {
  if (started && scope_ == Scope::kAllDatabases) {  // the other databases must not reply later
    for (const auto& [id, target] : deps_.partitions) {
      target->outbox().abandon(session.id);
    }
  }
  return started && !is_deferred_
             ? Error{ErrorCode::kUnknown,
                     "the keyspace was dropped while the command was in progress"}
             : deps_.keyspaces.missing();
}

Request::AfterSplit OrderedWrite::on_split(Session& session, bool started) {
  if (!started || is_deferred_ || redirect) {
    return AfterSplit::kNeedsRoute;
  }
  for (auto* const target : targets()) {  // those of other databases must not reply later
    target->outbox().abandon(session.id);
  }
  return AfterSplit::kUnknown;
}

bool OrderedWrite::uses(PartitionId id) const {
  return id == terms_.partition || covered_.contains(id) ||
         (flushed_ != nullptr &&
          (std::ranges::contains(flushed_->logged, id) || flushed_->rounds.contains(id)));
}

Result<void> OrderedWrite::list_databases(const Session& session) {
  const auto& chosen = *deps_.keyspaces.of(session);
  flushed_ = std::make_unique<Flushed>();
  for (const auto& keyspace : deps_.metadata.keyspaces().keyspaces) {
    if (!flushes_all(chosen, keyspace)) {
      continue;
    }
    for (const auto id : partitions_of(keyspace)) {
      auto* const replica = deps_.partitions.find(id);
      if (replica == nullptr) {
        return fail(ErrorCode::kNoLeader,
                    "this node has no replica of partition {}; nothing was done", id.value());
      }
      if (keyspace.id != chosen.id && has_nothing_to_flush(*replica)) {
        flushed_->rounds[id] = replica->read_index().request(session.id, deps_.runtime.now().mono);
        ++outstanding_;
      } else {
        flushed_->logged.push_back(id);
      }
    }
  }
  return {};
}

void OrderedWrite::finish_rounds(Session& session) {
  auto& rounds = flushed_->rounds;
  for (auto next = rounds.begin(); next != rounds.end();) {
    auto* const replica = deps_.partitions.find(next->first);
    if (replica == nullptr || replica->read_index().confirmed() < next->second) {
      ++next;
      continue;
    }
    next = rounds.erase(next);
    // The reply comes from the last entry, so there has to be one.
    if (--outstanding_ > 0 && has_nothing_to_flush(*replica)) {
      session.raise_bound(replica->id(), replica->machine().applied());
    } else {
      flushed_->logged.push_back(replica->id());
      submit(*replica, decoded(saved_command), session.id);
    }
  }
}

boost::container::small_vector<Partition*, 4> OrderedWrite::targets() const {
  if (partition) {
    return {&target_};
  }
  if (scope_ == Scope::kKeyspace) {
    return {covered_.all().begin(), covered_.all().end()};
  }
  boost::container::small_vector<Partition*, 4> open;
  for (const auto id : flushed_->logged) {
    if (auto* const target = deps_.partitions.find(id)) {
      open.push_back(target);
    }
  }
  return open;
}

std::size_t OrderedWrite::count_reads_ahead(Session& session) {
  for (auto i = session.started; i > 0; --i) {
    auto& ahead = session.queue[i - 1];
    if (ahead.is_passive()) {
      continue;
    }
    const auto* read = ahead.as<OrderedRead>();
    if (read == nullptr || ahead.owed > 0) {
      break;
    }
    // A script may need any amount of memory, and could not wait for it while the log is applied.
    const auto& task = read->task();
    const bool is_unknown = task != nullptr && task->holds_script && !task->is_done() &&
                            target_.worker().memory().is_limited();
    ahead.owed =
        1 + (is_unknown || read->is_watch() ? kOwedBytes : read_reply_bytes(target_, *read));
    session.owed += ahead.owed;
  }
  return session.owed;
}

}  // namespace kvorum::node
