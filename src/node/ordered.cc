// Requests of ordered keyspaces: what a read waits for, and what the commit of a write answers.
#include <algorithm>

#include "base/check.h"
#include "base/mutant.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

// How old the state may be that a read is answered from, by this node's clock, which may run a
// fifth too slow; 0: no older than the read.
Duration bound_of(const Level& met) {
  return met.kind == LevelKind::kBounded ? Duration(std::chrono::milliseconds(met.bound_ms)) / 5 * 4
                                         : Duration();
}

}  // namespace

bool Replica::waits_for_nothing(const Session& session, const OrderedRead& read) {
  const auto& met = read.terms.met;
  if (read.everywhere || met.kind == LevelKind::kLinearizable) {
    return false;
  }
  auto& partition = *find(read.terms.partition);
  const bool lags = session.seen_partition == partition.id() &&
                    partition.machine().applied() < session.seen_index;
  if (met.kind == LevelKind::kPrefix) {
    return true;
  }
  if (const auto bound = bound_of(met); bound > Duration()) {
    return !lags && partition.is_within(bound, now_.mono);
  }
  return !session.seen_index || KVORUM_MUTANT(kStaleSequential) ||
         (session.seen_partition == partition.id() && !lags);
}

Result<void> Replica::begin(Session& session, OrderedRead& read, const Command& command) {
  if (read.command.empty()) {
    encode(command, read.command);
  }
  const auto all = partitions_of(*keyspace_of(session));
  if (is_walk(command.op)) {
    read.walk.reset(new OrderedWalk{Walk(command, {all.begin(), all.end()}), {}, {}, {}});
  } else if (names_many(command)) {
    const auto kept = decoded(read.command);
    read.walk.reset(new OrderedWalk{Walk(kept, {read.terms.partition}), {}, {}, {}});
  } else if (!read.everywhere) {
    find(read.terms.partition)->fetch_values(command, ConnId());  // else they come while it waits
  }
  // A linearizable read is not served by a write that was sent before it came, nor a bounded one by
  // a write that is older than its bound: the write's node may learn of its commit when others have
  // long overwritten what the read looks for.
  const auto& met = read.terms.met;
  const auto bound = bound_of(met);
  const bool fresh = bound > Duration() || met.kind == LevelKind::kLinearizable;
  for (std::size_t i = 0; i + 1 < session.begun; ++i) {
    const auto& ahead = session.queue[i];
    if (const auto* write = ahead.as<OrderedWrite>()) {
      read.behind_write = !fresh || now_.mono - ahead.arrived < bound ||
                          KVORUM_MUTANT(kReadBehindSent) ||
                          write->seals == find(write->terms.partition)->outbox().seals();
    }
  }
  if (read.behind_write || met.kind == LevelKind::kPrefix) {
    return {};
  }
  if (read.everywhere) {
    for (const auto id : all) {
      read.barriers.push_back(find(id)->barrier(session.id, now_.mono, bound));
    }
    return {};
  }
  auto& partition = *find(read.terms.partition);
  const bool here = !session.seen_index || session.seen_partition == partition.id();
  if (met.kind != LevelKind::kLinearizable && here) {
    read.at_least = session.seen_index;
    if (partition.machine().applied() < read.at_least) {
      partition.wait_applied(read.at_least, session.id);
    }
    if (met.kind == LevelKind::kSequential) {
      return {};
    }
  }
  // Linearizable or bounded; or sequential in another partition than the session's, where only a
  // confirmed index keeps its order (Lev-Ari et al., Modular composition of coordination services,
  // USENIX ATC 2016).
  read.barrier = partition.barrier(session.id, now_.mono, bound);
  return {};
}

bool Replica::is_new_enough(const Session& session, const OrderedRead& read) const {
  const bool replying = read.walk != nullptr && read.walk->tells;
  if (!replying && !check_quarantine(read.terms.partition, read.everywhere)) {
    return false;
  }
  if (read.behind_write) {
    return true;  // that write has been answered, else it would still be ahead
  }
  if (!read.everywhere) {
    const auto& partition = *find(read.terms.partition);
    return partition.confirmed() >= read.barrier && partition.machine().applied() >= read.at_least;
  }
  const auto ids = partitions_of(*keyspace_of(session));
  return std::equal(
      read.barriers.begin(), read.barriers.end(), ids.begin(),
      [this](std::uint64_t barrier, PartitionId id) { return find(id)->confirmed() >= barrier; });
}

bool Replica::ready(Session& session, const OrderedRead& read) {
  if (!is_new_enough(session, read)) {
    return false;
  }
  return read.walk != nullptr
             ? walk_on(session.id, *read.walk) && tell_on(session, read)
             : (options_.memory_budget == 0 || fetch_values(session, read, decoded(read.command)));
}

