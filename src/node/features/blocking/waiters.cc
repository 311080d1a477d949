#include "node/features/blocking/waiters.h"

#include <algorithm>
#include <chrono>
#include <iterator>

#include "base/check.h"
#include "base/mutant.h"
#include "kv/storage/table.h"
#include "model/keys.h"
#include "node/base/version.h"

namespace kvorum::node {
namespace {

// Longer timeouts would overflow Instant, and mean none.
constexpr std::chrono::milliseconds kLongestWait = std::chrono::years(100);

constexpr Duration kPauseCheckInterval = 100ms;

// As Waiter::deferred_bytes: the pop waits for its partition's lock.
constexpr std::size_t kUnmeasuredPop = SIZE_MAX;

ConnId outbox_owner(const Waiter& waiter) { return ConnId(waiter.id | kDetachedWrite); }
WaiterId waiter_of(ConnId owner) { return owner.value() & ~kDetachedWrite; }

bool has_write(const Waiter& waiter) {
  return waiter.phase == Waiter::Phase::kPopping || waiter.phase == Waiter::Phase::kPuttingBack;
}

Command pop_command(const Waiter& waiter) {
  auto pop = waiter.source ? waiter.command->for_source(*waiter.source) : waiter.command->command();
  if (waiter.follows_pop) {
    pop.flags |= kFollowsPop;
  }
  return pop;
}

// It looks up no key, so the partition may be locked.
bool may_return_much(Partition& replica, const Command& pop) {
  auto& turns = replica.reply_turns();
  const auto& table = replica.machine().table();
  const auto gained = turns.growth().bytes_for(pop);
  bool is_long = gained > 0;
  if (turns.is_large(table.logical_bytes() + gained)) {
    each_key(pop, [&](ByteView key) { is_long = is_long || table.may_be_long(key); });
    return is_long;
  }
  return false;
}

// A forwarded pop may have waited for long on another host, so a slow round does not end it. It
// needs the round only before it times out.
bool may_skip_read_index(const Waiter& waiter) {
  return waiter.origin != nullptr && !waiter.command->is_read() && waiter.timer < waiter.deadline &&
         waiter.replica->raft().leader();
}

}  // namespace

std::size_t popped_bytes(Partition& replica, const Command& pop) {
  return replica.machine().value_bytes(pop) + replica.reply_turns().growth().bytes_for(pop);
}

Waiter& Waiters::add(ConnId conn, Partition& replica, std::unique_ptr<BlockingCommand> command,
                     Instant arrived) {
  auto& waiter = waiters_.try_emplace(waiters_.end(), next_id_)->second;
  waiter.id = next_id_++;
  waiter.conn = conn;
  waiter.partition = replica.id();
  waiter.replica = &replica;
  waiter.command = std::move(command);
  waiter.arrived = arrived;
  const std::chrono::milliseconds timeout(waiter.command->timeout_ms());
  if (timeout > 0ms && timeout <= kLongestWait) {
    waiter.deadline = waiter.arrived + timeout;
  }
  return waiter;
}

Waiter& Waiters::start(ConnId conn, Partition& replica, std::unique_ptr<BlockingCommand> command,
                       Duration blocked_before, WaitOrigin* origin) {
  auto& waiter = add(conn, replica, std::move(command), deps_.runtime.now().mono - blocked_before);
  waiter.origin = origin;
  const bool may_pop = origin == nullptr || origin->take_confirmation();
  if (stopping_) {
    close(waiter);
  } else if (waiter.command->is_read()) {
    confirm(waiter);
  } else if (!has_backlog(waiter) || (origin != nullptr && !replica.raft().leader())) {
    if (origin != nullptr && may_pop) {
      origin->on_unused_confirmation();
    }
    enqueue(waiter);
    confirm(waiter);
  } else if (may_pop) {
    pop(waiter);
  } else {
    enqueue(waiter);  // reserves the element until the confirmation arrives
    request_pop(waiter);
  }
  return waiter;
}

bool Waiters::may_extend(const Waiter& waiter) const {
  const auto& outbox = waiter.replica->outbox();
  return waiter.phase == Waiter::Phase::kPopping && waiter.barrier == 0 && !waiter.missed_at &&
         !waiter.source && !waiter.error && !stopping_ && waiter.deferred_bytes == 0 &&
         waiter.seals == outbox.seals() && waiter.open_commands == outbox.open_commands() &&
         waiter.command->pop_form() && !is_paused_(waiter.partition) && !is_held_(waiter.partition);
}

std::size_t Waiters::count_pops(Partition& replica, const Demand& demand,
                                bool is_behind_move) const {
  std::size_t pops = 0;
  for (const auto& source : demand.sources) {
    const auto supply = supply_of(replica, source, SIZE_MAX).value_or(0);
    // The move may fill an empty key, and other clients may be waiting for that.
    if (deps_.scheduler.reserved(replica.id(), source) > 0 || (is_behind_move && supply == 0)) {
      return 0;
    }
    pops += (supply + demand.count - 1) / demand.count;
  }
  return pops;
}

Waiter& Waiters::extend(Waiter& ahead, std::unique_ptr<BlockingCommand> command) {
  CHECK(may_extend(ahead), "a pop would depend on another client's command");
  auto& waiter = add(ahead.conn, *ahead.replica, std::move(command), deps_.runtime.now().mono);
  ahead.is_pipelined = waiter.is_pipelined = waiter.follows_pop = true;
  ahead.next = waiter.id;
  pop(waiter);
  return waiter;
}

void Waiters::wait_again(Waiter& waiter) {
  waiter.is_pipelined = false;
  for (const auto& command : std::exchange(waiter.earlier_put_backs, {})) {
    waiter.replica->outbox().push(decoded(command), kPutBackOwner);
  }
  enqueue(waiter);
  std::exchange(waiter.follows_pop, false) && !stopping_ ? confirm(waiter) : block(waiter);
}

void Waiters::follow_origin(Waiter& waiter) {
  // A reader reserves nothing, so it delays nobody.
  const bool suspends = waiter.origin->is_silent() && !waiter.command->is_read();
  if (std::exchange(waiter.is_suspended, suspends) != suspends) {
    if (suspends) {
      deps_.scheduler.remove(waiter.partition, waiter.id);
    } else if (waiter.is_waiting()) {
      enqueue(waiter);
    }
  }
  if (waiter.phase == Waiter::Phase::kAsking && waiter.origin->take_confirmation()) {
    const auto allowed = authorize(waiter);
    allowed ? pop(waiter) : finish(waiter, allowed.error());
  }
}

bool Waiters::interrupt(Waiter& waiter, std::optional<Error> error) {
  const bool waiting = waiter.is_waiting() || waiter.deferred_bytes > 0 ||
                       (waiter.origin != nullptr && waiter.phase == Waiter::Phase::kPopping &&
                        !waiter.error && withdraw(waiter));
  if (waiting) {
    finish(waiter, std::move(error));
  }
  return waiting;
}

void Waiters::release(Waiter& waiter, bool delivered) {
  CHECK(waiter.conn, "a waiter is released twice");
  waiter.conn = ConnId();
  waiter.origin = nullptr;
  waiter.turn.reset();
  deps_.scheduler.remove(waiter.partition, waiter.id);
  if (waiter.phase == Waiter::Phase::kPopping && !withdraw(waiter)) {
    return;  // on_written() continues
  }
  if (delivered) {
    waiter.reply.clear();
  }
  delivered&& waiter.earlier_put_backs.empty() ? erase(waiter) : put_back(waiter);
}

void Waiters::begin_shutdown() {
  stopping_ = true;
  for (auto& [id, waiter] : waiters_) {
    if (waiter.is_waiting()) {
      close(waiter);
    }
  }
}

void Waiters::drain() {
  for (const auto id : std::exchange(written_, {})) {
    on_written(waiters_.at(id));
  }
  drain_readers();
  const auto events = deps_.scheduler.drain();
  for (const auto& [id, source] : events.grants) {
    if (auto* waiter = find(id)) {
      on_grant(*waiter, source);
    }
  }
  for (const auto id : events.stranded) {
    auto& waiter = waiters_.at(id);
    interrupt(waiter, unavailable(waiter));
  }
  inspect_confirmed();
  while (first_timer_.is_due(deps_.runtime.now().mono)) {
    auto& waiter = waiters_.at(timers_.begin()->second);
    if (!gets_time(waiter)) {
      break;
    }
    on_timer(waiter);
  }
}

void Waiters::before_detached_write(ConnId owner, const kv::Table& table) {
  if (deps_.version.allows(kRestoredDeadlinesSince) && !KVORUM_MUTANT(kPutBackWithoutDeadline)) {
    auto& waiter = waiters_.at(waiter_of(owner));
    waiter.command->note_deadline(table, waiter.source);
  }
}

ReplyWriter& Waiters::before_write(ConnId owner) { return waiters_.at(waiter_of(owner)).recorder; }

void Waiters::after_write(ConnId owner, const Applied& applied, Bytes long_reply) {
  auto& waiter = waiters_.at(waiter_of(owner));
  if (!long_reply.empty()) {
    waiter.reply = std::move(long_reply);
  }
  CHECK(!waiter.reply.empty(), "the reply of a detached write was dropped");
  waiter.applied = applied;
  written_.push_back(waiter.id);
}

void Waiters::write_missed(ConnId owner) {
  waiters_.at(waiter_of(owner)).error =
      Error{ErrorCode::kUnknown, "the command was committed, but a snapshot replaced its reply"};
  written_.push_back(waiter_of(owner));
}

// A guess from the local replica. If it is wrong, the pop finds nothing and the client blocks.
bool Waiters::has_backlog(const Waiter& waiter) const {
  auto& partition = *waiter.replica;
  if (partition.is_locked()) {
    return false;
  }
  for (const auto& source : waiter.command->demand().sources) {
    const auto reserved = deps_.scheduler.reserved(waiter.partition, source);
    if (const auto supply = supply_of(partition, source, reserved + 1); supply != 0U) {
      return supply > reserved;
    }
  }
  return false;
}

void Waiters::enqueue(const Waiter& waiter) {
  if (!waiter.is_suspended && !waiter.is_paused) {
    deps_.scheduler.add(waiter.partition, waiter.id, waiter.command->demand(), waiter.arrived);
  }
}

void Waiters::confirm(Waiter& waiter) {
  enter(waiter, Waiter::Phase::kConfirming, request_deadline());
  auto& read_index = waiter.replica->read_index();
  waiter.barrier = read_index.request(ConnId(), deps_.runtime.now().mono);
  confirming_.emplace(waiter.partition, waiter.barrier, waiter.id);
}

void Waiters::inspect_confirmed() {
  for (auto next = confirming_.begin(); next != confirming_.end();) {
    const auto [partition_id, barrier, id] = *next++;
    auto& partition = *waiters_.at(id).replica;
    if (partition.is_locked() || partition.read_index().confirmed() < barrier ||
        !gets_time(waiters_.at(id))) {
      next = confirming_.upper_bound({partition_id, UINT64_MAX, 0});
    } else {
      inspect(waiters_.at(id), partition);
    }
  }
}

void Waiters::inspect(Waiter& waiter, Partition& partition) {
  using Readiness = BlockingCommand::Readiness;
  waiter.overdue_since.reset();
  if (waiter.command->is_read()) {
    return inspect_reader(waiter);
  }
  const auto readiness = waiter.command->inspect(partition);
  const auto log_time = [&] { return partition.clock().at(deps_.runtime.now().mono); };
  if (waiter.origin != nullptr && readiness == Readiness::kEmpty) {
    if (const auto touch = waiter.command->take_touch(log_time())) {
      partition.outbox().push(*touch, ConnId());
    }
  }
  if (readiness == Readiness::kMustRun ||
      (readiness == Readiness::kEmpty && waiter.command->is_due(log_time()))) {
    request_pop(waiter);
  } else if (readiness != Readiness::kUnknown) {
    waiter.saw_empty = waiter.saw_empty || readiness == Readiness::kEmpty;
    const bool last_chance = !waiter.saw_empty && waiter.deadline <= deps_.runtime.now().mono;
    last_chance ? request_pop(waiter) : block(waiter);
  }
}

void Waiters::block(Waiter& waiter) {
  const Duration retry = waiter.is_paused ? kPauseCheckInterval
                                          : std::chrono::milliseconds(waiter.command->retry_ms());
  const Instant retry_at = retry > 0ms ? deps_.runtime.now().mono + retry : Instant::max();
  if (waiter.origin != nullptr) {
    waiter.origin->on_blocked(waiter.command->command());
  }
  const auto timer = waiter.is_held ? Instant::max() : std::min(retry_at, waiter.deadline);
  stopping_ ? close(waiter) : enter(waiter, Waiter::Phase::kBlocked, timer);
}

void Waiters::close(Waiter& waiter) {
  if (is_lane(waiter.conn) || withdraw_watch(waiter)) {
    return finish(waiter, Error{ErrorCode::kMoved, {}});
  }
  enter(waiter, Waiter::Phase::kBlocked, Instant::max());
  deps_.scheduler.remove(waiter.partition, waiter.id);
  deps_.sessions.connections().close_after_replies(waiter.conn);
}

void Waiters::on_grant(Waiter& waiter, std::size_t source) {
  if (!waiter.is_waiting() || waiter.phase == Waiter::Phase::kAsking || stopping_ ||
      waiter.is_paused || waiter.is_held || source >= waiter.command->demand().sources.size()) {
    return;
  }
  if (const auto allowed = authorize(waiter); !allowed) {
    return finish(waiter, allowed.error());
  }
  if (!waiter.command->is_read()) {
    request_pop(waiter, source);
  } else if (waiter.phase == Waiter::Phase::kBlocked) {
    confirm(waiter);  // until this replica has the entries too
  }
}

// The user's permissions may have changed during the wait.
Result<void> Waiters::authorize(const Waiter& waiter) const {
  auto& session = deps_.sessions.at(waiter.conn);
  if (session.login.may_do_all) {
    return {};
  }
  const auto command = waiter.command->command();
  const auto& spec = cmd::spec_of(command);
  std::vector<ByteView> args{spec.name};
  args.insert(args.end(), command.args.begin(), command.args.end());
  const Parsed parsed{Handler::kData, command, &spec};
  return session.hosted != nullptr ? deps_.authorizer.authorize_hosted(session, parsed, args)
                                   : deps_.authorizer.authorize(session, parsed, args);
}

void Waiters::request_pop(Waiter& waiter, std::optional<std::size_t> source) {
  if (hold(waiter)) {
    return;
  }
  waiter.source = source;
  if (waiter.origin == nullptr || KVORUM_MUTANT(kUnconfirmedPop)) {
    return pop(waiter);
  }
  enter(waiter, Waiter::Phase::kAsking, waiter.saw_empty ? waiter.deadline : Instant::max());
  waiter.origin->ask();
}

void Waiters::pop(Waiter& waiter) {
  CHECK(waiter.is_waiting() && waiter.reply.empty(),
        "a second pop would lose the first one's elements");
  if (hold(waiter)) {
    return;
  }
  waiter.is_paused = !waiter.is_pipelined && is_paused_(waiter.partition);
  if (waiter.is_paused) {
    deps_.scheduler.remove(waiter.partition, waiter.id);
    return block(waiter);
  }
  enter(waiter, Waiter::Phase::kPopping, request_deadline());
  auto& replica = *waiter.replica;
  const auto command = pop_command(waiter);
  if (!waiter.is_pipelined && may_return_much(replica, command)) {
    waiter.deferred_bytes = kUnmeasuredPop;
    return resume_pop(waiter);
  }
  send_pop(waiter, command);
}

void Waiters::resume_pop(Waiter& waiter) {
  if (waiter.deferred_bytes == 0 || is_held_(waiter.partition)) {
    return;
  }
  auto& turns = waiter.replica->reply_turns();
  if (waiter.deferred_bytes == kUnmeasuredPop) {
    if (!waiter.replica->worker().await_unlocked(waiter.conn)) {
      return;
    }
    const auto command = pop_command(waiter);
    const auto bytes = popped_bytes(*waiter.replica, command);
    waiter.deferred_bytes = turns.is_large(bytes) ? bytes : 0;
    if (waiter.deferred_bytes == 0) {
      return send_pop(waiter, command);
    }
  }
  if ((waiter.origin != nullptr && waiter.origin->is_silent()) ||
      (turns.expects_large() &&
       !deps_.sessions.has_memory(deps_.sessions.at(waiter.conn), waiter.deferred_bytes))) {
    return ReplyTurns::pause(waiter.turn);
  }
  if (turns.admit(waiter.turn, waiter.deferred_bytes, waiter.conn)) {
    waiter.deferred_bytes = 0;
    send_pop(waiter, pop_command(waiter));
  }
}

void Waiters::send_pop(Waiter& waiter, const Command& command) {
  auto& outbox = waiter.replica->outbox();
  waiter.seals = outbox.seals();
  outbox.push(command, outbox_owner(waiter));
  waiter.open_commands = outbox.open_commands();
  if (waiter.source) {  // it has a grant
    waiter.replica->proposer().on_follow_up();
  }
}

bool Waiters::withdraw(const Waiter& waiter) {
  auto& outbox = waiter.replica->outbox();
  return waiter.deferred_bytes > 0 ||
         (outbox.seals() == waiter.seals && outbox.abandon(outbox_owner(waiter)));
}

void Waiters::on_written(Waiter& waiter) {
  CHECK(has_write(waiter), "a write is applied for a waiter that has none");
  if (waiter.turn != nullptr) {
    waiter.replica->reply_turns().on_reply(waiter.reply.size());
  }
  if (waiter.phase == Waiter::Phase::kPuttingBack) {
    erase(waiter);
  } else if (!waiter.conn) {
    put_back(waiter);
  } else if (waiter.error || !kv::is_nil(waiter.reply)) {
    finish(waiter, waiter.error);
  } else {  // another client was faster, or the pop was skipped
    waiter.reply.clear();
    waiter.missed_at = waiter.applied->at.index();
    waiter.applied.reset();
    waiter.saw_empty =
        waiter.saw_empty || (!waiter.follows_pop && waiter.command->demand().sources.size() == 1);
    waiter.is_pipelined ? enter(waiter, Waiter::Phase::kMissed, Instant::max())
                        : wait_again(waiter);
    deps_.runtime.wake(waiter.conn);  // its login may have been revoked during the pop
  }
}

void Waiters::on_timer(Waiter& waiter) {
  if (deps_.partitions.find(waiter.partition) == nullptr) {
    erase(waiter);  // its keyspace was dropped, which has ended the request
  } else if (waiter.phase == Waiter::Phase::kBlocked && waiter.is_paused) {
    waiter.is_paused = is_paused_(waiter.partition);
    if (waiter.timer >= waiter.deadline) {
      finish(waiter);
    } else if (waiter.is_paused) {
      enter(waiter, waiter.phase,
            std::min(waiter.deadline, deps_.runtime.now().mono + kPauseCheckInterval));
    } else {
      enqueue(waiter);
      confirm(waiter);
    }
  } else if (waiter.phase == Waiter::Phase::kBlocked && waiter.timer < waiter.deadline) {
    const auto allowed = authorize(waiter);  // it is time for a retry
    allowed ? confirm(waiter) : finish(waiter, allowed.error());
  } else if (waiter.phase == Waiter::Phase::kBlocked) {
    waiter.saw_empty ? finish(waiter) : confirm(waiter);
  } else if (waiter.phase == Waiter::Phase::kAsking) {
    finish(waiter);
  } else if (waiter.deferred_bytes > 0 && waiter.deferred_bytes != kUnmeasuredPop) {
    waiter.replica->worker().progress_ahead(ReplyTurns::waits(waiter.turn), true)
        ? enter(waiter, waiter.phase, request_deadline())
        : finish(waiter, ReplyTurns::refusal());
  } else if (waiter.replica->progress().recent()) {
    waiter.phase == Waiter::Phase::kConfirming ? confirm(waiter)
                                               : enter(waiter, waiter.phase, request_deadline());
  } else if (waiter.phase == Waiter::Phase::kConfirming) {
    on_unconfirmed(waiter);
  } else if (waiter.conn && withdraw(waiter)) {
    finish(waiter, unavailable(waiter));
  } else if (const auto progress = waiter.replica->progress_of(outbox_owner(waiter))) {
    enter(waiter, waiter.phase, *progress + deps_.runtime.options().request_timeout);
  } else {
    waiter.error = Error{ErrorCode::kUnknown, {}};
    deps_.runtime.wake(waiter.conn);
    enter(waiter, waiter.phase, request_deadline());
  }
}

// The origin of a forwarded command can try another replica, so its host does not wait longer.
void Waiters::on_unconfirmed(Waiter& waiter) {
  const auto now = deps_.runtime.now().mono;
  const auto since = waiter.overdue_since.value_or(now);
  if (may_skip_read_index(waiter)) {
    block(waiter);
  } else if (waiter.origin == nullptr && deps_.quarantine.check(waiter.partition) &&
             deps_.scheduler.awaits_link_repair(*waiter.replica, now - since)) {
    waiter.overdue_since = since;
    confirm(waiter);
  } else {
    finish(waiter, unavailable(waiter));
  }
}

void Waiters::finish(Waiter& waiter, std::optional<Error> error) {
  enter(waiter, Waiter::Phase::kDone, Instant::max());
  waiter.error = std::move(error);
  deps_.scheduler.remove(waiter.partition, waiter.id);
  waiter.command->is_read() ? finish_reader(waiter) : deps_.runtime.wake(waiter.conn);
}

void Waiters::put_back(Waiter& waiter) {
  CHECK(!waiter.conn, "elements are put back that a client may still receive");
  CHECK(waiter.phase != Waiter::Phase::kPuttingBack, "elements are put back twice");
  auto* partition = deps_.partitions.find(waiter.partition);
  auto commands = waiter.command->put_back(waiter.reply);
  std::ranges::move(waiter.earlier_put_backs, std::back_inserter(commands));
  if (auto* next = find(waiter.next);
      next != nullptr && next->phase != Waiter::Phase::kPuttingBack && next->is_pipelined) {
    next->earlier_put_backs = std::move(commands);
    return erase(waiter);
  }
  if (partition == nullptr || commands.empty()) {
    return erase(waiter);
  }
  for (const auto& command : commands) {
    const bool last = &command == &commands.back();
    partition->outbox().push(decoded(command), last ? outbox_owner(waiter) : kPutBackOwner);
  }
  enter(waiter, Waiter::Phase::kPuttingBack, request_deadline());
}

void Waiters::erase(Waiter& waiter) {
  CHECK(!waiter.conn, "a request still refers to the waiter");
  enter(waiter, Waiter::Phase::kDone, Instant::max());
  waiters_.erase(waiters_.find(waiter.id));
}

void Waiters::enter(Waiter& waiter, Waiter::Phase phase, Instant timer) {
  CHECK(waiter.phase < Waiter::Phase::kDone || phase >= Waiter::Phase::kDone,
        "a finished waiter waits again");
  confirming_.erase({waiter.partition, waiter.barrier, waiter.id});
  if (waiter.timer != Instant::max()) {
    timers_.erase({waiter.timer, waiter.id});
  }
  waiter.phase = phase;
  waiter.timer = timer;
  if (phase != Waiter::Phase::kPopping) {
    waiter.turn.reset();
    waiter.deferred_bytes = 0;
  }
  if (phase == Waiter::Phase::kDone) {
    remove_reader(waiter);
  }
  if (timer != Instant::max()) {
    timers_.emplace_hint(timers_.end(), timer, waiter.id);
  }
  first_timer_.set(timers_.empty() ? Instant::max() : timers_.begin()->first);
}

Instant Waiters::request_deadline() const {
  return deps_.runtime.now().mono + deps_.runtime.options().request_timeout;
}

// After -NOLEADER, an origin tries another replica.
Error Waiters::unavailable(const Waiter& waiter) const {
  const auto serves = deps_.quarantine.check(waiter.partition);
  return serves || waiter.origin != nullptr ? deps_.groups.no_leader(waiter.partition)
                                            : serves.error();
}

Waiter* Waiters::find(WaiterId id) {
  const auto found = waiters_.find(id);
  return found == waiters_.end() ? nullptr : &found->second;
}

}  // namespace kvorum::node
