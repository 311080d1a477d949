#include "node/features/blocking/request.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "kv/base/kept_reply.h"
#include "node/base/session/immediate.h"
#include "node/replication/ordered/streamed_reply.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kMaxChainPops = 64;
constexpr std::size_t kMaxChainBytes = std::size_t{1} << 20;

// Each key is in the command, in the waiter, and twice in the leader's queue.
std::size_t bytes_while_waiting(const Command& command) {
  constexpr std::size_t kKeyCopies = 4;
  constexpr std::size_t kKeyOverheadBytes = 512;
  std::size_t bytes = 0;
  for (const auto arg : command.args) {
    bytes += kKeyOverheadBytes + kKeyCopies * arg.size();
  }
  return bytes;
}

// A read whose ReadIndex round is already over.
class ConfirmedRead final : public OrderedRead {
 public:
  ConfirmedRead(const Deps& deps, const Terms& terms, Partition& target, Session& session,
                const Command& command)
      : OrderedRead(deps, terms, target) {
    terms_.met.kind = LevelKind::kPrefix;
    const auto started = start(session, command);
    CHECK(started.has_value());
    terms_ = terms;
  }
};

bool closes_connection(const Session& session, ErrorCode code) {
  return code == ErrorCode::kNoLeader && session.hosted == nullptr &&
         !KVORUM_MUTANT(kBlockedClientGetsError);
}

// The log refuses a pop that has outlasted two leaders, so the error can also be its reply.
bool closes_connection(const Session& session, const Waiter& waiter) {
  if (waiter.error) {
    return closes_connection(session, waiter.error->code);
  }
  return waiter.has_result() && kv::is_recorded_error(waiter.reply) &&
         closes_connection(session, kv::recorded_error(waiter.reply).code);
}

}  // namespace

Result<RequestPtr> BlockingRequest::make(const Deps& deps, const Terms& terms, Partition& target,
                                         const Command& command) {
  auto parsed = parse_blocking_command(command);
  if (!parsed) {
    return std::unexpected(std::move(parsed.error()));
  }
  if (*parsed == nullptr) {
    return nullptr;
  }
  return std::make_unique<BlockingRequest>(deps, terms, target,
                                           is_write(command.op) ? Access::kWrite : Access::kRead,
                                           std::move(*parsed));
}

Result<RequestPtr> BlockingRequest::refuse(const Deps& deps, const Session& session,
                                           const Terms& terms, const Command& command,
                                           const Error& error) {
  const auto parsed = parse_blocking_command(command);
  if (!parsed || *parsed == nullptr || !closes_connection(session, error.code)) {
    return std::unexpected(parsed ? error : parsed.error());
  }
  return std::make_unique<Disconnection>(deps.sessions, terms);
}

BlockingRequest::BlockingRequest(const Deps& deps, const Terms& terms, Partition& target,
                                 Access its_access, std::unique_ptr<BlockingCommand> command)
    : DataRequest(Kind::kBlocking, its_access, terms),
      deps_(deps),
      target_(target),
      command_(std::move(command)) {
  timeout = kNoTimeout;  // Waiters has its own timers
}

bool BlockingRequest::may_follow(Session& session, const Request&) {
  auto* const ahead = session.queue[session.started - 1].as<BlockingRequest>();
  if (ahead == nullptr || ahead->waiter_ == nullptr || &ahead->target_ != &target_ ||
      !deps_.waiters.may_extend(*ahead->waiter_) || !command_->pop_form() ||
      session.started >= kMaxChainPops || session.lane != nullptr || session.ends ||
      !target_.serves() || target_.is_locked() || !expects_elements(session)) {
    return false;
  }
  const auto command = command_->command();
  waiting_bytes_ = bytes_while_waiting(command);
  pipelined_bytes_ = waiting_bytes_ + popped_bytes(target_, command);
  return ahead->chain_bytes_ + pipelined_bytes_ <= kMaxChainBytes &&
         session.account->has_room(pipelined_bytes_) && deps_.sessions.has_room(session);
}

bool BlockingRequest::expects_elements(Session& session) const {
  std::size_t repeats = 0;
  bool is_behind_move = false;
  for (std::size_t i = 0; i < session.started; ++i) {
    const auto* const earlier = session.queue[i].as<BlockingRequest>();
    if (earlier == nullptr || earlier->waiter_ == nullptr) {
      return false;
    }
    const auto& pop = *earlier->waiter_->command;
    repeats += pop.is_same(*command_) ? 1U : 0U;
    is_behind_move = is_behind_move || pop.pop_form() == kv::BlockingPop::Form::kMove;
  }
  return deps_.waiters.count_pops(target_, command_->demand(), is_behind_move) > repeats;
}

void BlockingRequest::follow(Session& session, const BlockingRequest& ahead) {
  chain_bytes_ = ahead.chain_bytes_ + pipelined_bytes_;
  pipelined_charge_ = {*session.account, MemoryKind::kRequests, pipelined_bytes_};
  waiter_ = &deps_.waiters.extend(*ahead.waiter_, std::move(command_));
}

