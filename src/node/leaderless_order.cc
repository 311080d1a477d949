// Requests of leaderless keyspaces in a connection's order.
#include <boost/container/small_vector.hpp>

#include "base/check.h"
#include "node/leaderless/leaderless_reply.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

constexpr std::size_t kHeldBytes = std::size_t{64} << 10;  // of memory that a held command keeps

// Without its arguments: what the answer to a request that is with the core needs of it.
void encode_for_answer(const Command& command, Bytes& out) {
  Command bare;
  bare.op = command.op;
  bare.flags = command.flags;
  bare.number = command.number;
  bare.number2 = command.number2;
  encode(bare, out);
}

}  // namespace

// A GET or SET, which mostly needs nothing but memory, is held until there are as many as are
// fetched at once, or something else comes, or the turn ends: so memory is waited for once and not
// for each.
bool Replica::may_hold(const Pending& pending, const Command& command) {
  return pending.as<LeaderlessOperation>() != nullptr &&
         (command.op == Op::kGet || command.op == Op::kSet);
}

void Replica::hold(const Session& session, Pending&& pending, const Command& command) {
  Held& held = held_[held_count_++];
  held.conn = session.id;
  held.pending = std::move(pending);
  held.command.clear();
  encode(command, held.command);
  if (held_count_ == held_.size()) {
    settle();
  }
}

// Before anything else is done.
void Replica::settle() {
  const auto count = std::exchange(held_count_, 0);
  std::array<Command, dynamo::Table::kFetch> commands;
  std::array<dynamo::Core::Wanted, dynamo::Table::kFetch> rows;
  for (std::size_t i = 0; i < count; ++i) {
    commands[i] = decoded(held_[i].command);
    rows[i] = {held_[i].pending.as<LeaderlessOperation>()->terms.partition, commands[i].args[0]};
  }
  leaderless_.fetch({rows.data(), count});
  for (std::size_t i = 0; i < count; ++i) {
    auto& held = held_[i];
    enqueue_now(*find(held.conn), std::move(held.pending), commands[i]);
    if (held.command.capacity() > kHeldBytes) {
      Bytes().swap(held.command);
    }
  }
}

// What needs no other replica, nor the disk, and has nothing ahead of it: no place in the queue
// either.
bool Replica::read_at_once(Session& session, const LeaderlessOperation& read,
                           const Command& command) {
  const auto& terms = read.terms;
  if (terms.met.r != 1 || command.args.size() != 1) {
    return false;
  }
  const bool values = command.op == Op::kGet || command.op == Op::kMGet ||
                      command.op == Op::kStrLen || command.op == Op::kGetRange;
  const auto* row =
      leaderless_.read_here(terms.partition, command.args[0], counts_of(session, terms), values);
  if (row == nullptr) {
    return false;
  }
  const auto now = clock_of(session, terms);
  auto& reply = connections_.reply(session.id);
  if (terms.with_receipt) {
    reply.array(2);
  }
  reply_rows(command, {&row, 1}, now, reply);
  auto& receipt = session.receipt;
  receipt = begin_receipt(terms);
  receipt.leaderless = true;
  receipt.path = Path::kLocal;
  receipt.replicas = 1;
  receipt.coordinator = options_.self;
  const auto live = look(*row, now);
  receipt.siblings = live.count;
  receipt.dot = live.newest == nullptr ? Dot{} : live.newest->dot;
  receipt.tag = live.newest == nullptr ? 0 : live.newest->tag;
  if (command.op == Op::kGet) {
    note_get(live.count > 0);
  }
  session.context = row->context;
  session.waited_for.clear();
  note_read(session, terms, *row, now);
  if (terms.with_receipt) {
    reply_receipt(session, reply);
  }
  return true;
}

bool Replica::write_at_once(Session& session, const LeaderlessOperation& write,
                            const Command& command) {
  const auto& terms = write.terms;
  const auto counts = counts_of(session, terms);
  const auto* result = counts.w != 1 ? nullptr
                                     : leaderless_.write_here(terms.partition, command, counts,
                                                              write.seen, common(now_));
  if (result == nullptr) {
    return false;
  }
  auto& reply = connections_.reply(session.id);
  if (terms.with_receipt) {
    reply.array(2);
  }
  leaderless_receipt(session, write, {result, 1}, *keyspace_of(session));
  reply_written(command, {result, 1}, reply);
  if (terms.with_receipt) {
    reply_receipt(session, reply);
  }
  return true;
}

