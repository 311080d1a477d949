// MULTI, WATCH and what stands between them and EXEC, which makes one command of it all.
//
// WATCH notes its rows' versions; the command carries them to where it takes effect. A version is
// never given twice, but a row may come and go, and be absent again: for an absent key the command
// also carries the log position of WATCH, to be compared with the partition's recent deletions
// (kv/deletions.h). Before cluster version 6 there is only check_watched().
#include "model/transaction.h"

#include <set>

#include "base/ascii.h"
#include "base/checksum.h"
#include "node/auth/script_caller.h"
#include "node/commands/command_table.h"
#include "node/replica.h"

namespace kvorum::node {
namespace {

// Of what stands between MULTI and EXEC: as much as one request may have.
constexpr std::size_t kMostBytes = std::size_t{64} << 20;

Command say(ByteView text, bool status) {
  Command command;
  command.op = Op::kSay;
  command.flags = status ? kIfPresent : 0;
  command.args = {text};
  return command;
}

}  // namespace

ByteView transaction_word(std::span<const ByteView> args) {
  args = unwrapped(args);
  if (args.size() == 4 && same_word(args[0], "KV.ONCE")) {
    args = args.subspan(3);
  }
  for (const auto* word : {"MULTI", "EXEC", "DISCARD", "RESET", "QUIT", "WATCH"}) {
    if (!args.empty() && same_word(args[0], word)) {
      return word;
    }
  }
  return {};
}

// Refusing MULTI itself would not do: clients have sent what stands behind it by then, and it would
// run.
Result<void> begin_or_end(Transaction& transaction, Verb verb) {
  switch (verb) {
    case Verb::kMulti:
      if (transaction.is_open()) {
        return fail(ErrorCode::kGeneric, "MULTI calls can not be nested");
      }
      transaction.state = Transaction::State::kOpen;
      return {};
    case Verb::kExec:
    case Verb::kDiscard: {
      if (!transaction.is_open()) {
        return fail(ErrorCode::kGeneric, "{} without MULTI",
                    verb == Verb::kExec ? "EXEC" : "DISCARD");
      }
      const auto ended = std::exchange(transaction, {});
      return ended.state == Transaction::State::kRefused && verb == Verb::kExec
                 ? fail(ErrorCode::kExecAbort)
                 : Result<void>();
    }
    case Verb::kReset:
      transaction = {};
      return {};
    case Verb::kUnwatch:
      transaction.watched.clear();
      return {};
    default:
      return {};
  }
}

// One more command behind MULTI. An error means that nothing of the transaction will be done.
Result<void> Replica::queue(Session& session, std::span<const ByteView> args) {
  const auto* keyspace = keyspace_of(session);
  if (keyspace == nullptr) {
    return tl::unexpected(no_keyspace());
  }
  if (keyspace->leaderless() || !may_write(kTransactionsSince)) {
    return fail(ErrorCode::kGeneric,
                "transactions can't be given {}: nothing between MULTI and "
                "EXEC is done",
                keyspace->leaderless() ? "in a leaderless keyspace (use an ordered one)"
                                       : "until all nodes run this version");
  }
  Wrappers wrapped;
  if (auto fits = unwrap(args, wrapped); !fits) {
    return fits;
  }
  if (wrapped.level || wrapped.receipt || wrapped.context) {
    return fail(ErrorCode::kGeneric,
                "KV.AT, KV.CONTEXT and KV.RECEIPT stand before EXEC, not inside a transaction");
  }
  if (const auto known = look_up(args); !known) {
    return tl::unexpected(known.error());
  }
  Command command;
  auto parsed = understand(session, args);
  if (!parsed &&
      (parsed.error().code == ErrorCode::kNoPerm || parsed.error().code == ErrorCode::kNoAuth ||
       parsed.error().code == ErrorCode::kLoading)) {
    return tl::unexpected(parsed.error());
  }
  const auto conditioned = parsed ? condition(wrapped, parsed->command) : Result<void>();
  Bytes why;
  if (!parsed || !conditioned) {  // as in Redis, EXEC tells it at its place
    const auto& error = parsed ? conditioned.error() : parsed.error();
    why = error.detail;
    command.op = Op::kRefuse;
    command.number = static_cast<std::int64_t>(error.code);
    command.args = {why};
  } else if (auto inner = inside(session, *parsed, args)) {
    command = std::move(*inner);
  } else {
    return tl::unexpected(inner.error());
  }
  auto& transaction = session.transaction;
  encode(command, transaction.commands);
  transaction.writes = transaction.writes || is_write(command.op);
  transaction.walks = transaction.walks || command.op == Op::kKeys || command.op == Op::kScan ||
                      command.op == Op::kRandomKey;
  ++transaction.count;
  return transaction.commands.size() <= kMostBytes
             ? Result<void>()
             : fail(ErrorCode::kTooLong, "a transaction is longer than {} bytes", kMostBytes);
}

// What a command is inside a transaction.
Result<Command> Replica::inside(Session& session, const Parsed& parsed,
                                std::span<const ByteView> args) {
  switch (parsed.verb) {
    case Verb::kData:
      if (parsed.command.op == Op::kFlush && parsed.command.number != 0) {
        return fail(ErrorCode::kGeneric, "a transaction stays in one keyspace: FLUSHDB empties it");
      }
      break;
    case Verb::kPing:
      return args.size() > 1 ? say(args[1], false) : say("PONG", true);
    case Verb::kEcho:
      return say(args[1], false);
    case Verb::kUnwatch:
      return say("OK", true);
    case Verb::kSelect:
      if (metadata_.keyspaces().find(args[1]) == keyspace_of(session)) {
        return say("OK", true);
      }
      return fail(ErrorCode::kGeneric, "a transaction stays in one keyspace: SELECT before MULTI");
    default:
      return fail(ErrorCode::kGeneric, "'{}' can't be a part of a transaction", lower(args[0]));
  }
  auto command = parsed.command;
  constexpr Op kAlone[] = {Op::kSearch,        Op::kDump,        Op::kLoadScript,
                           Op::kForgetScripts, Op::kLoadLibrary, Op::kDropLibraries};
  if (std::find(std::begin(kAlone), std::end(kAlone), command.op) != std::end(kAlone)) {
    return fail(ErrorCode::kGeneric, "'{}' can't be a part of a transaction", lower(args[0]));
  }
  complete(session, command);
  return command;
}

// What a command must be told by the node: a draw, and to a script where its keyspace lies, and
// what its caller may do.
void Replica::complete(Session& session, Command& command) {
  if (is_script(command) && !session.may_do_all) {
    if (session.rights.empty()) {
      session.rights = encode_rights(*session.user);
    }
    command.flags |= kOfUser;
    command.args.push_back(session.rights);
  }
  const auto* keyspace = keyspace_of(session);
  if (command.op == Op::kRandomKey) {
    command.number = static_cast<std::int64_t>(prng_.next());
  } else if (finds_keys(command) && keyspace != nullptr) {
    command.number2 = reach_of(*keyspace, prng_.next());
  } else if (command.op == Op::kAsk) {
    command.number2 = static_cast<std::int64_t>(prng_.next());
  }
}

// EXEC: the whole transaction as one command, which borrows its bytes from the node until the next
// EXEC. `logged`: also one of reads alone.
Result<Command> Replica::take_transaction(Session& session, bool logged) {
  executed_ = std::exchange(session.transaction, {});
  if (!executed_.is_open()) {
    session.transaction = std::move(executed_);  // it goes on watching
    return fail(ErrorCode::kGeneric, "EXEC without MULTI");
  }
  if (executed_.state == Transaction::State::kRefused) {
    return fail(ErrorCode::kExecAbort);
  }
  if (logged && executed_.walks) {
    return fail(ErrorCode::kGeneric,
                "KV.ONCE keeps replies, and each node has its own to KEYS, SCAN and RANDOMKEY");
  }
  const auto* keyspace = keyspace_of(session);
  for (const auto& [key, partition, version, watched_at] : executed_.watched) {
    if (keyspace == nullptr || keyspace->partition_of(slot_of(key)) != partition) {
      return fail(ErrorCode::kCrossSlot, "a watched key lies in another keyspace");
    }
    put_condition(key, version, executed_.conditions);
    if (version == Version() && may_write(kDeletionTrackingSince)) {
      put_absent_key(key, watched_at, executed_.absent_keys);
    }
  }
  Command command;
  command.op = executed_.writes || logged ? Op::kExec : Op::kExecRead;
  command.number = executed_.count;
  command.args = {executed_.conditions, executed_.commands};
  if (!executed_.absent_keys.empty()) {
    command.op = is_write(command.op) ? Op::kExecWatched : Op::kExecRead;
    command.args.push_back(executed_.absent_keys);
  }
  return command;
}

// The first WATCH in a partition starts deletion tracking with an empty transaction, and waits
// until that is applied.
bool Replica::ready(Session& session, WatchRequest& request) {
  const bool confirmed = is_new_enough(session, request);
  if (!confirmed || !may_write(kDeletionTrackingSince)) {
    return confirmed;
  }
  std::set<PartitionId> untracked;
  for (const auto command = decoded(request.command); const auto key : command.args) {
    const auto id = keyspace_of(session)->partition_of(slot_of(key));
    if (!find(id)->machine().tracks_deletions()) {
      untracked.insert(id);
    }
  }
  if (untracked.empty()) {
    return true;
  }
  if (!std::exchange(request.starts_tracking, true)) {
    for (const auto id : untracked) {
      find(id)->outbox().push({.op = Op::kExecWatched, .args = {"", "", ""}}, ConnId());
    }
  }
  auto& first = *find(*untracked.begin());
  first.wait_applied(first.machine().applied().next(), session.id);
  return false;
}

// WATCH: once all that its connection asked before is answered, and these rows are new.
void Replica::watch(Session& session, const Command& command, ReplyWriter& reply) {
  const auto* keyspace = keyspace_of(session);
  auto& watched = session.transaction.watched;
  for (const auto key : command.args) {
    const auto id = keyspace->partition_of(slot_of(key));
    const bool known = std::any_of(watched.begin(), watched.end(), [&](const Watched& one) {
      return one.key == key && one.partition == id;
    });
    if (!known) {
      const auto& machine = find(id)->machine();
      watched.push_back({Bytes(key), id, machine.version_of(key), machine.applied()});
    }
  }
  reply.status("OK");
}

// Nobody knows whether its rows change.
std::optional<Error> Replica::expire(Session& session, const WatchRequest& request) {
  session.transaction.watched.push_back({{}, request.terms.partition, Watched::kChanged, {}});
  return request.starts_tracking ? no_leader()
                                 : expire(session, static_cast<const OrderedRead&>(request));
}

// The connection is about to learn something of these rows.
void Replica::check_watched(Session& session) {
  for (auto& one : session.transaction.watched) {
    const auto* partition = find(one.partition);
    if (partition == nullptr || partition->machine().version_of(one.key) != one.version) {
      one.version = Watched::kChanged;
    }
  }
}

}  // namespace kvorum::node
