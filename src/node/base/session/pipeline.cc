#include "node/base/session/pipeline.h"

#include <algorithm>
#include <memory>

#include "base/check.h"
#include "commands/arguments.h"
#include "kv/base/kept_reply.h"
#include "node/base/session/immediate.h"

namespace kvorum::node {
namespace {

Error behind_timeout() {
  return {ErrorCode::kTimeout,
          "an earlier request of this connection took too long; nothing was done"};
}

// `ahead` is the last request that has started.
bool may_start_behind(Session& session, Session::Queue::iterator ahead, Request& request) {
  while (ahead->is_passive() && request.kind != PassiveRequest::kKind &&
         ahead != session.queue.begin()) {
    --ahead;
  }
  return request.may_follow(session, *ahead->request);
}

bool may_follow_last(Session& session, Request& request) {
  const auto last = --session.queue.end();  // back() uses the slower random access
  return last->started && may_start_behind(session, last, request);
}

}  // namespace

void Pipeline::enqueue(Session& session, Pending&& pending, const Command& command) {
  if (session.sender == Session::Sender::kAbandoned) [[unlikely]] {
    refuse_abandoned(pending);
    if (pending.row != nullptr && command.op != Op::kNoop) {
      // A long command points into the request that was just destroyed.
      return enqueue(session, std::move(pending), {});
    }
  }
  auto& request = *pending.request;
  if (pending.filter == nullptr && request.reply_at_once(session, command)) {
    return finish(session, pending);
  }
  const bool first = session.queue.empty();
  const bool starts = first || may_follow_last(session, request);
  if (!starts && command.op != Op::kNoop && request.saved_command.empty()) {
    encode(command, request.saved_command);
  }
  auto& queued = session.queue.emplace_back(std::move(pending));
  if (starts) {
    start(session, queued, command);
  }
  if (first) {
    sessions_.on_queued(session);
    advance(session);
  }
}

void Pipeline::advance(Session& session) {
  while (!session.queue.empty()) {
    if (session.started == 0) {
      start_next(session);
    }
    if (!is_first_ready(session)) {
      if (session.queue.front().request->redirect) {
        redirect_first(session);
        continue;
      }
      session.charges.first_request.set(session.queue.front().request->held_bytes());
      break;
    }
    const bool setting = session.queue.front().setting;
    reply_first(session);
    if (setting) {
      --session.settings;
      return readmit_deferred(session);
    }
  }
  while (session.started < session.queue.size() &&
         may_start_behind(session, session.queue.nth(session.started - 1),
                          *session.queue[session.started].request)) {
    start_next(session);
  }
  if (session.ends && session.queue.empty()) {
    sessions_.connections().close_after_replies(session.id);
  }
}

void Pipeline::advance_woken() {
  for (const auto conn : runtime_.take_woken()) {
    if (auto* session = sessions_.find(conn)) {
      advance(*session);
    }
  }
}

void Pipeline::reply_first(Session& session) {
  session.queue.front().request->reply(session);
  pop(session);
}

void Pipeline::pop(Session& session) {
  const auto& first = session.queue.front();
  if (session.started > 1) {
    BlockPool::prefetch(std::next(session.queue.begin())->request.get());
  }
  finish(session, first);
  session.started -= first.started ? 1 : 0;
  session.up_to_write -= session.up_to_write > 0 ? 1 : 0;
  session.owed -= first.owed;
  // A request that has waited through a timeout is no sign of progress.
  if (first.request->timeout ||
      (first.request->access != Request::Access::kNone && first.arrived > session.timed_out_at)) {
    session.stalled = runtime_.now().mono;
  }
  session.queue.pop_front();
  session.charges.first_request.set(0);
  if (session.pushes.charge.bytes() > 0) {
    release_pushes(session);
  }
  if (session.sender == Session::Sender::kTimedOut) [[unlikely]] {
    session.sender = Session::Sender::kAbandoned;
    for (auto i = session.started; i < session.queue.size(); ++i) {
      refuse_abandoned(session.queue[i]);
    }
  }
}

// A request without a command is a protocol error, or comes to enqueue() again.
void Pipeline::refuse_abandoned(Pending& pending) {
  if (pending.row != nullptr && !pending.has_run) {
    pending.request = std::make_unique<Refusal>(sessions_, pending.failure(behind_timeout()));
  }
}

bool Pipeline::finish_streaming(Session& session) {
  // SUBSCRIBE only holds messages back: it has written nothing, and needs no keyspace.
  const bool streaming = is_streaming(session) && !session.queue.front().setting;
  if (streaming) {
    reply_first(session);
  }
  return streaming;
}

bool Pipeline::cancel_first(Session& session) {
  auto& first = session.queue.front();
  const bool setting = first.setting;
  const auto stalled = session.stalled;
  const auto timed_out_at = std::exchange(session.timed_out_at, runtime_.now().mono);
  const auto error = first.started ? first.request->cancel(session) : behind_timeout();
  if (error) {
    session.note_timeout();
    session.receipt = first.request->receipt();
    const auto failure = first.failure(*error);
    session.receipt.outcome = outcome_of(failure.code);
    sessions_.reply(session).error(failure);
    pop(session);
  } else if (is_first_ready(session)) {
    session.note_timeout();
    reply_first(session);
  } else {
    session.timed_out_at = timed_out_at;
    if (session.stalled > stalled && !first.request->timeout) {
      // Its timeout was extended, so those of the later requests count from its end.
      first.request->timeout = runtime_.options().request_timeout;
    }
    return false;
  }
  if (setting) {
    --session.settings;
    readmit_deferred(session);
  }
  advance(session);
  return true;
}

void Pipeline::cancel_overdue() {
  for (auto* session :
       sessions_.select_with_hosted([this](const Session& one) { return is_overdue(one); })) {
    while (is_overdue(*session) && cancel_first(*session)) {
    }
    advance(*session);
  }
}

void Pipeline::close_with(Session& session, const Error& error) {
  for (auto i = session.started; i < session.queue.size(); ++i) {
    if (auto& pending = session.queue[i];
        pending.request->kind != Request::Kind::kGate && !pending.has_run) {
      pending.request = std::make_unique<Refusal>(sessions_, pending.failure(error));
    }
  }
  session.transaction.refuse();
  session.ends = true;
  runtime_.wake(session.id);
}

void Pipeline::on_keyspace_dropped(Session& session) {
  finish_streaming(session);
  for (auto& pending : session.queue) {
    if (auto error =
            pending.request->on_keyspace_dropped(session, pending.started || pending.has_run)) {
      pending.request = std::make_unique<Refusal>(sessions_, pending.failure(*error));
    }
  }
  runtime_.wake(session.id);
}

void Pipeline::push(Session& session, const PushMessage& message) {
  if (!is_streaming(session)) {
    return write_push(session, message);
  }
  auto& held = session.pushes;
  // At its full size, because each receiver gets a copy when it is released.
  held.charge = {*session.account, MemoryKind::kOutput,
                 held.charge.bytes() + sizeof(message) + message.recorded->size()};
  if (held.charge.bytes() > kMaxHeldPushBytes) {
    held.messages.clear();
    return sessions_.connections().cut(session.id);
  }
  held.messages.push_back(message);
}

void Pipeline::broadcast(std::span<Session* const> receivers, Args elements) {
  direct_.clear();
  PushMessage held{elements.size(), nullptr};
  for (auto* session : receivers) {
    if (!is_streaming(*session)) {
      direct_.push_back(session->id);
      continue;
    }
    if (held.recorded == nullptr) {
      Bytes recorded;
      kv::ReplyRecorder recorder(recorded);
      for (const auto element : elements) {
        recorder.bulk(element);
      }
      held.recorded = share(std::move(recorded));
    }
    push(*session, held);
  }
  sessions_.connections().broadcast(direct_, elements);
}

[[gnu::always_inline]] inline void Pipeline::finish(const Session& session,
                                                    const Pending& pending) {
  if (pending.request->probe != nullptr) {
    pending.request->probe->on_replied(session);
  }
  if (pending.request->reads != nullptr) {
    on_reads_(session, *pending.request);
  }
  // Last, because a lane takes the receipt.
  session.lane != nullptr ? session.lane->on_finished(*pending.request)
                          : observer_.on_finished(session, pending);
}

void Pipeline::start(Session& session, Pending& pending, const Command& command) {
  pending.started = true;
  const auto& request = *pending.request;
  const bool is_first = session.started == 0;
  const bool is_read = request.kind == Request::Kind::kOrderedRead;
  if (is_first) {
    session.saw_newer_in.reset();
    session.started_in.reset();
    session.only_reads = is_read;
  }
  if (request.kind == Request::Kind::kOrderedWrite) {
    session.up_to_write = session.started + 1;
  }
  if (const auto* const passive = pending.as<PassiveRequest>()) {
    pending.owed = passive->reply_bytes();
    session.owed += pending.owed;
  } else {
    const bool changes = is_read && !is_first && request.partition != session.started_in;
    session.started_in = changes ? std::nullopt : request.partition;
    session.only_reads = session.only_reads && is_read && request.partition;
  }
  if (request.may_redirect) [[unlikely]] {
    session.started_in.reset();
    session.only_reads = false;
    if (request.saved_command.empty()) {
      encode(command, pending.request->saved_command);
    }
  }
  ++session.started;
  if (auto started = pending.request->start(session, command); !started) {
    const auto level_class = request.level_class;
    pending.request = std::make_unique<Refusal>(sessions_, std::move(started.error()));
    pending.request->level_class = level_class;
  }
}

void Pipeline::start_next(Session& session) {
  auto& next = session.queue[session.started];
  if (session.lane != nullptr && session.lane->connection().ends) {  // as in close_with()
    next.request = std::make_unique<Refusal>(sessions_, next.failure({ErrorCode::kNoAuth, {}}));
  }
  // A lane has one partition.
  if (session.started == 0 && session.lane == nullptr && next.request->needs_new_route()) {
    reroute(session, next);
  }
  const auto& saved = next.request->saved_command;
  start(session, next, saved.empty() ? Command() : decoded(saved));
}

void Pipeline::reroute(Session& session, Pending& pending) {
  if (auto next = on_redirect_(session, *pending.request)) {
    if (*next != nullptr) {
      pending.continue_with(std::move(*next));
    }
  } else {
    pending.request = std::make_unique<Refusal>(sessions_, pending.failure(next.error()));
    session.blocked_before = {};
    if (pending.row != nullptr && pending.row->op == Op::kWatch &&
        next.error().code != ErrorCode::kMoved) {
      sessions_.cut(session);  // the EXEC behind it would run unguarded
    }
  }
}

void Pipeline::redirect_first(Session& session) {
  CHECK(session.started == 1, "a request has started behind one that may be redirected");
  if (session.hosted != nullptr) {
    return pop(session);  // its origin routes it again
  }
  auto& first = session.queue.front();
  reroute(session, first);
  first.started = false;
  session.started = session.up_to_write = 0;
  session.owed -= std::exchange(first.owed, 0);
}

bool Pipeline::is_first_ready(Session& session) {
  return session.queue.front().request->ready(session) && sessions_.has_room(session);
}

bool Pipeline::is_streaming(const Session& session) {
  return !session.queue.empty() && session.queue.front().request->is_streaming();
}

bool Pipeline::is_overdue(const Session& session) const {
  if (session.queue.empty() || session.queue.front().request->is_immediate()) {
    return false;
  }
  const auto& first = session.queue.front();
  const auto waited = runtime_.now().mono - std::max(first.arrived, session.stalled);
  return waited >= first.request->timeout.value_or(runtime_.options().request_timeout) &&
         (session.hosted != nullptr ? session.hosted->has_room()
                                    : sessions_.connections().has_room(session.id));
}

void Pipeline::readmit_deferred(Session& session) {
  CHECK(session.started == 0, "a request has started behind a setting");
  Session::Queue deferred(session.queue.get_allocator());
  deferred.swap(session.queue);
  for (auto& pending : deferred) {
    if (session.ends && pending.as<Deferred>() != nullptr) {  // close_with() has not seen it
      pending.request = std::make_unique<Refusal>(
          sessions_, pending.failure({ErrorCode::kGeneric, "the connection is closing"}));
    }
    readmit_(session, std::move(pending));
  }
}

void Pipeline::write_push(const Session& session, const PushMessage& message) {
  if (auto* writer = sessions_.connections().push(session.id, message.elements)) {
    kv::replay(*message.recorded, *writer);
  }
}

void Pipeline::release_pushes(Session& session) {
  const auto held = std::exchange(session.pushes, {});
  for (const auto& message : held.messages) {
    write_push(session, message);
  }
}

}  // namespace kvorum::node