void Replica::answer(Session& session, const OrderedRead& read) {
  answer(session, read, decoded(read.command));
}

void Replica::answer(Session& session, const OrderedRead& read, const Command& command) {
  auto& partition = *find(read.terms.partition);
  auto& reply = connections_.reply(session.id);
  // It has not begun if the write behind the read comes first.
  auto* const walk = read.walk != nullptr && read.walk->held ? read.walk.get() : nullptr;
  const bool tells = walk != nullptr && walk->tells;
  if (read.terms.with_receipt && !tells) {
    reply.array(2);
  }
  const auto* keyspace = keyspace_of(session);
  kv::RowRead found;
  check_watched(session);
  if (command.op == Op::kWatch) {
    watch(session, command, reply);
  } else if (walk != nullptr) {
    !tells&& is_too_long(walk->walk) ? reply.error(too_long()) : walk->walk.reply(reply);
  } else if (read.everywhere) {
    read_everywhere(*keyspace, command, reply);
  } else if (command.op == Op::kScan && keyspace->partitions > 1) {
    scan(*keyspace, partition, command, reply);
  } else {
    refused_.clear();
    found = partition.machine().read(command, {partition.clock().at(now_.mono)}, reply);
    log_refused(session);
    if (command.op == Op::kGet) {
      note_get(found.version != Version());
    }
  }
  const bool looks_inside = command.op == Op::kDump || command.op == Op::kDigest;
  Receipt unused;
  auto& receipt = looks_inside ? unused : session.receipt;
  receipt = begin_receipt(read.terms);
  receipt.path = read.barrier != 0 || !read.barriers.empty() ? Path::kReadIndex
                 : read.behind_write                         ? Path::kLog
                                                             : Path::kLocal;
  if (receipt.path == Path::kLocal && bound_of(read.terms.met) > Duration()) {
    receipt.age_ms =
        std::chrono::ceil<std::chrono::milliseconds>(now_.mono - partition.confirmed_as_of())
            .count();
  }
  const bool walked = walk != nullptr && !read.everywhere;
  receipt.index = walked ? walk->index : partition.machine().applied();
  receipt.version = found.version;
  receipt.tag = found.tag;
  receipt.term = partition.machine().applied_term();
  receipt.replicas = 1;
  receipt.durable = options_.durable;
  // A prefix read may be older than what the session saw before it: it takes no place from that.
  if (read.terms.met.kind != LevelKind::kPrefix) {
    session.seen_partition = read.terms.partition;
    session.seen_index = receipt.index;
  } else if (session.seen_partition == read.terms.partition) {
    session.seen_index = std::max(session.seen_index, receipt.index);
  }
  if (read.terms.with_receipt) {
    reply_receipt(receipt, reply);
  }
}

std::optional<Error> Replica::expire(const Session& session, const OrderedRead& read) {
  if (read.walk != nullptr && read.walk->tells) {
    return std::nullopt;
  }
  if (const auto serves = check_quarantine(read.terms.partition, read.everywhere); !serves) {
    return serves.error();
  }
  if (is_new_enough(session, read) && read.walk != nullptr) {
    return too_many_rows();
  }
  if (is_new_enough(session, read)) {
    return Error{ErrorCode::kTimeout, "the disk took too long to give its value"};
  }
  const bool waits_for_session = read.barrier == 0 && read.at_least;
  return waits_for_session ? Error{ErrorCode::kStale, {}} : no_leader();
}

bool Replica::flushes_all(const Keyspace& chosen, const Keyspace& other) {
  return chosen.id == other.id ||
         (chosen.is_database() && other.is_database() && chosen.core == other.core);
}

boost::container::small_vector<PartitionId, 4> Replica::places_of(const Session& session,
                                                                  const OrderedWrite& write) const {
  if (!write.everywhere) {
    return {write.terms.partition};
  }
  const auto& chosen = *keyspace_of(session);
  boost::container::small_vector<PartitionId, 4> places;
  for (const auto& keyspace : metadata_.keyspaces().keyspaces) {
    if (write.all_databases ? flushes_all(chosen, keyspace) : keyspace.id == chosen.id) {
      const auto partitions = partitions_of(keyspace);
      places.insert(places.end(), partitions.begin(), partitions.end());
    }
  }
  return places;
}

Result<void> Replica::begin(Session& session, OrderedWrite& write, const Command& command) {
  for (const auto id : places_of(session, write)) {
    auto& partition = *find(id);
    partition.fetch_values(command, ConnId());  // else they come while it waits
    write.seals = partition.outbox().seals();
    partition.outbox().push(command, session.id);
    ++write.outstanding;
  }
  return {};
}