Result<void> Replica::begin(Session& session, LeaderlessOperation& operation,
                            const Command& command) {
  operation.id =
      leaderless_.begin(session.id, *keyspace_of(session), command,
                        counts_of(session, operation.terms), operation.seen, common(now_));
  const auto& request = leaderless_.request(operation.id);
  session.open_reads += request.write ? 0 : 1;
  session.open_remote += request.remote ? 1 : 0;
  if (operation.command.empty()) {
    encode_for_answer(command, operation.command);
  }
  return {};
}

void Replica::leaderless_done(ConnId conn, std::uint64_t id) {
  auto* session = find(conn);
  if (session == nullptr) {
    leaderless_.forget(id);  // nobody wants it any more
    return;
  }
  const auto& request = leaderless_.request(id);
  session->open_reads -= request.write ? 0 : 1;
  session->open_remote -= request.remote ? 1 : 0;
  // What stands behind others is answered with them, unless something waits for it to begin.
  const auto* first = session->queue.front().as<LeaderlessOperation>();
  if ((first != nullptr && first->id == id) || session->begun < session->queue.size()) {
    wake(conn);
  }
}

void Replica::leaderless_receipt(Session& session, const LeaderlessOperation& operation,
                                 std::span<const dynamo::Result> results,
                                 const Keyspace& keyspace) {
  const auto& result = results.front();
  auto& receipt = session.receipt;
  receipt = begin_receipt(operation.terms);
  receipt.leaderless = true;
  receipt.path = Path::kCoordinator;
  receipt.coordinator = result.coordinator;
  receipt.durable = options_.durable && keyspace.flush_ms == 0;
  receipt.wrote = operation.write && result.dot.counter != 0;
  const auto now = clock_of(session, operation.terms);
  const auto live = look(result.row, now);
  receipt.siblings = live.count;
  receipt.dot = receipt.wrote ? result.dot : live.newest == nullptr ? Dot{} : live.newest->dot;
  receipt.tag = operation.write || live.newest == nullptr ? 0 : live.newest->tag;
  receipt.replicas = 255;
  session.waited_for.clear();
  for (const auto& one : results) {  // of several keys: what all of them got
    receipt.replicas = std::min(receipt.replicas, static_cast<std::uint8_t>(one.acks));
    receipt.stand_ins = receipt.stand_ins || one.stand_ins;
    receipt.refilling = receipt.refilling || one.refilling;
    session.waited_for.insert(session.waited_for.end(), one.asked.begin(), one.asked.end());
    if (one.ended == dynamo::Ended::kDone && operation.write) {
      session.token.note(one.row, now);
    } else if (one.ended == dynamo::Ended::kDone) {
      note_read(session, operation.terms, one.row, now);
    }
  }
  session.context = result.row.context;
}

void Replica::answer(Session& session, const LeaderlessOperation& operation) {
  const auto command = decoded(operation.command);
  const auto* keyspace = keyspace_of(session);
  const auto& request = leaderless_.request(operation.id);
  const auto now = clock_of(session, operation.terms);
  auto& reply = connections_.reply(session.id);
  if (operation.terms.with_receipt) {
    reply.array(2);
  }
  leaderless_receipt(session, operation, request.results,
                     keyspace == nullptr ? Keyspace() : *keyspace);
  if (const auto failed = failure_of(command, request.results)) {
    session.receipt.outcome = outcome_of(failed->code);
    session.receipt.path = Path::kNone;
    reply.error(*failed);
  } else if (operation.write) {
    reply_written(command, request.results, reply);
  } else {
    boost::container::small_vector<const dynamo::Row*, 4> rows;
    for (const auto& result : request.results) {
      rows.push_back(&result.row);
    }
    reply_rows(command, rows, now, reply);
    if (command.op == Op::kGet) {
      note_get(session.receipt.siblings > 0);
    }
  }
  leaderless_.forget(operation.id);
  if (operation.terms.with_receipt) {
    reply_receipt(session, reply);
  }
}

}  // namespace kvorum::node