void BlockingRequest::take_back_later_pops(Session& session) {
  for (; session.started > 1; --session.started) {
    auto& pending = session.queue[session.started - 1];
    auto* const later = pending.as<BlockingRequest>();
    CHECK(later != nullptr, "another request has started behind a blocking one");
    auto& skipped = *std::exchange(later->waiter_, nullptr);
    CHECK(skipped.reply.empty() || kv::is_nil(skipped.reply),
          "a pop has run behind one that found nothing");
    later->saved_command = encoded(skipped.command->command());
    later->command_ = parse_blocking_command(skipped.command->command()).value();
    later->chain_bytes_ = 0;
    later->pipelined_charge_ = {};
    later->starts_again_ = true;
    pending.started = false;
    deps_.waiters.release(skipped, false);
  }
}

Result<void> BlockingRequest::start(Session& session, const Command&) {
  if (session.started > 1) {
    follow(session, *session.queue[session.started - 2].as<BlockingRequest>());
    return {};
  }
  if (starts_again_ && session.ends) {  // Pipeline::close_with() has passed over it
    return fail(ErrorCode::kNoAuth);
  }
  waiting_bytes_ = bytes_while_waiting(command_->command());
  if (!session.account->has_room(waiting_bytes_)) {
    return std::unexpected(deps_.sessions.memory().refuse());
  }
  session.has_popped = false;
  waiter_ = &deps_.waiters.start(
      session.id, target_, std::move(command_), std::exchange(session.blocked_before, {}),
      session.hosted != nullptr ? session.hosted->wait_origin() : nullptr);
  return {};
}

bool BlockingRequest::ready(Session& session) {
  if (successor_ == nullptr && waiter_->phase == Waiter::Phase::kMissed) {
    take_back_later_pops(session);
    deps_.waiters.wait_again(*waiter_);
  }
  if (session.ends) {
    unblock(Error{ErrorCode::kNoAuth, {}});
  }
  deps_.keyspaces.unblock_if_closed(session, *this);
  if (successor_ == nullptr && waiter_->origin != nullptr) {
    deps_.waiters.follow_origin(*waiter_);
  }
  if (successor_ == nullptr) {
    deps_.waiters.resume_pop(*waiter_);
  }
  if (successor_ == nullptr && waiter_->error && waiter_->error->code == ErrorCode::kMoved) {
    start_redirect(session);
    return false;
  }
  closes_ = closes_ || (successor_ == nullptr && closes_connection(session, *waiter_));
  if (closes_) {
    deps_.sessions.connections().close_after_replies(session.id);
    return false;
  }
  if (successor_ == nullptr && waiter_->read != nullptr && reads != nullptr) {
    reads->outdated = true;
  }
  if (successor_ == nullptr && waiter_->may_read) {
    start_read(session);
  } else if (successor_ == nullptr && waiter_->has_result() && !waiter_->error &&
             waiter_->recorded_reply().size() > kReplyPartBytes &&
             deps_.sessions.has_room(session)) {
    start_streaming(session);
  }
  return successor_ != nullptr
             ? successor_->ready(session)
             : waiter_->has_result() &&
                   deps_.sessions.has_memory(
                       session, std::min(waiter_->recorded_reply().size(), kReplyPartBytes));
}

std::optional<Error> BlockingRequest::cancel(Session& session) {
  auto error = closes_ ? std::nullopt : successor_->cancel(session);
  closes_ = closes_ || (error && closes_connection(session, error->code));
  return closes_ ? std::nullopt : error;
}

std::size_t BlockingRequest::held_bytes() const {
  return successor_ != nullptr   ? successor_->held_bytes()
         : waiter_->has_result() ? waiter_->reply.capacity()
                                 : waiting_bytes_;
}

void BlockingRequest::reply(Session& session) {
  if (successor_ != nullptr) {
    return successor_->reply(session);
  }
  auto& writer = deps_.sessions.reply(session);
  report_result(session);
  if (waiter_->error) {
    writer.error(*waiter_->error);
  } else {
    if (terms_.with_receipt) {
      writer.array(2);
    }
    const auto recorded = waiter_->recorded_reply();
    recorded.empty() ? writer.nil_array() : kv::replay_own(recorded, writer);
    if (terms_.with_receipt) {
      deps_.sessions.reply_receipt(session.receipt, writer);
    }
  }
  session.discount_wait(deps_.runtime.now().mono);
  deps_.waiters.release(*waiter_, !waiter_->error);
  waiter_ = nullptr;
}

void BlockingRequest::on_disconnect(Session& session) {
  successor_ != nullptr ? successor_->on_disconnect(session)
                        : deps_.waiters.release(*waiter_, false);
}