ReplyWriter& Replica::before_write(Partition&, ConnId conn) {
  auto* session = find(conn);
  if (session == nullptr) {
    return no_reply_;
  }
  while (!session->queue.empty() && (session->queue.front().as<OrderedRead>() != nullptr ||
                                     session->queue.front().is_part())) {
    serve_first(*session);
  }
  CHECK(!session->queue.empty(), "a write is applied for a connection that waits for nothing");
  if (session->queue.front().as_change() != nullptr) {
    return change_reply_;
  }
  const auto* write = session->queue.front().as<OrderedWrite>();
  CHECK(write != nullptr, "a write is applied for a connection that does not wait for one");
  check_watched(*session);
  refused_.clear();
  if (write->outstanding > 1) {
    return no_reply_;  // the last partition's reply is everybody's
  }
  auto& reply = connections_.reply(conn);
  if (write->terms.with_receipt) {
    reply.array(2);
  }
  return reply;
}

void Replica::after_write(Partition& partition, ConnId conn, std::uint64_t seq, Version version) {
  auto* session = find(conn);
  if (session == nullptr) {
    return;
  }
  auto& first = session->queue.front();
  if (auto* change = first.as_change()) {
    return change_applied(*session, *change);
  }
  auto& write = *first.as<OrderedWrite>();
  log_refused(*session);
  if (--write.outstanding > 0) {
    return;
  }
  auto& receipt = session->receipt;
  receipt = begin_receipt(write.terms);
  receipt.path = Path::kLog;
  receipt.partition = partition.id();
  receipt.index = version.index();
  receipt.version = version;
  receipt.term = partition.machine().applied_term();
  receipt.replicas = static_cast<std::uint8_t>(metadata_.voters().size() / 2 + 1);
  receipt.durable = options_.durable;
  receipt.client = client_id_.value();
  receipt.seq = seq;
  session->seen_partition = partition.id();
  session->seen_index = version.index();
  if (write.terms.with_receipt) {
    reply_receipt(receipt, connections_.reply(conn));
  }
  pop(*session);
  const auto next_read = [session] {
    return session->queue.empty() ? nullptr : session->queue.front().as<OrderedRead>();
  };
  const auto is_part = [session] {
    return !session->queue.empty() && session->queue.front().is_part();
  };
  while ((is_part() || (next_read() != nullptr && next_read()->behind_write)) &&
         has_room(*session)) {
    serve_first(*session);
  }
  if (session->queue.size() > session->begun || next_read() != nullptr || is_part() ||
      session->ends) {
    wake(conn);
  }
}

void Replica::write_missed(ConnId conn) {
  auto* session = find(conn);
  if (session == nullptr) {
    return;
  }
  // What waits ahead of the write must not see it.
  while (session->queue.front().as<OrderedRead>() != nullptr || session->queue.front().is_part()) {
    if (session->queue.front().is_part()) {
      serve_first(*session);
      continue;
    }
    if (finish_telling(*session)) {
      continue;
    }
    connections_.reply(conn).error(
        {ErrorCode::kTimeout, "a later write of this connection came first, by a snapshot"});
    session->receipt = Receipt{};
    pop(*session);
  }
  auto* write = session->queue.front().as<OrderedWrite>();
  if (write != nullptr && --write->outstanding > 0) {
    return;
  }
  connections_.reply(conn).error(
      {ErrorCode::kUnknown, "the write was committed, but its reply came by a snapshot"});
  session->receipt = Receipt{};
  session->receipt.outcome = Outcome::kUnknown;
  pop(*session);
  wake(conn);
}

// What waited behind it goes on: a read that leaned on this write must now ask for itself.
std::optional<Error> Replica::expire(Session& session, const OrderedWrite& write) {
  const auto partitions = places_of(session, write);
  bool never_sent = write.outstanding == partitions.size();
  for (const auto id : partitions) {
    never_sent = find(id)->outbox().abandon(session.id) && never_sent;
  }
  for (std::size_t i = 1; i < session.begun; ++i) {
    if (session.queue[i].is_part()) {
      continue;
    }
    auto* read = session.queue[i].as<OrderedRead>();
    if (read == nullptr) {
      break;
    }
    read->behind_write = false;
    read->barrier = find(read->terms.partition)->barrier(session.id, now_.mono);
  }
  return never_sent || KVORUM_MUTANT(kUnknownAsFailure) ? no_leader()
                                                        : Error{ErrorCode::kUnknown, {}};
}

}  // namespace kvorum::node
