#include "node/replication/ordered/write_replies.h"

#include <cstdint>

#include "base/check.h"
#include "base/fiber.h"
#include "model/levels/level.h"
#include "node/base/cluster/metadata_change.h"
#include "node/replication/ordered/reads/read.h"
#include "node/replication/ordered/streamed_reply.h"
#include "node/replication/ordered/write.h"

namespace kvorum::node {
namespace {

// Null unless the connection's next entry is that of a change of the metadata.
MetadataChange* unapplied_change(const Session& session) {
  for (const auto& pending : session.queue) {
    if (auto* const change = pending.as<MetadataChange>();
        change == nullptr || change->awaits_entry()) {
      return change;
    }
  }
  return nullptr;
}

}  // namespace

std::shared_ptr<ReadTask> WriteReplies::reply_ahead(ConnId conn) {
  auto* session = deps_.sessions.find(conn);
  while (session != nullptr && !session->queue.empty()) {
    auto* read = session->queue.front().as<OrderedRead>();
    if (read == nullptr && !session->queue.front().is_answered()) {
      break;
    }
    if (read != nullptr && read->task() != nullptr &&
        !(read->task()->is_done() && read->stream_task(*session, false))) {
      return read->task();
    }
    deps_.pipeline.reply_first(*session);
  }
  return nullptr;
}

void WriteReplies::log_denials(ConnId conn, ByteView denials) {
  if (const auto* session = deps_.sessions.find(conn)) {
    deps_.authorizer.log_script_denials(*session, denials);
  }
}

inline void WriteReplies::reply_up_to_write(Session& session) {
  while (!session.queue.empty() && (session.queue.front().as<OrderedRead>() != nullptr ||
                                    session.queue.front().is_answered())) {
    deps_.pipeline.reply_first(session);
  }
  CHECK(!session.queue.empty(), "a write is applied for a connection that waits for nothing");
}

bool WriteReplies::redirect_write(ConnId conn, Slot slot) {
  auto* session = deps_.sessions.find(conn);
  if (session == nullptr) {
    return false;
  }
  reply_up_to_write(*session);
  auto& write = *session->queue.front().request;
  if (write.may_redirect) {
    write.redirect = slot;
    deps_.runtime.wake(conn);
  }
  return write.may_redirect;
}

ReplyWriter& WriteReplies::before_write(ConnId conn) {
  auto* session = deps_.sessions.find(conn);
  if (session == nullptr) {
    return is_detached(conn) ? detached_->before_write(conn) : no_reply_;
  }
  reply_up_to_write(*session);
  const auto* write = session->queue.front().as<OrderedWrite>();
  if (write == nullptr) [[unlikely]] {
    auto* const change = unapplied_change(*session);
    CHECK(change != nullptr, "a write is applied for a connection that does not wait for one");
    return change->result();
  }
  deps_.authorizer.clear_script_denials();
  if (write->outstanding() > 1) {
    return no_reply_;  // the last partition's reply is everybody's
  }
  auto& reply = deps_.sessions.reply(*session);
  if (write->terms().with_receipt) {
    reply.array(2);
  }
  return reply;
}

void WriteReplies::after_write(ConnId conn, const Applied& applied, Bytes long_reply) {
  auto* session = deps_.sessions.find(conn);
  if (session == nullptr) {
    return is_detached(conn) ? detached_->after_write(conn, applied, std::move(long_reply))
                             : void();
  }
  auto& first = session->queue.front();
  if (first.request->kind == MetadataChange::kKind) {
    return unapplied_change(*session)->on_applied(*session);
  }
  auto& write = *first.as<OrderedWrite>();
  deps_.authorizer.log_script_denials(*session);
  deps_.sessions.note_taken(*session, applied.taken);
  const auto voters = applied.voters(deps_.metadata.voters().size());
  session->writes.add_committed(applied.partition, applied.last_index, voters);
  if (!write.on_applied()) {
    return session->raise_bound(applied.partition, applied.at.index());
  }
  auto& receipt = session->receipt;
  if (write.level_class) [[likely]] {  // a plain PUBLISH leaves the last receipt as it is
    write.begin_receipt(receipt);
    receipt.path = Path::kLog;
    receipt.partition = applied.partition;
    receipt.index = applied.at.index();
    receipt.position = applied.at.position();
    receipt.version = applied.version;
    receipt.term = applied.term;
    receipt.replicas = static_cast<std::uint8_t>(voters / 2 + 1);
    receipt.durable = deps_.runtime.options().durable;
    receipt.client = applied.client.value();
    receipt.seq = applied.seq;
  }
  session->see(applied.partition, applied.at.index());
  write.on_replied(long_reply.size());
  if (!long_reply.empty()) {
    auto streamed = std::make_unique<StreamedReply>(deps_.runtime, deps_.sessions, write.terms(),
                                                    share(std::move(long_reply)));
    streamed->reads = std::move(write.reads);
    first.continue_with(std::move(streamed));
    first.charge.set(0);  // the reply's size replaces the arguments and the estimate
    session->charges.first_request.set(first.request->held_bytes());
    return deps_.runtime.wake(conn);
  }
  if (write.terms().with_receipt) {
    deps_.sessions.reply_receipt(receipt, deps_.sessions.reply(*session));
  }
  deps_.pipeline.pop(*session);
  const auto next_read = [session] {
    return session->queue.empty() ? nullptr : session->queue.front().as<OrderedRead>();
  };
  const auto is_passive = [session] {
    return !session->queue.empty() && session->queue.front().is_passive();
  };
  while ((is_passive() || (next_read() != nullptr && next_read()->is_behind_write() &&
                           !next_read()->needs_task(*session))) &&
         deps_.sessions.has_room(*session)) {
    deps_.pipeline.reply_first(*session);
  }
  if (session->queue.size() > session->started || next_read() != nullptr || is_passive() ||
      session->ends || session->owed > OrderedWrite::kOwedBytes) {  // as with a deferred write
    deps_.runtime.wake(conn);
  }
}

void WriteReplies::write_missed(ConnId conn) {
  auto* session = deps_.sessions.find(conn);
  if (session == nullptr) {
    return is_detached(conn) ? detached_->write_missed(conn) : void();
  }
  // What waits ahead of the write must not see it.
  while (session->queue.front().as<OrderedRead>() != nullptr ||
         session->queue.front().is_answered()) {
    if (session->queue.front().is_answered()) {
      deps_.pipeline.reply_first(*session);
      continue;
    }
    if (deps_.pipeline.finish_streaming(*session)) {
      continue;
    }
    deps_.sessions.reply(*session).error({ErrorCode::kTimeout,
                                          "a snapshot already contained a later write of this "
                                          "connection, so the read could not run in order"});
    session->receipt = Receipt{};
    deps_.pipeline.pop(*session);
  }
  constexpr const char* kReplyReplaced =
      "the write was committed, but a snapshot replaced its reply";
  if (auto* const change = unapplied_change(*session);
      change != nullptr && change != session->queue.front().request.get()) {
    change->result().error({ErrorCode::kUnknown, kReplyReplaced});  // it replies in its turn
    return change->on_applied(*session);
  }
  auto* write = session->queue.front().as<OrderedWrite>();
  if (write != nullptr && !write->on_applied()) {
    return;
  }
  const bool may_be_redirect = write != nullptr && write->may_redirect;
  deps_.sessions.reply(*session).error(
      {ErrorCode::kUnknown, may_be_redirect ? "" : kReplyReplaced});
  session->receipt = Receipt{};
  session->receipt.outcome = Outcome::kUnknown;
  deps_.pipeline.pop(*session);
  deps_.runtime.wake(conn);
}

void WriteReplies::each_read(ConnId conn, const VisitRead& visit) {
  const Fiber::NoYield no_yield;  // the session and its queue must stay as they are
  const auto* session = deps_.sessions.find(conn);
  std::size_t writes = 0;
  for (std::size_t i = 0; session != nullptr && i < session->started; ++i) {
    if (const auto* read = session->queue[i].as<OrderedRead>()) {
      if (read->task() == nullptr && !read->is_watch()) {
        visit(read->command(), writes);
      }
    } else if (!session->queue[i].is_answered()) {
      ++writes;
    }
  }
}

}  // namespace kvorum::node