std::optional<Error> BlockingRequest::on_keyspace_dropped(Session& session, bool started) {
  if (!started || successor_ != nullptr) {
    return deps_.keyspaces.missing();
  }
  const bool nothing_done = waiter_->is_waiting();
  session.discount_wait(deps_.runtime.now().mono);
  deps_.waiters.release(*waiter_, false);
  return nothing_done ? deps_.keyspaces.missing()
                      : Error{ErrorCode::kUnknown,
                              "the keyspace was dropped while the command was in progress"};
}

bool BlockingRequest::must_reply_before_split(const Session& session) const {
  if (successor_ != nullptr) {
    return successor_->is_streaming();
  }
  const auto& error = waiter_->error;
  return waiter_->has_result() && !waiter_->may_read && !closes_connection(session, *waiter_) &&
         (!error || error->code != ErrorCode::kMoved);
}

Request::AfterSplit BlockingRequest::on_split(Session& session, bool started) {
  if (!started || closes_) {
    return started ? AfterSplit::kStays : AfterSplit::kNeedsRoute;
  }
  if (successor_ != nullptr) {  // a read, whose stream IDs are resolved
    const auto outcome = successor_->on_split(session, started);
    saved_command = std::move(successor_->saved_command);
    return outcome;
  }
  const bool may_have_popped =
      waiter_->phase == Waiter::Phase::kPopping
          ? waiter_->deferred_bytes == 0
          : waiter_->applied || (waiter_->error && waiter_->error->code == ErrorCode::kUnknown);
  if (!may_have_popped) {
    start_redirect(session);
    return AfterSplit::kNeedsRoute;
  }
  session.discount_wait(deps_.runtime.now().mono);
  deps_.waiters.release(*std::exchange(waiter_, nullptr), false);
  return AfterSplit::kUnknown;
}

bool BlockingRequest::is_blocked() const {
  return waiter_ != nullptr && waiter_->phase == Waiter::Phase::kBlocked;
}

bool BlockingRequest::unblock(const std::optional<Error>& error) {
  return waiter_ != nullptr && deps_.waiters.interrupt(*waiter_, error);
}

void BlockingRequest::start_read(Session& session) {
  successor_ = std::make_unique<ConfirmedRead>(deps_.reads, terms_, target_, session,
                                               waiter_->command->command());
  deps_.waiters.release(*std::exchange(waiter_, nullptr), true);
  session.discount_wait(deps_.runtime.now().mono);
  timeout.reset();
}

void BlockingRequest::start_streaming(Session& session) {
  report_result(session);
  if (terms_.with_receipt) {
    deps_.sessions.reply(session).array(2);
  }
  const auto& read = waiter_->read;
  successor_ = std::make_unique<StreamedReply>(
      deps_.runtime, deps_.sessions, terms_,
      read != nullptr ? SharedBytes(read, &read->result.reply) : share(std::move(waiter_->reply)));
  deps_.waiters.release(*std::exchange(waiter_, nullptr), true);
  session.discount_wait(deps_.runtime.now().mono);
}

void BlockingRequest::report_result(Session& session) const {
  auto& filled = session.receipt;
  filled = receipt();
  if (waiter_->error) {
    filled.outcome = outcome_of(waiter_->error->code);
    return;
  }
  if (session.hosted != nullptr) {
    session.hosted->on_popped(waiter_->command->put_back(waiter_->reply));
  }
  if (!waiter_->saw_empty && waiter_->reply.empty()) {
    return;  // it was unblocked before it read
  }
  filled.durable = deps_.runtime.options().durable;
  if (const auto& applied = waiter_->applied) {
    const auto voters = applied->voters(deps_.metadata.voters().size());
    filled.path = Path::kLog;
    filled.index = applied->at.index();
    filled.position = applied->at.position();
    filled.version = applied->version;
    filled.term = applied->term;
    filled.replicas = static_cast<std::uint8_t>(voters / 2 + 1);
    filled.client = applied->client.value();
    filled.seq = applied->seq;
    session.writes.add_committed(terms_.partition, filled.index, voters);
    deps_.sessions.note_taken(session, applied->taken);
  } else {
    const auto& machine = target_.machine();
    filled.path = Path::kReadIndex;
    // A locked machine reports the index from before its task, which may have applied the pop.
    filled.index = waiter_->read != nullptr ? waiter_->read->index
                                            : std::max(machine.applied(), waiter_->missed_at);
    filled.term = machine.applied_term();
    filled.replicas = 1;
  }
  session.see(terms_.partition, filled.index);
}

void BlockingRequest::start_redirect(Session& session) {
  const auto command = waiter_->command->command();  // with the stream IDs that it has resolved
  saved_command = encoded(command);
  redirect = slot_of_any_key(command);
  session.blocked_before = deps_.runtime.now().mono - waiter_->arrived;
  session.discount_wait(deps_.runtime.now().mono);
  deps_.waiters.release(*std::exchange(waiter_, nullptr), false);
}

}  // namespace kvorum::node
